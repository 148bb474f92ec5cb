"""What a report says about the incidents of its range, and what it does not claim."""

from typing import Any

import pytest
from msgspec.structs import replace

from helios_desktop.core.cluster.state import ClusterState, LeadershipSpan, ObserverState
from helios_desktop.core.export.report_summary import RangeSummary, RecordedPart, headline, summarize_range
from helios_desktop.core.model.event import Event
from helios_desktop.core.model.incident import Certainty, Ending, Incident, Outage, Votes
from helios_desktop.core.model.observation import tick
from helios_desktop.core.model.report import Capabilities, ListedMember
from helios_desktop.core.model.times import TimeBounds
from helios_protocol.timestamps import NS
from tests.support.incidents import incident_of

START_S = 1_800_000_000
"""2027-01-15 08:00:00 UTC"""
END_S = 600


def ns(second: float) -> int:
    return START_S * NS + round(second * NS)


def incident(cause: str, node: str, since_s: float, until_s: float | None = None, **more: Any) -> Incident:
    nodes = (node,) if node else ()
    return incident_of(
        subject=node or cause,
        cause=cause,
        nodes=nodes,
        since_ns=ns(since_s),
        until_ns=None if until_s is None else ns(until_s),
        **more,
    )


def summary_of(*incidents: Incident) -> RangeSummary:
    members = {name: ListedMember(name) for name in ("node1", "node2", "node3")}
    end = ClusterState(now_ns=ns(END_S), members=members, leaderships=(LeadershipSpan("node1", 1, ns(0)),))
    end = replace(
        end, open_incidents=tuple(item for item in {i.key: i for i in incidents}.values() if not item.until_ns)
    )
    events = [Event("incident", item.since_ns, "", "", "", item, tick(item.since_ns)) for item in incidents]
    return summarize_range([RecordedPart(ns(0), ns(END_S), ClusterState(), end, events)], ())


def test_longest_outage_is_the_title() -> None:
    short = Outage(TimeBounds(ns(130), ns(130.4)), ns(131.3), ns(131.4))
    long = Outage(TimeBounds(ns(400), ns(401)), ns(440), ns(441))
    found = summary_of(
        incident("partitioned", "node1", 130, 489, outages=(short,), ending=Ending.RECOVERED),
        incident("stopped", "node2", 400),
        incident("stopped", "node2", 400, 550, outages=(long,), was_leader=True, votes=Votes(1, 3, 2)),
    )
    title, reason = headline(found)
    assert title == f"Writes were stopped for {long.text} (longest of 2 interruptions)"
    assert reason == "There were 2 incidents. All are resolved."


def test_outage_that_is_not_proved_is_not_called_a_stop() -> None:
    outage = Outage(TimeBounds(ns(100), ns(101)), ns(END_S), certainty=Certainty.LOCAL)
    found = summary_of(incident("unreachable", "node2", 100, outages=(outage,)))
    title, reason = headline(found)
    assert title == f"The watched part of the cluster could not write for {outage.text}"
    assert reason.endswith("At the end of this report, it was not resolved.")


@pytest.mark.parametrize(("wrote", "title"), [(True, "Writes continued"), (False, "No outage was seen")])
def test_writes_continued_only_if_each_incident_saw_writes(*, wrote: bool, title: str) -> None:
    found = summary_of(
        incident("stopped", "node2", 100, 150, wrote=True), incident("frozen", "node3", 200, 250, wrote=wrote)
    )
    assert headline(found)[0] == title
    assert ("it is unknown whether writes worked" in headline(found)[1]) is not wrote


@pytest.mark.parametrize(("node", "title"), [("", "Data was lost"), ("node2", "Writes continued")])
def test_lost_data(node: str, title: str) -> None:
    assert headline(summary_of(incident("data_lost", node, 59, 70, wrote=True)))[0] == title


def test_without_any_leader_nothing_is_claimed() -> None:
    observers = {"a": ObserverState("a", capabilities=Capabilities(server="member"))}
    state = ClusterState(now_ns=ns(END_S), observers=observers, members={"node1": ListedMember("node1")})
    found = summarize_range([RecordedPart(ns(0), ns(END_S), ClusterState(), state)], ())
    assert headline(found) == ("Unknown", "No member reported a leader in this range.")
    assert headline(summarize_range([], ()))[0] == "No data"


def test_lost_data_is_the_title_even_if_another_fault_lasts() -> None:
    lost = incident("data_lost", "", 100, 110)
    stopped = incident("stopped", "node2", 120)
    assert headline(summary_of(replace(stopped, faults=(*lost.faults, *stopped.faults))))[0] == "Data was lost"


@pytest.mark.parametrize(
    ("cause", "more", "title", "ending"),
    [
        ("frozen", {"slow_s": 40}, "Writes were slow", " All are resolved."),
        ("frozen", {"is_begin_seen": False}, "No outage was seen", " All are resolved."),
        ("frozen", {"ending": Ending.EXPIRED}, "Writes continued", ""),
        ("frozen", {"until_s": None}, "Writes continued", " At the end of this report, at least one was not resolved."),
        ("data_differs", {}, "Data differed between members", " All are resolved."),
    ],
)
def test_one_of_two_incidents_decides_the_headline(cause: str, more: dict[str, Any], title: str, ending: str) -> None:
    fields: dict[str, Any] = {"until_s": 150, "wrote": True} | more
    found = summary_of(incident(cause, "node2", 100, **fields), incident("stopped", "node3", 200, 250, wrote=True))
    assert headline(found) == (title, f"There were 2 incidents.{ending}")


def test_worst_danger_to_the_data_is_the_title() -> None:
    lost = incident("data_lost", "", 100, 110)
    stopped = incident("stopped", "node2", 100, 120)
    found = summary_of(replace(stopped, faults=(*lost.faults, *stopped.faults)), incident("data_differs", "", 200, 210))
    assert headline(found)[0] == "Data was lost"


def test_last_session_without_data_does_not_hide_the_earlier_ones() -> None:
    empty = RecordedPart(ns(700), ns(800), ClusterState(), ClusterState())
    assert headline(summarize_range([*summary_of().sessions, empty], ())) == ("No incidents", "The leader is unknown.")
    found = summary_of(incident("stopped", "node2", 10, 20), incident("frozen", "node3", 100))
    assert headline(summarize_range([*found.sessions, empty], ()))[1].endswith("end of at least one was not recorded.")
