"""Clocks that differ are corrected by the elections."""

import pytest
from msgspec.structs import replace

from helios_desktop.core.model.formatting import plain_numbers
from helios_desktop.etcd.logs.analysis import read_history
from helios_desktop.etcd.logs.parse.line import LogFile
from helios_desktop.etcd.logs.parse.parser import parse_log
from helios_protocol.timestamps import NS
from tests.support.etcd.real_logs import TRUTHS, contains, real_lines, whole_history


def _files() -> list[LogFile]:
    return [parse_log(name, [b"".join(lines)])[0] for name, lines in real_lines("stops").items()]


def test_a_slow_clock_is_corrected_and_remarked() -> None:
    history = whole_history("disk-and-quota")
    assert [round(member.offset_ns / NS, 2) for member in history.members] == [0, 0, -0.8]
    assert "The clock of cp3 was 0.8 s behind" in plain_numbers(history.remarks[0])


@pytest.mark.parametrize(("wrong", "offset_s"), [(0, 7200), (1, -3600), (2, 3), (1, 40)])
def test_the_clock_that_most_members_agree_with_counts(wrong: int, offset_s: int) -> None:
    files = _files()
    lines = tuple(replace(line, at_ns=line.at_ns + offset_s * NS, span_ns=None) for line in files[wrong].lines)
    seconds = tuple((first + offset_s, last + offset_s) for first, last in files[wrong].seconds)
    files[wrong] = replace(files[wrong], lines=lines, seconds=seconds)
    (history,) = read_history(files)
    assert history.members[wrong].offset_ns == pytest.approx(offset_s * NS, abs=NS // 100)
    assert [fault.text for fault in history.faults] == [fault.text for fault in whole_history("stops").faults]
    for outage, (began, _ended) in zip(history.outages, TRUTHS["stops"].outages, strict=True):
        assert contains(outage.began_ns, began)


def test_a_frozen_member_is_not_taken_for_one_with_a_wrong_clock() -> None:
    assert not any(member.offset_ns for member in whole_history("paused-leader").members)


def test_elections_in_whole_seconds_widen_the_ranges() -> None:
    files = []
    for file in _files():
        lines = list(file.lines[:1])
        for line in file.lines[1:]:
            is_raft = not line.fields
            lines.append(replace(line, at_ns=max(line.at_ns // NS * NS, lines[-1].at_ns)) if is_raft else line)
        files.append(replace(file, lines=tuple(lines)))
    (history,) = read_history(files)
    assert not any(member.offset_ns for member in history.members)
    for outage, (began, ended) in zip(history.outages, TRUTHS["stops"].outages, strict=True):
        assert contains(outage.began_ns, began)
        assert outage.ended_ns is not None
        assert contains(outage.ended_ns, ended or "")
