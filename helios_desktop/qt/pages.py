"""Which cluster, file or page the window shows, and the transitions between them. Pure; `Navigator` applies them."""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from pathlib import Path

from helios_desktop.core.monitor.cluster_source import ClusterSource
from helios_desktop.core.monitor.fleet import OpenCluster
from helios_desktop.core.monitor.monitor import Monitor
from helios_desktop.core.recordings.replay import Replay


@dataclass(frozen=True)
class Live:
    """An open cluster. Its `monitor` is None until that has been created."""

    cluster: OpenCluster
    monitor: Monitor | None


@dataclass(frozen=True)
class File:
    """A recording: a cluster without a present.

    Attributes:
        live: The cluster that is still monitored behind the file, if any.
        replay: The end of the file.
        path: The file that the user named.
    """

    live: Live | None
    replay: Replay
    path: Path


Content = Live | File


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
    return content.live if isinstance(content, File) else content


def source_of(shown: Shown) -> Monitor | Replay | None:
    """Return the open replay, otherwise the monitor of the live cluster; None if there is neither."""
    content = content_of(shown)
    if isinstance(content, File):
        return content.replay
    if content:
        return content.monitor
    return None


def is_same_cluster(source: ClusterSource | None, other: ClusterSource | None) -> bool:
    """Return whether two sources have one history, as a cluster has before and after logging in again."""
    if source is None or other is None or source.recording_path != other.recording_path:
        return False
    return source.recording_path is not None or source.config == other.config


# Transitions


def with_file(shown: Shown, replay: Replay, path: Path) -> Shown:
    """Return the view of a recording.

    Args:
        shown: The current view, whose live cluster is kept.
        replay: The open recording.
        path: The file that the user named.

    Returns:
        The live cluster itself if the recording is its journal.
    """
    live = live_of(shown)
    if live is not None and live.monitor is not None and live.monitor.recording_path == replay.recording_path:
        return live
    return File(live, replay, path)


def with_open_clusters(shown: Shown, clusters: Sequence[OpenCluster]) -> Shown:
    """Return the view after the open clusters have changed to `clusters`.

    If the live cluster was closed, or there is none, the first cluster with a monitor takes its place.
    """
    content = content_of(shown)
    before = live_of(shown)
    if before is not None and before.cluster in clusters:
        live: Live | None = Live(before.cluster, before.cluster.monitor)
    else:
        live = next((Live(cluster, cluster.monitor) for cluster in clusters if cluster.monitor), None)
    if live == before:
        return shown
    after = replace(content, live=live) if isinstance(content, File) else live
    if isinstance(shown, Page) and shown != OnStartPage():
        return replace(shown, behind=after)
    return after or OnStartPage()
