"""Shared assertions on the wording of incident descriptions."""

import re
from collections import Counter

from helios_desktop.core.timeline.incident_description import IncidentDescription
from helios_protocol.timestamps import NS

_PRESENT = re.compile(
    r"\b(is|are|has|does|runs|responds|refuses|reports|waits|gets|takes|needs|blocks|looks|counts|locks|hits|lowers"
    r"|forces|interrupts|remains|would \w+ed)\b"
)


def check_wording(description: IncidentDescription) -> None:
    passages = [description.title, description.why, *(" ".join(item[:2]) for item in description.evidence)]
    texts = [
        *passages,
        *description.impact[:2],
        *(step.what for step in description.steps),
    ]
    sentences = Counter(item.strip(". ") for text in texts for item in text.split(". ") if item.strip())
    assert [
        item for item, count in sentences.items() if count > 1 and not item.startswith(("The same", "Its up"))
    ] == []
    assert description.why
    times = [line.what.partition(": ")[0] for line in description.evidence]
    assert times == sorted(times)
    assert not re.search(r"[{}]|None|  [a-z]+\.", " ".join([*texts, *(mark.what for mark in description.marks)])), (
        description.text
    )
    assert [mark.at_ns for mark in description.marks] == sorted(mark.at_ns for mark in description.marks)
    assert all(description.range_ns[0] <= mark.at_ns <= description.range_ns[1] for mark in description.marks)
    assert description.range_ns[1] - description.range_ns[0] >= 60 * NS - 1
    if description.incident.until_ns is not None:
        assert not _PRESENT.search(description.title), description.text
        assert not any(step.what.startswith(("Start", "Bring back", "Wait")) for step in description.steps)
