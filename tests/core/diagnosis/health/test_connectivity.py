"""Tests for peer link states, using recordings of real etcd clusters."""

import pytest

from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.diagnosis.health.connectivity import PeerLink, peer_links
from helios_desktop.core.model.observation import Kind
from helios_desktop.core.projection.reducer import apply_observation
from tests.replays.lab.replay import RECORDINGS, SUFFIX, read_run


@pytest.mark.slow
def test_send_only_member_has_no_working_link() -> None:
    state = ClusterState()
    link_states = set[PeerLink]()
    run = read_run(RECORDINGS / f"one-way-cut{SUFFIX}")
    (cut_off,) = run.truth.marks[0].blamed
    for observation in run.product:
        state, _events = apply_observation(state, observation)
        if observation.kind is Kind.TICK and cut_off in state.health.members:
            link_states |= set(peer_links(state) if state.health.members[cut_off].is_lost else ())
    assert {link.works for link in link_states if cut_off in (link.first, link.second)} == {False}
    assert all(link.works for link in link_states if cut_off not in (link.first, link.second))
