"""What the description of an incident takes from real log files."""

import re
from datetime import UTC
from pathlib import Path

import pytest

from helios_desktop.core.cluster.fold import fold
from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.model.incident import Incident
from helios_desktop.core.timeline.description import IncidentDescription, describe_incident
from helios_desktop.etcd.logs.contents import read_contents
from tests.support.etcd.real_logs import real_lines


def descriptions(folder: Path, prefix: str = "") -> list[IncidentDescription]:
    for name, lines in real_lines("stops").items():
        (folder / name).write_bytes(b"".join(prefix.format(name).encode() + line for line in lines))
    state = ClusterState()
    found = dict[tuple[str, int], Incident]()
    for observation in read_contents(sorted(folder.iterdir()), lambda *_progress: None).observations:
        state, events = fold(state, observation)
        found |= {event.body.key: event.body for event in events if isinstance(event.body, Incident)}
    return [describe_incident(item, state, UTC) for item in found.values()]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("prefix", "logs"),
    [
        ("Jan 01 00:00:01 {} k3s[7]: ", {"-u k3s"}),
        ("Jan 01 00:00:01 {} etcd[7]: ", {"-u etcd"}),
        ("2026-01-01T00:00:01.5Z stderr F ", {"/var/log/pods"}),
        ("Jan 01 00:00:01 {} $(x)[7]: ", set()),
        ("", set()),
    ],
)
def test_advice_reads_the_log_only_where_its_lines_show_it_to_be(tmp_path: Path, prefix: str, logs: set[str]) -> None:
    commands = " ".join(step.command for description in descriptions(tmp_path, prefix) for step in description.steps)
    assert set(re.findall(r"-u \S+|/var/log/pods", commands)) == logs


@pytest.mark.slow
def test_member_ids_in_a_quoted_line_have_their_names(tmp_path: Path) -> None:
    quotes = " ".join(line.quote for description in descriptions(tmp_path) for line in description.evidence)
    assert re.search(r"\b[0-9a-f]{15,16} \[\w+\]", quotes)
    assert not re.search(r"(?:member|peer)-id=[0-9a-f]{15,16} (?!\[)", quotes)


def test_remarks_neither_repeat_nor_contradict_each_other(tmp_path: Path) -> None:
    for own, peer in ("ab", "ba"):
        messages = f"starting member {own}1 in cluster {own}2", f"peer {peer}1 became active"
        (tmp_path / own).write_text(
            "".join(f"2026-01-01 00:00:00.000000 I | etcdserver: {text}\n" for text in messages)
        )
    message = " ".join(read_contents([tmp_path], lambda _done, _total: None).remarks)
    assert [message.count(text) for text in ("old text format", "Left out", "There is no log")] == [1, 1, 0]
