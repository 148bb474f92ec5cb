"""Helios protocol messages synthesized for sources that do not send them."""

from helios_desktop.core.model.member_report import DiskWrites, Measurement, MemberReport, MemberStatus
from helios_desktop.service.recorder.synthetic_messages import measured_latency
from helios_protocol.messages import Stats
from helios_protocol.timestamps import NS


def test_latency_includes_only_recent_measurements() -> None:
    assert measured_latency(MemberReport(measurements=(Measurement(NS),)), NS) is None
    fsync = Stats(4, 1.5, 1.0, 2.0)
    measurement = Measurement(
        NS, writes=(DiskWrites("WAL fsync", fsync, 0, 10),), round_trips_ms=(("n2", 1.0), ("n3", 3.0))
    )
    report = MemberReport(statuses=(MemberStatus(0, 5_000_000),), measurements=(measurement,))
    now = measured_latency(report, NS)
    later = measured_latency(report, 60 * NS)
    assert now is not None
    assert now.aggregated == {
        "status_request": Stats(1, 5.0, 5.0, 5.0),
        "peer_round_trip": Stats(2, 2.0, 1.0, 3.0),
        "wal_fsync": fsync,
    }
    assert later is not None
    assert list(later.aggregated or ()) == ["status_request"]
