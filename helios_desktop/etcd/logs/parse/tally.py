"""Counts all warnings and errors in bounded memory, also those that are not kept as lines. Pure."""

import math
import re
from collections import Counter, defaultdict
from collections.abc import Iterable, Sequence
from functools import cache, partial
from typing import Final

from msgspec.structs import replace

from helios_desktop.etcd.logs.parse.line import Burst
from helios_desktop.etcd.logs.parse.messages import MESSAGES, SEVERE, Fields, rough_duration_ns
from helios_desktop.etcd.logs.parse.redaction import MAX_TEXT, scrubbed
from helios_desktop.etcd.logs.parse.thinning import fair_share

MAX_BURSTS: Final = 10_000
ROUTINE: Final = re.compile(
    "Running http and grpc server on single port|simple token is not crypto"
    "|ignoring (?:common name|client auto|peer auto)"
    "|unrecognized environment variable|check file permission|it isn't recommended to use default name"
    "|.{0,120}(?:is|are) deprecated|'data-dir' was empty|no data-dir provided|found invalid file|ignored file"
    "|(?:established|closed|stopped) (?:a |an existing )?TCP streaming|stopp(?:ing|ed) (?:in)?secure grpc server"
    "|setting up serving from embedded etcd failed.*[cC]losed|transport: .*use of closed network connection"
    "|server is likely overloaded|avoid queries with large range"
)
"""A healthy member logs these as it starts, connects or shuts down, or they only follow another warning."""
_OTHERS: Final = "other messages, too many to list"
_PAUSE_S: Final = 3
_REQUESTS: Final = {"request stats": "time spent", "apply request took too long": "took"}
_DURATIONS: Final = ("took", "time spent", "exceeded-duration", "clock-drift")
_PEERS: Final = ("remote-peer-id", "peer-id", "remote-member-id", "remote-peer-id-from")
_PEER: Final = re.compile(r"(?:peer|member|to) ([0-9a-f]{12,16})\b")
_TOOK: Final = re.compile(r"(?:took(?: too long)?|timeout for|time spent =) [(\[]?(\d[\w.]*)")
_NUMBER: Final = re.compile(r"[a-f]{0,15}+\d[\w.]*")
_TROUBLE: Final = re.compile("slow|fail|too long|unhealthy|drift|lost|mismatch|rejected|false|exceeded")


class Tally:
    """The warnings of one writer."""

    def __init__(self) -> None:
        self.bursts: list[Burst] = []
        self._open: dict[object, Burst] = {}

    def add(self, number: int, at_s: float, fields: Fields, writers: int) -> None:
        """Count the line with this number if it is a warning or worse. So many `writers` share `MAX_BURSTS`."""
        level = fields["level"]
        message = fields["msg"]
        if level == "info" and _TROUBLE.search(message):
            level = "warn"  # etcd 3.4 leaves the level to the journal

        if level == "warn" and message in _REQUESTS and "error" not in fields:  # most lines of a large log
            key: object = message
            took = str(fields.get(_REQUESTS[message]))
            error = ""
            member = ""
            peer = ""
        else:
            if level != "warn" and level not in SEVERE:
                return
            error = str(fields.get("error") or "")
            text = f"{message[:MAX_TEXT]}: {error[:MAX_TEXT]}"
            if level in {"warn", "error"} and ROUTINE.match(text):
                return
            member = str(fields.get("local-member-id", ""))[:16]
            peer = _value(fields, _PEERS, _PEER)[:16]
            took = _value(fields, _DURATIONS, _TOOK)
            key = level, member, peer, _NUMBER.sub("", text)

        burst = self._open.get(key)
        if burst is None or not -_PAUSE_S < at_s - burst.last_s < _PAUSE_S:
            if len(self.bursts) * writers >= MAX_BURSTS:
                self.bursts = condensed(self.bursts, MAX_BURSTS // writers // 2)
                self._open = {}
            burst = Burst(
                level=level,
                message=scrubbed(message),
                error=scrubbed(error),
                member=scrubbed(member),
                peer=scrubbed(peer),
                first_number=number,
                last_number=number,
                first_s=at_s,
                last_s=at_s,
            )
            self._open[key] = burst
            self.bursts.append(burst)

        burst.count += 1
        burst.last_number = number
        if at_s > burst.last_s:
            burst.last_s = at_s
        elif at_s < burst.first_s:
            burst.first_s = at_s
        took_ns = rough_duration_ns(took)
        if burst.worst_ns < took_ns < 2**62:
            burst.worst_ns = round(took_ns)


def _value(fields: Fields, names: Sequence[str], in_message: re.Pattern[str]) -> str:
    for name in names:
        if name in fields:
            return str(fields[name])
    match = in_message.search(fields["msg"], 0, MAX_TEXT)
    return match[1] if match else ""


def similar(bursts: Iterable[Burst], limit: int) -> list[list[Burst]]:
    """Return at most `limit` groups of bursts that differ only in numbers, the most important first.

    Frequency does not count, and each message gets a place before any gets a second one. The last group is the rest.
    """
    shape = cache(partial(_NUMBER.sub, ""))
    groups: dict[tuple[str, ...], list[Burst]] = defaultdict(list)
    for burst in bursts:
        groups[shape(burst.message), shape(burst.error), burst.level, burst.member, burst.peer].append(burst)

    groups_per_message = Counter[str]()
    ranks = {}
    for key, group in groups.items():
        message = group[0].message
        groups_per_message[shape(message)] += 1
        place = groups_per_message[shape(message)]
        ranks[key] = message == _OTHERS, place, message not in MESSAGES, group[0].level == "warn"
    by_rank = [groups[key] for key in sorted(groups, key=lambda key: ranks[key])]

    top_groups = sorted(by_rank[: limit - 1], key=lambda group: _order(group[0]))
    rest = [
        replace(burst, level="warn", message=_OTHERS, error="", member="", peer="")
        for group in by_rank[limit - 1 :]
        for burst in group
    ]
    return [*top_groups, rest] if rest else top_groups


def _order(burst: Burst) -> tuple[object, ...]:
    """Return a key that puts errors first, then the disk, and slow requests last, because they are only effects."""
    message = burst.message
    return burst.level == "warn", message != "slow fdatasync", message in _REQUESTS, message, burst.member


def merged(bursts: Sequence[Burst]) -> Burst:
    """Return one burst for all of these, with the text of the worst."""
    return replace(
        max(bursts, key=lambda burst: burst.worst_ns),
        first_number=min(burst.first_number for burst in bursts),
        last_number=max(burst.last_number for burst in bursts),
        first_s=min(burst.first_s for burst in bursts),
        last_s=max(burst.last_s for burst in bursts),
        count=sum(burst.count for burst in bursts),
    )


def condensed(bursts: Iterable[Burst], limit: int) -> list[Burst]:
    """Return at most `limit` bursts with the same counts. Those of the most frequent messages are merged first."""
    groups = similar(bursts, max(1, limit // 2))
    share = fair_share(map(len, groups), limit)
    merged_bursts: list[Burst] = []
    for group in groups:
        step = math.ceil(len(group) / share)
        merged_bursts += (merged(group[start : start + step]) for start in range(0, len(group), step))
    return merged_bursts
