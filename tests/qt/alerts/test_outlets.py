"""Every kind of alert reaches every outlet, or the outlet says here why it does not.

A new row in `KINDS` needs an entry in `_CAUSES`. Each outlet must then show that kind, or be listed in `_REASONS`.
"""

import io
import re
from collections.abc import Callable, Iterator
from datetime import UTC
from pathlib import Path
from typing import NamedTuple, get_args
from unittest.mock import PropertyMock, patch

import pytest
from msgspec.structs import replace

from helios_desktop.cli.output import Output
from helios_desktop.cli.overview import _HistoryNotices, _Overview
from helios_desktop.core.alerts.delivery.channels import AlertChannel, notification_record
from helios_desktop.core.alerts.kinds import KINDS
from helios_desktop.core.config.settings import ChosenKind
from helios_desktop.core.journal.writer_thread import RecordingStatus
from helios_desktop.core.model.event import Event
from helios_desktop.core.model.observation import Cause, Kind, Observation, Phase
from helios_desktop.core.model.threshold import Threshold
from helios_desktop.core.monitor.monitor import Monitor
from helios_desktop.core.sources.poll_rate import Throttle
from helios_desktop.core.text.formatting import plain_numbers
from helios_desktop.qt.alerts.notifications import notification_body
from helios_desktop.qt.status.header import headline_of
from helios_desktop.qt.wording.connection_text import ProblemTracker
from helios_desktop.service.recorder.health_metrics import collect_health_metrics
from helios_desktop.service.recorder.observed_cluster import ObservedCluster
from tests.support.alerts.threshold_cluster import QUEUE, ThresholdCluster
from tests.support.command_line import run
from tests.support.reducer_driver import STOPPED, THREE
from tests.support.reports import record
from tests.support.settings import settings_in

pytestmark = pytest.mark.slow
RULES = Path(__file__).parents[3] / "packaging/prometheus/helios-rules.yml"


class Scene(ThresholdCluster):
    """A calm cluster on which every kind of alert is enabled."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.seen: list[Observation] = []
        self.recording = RecordingStatus(is_recording=True)
        super().__init__({QUEUE: Threshold(above=100)})
        self.settings = replace(self.settings, kinds=frozenset(get_args(ChosenKind)), command="page")

    def see(self, observation: Observation) -> tuple[Event, ...]:
        """Keep each observation for the export."""
        events = super().see(observation)
        self.seen.append(self.state.last_tick if observation.kind is Kind.TICK else observation)  # with its remarks
        return events

    def shown_on_channel(self, channel: AlertChannel) -> str:
        """Return the texts that are due on a channel."""
        due = self.notifier._due(channel).values()
        return "\n".join(notification_record(notification)["text"] for notification in due)


def _stop_node(scene: Scene) -> None:
    scene.frame("node3", "error", STOPPED)
    scene.report(25, nodes=("node1", "node2"))


def _lose_gateways(scene: Scene) -> None:
    for node in THREE:
        scene.phase(node, Phase.BACKOFF, cause=Cause.SERVER_CLOSED)
    scene.wait(40)


def _fill_disk(scene: Scene) -> None:
    scene.recording = RecordingStatus(problem="the disk is full")
    scene.report(12)


def _elect(scene: Scene) -> None:
    for _second in range(3):
        scene.commit += 10
        for node in THREE:
            scene.status(node, "Leader" if node == "node2" else "Follower", term=2, leader="node2", commit=scene.commit)
        scene.wait(1)


def _send_error(scene: Scene) -> None:
    scene.frame("node2", "error", {"error": "Bad segment"})
    scene.report(2)


class Trouble(NamedTuple):
    """The way to raise one kind of alert, and the pattern by which an outlet's text counts as showing it."""

    cause: Callable[[Scene], None]
    pattern: str


_CAUSES = {
    "incident": Trouble(_stop_node, r"node3 (is|was) (down|not responding)|helios_cluster_open_incidents.*warning"),
    "observer_lost": Trouble(
        _lose_gateways, r"No data from|No gateway is|[Ll]ost (its )?connection|helios_gateway_observing \S+ False"
    ),
    "not_recording": Trouble(_fill_disk, r"Not record.*disk is full|helios_gateway_recording \S+ False"),
    "threshold": Trouble(lambda scene: scene.report(3, queue=150), rf"queue above 100|'{QUEUE}'"),
    "leader_change": Trouble(_elect, r"node2 (is|became) leader|leader_change|Leader change"),
    "latency_spike": Trouble(lambda scene: scene.report(8, latency=900), r"(?i)latency[ _]spike"),
    "server_error": Trouble(_send_error, r"Bad segment|server_error"),
}


def _desktop(scene: Scene) -> str:
    return "\n".join(notification_body(alert, UTC) for alert in scene.notified)


def _headline(scene: Scene) -> str:
    state = scene.state
    problem = ProblemTracker().update(state.active_observers, state.now_ns)
    headline = headline_of(state, state.health, problem, state.now_ns)
    return f"{headline.text}. {headline.second_line}"


def _text_view(scene: Scene) -> str:
    stream = io.StringIO()
    output = Output(stream, lambda _result: None)
    _Overview(scene.monitor, output)(scene.state.last_tick, ())
    output.flush()
    return f"{stream.getvalue()} {_HistoryNotices(scene.monitor, '', print)._warning()}"


def _recorder(scene: Scene) -> ObservedCluster:
    recorder = ObservedCluster(scene.monitor.config, settings_in(scene.folder), Throttle())
    recorder._monitor = scene.monitor
    recorder._alerting = scene.alerting
    return recorder


def _page(scene: Scene) -> str:
    page = _recorder(scene).overview()
    return "\n".join(page[key] for key in ("headline", "detail", "breaches", "warning", "problems"))


def _list(scene: Scene) -> str:
    """Return the kinds whose titles the cluster's entry in a recorder's list has."""
    titles = _recorder(scene).extensions.alerts()
    return " ".join(f"listed {kind}" for kind, rules in KINDS.items() if rules.title in titles)


def _prometheus(scene: Scene) -> str:
    """Return the samples that a shipped rule reads."""
    families = collect_health_metrics({"prod": _recorder(scene).readiness()})
    samples = (sample for family in families if family.name in RULES.read_text("utf-8") for sample in family.samples)
    return "\n".join(f"{sample.name} {str(sample.labels).replace(' ', '')} {sample.value}" for sample in samples)


async def _export(scene: Scene) -> str:
    recording = record(scene.folder / f"{len(scene.seen)}.helios", scene.seen)
    path = recording.with_suffix(".csv")
    assert await run(["export", str(recording), "--out", str(path)]) == 0
    return path.read_text("utf-8")


_NOTIFICATIONS = {
    "desktop": _desktop,
    "webhook": lambda scene: scene.shown_on_channel(AlertChannel.WEBHOOK),
    "command": lambda scene: scene.shown_on_channel(AlertChannel.COMMAND),
}
_VIEWS = {
    "header and All clusters": _headline,
    "text view": _text_view,
    "page": _page,
    "list": _list,
    "Prometheus": _prometheus,
}

_REASONS = {
    ("not_recording", "header and All clusters"): "The banner below the header says so, with the next step.",
    ("not_recording", "export"): "Nothing can be written then. Lost messages become a gap once there is space.",
}


@pytest.fixture
def scene(tmp_path: Path) -> Iterator[Scene]:
    scene = Scene(tmp_path)
    with patch.object(Monitor, "recording", PropertyMock(side_effect=lambda: scene.recording)):
        scene.report(30, queue=5, latency=2)
        yield scene


async def outlets_that_show(kind: str, scene: Scene) -> dict[str, bool]:
    texts = {name: text_of(scene) for name, text_of in (_NOTIFICATIONS | _VIEWS).items()}
    texts["export"] = await _export(scene)
    pattern = f"{_CAUSES[kind].pattern}|listed {kind}"
    return {name: bool(re.search(pattern, plain_numbers(text))) for name, text in texts.items()}


@pytest.mark.parametrize("kind", KINDS)
async def test_kind_reaches_every_outlet(scene: Scene, kind: str) -> None:
    assert not any((await outlets_that_show(kind, scene)).values())

    _CAUSES[kind].cause(scene)

    assert kind in {alert.kind for alert in scene.alerting.all}
    outlets = await outlets_that_show(kind, scene)
    assert outlets == {name: (kind, name) not in _REASONS for name in outlets}


@pytest.mark.parametrize("kind", KINDS)
async def test_kind_leaves_the_present_views_when_it_ends(scene: Scene, kind: str, monkeypatch) -> None:
    monkeypatch.setattr("helios_desktop.core.alerts.detection.bursts.QUIET_NS", 20 * 10**9)
    _CAUSES[kind].cause(scene)
    assert _list(scene)

    scene.recording = RecordingStatus(is_recording=True)
    if kind == "observer_lost":
        scene.live(*THREE)
    for _second in range(100):
        scene.commit += 10
        scene.beat(scene.state.leaderships[-1].leader, scene.state.term, commit=scene.commit)
        scene.send(scene.state.leaderships[-1].leader, queue=5, latency=2)
        scene.send("node1", queue=5)
        scene.wait(1)

    outlets = await outlets_that_show(kind, scene)
    assert not scene.alerting.open_keys
    assert (outlets["list"], outlets["Prometheus"]) == (False, False)
    assert outlets["export"] is ((kind, "export") not in _REASONS)
    if kind != "leader_change":  # the new leader is still named
        assert (outlets["header and All clusters"], outlets["page"]) == (False, False)


@pytest.mark.parametrize("kind", KINDS)
async def test_kind_is_sent_when_a_mute_ends(scene: Scene, kind: str) -> None:
    scene.is_muted = True
    _CAUSES[kind].cause(scene)
    assert not any(text_of(scene) for text_of in _NOTIFICATIONS.values())

    scene.is_muted = False
    scene.wait(1)

    for name, text_of in _NOTIFICATIONS.items():
        assert re.search(_CAUSES[kind].pattern, plain_numbers(text_of(scene))), name
