"""The warning under a cluster's headline: trouble that does not change its health."""

from helios_desktop.core.cluster.observer_state import ObserverState
from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.diagnosis.rules.rule import HEALTH
from helios_desktop.core.text.formatting import TimeStyle, clock_style, row_time_text
from helios_protocol.timestamps import NS, EpochNs


def observer_title(observer: ObserverState) -> str:
    """Return a gateway's title, such as `gw1:8443 (node-1)`.

    The node is omitted if it is unknown or has the same name as the gateway.
    """
    if observer.node is None or observer.node == observer.name:
        return observer.name
    return f"{observer.name} ({observer.node})"


def warning_text(state: ClusterState, now_ns: EpochNs, times: TimeStyle = TimeStyle.LOCAL) -> str:
    """Return the warning that every view shows, or "" if there is none."""
    return " ".join(warning_sentences(state, now_ns, times))


def warning_sentences(state: ClusterState, now_ns: EpochNs, times: TimeStyle = TimeStyle.LOCAL) -> list[str]:
    """Return a sentence about any ongoing latency spike, and one about the latest server error."""
    observers = state.active_observers
    spikes = [level.rise for observer in observers for level in observer.latency_levels.values() if level.rise]
    if any(incident.topic == HEALTH for incident in state.open_incidents):
        spikes = [rise for rise in spikes if not rise.peer]  # the fault takes precedence, as in the timeline
    sentences = [f"{spikes[0].summary('')}."] if spikes else []

    lost_nodes = {node for node, member in state.health.members.items() if member.is_lost}  # their cards show the error
    errors = []
    for observer in observers:
        error = observer.error
        if error is None or observer.node in lost_nodes:
            continue
        # An error that was sent instead of a status stops counting as recent when the next status arrives, because that
        # status advances `steady_ns`.
        is_recent = error.at_ns > max(now_ns - 60 * NS, observer.freshness.steady_ns or 0)
        if is_recent or observer.has_error_for_status(now_ns):
            at = row_time_text(error.at_ns, now_ns, clock_style(times))
            text = f"{observer_title(observer)} reported an error at {at}: {error.value.removesuffix('.')}."
            errors.append((error.at_ns, text))

    if errors:
        _at_ns, latest_text = max(errors)
        sentences.append(latest_text)
    return sentences
