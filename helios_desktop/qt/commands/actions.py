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
    is_connected:    it shows a live cluster to which this process is connected
    has_history:     a file belongs to it
    is_replay:       it shows a recording
    has_live:        a cluster is live, shown or behind a replay
    is_demo:         it shows the demo cluster of this program
    compares_data:   the members of the cluster can compute a hash of their data
    """

    is_watching: bool = False
    is_connected: bool = False
    has_history: bool = False
    is_replay: bool = False
    has_live: bool = False
    is_demo: bool = False
    compares_data: bool = False


Need = Callable[[ActionContext], str]
"""Return why an action is unavailable, as a sentence; "" if it is available."""


def nothing(_context: ActionContext) -> str:
    """Can always be done."""
    return ""


def needs_data(context: ActionContext) -> str:
    """Is about what the panels show."""
    return "" if context.is_watching else "No data: open a cluster or a recording first."


def needs_connection(context: ActionContext) -> str:
    """Reaches the cluster."""
    if context.is_connected:
        return ""
    if context.is_replay:
        return "Not available in a replay: it is not connected to a cluster."
    if context.is_watching:
        return "Shared view: another process owns the connection to this cluster."
    return "No cluster is open."


def needs_demo(context: ActionContext) -> str:
    """Injects faults."""
    return "" if context.is_demo else "Only the demo cluster has faults to inject."


def needs_data_hashes(context: ActionContext) -> str:
    """Reaches a cluster whose members can compute a hash of their data."""
    return needs_connection(context) or ("" if context.compares_data else "Only members of etcd can do that.")


def needs_live_cluster(context: ActionContext) -> str:
    """Available if a cluster is live, shown or behind a replay."""
    return "" if context.has_live else "No cluster is open."


def needs_history(context: ActionContext) -> str:
    """Is about what is recorded."""
    return "" if context.has_history else needs_data(context) or "Nothing is recorded for this cluster."


def needs_replay(context: ActionContext) -> str:
    """Moves a replay."""
    return "" if context.is_replay else "Works only in a replay: click the history bar to start one."


class MenuSection(Enum):
    """The menu of an action. `menus` has their order, and separators within a menu."""

    CLUSTERS = auto()
    SAVED = auto()
    RECORDINGS = auto()
    CONNECTION = auto()
    CLUSTER = auto()
    PROGRAM = auto()
    HOLDING = auto()
    GRAPHS = auto()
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

    id:    unique, like `timeline.find`
    title: with & before the letter that chooses it in its menu, and … at the end where it asks first
    run:   does it; nothing else may be expected of its caller
    place: its menu
    keys:  as Qt writes them in English: `Ctrl+K`, `Shift+E`, `?`. Where they have no Ctrl, Alt or Meta they belong to
           the control that has the focus, if it can use them
    tip:   what it does, where the title does not say it all
    needs: when it is offered
    dynamic_title: another title where the context makes it do something else; "" for `title`
    is_on: of a switch or a choice: whether it is on now. Asked whenever it is seen
    synonyms: other words that people type to find it, separated by spaces; never shown
    """

    id: str
    title: str
    run: Callable[[], None]
    place: MenuSection
    keys: str = ""
    tip: str = ""
    needs: Need = nothing
    dynamic_title: Callable[[ActionContext], str] | None = None
    is_on: Callable[[], bool] | None = None
    synonyms: str = ""


def plain_title(title: str) -> str:
    """The title without the mark of its letter."""
    return title.replace("&&", "\0").replace("&", "").replace("\0", "&")
