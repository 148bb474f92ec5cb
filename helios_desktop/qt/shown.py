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

    is_past: it is over, and the window shows its whole period instead of the cluster at one time
    last_ns: when it was last found, if its end was not recorded
    """

    incident: Incident
    is_past: bool = False
    last_ns: int | None = None


@dataclass(frozen=True)
class Live:
    """The present of an open cluster. `monitor` is None until it has one."""

    cluster: OpenCluster
    monitor: Monitor | None
    incident: ShownIncident | None = None


@dataclass(frozen=True)
class Paused:
    """A cluster as it was at `at_ns`, from memory. It is still monitored."""

    live: Live
    state: ClusterState
    at_ns: int
    incident: ShownIncident | None = None


@dataclass(frozen=True)
class Past:
    """The journal of a cluster, which is still monitored."""

    live: Live
    replay: Replay
    incident: ShownIncident | None = None


@dataclass(frozen=True)
class File:
    """A recording, or logs, for which `path` is None. The cluster that is `live` behind it is still monitored."""

    live: Live | None
    replay: Replay
    path: Path | None
    incident: ShownIncident | None = None


Content = Live | Paused | Past | File


@dataclass(frozen=True)
class StartPage:
    """The page with the saved clusters."""

    behind: Content | None = None


@dataclass(frozen=True)
class AllClusters:
    """The page with all open clusters."""

    behind: Content | None = None


Page = StartPage | AllClusters
Shown = Page | Content


def content_of(shown: Shown) -> Content | None:
    """Return the cluster or file that is shown, or is behind the page."""
    return shown.behind if isinstance(shown, Page) else shown


def live_of(shown: Shown) -> Live | None:
    """Return the present of the cluster that is shown, or is behind a page or a file."""
    content = content_of(shown)
    if isinstance(content, Live):
        return replace(content, incident=None)
    return None if content is None else content.live


def replay_of(shown: Shown) -> Replay | None:
    """Return the open journal or recording."""
    content = content_of(shown)
    return content.replay if isinstance(content, Past | File) else None


def source_of(shown: Shown) -> Monitor | Replay | None:
    """Return the data that the panels draw."""
    live = live_of(shown)
    return replay_of(shown) or (None if live is None else live.monitor)


# Transitions


def with_cluster(shown: Shown, cluster: OpenCluster) -> Shown:
    """Show a cluster. If it is paused already, it stays so."""
    content, live = content_of(shown), Live(cluster, cluster.monitor)
    return content if isinstance(content, Live | Paused) and live_of(content) == live else live


def with_file(shown: Shown, replay: Replay, path: Path | None) -> Shown:
    """Show a recording. The journal of the live cluster is its past."""
    live = live_of(shown)
    if live is not None and _is_journal_of(replay, live):
        return Past(live, replay)
    return File(live, replay, path)


def with_journal(shown: Shown, replay: Replay) -> Shown:
    """Show the past of the live cluster. A past incident stays."""
    live, incident = live_of(shown), shown.incident if isinstance(shown, Paused) else None
    return shown if live is None else Past(live, replay, incident if incident and incident.is_past else None)


def with_incident(shown: Shown, incident: ShownIncident | None) -> Shown:
    """Show an incident, or none. One that lasts is in the present; a past one pauses until the journal is open."""
    content = content_of(shown)
    if incident is not None:
        content = content_of(paused(content or shown) if incident.is_past else present(shown))
    if content is None:
        return shown
    content = replace(content, incident=incident)
    return replace(shown, behind=content) if isinstance(shown, Page) and incident is None else content


def paused(shown: Shown) -> Shown:
    """Hold the present."""
    if not isinstance(shown, Live) or shown.monitor is None:
        return shown
    return Paused(replace(shown, incident=None), shown.monitor.state, shown.monitor.now_ns(), shown.incident)


def present(shown: Shown) -> Shown:
    """Show the live cluster, with the incident if that lasts. A file is closed."""
    content, live = content_of(shown), live_of(shown)
    if content is None or live is None:
        return StartPage()
    return live if content.incident is None or content.incident.is_past else replace(live, incident=content.incident)


def closed(shown: Shown) -> Shown:
    """Close what is in front. For the live cluster itself nothing changes: only its owner can stop monitoring it."""
    if isinstance(shown, Page):
        return shown.behind or StartPage()
    return with_incident(shown, None) if isinstance(shown, Live) else present(shown)


def escaped(shown: Shown) -> Shown:
    """Go back one step. A key that is pressed so often closes no file."""
    return with_incident(shown, None) if isinstance(shown, File) else closed(shown)


def with_open_clusters(shown: Shown, clusters: Sequence[OpenCluster]) -> Shown:
    """Follow a change of the open clusters.

    If the live one was closed, or there is none, the first one takes its place. If it has another monitor, its past
    stays open as long as the journal is the same.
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
    if isinstance(shown, Page) and shown != StartPage():
        return replace(shown, behind=after)
    return after or StartPage()


def _is_journal_of(replay: Replay, live: Live) -> bool:
    return live.monitor is not None and live.monitor.recording_path == replay.recording_path
