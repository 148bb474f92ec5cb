"""What the window shows, as one value, and the transitions between such values. Pure; `Navigator` applies them."""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from pathlib import Path

from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.model.incident import Incident
from helios_desktop.core.monitor.fleet import OpenCluster
from helios_desktop.core.monitor.monitor import Monitor
from helios_desktop.core.recordings.replay import Replay


@dataclass(frozen=True)
class ShownIncident:
    """An incident that the user has opened.

    Attributes:
        incident: The version of the incident that was opened.
        is_past: The incident is over, and the window shows its whole period instead of the cluster at one time.
        last_ns: When the incident was last detected, in epoch nanoseconds, or None. It stands in for an end that was
            not recorded.
    """

    incident: Incident
    is_past: bool = False
    last_ns: int | None = None


@dataclass(frozen=True)
class Live:
    """The live view of an open cluster.

    Attributes:
        cluster: The shown cluster.
        monitor: The cluster's monitor; None until it has been created.
        incident: The incident that the user has opened, if any.
    """

    cluster: OpenCluster
    monitor: Monitor | None
    incident: ShownIncident | None = None


@dataclass(frozen=True)
class Paused:
    """A frozen view of a cluster, which is still monitored.

    Attributes:
        live: The view to return to.
        state: The state at the time of the pause.
        at_ns: The time of the pause, in epoch nanoseconds.
        incident: The incident that the user has opened, if any.
    """

    live: Live
    state: ClusterState
    at_ns: int
    incident: ShownIncident | None = None


@dataclass(frozen=True)
class Past:
    """A replay of the journal of a cluster, which is still monitored.

    Attributes:
        live: The view to return to.
        replay: The open journal.
        incident: The incident that the user has opened, if any.
    """

    live: Live
    replay: Replay
    incident: ShownIncident | None = None


@dataclass(frozen=True)
class File:
    """A replay of a recording, or of logs.

    Attributes:
        live: The cluster that is still monitored behind the file, if any.
        replay: The open file.
        path: The file that the user named; None for logs.
        incident: The incident that the user has opened, if any.
    """

    live: Live | None
    replay: Replay
    path: Path | None
    incident: ShownIncident | None = None


Content = Live | Paused | Past | File


@dataclass(frozen=True)
class OnStartPage:
    """The page with the saved clusters. `behind` is the cluster or file that the page covers, if any."""

    behind: Content | None = None


@dataclass(frozen=True)
class OnAllClusters:
    """The page with all open clusters. `behind` is the cluster or file that the page covers, if any."""

    behind: Content | None = None


Page = OnStartPage | OnAllClusters
Shown = Page | Content


def content_of(shown: Shown) -> Content | None:
    """Return `shown`, or for the start page and *All clusters* the view that they cover; None if they cover nothing."""
    return shown.behind if isinstance(shown, Page) else shown


def live_of(shown: Shown) -> Live | None:
    """Return the live view of the cluster that is shown, or is behind a page or a file; None without such a cluster."""
    content = content_of(shown)
    if isinstance(content, Live):
        return replace(content, incident=None)
    return None if content is None else content.live


def replay_of(shown: Shown) -> Replay | None:
    """Return the open journal or recording, even if a page covers it; None for a live, paused or empty view."""
    content = content_of(shown)
    return content.replay if isinstance(content, Past | File) else None


def source_of(shown: Shown) -> Monitor | Replay | None:
    """Return the open replay, otherwise the monitor of the live cluster; None if there is neither."""
    live = live_of(shown)
    return replay_of(shown) or (None if live is None else live.monitor)


# Transitions


def with_cluster(shown: Shown, cluster: OpenCluster) -> Shown:
    """Return the live view of `cluster`. If it is shown already, its pause and its open incident are kept."""
    content, live = content_of(shown), Live(cluster, cluster.monitor)
    return content if isinstance(content, Live | Paused) and live_of(content) == live else live


def with_file(shown: Shown, replay: Replay, path: Path | None) -> Shown:
    """Return the view of a recording.

    Args:
        shown: The current view, whose live cluster is kept.
        replay: The open recording.
        path: The file that the user named; None for logs.

    Returns:
        `Past` if the recording is the journal of the live cluster, otherwise `File`.
    """
    live = live_of(shown)
    if live is not None and _is_journal_of(replay, live):
        return Past(live, replay)
    return File(live, replay, path)


def with_journal(shown: Shown, replay: Replay) -> Shown:
    """Return the view that results from switching to a replay of the live cluster's journal.

    Args:
        shown: The current view. If it is paused on a past incident, that incident stays open.
        replay: The open journal of the view's live cluster.

    Returns:
        A `Past` view; `shown` unchanged if it has no live cluster.
    """
    live, incident = live_of(shown), shown.incident if isinstance(shown, Paused) else None
    return shown if live is None else Past(live, replay, incident if incident and incident.is_past else None)


def with_incident(shown: Shown, incident: ShownIncident | None) -> Shown:
    """Return the view with `incident` opened, or for None with its incident closed.

    An ongoing incident is shown live. A past incident pauses a live view until the journal is open.
    """
    content = content_of(shown)
    if incident is not None:
        content = content_of(paused(content or shown) if incident.is_past else present(shown))
    if content is None:
        return shown
    content = replace(content, incident=incident)
    return replace(shown, behind=content) if isinstance(shown, Page) and incident is None else content


def paused(shown: Shown) -> Shown:
    """Return a live view frozen at the present. Any other view, or one without a monitor, is returned unchanged."""
    if not isinstance(shown, Live) or shown.monitor is None:
        return shown
    return Paused(replace(shown, incident=None), shown.monitor.state, shown.monitor.now_ns(), shown.incident)


def present(shown: Shown) -> Shown:
    """Return the live view of the shown cluster; the start page if there is no live cluster.

    An incident that the user has opened stays open, unless it is a past incident.
    """
    content, live = content_of(shown), live_of(shown)
    if content is None or live is None:
        return OnStartPage()
    return live if content.incident is None or content.incident.is_past else replace(live, incident=content.incident)


def closed(shown: Shown) -> Shown:
    """Return what the window shows after the user closes `shown`. Monitoring is not affected.

    A page returns to the view behind it, and a pause or replay to the live view. If there is no such view, the
    result is the start page. A live view only loses its opened incident.
    """
    if isinstance(shown, Page):
        return shown.behind or OnStartPage()
    return with_incident(shown, None) if isinstance(shown, Live) else present(shown)


def escaped(shown: Shown) -> Shown:
    """Return the view after the Escape key, which leaves the frontmost page, pause, replay or incident.

    Unlike `closed`, it keeps a shown file open and only clears its incident, because Escape is pressed so often.
    """
    return with_incident(shown, None) if isinstance(shown, File) else closed(shown)


def with_open_clusters(shown: Shown, clusters: Sequence[OpenCluster]) -> Shown:
    """Return the view after the open clusters have changed to `clusters`.

    If the live cluster was closed, or there is none, the first cluster with a monitor takes its place. If the live
    cluster has a new monitor, its past stays open as long as the journal is the same.
    """
    content, before = content_of(shown), live_of(shown)
    if before is not None and before.cluster in clusters:
        live: Live | None = Live(before.cluster, before.cluster.monitor)
    else:
        live = next((Live(cluster, cluster.monitor) for cluster in clusters if cluster.monitor), None)
    if live == before:
        return shown
    after: Content | None = live
    if isinstance(content, File):
        after = File(live, content.replay, content.path, content.incident)
    elif isinstance(content, Past) and live is not None and _is_journal_of(content.replay, live):
        after = Past(live, content.replay, content.incident)
    if isinstance(shown, Page) and shown != OnStartPage():
        return replace(shown, behind=after)
    return after or OnStartPage()


def _is_journal_of(replay: Replay, live: Live) -> bool:
    return live.monitor is not None and live.monitor.recording_path == replay.recording_path
