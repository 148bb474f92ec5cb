"""Leadership that changes again and again."""

from tests.core.cluster.polled import PolledCluster


def test_elections_are_one_incident_with_their_count() -> None:
    cluster = PolledCluster()
    for term, leader in enumerate("bcabc", 3):
        assert (("flapping", "") in cluster.found) is (term > 5)
        cluster.change("abc", leader=leader, term=term)
        cluster.run(10)
    cluster.run(60)
    (incident,) = (one for one in cluster.incidents if one.cause == "flapping")
    assert incident.detail == "5 elections"
    assert incident.until_ns is not None
