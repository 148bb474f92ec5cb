"""Alarms in the logs of etcd 3.5, which has their beginning and end, and of 3.6, which has only their effects."""

from helios_desktop.etcd.logs.findings.alarms import find_alarms
from helios_desktop.etcd.logs.findings.symptoms import MemberLines
from tests.support.etcd.log_lines import logged, member, seconds

EXCEEDED = logged(10, "message exceeded backend quota; raising alarm")
REFUSED = logged(30, "failed to apply request", {"error": "etcdserver: mvcc: database space exceeded"})


def alarm(raised_s: float, disarmed_s: float, kind: str = "NOSPACE") -> list[tuple[float, str]]:
    return [logged(raised_s, "alarm raised", {"alarm": kind}), logged(disarmed_s, "alarm disarmed", {"alarm": kind})]


def found(*members: MemberLines) -> list[tuple[object, ...]]:
    return [(item.cause, seconds(item.since_ns), seconds(item.until_ns)) for item, _outage in find_alarms(members)]


def test_alarm_is_one_outage_although_a_member_logs_it_when_it_catches_up() -> None:
    members = member(*alarm(10, 40), *alarm(500, 510)), member(*alarm(90, 90.01), *alarm(500.01, 510.01), name="b")
    assert found(*members) == [("no_space", 10, 40), ("no_space", 500, 510)]
    _fault, outage = next(find_alarms(members))
    assert outage.is_refused
    assert [seconds(at_ns) for at_ns in (*outage.began_ns, *(outage.ended_ns or ()))] == [9.5, 10, 39.5, 40.5]


def test_corruption_alarm_is_data_that_differs() -> None:
    assert found(member(*alarm(10, 40, "CORRUPT"))) == [("data_differs", 10, 40)]


def test_alarm_of_3_6_lasts_until_a_repair_and_its_end_is_a_range() -> None:
    assert found(member(EXCEEDED, REFUSED)) == [("no_space", 10, None)]
    ((_fault, outage),) = find_alarms([member(EXCEEDED, REFUSED, logged(50, "finished defragmenting directory"))])
    assert [seconds(at_ns) for at_ns in outage.ended_ns or ()] == [30, 1000]


def test_alarm_that_is_older_than_the_log_has_no_known_beginning() -> None:
    ((fault, _outage),) = find_alarms([member(REFUSED)])
    assert not fault.is_begin_seen
