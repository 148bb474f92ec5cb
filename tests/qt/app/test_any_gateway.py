"""Property test: the window fills for any gateway that follows the protocol docs, whatever it does beyond them."""

import random
from typing import Any, Final

import pytest

from helios_desktop.core.config.cluster_config import ClusterConfig
from helios_desktop.core.model.observation import Cause, Phase
from helios_desktop.core.sources.address_parser import parse_addresses
from helios_desktop.core.sources.net.credentials import Credentials
from helios_desktop.qt.app.application import Application
from helios_desktop.qt.window.main_window import MainWindow
from tests.support.examples import IS_FUZZING
from tests.support.qt.app import collapse_whitespace, timeline_text
from tests.support.qt.user import click
from tests.support.spec_server import EXAMPLES, PASSWORD, USERNAME, Choices, spec_server
from tests.support.waiting import until

SEEDS: Final = range(200 if IS_FUZZING else 12)
EXTRA_KEYS: Final = ("id", "user_id", "expires_in", "refresh_token", "version", "node", "uptime", "peers", "total")
"""Names for undocumented keys, including some that mean something to the Go gateway or in another message."""
EXTRA_VALUES: Final[tuple[object, ...]] = (7, -1.5, "text", "", None, True, [], [1, "a"], {}, {"id": "x"})
OPTIONAL_KEYS: Final = ("last_applied", "peer_address", "total_sessions", "duration_ms", "old_state", "help")
ELSEWHERE: Final = (
    (401, '{"error":"Unauthorized"}'),
    (403, "Forbidden"),
    (404, ""),
    (500, "Internal error"),
    (200, '{"ok":true}'),
    (200, "<html><title>Dashboard</title></html>"),
)


def extra_fields(rng: random.Random) -> dict[str, object]:
    return {key: rng.choice(EXTRA_VALUES) for key in rng.sample(EXTRA_KEYS, rng.randrange(5))}


def varied(data: dict[str, Any], rng: random.Random) -> dict[str, Any]:
    """Add and omit keys at every level of a message's data."""
    kept = {key: value for key, value in data.items() if key not in OPTIONAL_KEYS or rng.random() < 0.7}
    return extra_fields(rng) | {
        key: varied(value, rng) if isinstance(value, dict) else value for key, value in kept.items()
    }


def random_choices(rng: random.Random) -> Choices:
    return Choices(
        login_status=rng.choice([200, 201, 202]),
        login_fields=extra_fields(rng) | {"avatar": "x" * rng.choice([0, 100_000])},
        content_type=rng.choice(["application/json", "text/plain", "text/html", "application/octet-stream"]),
        token_prefix=rng.choice(["", "a.b.", "e30.e30.", "v2 +/=&%", "x" * 4_000]),
        elsewhere=rng.choice(ELSEWHERE),
        subprotocols=rng.choice(["first", "ignore", "refuse"]),
        pong_fields=rng.choice([None, {}, {"timestamp": None}, {"data": "pong"}]),
        is_binary=rng.random() < 0.3,
    )


@pytest.mark.slow
@pytest.mark.parametrize("seed", SEEDS)
async def test_window_fills(app: Application, window: MainWindow, seed: int) -> None:
    rng = random.Random(seed)
    messages = {message_type: varied(data, rng) for message_type, data in EXAMPLES.items()}
    panels = window.panels
    async with spec_server() as server:
        server.choices = random_choices(rng)
        server.status = messages["status"]

        await app.connect(ClusterConfig("any", parse_addresses(server.url), Credentials(USERNAME, PASSWORD)))
        await until(lambda: panels.header.headline.text == "node1 is leader, term 5")
        for message_type in ("latency", "uptime", "snapshot", "error"):
            await server.push(message_type, messages[message_type])
        server.status |= {"term": 6}
        await server.push("state_change", messages["state_change"])
        server.status |= {"peers": ["node2", "node3", "node4"]}
        await server.push("peer_change", messages["peer_change"])

        # The timeline
        rows = ("took a snapshot at index 1000", "reported an error", "became leader, term 6", "node4 was added")
        await until(lambda: all(row in timeline_text(window) for row in rows))

        # The latency graph
        await until(lambda: any(graph.lines for graph in panels.charts.graphs[:1]))
        latest_values = {series.line.name: series.last[1] for series in panels.charts.graphs[0].lines}
        assert latest_values == {"avg": 2.5, "min": 1, "max": 10}

        # The status panels
        click(panels.nodes.cards["node1"])
        window.throttle.refresh()
        details = collapse_whitespace(panels.node.text.toPlainText())
        assert "Leader, term 6." in details
        assert "Commit index 1,000" in details
        assert "Uptime 1 d" in details

        [observer] = window.view.latest.observers.values()
        assert observer.capabilities.dialect == "documented"
        assert (observer.connection.phase, observer.connection.cause) == (Phase.LIVE, Cause.NONE)
        assert server.logins == 1
