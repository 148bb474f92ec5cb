"""The gallery's states, each defined by cluster messages and user actions."""

from collections.abc import Awaitable, Callable
from typing import Final, NamedTuple

from PySide6.QtGui import QFont, QTextLayout

from helios_desktop.core.journal.appender import JournalAppender
from helios_desktop.core.model.observation import Cause, Phase
from helios_desktop.qt.style.theme import ui_font
from helios_gateway.simulation.engine.faults import Stop
from helios_protocol.messages import MAX_INT64
from tests.tools.gallery.clusters import GalleryCluster, elected

THREE: Final = ("node1", "node2", "node3")
NINE: Final = tuple(f"node{number}" for number in range(1, 10))
LONG: Final = tuple(f"raft-storage-{number:02}.eu-central-1b.prod.example-company.internal" for number in range(1, 4))
EC2: Final = tuple(f"ip-10-0-{host}.eu-west-1.compute.internal" for host in ("12-214", "13-87", "11-35"))
FIFTY: Final = tuple(f"raft-{number}-of-the-ledger-in-the-second-availability-z" for number in range(1, 4))
SCRIPTS: Final = ("κόμβος-Α", "узел-Щука", "节点三", "ノード四", "צומת־5")
"""Non-Latin node names. The bundled fonts cover Greek and Cyrillic; the rest use system fonts, if available."""

ClusterOpener = Callable[[JournalAppender], Awaitable[GalleryCluster | None]]


class State(NamedTuple):
    """A cluster scenario and the user actions performed on it.

    Attributes:
        open_cluster: Returns the cluster in its state when the window opens.
        selects: The type of the most recently selected event, or "" for no selection.
        then: The user action: "hold", "replay", "faults", or "" for none.
        goes_on_s: Seconds for which the cluster keeps running after `then`.
    """

    title: str
    open_cluster: ClusterOpener
    selects: str = ""
    then: str = ""
    goes_on_s: int = 0


async def _empty(_appender: JournalAppender) -> None:
    return None


async def _loading(appender: JournalAppender) -> GalleryCluster:
    cluster = GalleryCluster(*THREE, appender=appender)
    for gateway in cluster.gateways.values():
        cluster.fake.phase(gateway, Phase.AUTHENTICATING)
        cluster.fake.phase(gateway, Phase.CONNECTING)
    return cluster


async def _live(appender: JournalAppender) -> GalleryCluster:
    return await elected(*THREE, appender=appender)


async def _nine(appender: JournalAppender) -> GalleryCluster:
    return await elected(*NINE, appender=appender, name="staging", environment="STAGE")


async def _long(appender: JournalAppender) -> GalleryCluster:
    name = "Payments ledger, European region, second availability zone"
    return await elected(*LONG, appender=appender, name=name, environment="PRE-PRODUCTION")


async def _large(appender: JournalAppender) -> GalleryCluster:
    return await elected(*FIFTY, appender=appender, adds=MAX_INT64 - 10**12)


async def _eleven(appender: JournalAppender) -> GalleryCluster:
    return await elected(*THREE, appender=appender, adds=12_345_678_901)


async def _scripts(appender: JournalAppender) -> GalleryCluster:
    names = [name for name in SCRIPTS if has_glyphs(name, ui_font())]
    return await elected(*names, appender=appender, name="Πειραιάς / Одесса", environment="ТЕСТ")


async def _stale(appender: JournalAppender) -> GalleryCluster:
    cluster = await elected(*THREE, appender=appender)
    cluster.mute(*cluster.names)
    await cluster.run(14)
    return cluster


async def _turned_off(appender: JournalAppender) -> GalleryCluster:
    cluster = await elected(*THREE, appender=appender)
    cluster.fake.monitor.subscribe(frozenset())
    for gateway in cluster.gateways.values():
        cluster.fake.sent_subscribe(gateway, frozenset())
    return cluster


async def _down(appender: JournalAppender) -> GalleryCluster:
    cluster = await elected(*THREE, appender=appender)
    await cluster.fault(Stop(next(node for node in cluster.names if node != cluster.leader)))
    await cluster.run(33)
    return cluster


async def _demo(appender: JournalAppender) -> GalleryCluster:
    return await elected(*THREE, appender=appender, name="Demo", environment="DEMO")


async def _no_quorum(appender: JournalAppender) -> GalleryCluster:
    cluster = await elected(*THREE, appender=appender)
    follower = next(node for node in cluster.names if node != cluster.leader)
    for node in (follower, cluster.leader):
        await cluster.fault(Stop(node))
    await cluster.run(21)
    return cluster


async def _refused(appender: JournalAppender) -> GalleryCluster:
    cluster = await elected(*THREE, appender=appender)
    for node in cluster.names:
        cluster.lose(node, Cause.NOT_ADMIN, Phase.REJECTED, detail="HTTP 403: admin role required")
    cluster.fake.tick()
    return cluster


STATES: Final[dict[str, State]] = {
    "empty": State("Empty", _empty),
    "loading": State("Loading", _loading),
    "live": State("Live", _live, selects="leader_change"),
    "nine": State("9 nodes", _nine),
    "long": State("Long names", _long, selects="node_unreachable"),
    "large": State("Largest values", _large, selects="leader_change"),
    "eleven": State("Values of 11 digits", _eleven, selects="leader_change"),
    "scripts": State("Other scripts", _scripts, selects="leader_change"),
    "stale": State("Stale", _stale),
    "turned-off": State("Subscriptions turned off", _turned_off),
    "held": State("Held", _live, then="hold", goes_on_s=23),
    "down": State("Node down", _down),
    "no-quorum": State("No quorum", _no_quorum, selects="leader_lost"),
    "refused": State("Refused", _refused),
    "replay": State("Replay", _no_quorum, then="replay"),
    "demo": State("Demo", _demo, then="faults"),
}


def has_glyphs(text: str, font: QFont) -> bool:
    """Return whether the available fonts can render all of `text`."""
    layout = QTextLayout(text, font)
    layout.beginLayout()
    layout.createLine()
    layout.endLayout()
    return all(0 not in run.glyphIndexes() for run in layout.glyphRuns())
