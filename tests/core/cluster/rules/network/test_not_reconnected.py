"""Links that stay down after their member is back."""

from helios_desktop.core.model.observation import Cause, Phase
from tests.core.cluster.polled import PolledCluster


def after_power_loss(stale: str) -> PolledCluster:
    """Member c has just come back, and these members keep their old connections to it."""
    cluster = PolledCluster(calm_s=20)
    cluster.connect("c", Phase.BACKOFF, Cause.TIMEOUT)
    cluster.run(20)
    cluster.change(stale, stale="c")
    cluster.connect("c")
    return cluster


def test_old_connections_name_the_member_that_came_back_and_not_its_peers() -> None:
    cluster = after_power_loss("ab")
    cluster.run(25)
    assert cluster.found == []
    cluster.run(100)
    assert cluster.state.health.headline == "Links to c are probably still down after its return"
    cluster.change("ab", stale="")
    cluster.run(20)
    assert cluster.story[1:] == [("not_reconnected", "c", True)]


def test_link_that_fails_after_all_had_worked_again_is_a_broken_link() -> None:
    cluster = after_power_loss("")
    cluster.run(16)
    cluster.change("b", stale="c")
    cluster.run(30)
    assert cluster.found == [("broken_link", "b")]


def test_link_that_was_broken_before_is_not_blamed_on_the_member_that_came_back() -> None:
    cluster = PolledCluster(5, calm_s=20)
    cluster.change("d", cut="e")
    cluster.run(12)
    cluster.connect("c", Phase.BACKOFF, Cause.TIMEOUT)
    cluster.run(20)
    cluster.connect("c")
    cluster.run(45)
    assert cluster.found == [("broken_link", "de")]
