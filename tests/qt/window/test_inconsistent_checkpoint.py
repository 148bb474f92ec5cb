"""The window can display any accepted checkpoint, even before the next observation arrives."""

import pytest

from helios_desktop.qt.window.main_window import MainWindow
from tests.core.cluster.checkpoints import relay_checkpoint
from tests.core.cluster.mutations import SOURCES, mutated, real
from tests.support.qt.fakes import show


@pytest.mark.slow
@pytest.mark.parametrize("source", SOURCES)
async def test_window_shows_a_mutated_checkpoint(source: str, window: MainWindow) -> None:
    state = real(source)[1]
    for change, checkpoint in mutated(state, numbers=False):
        # Reports are many, and the fold reads all of them.
        if (
            "/report/" not in change
            and "/memory/" not in change
            and (monitor := relay_checkpoint(state, checkpoint)).is_relayed
        ):
            show(window.view, monitor)
            window.throttle.refresh()
            window.grab()
            nodes = window.panels.nodes
            peers = {peer.node for panel in nodes.panels.values() for peer in panel.card.peers}
            assert nodes.cards.keys() | peers == monitor.state.nodes.keys(), change
