"""Detect the NOSPACE alarm, which blocks writes once a database reaches its quota, even after space is freed."""

from collections.abc import Iterator
from typing import Final

from helios_desktop.core.diagnosis.rules.context import RuleContext
from helios_desktop.core.diagnosis.rules.rule import Rule, Step
from helios_desktop.core.model.fault import Clue
from helios_desktop.core.model.health import Finding, Health
from helios_desktop.core.text.formatting import with_unit
from helios_desktop.etcd.rules import procedures
from helios_desktop.etcd.rules.metrics import NEARLY_FULL, find_alarm
from helios_desktop.etcd.rules.storage.space import (
    FREE_SPACE,
    HISTORY,
    KEYS,
    content_clues,
    find_content,
    quota_shares,
    remedies,
)

_FULL_OF: Final = {KEYS: "database full of keys", HISTORY: "database full of old versions"}
_DISARM: Final = Step(
    "Finally, disarm the alarm.",
    "Writes are refused until then, even after space has been freed.",
    link=procedures.FREE_SPACE,
)


def _find(context: RuleContext) -> Iterator[Finding]:
    alarm = find_alarm(context, "no_space")
    if alarm is None:
        return

    shares = quota_shares(context)
    fullest = max(shares, key=shares.__getitem__, default=None)
    detail = "space alarm"
    text = f"{alarm.value.node or 'A member'} has raised a space alarm."
    percent = None
    reasons: tuple[Clue, ...] = ()
    if fullest is not None and shares[fullest] >= NEARLY_FULL:
        percent = float(round(100 * shares[fullest]))
        detail = "full database"
        text = f"{fullest}'s database is full: it has reached its quota."
        report = context.evidence.observers[fullest].report
        content = find_content(report)
        reasons = content_clues("no_space", content, report)
        if content is not None and not content.is_probable:
            detail = _FULL_OF.get(content.kind, detail)

    clue = Clue(kind="no_space", text=text, message=alarm.observation, value=percent or 0)
    if percent is None and alarm.value.node in shares:
        text += f" Its database uses only {with_unit(round(100 * shares[alarm.value.node]), '%')} of its quota now."
    yield Finding(
        text=f"{text} Reading and deleting still work. Writes are refused until the alarm is disarmed.",
        level=Health.CRITICAL,
        evidence=alarm.observation,
        since_ns=alarm.at_ns,
        detail=detail,
        value=percent,
        clues=(clue, *reasons),
    )


RULE = Rule(
    name="no_space",
    condition=_find,
    reads="the alarms, the size of each database, and its quota",
    rank=5,
    label="No space",
    active="writes are refused ({detail})",
    resolved="the cluster ran out of space ({detail})",
    mentions_writes=True,
    why="an alarm blocks all requests except reads and deletes, until it is disarmed",
    advice=(
        Step(
            "Compare the size of each database with its quota.",
            "If all have space, only disarm the alarm.",
            "{etcdctl} endpoint status --cluster -w table",
        ),
        *FREE_SPACE,
        _DISARM,
    ),
    variants=remedies(_DISARM),
    review=(
        Step(
            "Check how much space is left.",
            "The alarm comes back when a database reaches its quota again.",
            "{etcdctl} endpoint status --cluster -w table",
        ),
        Step("Find out what filled the database,", "and whether its history is compacted regularly."),
    ),
    graphs=("quota",),
    disturbs=True,
)
