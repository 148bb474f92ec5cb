"""The actions of the user, without Qt. Menus, palette, shortcuts and tool tips are created from them.

Each action is declared once, beside the code that runs it. To add one, add it to the `create_actions` of that part.
"""

from collections.abc import Callable
from dataclasses import dataclass
from enum import Enum, auto


@dataclass(frozen=True)
class ActionContext:
    """What the window shows, as far as it decides which actions are available.

    Attributes:
        is_watching: A cluster is shown, live or recorded.
        is_connected: The shown cluster is monitored.
        has_history: The shown cluster has a journal, or is a recording.
        has_live: A cluster is live, shown or behind a recording.
        in_front: What *Close* closes, such as `the recording`; "" for nothing.
        is_start_page: The page with the saved clusters is shown.
        is_demo: The shown cluster is the demo of this program.
        is_helios: The shown cluster, live or recorded, is a Helios cluster.
        compares_data: The members of the cluster can compute a hash of their data.
    """

    is_watching: bool = False
    is_connected: bool = False
    has_history: bool = False
    has_live: bool = False
    in_front: str = ""
    is_start_page: bool = False
    is_demo: bool = False
    is_helios: bool = False
    compares_data: bool = False


Requirement = Callable[[ActionContext], str]
"""Return why an action is unavailable, as a sentence; "" if it is available."""


def always_available(_context: ActionContext) -> str:
    """Return "", the `Requirement` result of an available action."""
    return ""


def needs_data(context: ActionContext) -> str:
    """Return "" if a cluster or a recording is open, otherwise why the action is unavailable."""
    return "" if context.is_watching else "No data: open a cluster or a recording first."


def needs_connection(context: ActionContext) -> str:
    """Return "" if a monitored cluster is shown, otherwise why the action is unavailable."""
    if context.is_connected:
        return ""
    return (
        "Not available in a recording: it is not connected to a cluster."
        if context.is_watching
        else "No cluster is open."
    )


def needs_demo(context: ActionContext) -> str:
    """Return "" if the demo cluster is shown, otherwise why the action is unavailable."""
    return "" if context.is_demo else "Only the demo cluster has faults to inject."


def needs_data_hashes(context: ActionContext) -> str:
    """Return "" if the members of the live cluster can hash their data, otherwise why the action is unavailable."""
    return needs_connection(context) or ("" if context.compares_data else "Available only for etcd.")


def needs_live_cluster(context: ActionContext) -> str:
    """Return "" if a cluster is live, even behind a recording, otherwise why the action is unavailable."""
    return "" if context.has_live else "No cluster is open."


def needs_history(context: ActionContext) -> str:
    """Return "" if the shown cluster has a journal or is a recording, otherwise why the action is unavailable."""
    return "" if context.has_history else needs_data(context) or "Nothing is recorded for this cluster."


class MenuSection(Enum):
    """A group of actions in a menu. `commands.MENUS` defines their order."""

    DEMO = auto()
    CLUSTERS = auto()
    SAVED = auto()
    RECORDINGS = auto()
    CONNECTION = auto()
    ALERTS = auto()
    CLOSE = auto()
    PROGRAM = auto()
    PAUSE = auto()
    GRAPHS = auto()
    SUBSCRIPTIONS = auto()
    WINDOW = auto()
    DETAILS = auto()
    THEME = auto()
    TIMES = auto()
    SEARCH = auto()
    EVENTS = auto()
    NOTES = auto()
    HELP = auto()


@dataclass(frozen=True)
class Action:
    """A command in the menus and in the palette.

    Attributes:
        id: A unique name, such as `timeline.find`.
        title: The menu text, with & before its mnemonic, and … at the end if it opens a dialog.
        run: Performs the action.
        place: The section in the menus.
        keys: The shortcuts in Qt's notation, such as `Ctrl+F; /`. Use no plain letter or Space, since users type them
            by accident.
        tip: What the action does, if the title is not enough.
        needs: Returns why the action is unavailable; "" if it is available.
        dynamic_title: Returns a title that depends on the context; "" for `title`.
        is_on: Makes the action checkable, and returns whether it is checked. Called each time the action is shown.
        synonyms: Other search terms, separated by spaces.
        is_for_etcd: The menus leave the action out while a Helios cluster is shown. The palette still finds it.
        is_in_menu: False if a visible control does the same. The action keeps its shortcuts and its palette entry.
    """

    id: str
    title: str
    run: Callable[[], object]
    place: MenuSection
    keys: str = ""
    tip: str = ""
    needs: Requirement = always_available
    dynamic_title: Callable[[ActionContext], str] | None = None
    is_on: Callable[[], bool] | None = None
    synonyms: str = ""
    is_for_etcd: bool = False
    is_in_menu: bool = True


def plain_title(title: str) -> str:
    """Return the title without the `&` of its mnemonic."""
    return title.replace("&&", "\0").replace("&", "").replace("\0", "&")
