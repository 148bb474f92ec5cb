"""The actions of the user, without Qt. Menus, palette, shortcuts and tool tips are created from them.

Each action is declared once, beside the code that runs it. To add one, add it to the `create_actions` of that part.
"""

from collections.abc import Callable
from dataclasses import dataclass
from enum import Enum, auto


@dataclass(frozen=True)
class ActionContext:
    """What the window shows, as far as it decides which actions are available.

    is_watching:     it shows a cluster, live or recorded
    is_connected:    it shows a cluster that is live or paused
    has_history:     it has a recording history, or shows a recording
    is_replay:       it shows a recording
    has_live:        a cluster is live, shown or behind a replay
    in_front:        what *Close* closes, such as `the recording`; "" for nothing
    is_start_page:   it shows the saved clusters
    is_demo:         it shows the demo cluster of this program
    compares_data:   the members of the cluster can compute a hash of their data
    """

    is_watching: bool = False
    is_connected: bool = False
    has_history: bool = False
    is_replay: bool = False
    has_live: bool = False
    in_front: str = ""
    is_start_page: bool = False
    is_demo: bool = False
    compares_data: bool = False


Requirement = Callable[[ActionContext], str]
"""Return why an action is unavailable, as a sentence; "" if it is available."""


def always_available(_context: ActionContext) -> str:
    """Require nothing."""
    return ""


def needs_data(context: ActionContext) -> str:
    """Require an open cluster or recording."""
    return "" if context.is_watching else "No data: open a cluster or a recording first."


def needs_connection(context: ActionContext) -> str:
    """Require that this process is connected to the cluster."""
    if context.is_connected:
        return ""
    return (
        "Not available in a replay: it is not connected to a cluster." if context.is_replay else "No cluster is open."
    )


def needs_demo(context: ActionContext) -> str:
    """Require the demo cluster."""
    return "" if context.is_demo else "Only the demo cluster has faults to inject."


def needs_data_hashes(context: ActionContext) -> str:
    """Require a connection to members that can compute a hash of their data."""
    return needs_connection(context) or ("" if context.compares_data else "Available only for etcd.")


def needs_live_cluster(context: ActionContext) -> str:
    """Require a live cluster, which can be behind a replay."""
    return "" if context.has_live else "No cluster is open."


def needs_history(context: ActionContext) -> str:
    """Require a recording history or a recording."""
    return "" if context.has_history else needs_data(context) or "Nothing is recorded for this cluster."


class MenuSection(Enum):
    """A group of actions in a menu. `commands.MENUS` defines their order."""

    CONNECT = auto()
    CLUSTERS = auto()
    SAVED = auto()
    RECORDINGS = auto()
    CONNECTION = auto()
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
    """Something that the user can do.

    id:       unique, like `timeline.find`
    title:    with & before its mnemonic, and … at the end if it opens a dialog
    run:      performs the action
    place:    its section in the menus
    keys:     the shortcuts in Qt's notation, such as `Ctrl+F; /`. No plain letter or Space, since users type those
              by accident
    tip:      what it does, if the title is not enough
    needs:    when it is available
    dynamic_title: returns a title that depends on the context; "" for `title`
    is_on:    for a checkable action: returns whether it is checked. Called each time it is shown
    synonyms: other search terms for it, separated by spaces
    """

    id: str
    title: str
    run: Callable[[], None]
    place: MenuSection
    keys: str = ""
    tip: str = ""
    needs: Requirement = always_available
    dynamic_title: Callable[[ActionContext], str] | None = None
    is_on: Callable[[], bool] | None = None
    synonyms: str = ""


def plain_title(title: str) -> str:
    """Return the title without the `&` of its mnemonic."""
    return title.replace("&&", "\0").replace("&", "").replace("\0", "&")
