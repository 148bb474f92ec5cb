"""Links are shown only with evidence, in recordings of real etcd clusters."""

from helios_desktop.core.cluster.health.connectivity import PeerLink, peer_links
from helios_desktop.core.cluster.reducer import apply_observation
from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.model.observation import Kind
from tests.replays.lab.replay import RECORDINGS, SUFFIX, read_run


def test_no_link_works_to_a_member_that_can_only_send() -> None:
    state = ClusterState()
    seen = set[PeerLink]()
    run = read_run(RECORDINGS / f"one-way-cut{SUFFIX}")
    (cut_off,) = run.truth.marks[0].blamed
    for observation in run.product:
        state, _events = apply_observation(state, observation)
        if observation.kind is Kind.TICK and cut_off in state.health.members:
            seen |= set(peer_links(state) if state.health.members[cut_off].is_lost else ())
    assert {link.works for link in seen if cut_off in (link.first, link.second)} == {False}
    assert all(link.works for link in seen if cut_off not in (link.first, link.second))
