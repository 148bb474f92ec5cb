"""The server of a member does not respond to the monitor while others do, and no server reports on its peers."""

from collections.abc import Iterator
from typing import Final

from msgspec.structs import replace

from helios_desktop.core.cluster.rules.facts import Facts
from helios_desktop.core.cluster.rules.lost_members import loss, lost_members
from helios_desktop.core.cluster.rules.rule import ON_HOST, Rule, Step, Variant, is_back
from helios_desktop.core.model.health import Finding
from helios_desktop.core.model.incident import Clue

_REFUSED: Final = "Connection refused: the node or its gateway is down"
_WITHOUT_STATUS: Final = "The gateway answers, but gets no status from the node"
_UNANSWERED: Final = "The node or its gateway is down, or cut off"


def _find(facts: Facts) -> Iterator[Finding]:
    for member in lost_members(facts):
        if (silence := member.silence) is not None:
            detail = _WITHOUT_STATUS if silence.error else _REFUSED if silence.is_refused else _UNANSWERED
            clue = Clue(kind="silent:without_status") if silence.error else None
            yield replace(loss(member, f"{member.id} does not respond. {detail}.", clue=clue), detail=detail)


def _responds(facts: Facts, node: str) -> bool:
    """A server that refuses our login, for example, is no longer silent."""
    return is_back(facts, node) or (node in facts.evidence.observers and facts.evidence.observers[node].is_excused)


RULE = Rule(
    name="silent",
    condition=_find,
    reads="the monitor's own connections",
    rank=43,
    label="Not responding",
    active="{nodes} {does} not respond",
    resolved="{nodes} did not respond{duration}",
    why="either the node{pl} of {who} or only {its} gateway{pl} stopped responding. No server reports on its peers, "
    "so no report shows which",
    begins="{nodes} stopped responding",
    ends="{nodes} responded again",
    advice=(
        Step("Check that {nodes} and the gateway are running.", command="ping -c 3 {host}"),
        Step("If they are, check the network and any proxy between this machine and {host}."),
    ),
    review=(Step("Check whether the node or only its gateway was down at {at}.", "", ON_HOST + "journalctl {period}"),),
    variants={
        "without_status": Variant(
            "the gateway{pl} of {who} answered, but sent errors in place of {its} status",
            (Step("Check whether {nodes} can be reached from the gateway, and whether the process is running."),),
        )
    },
    can_see=_responds,
)
