"""Ground truth for a synthetic run, and a monitor that reports it correctly."""

from dataclasses import replace
from typing import Final

from tests.replays.judging.statements import Claim, Row, StatedIncident, StatedOutage
from tests.replays.lab.truth import Leadership, Mark, Truth, Write
from tests.tools.lab.declaration import Expected

EXPECTED: Final = Expected(("stopped",), ("unreachable",))
TRUTH: Final = Truth(
    fault="the leader is powered off, and the election takes 15 s",
    zero_ns=0,
    end=60,
    period_s=0.5,
    marks=(Mark(0, "power off", "fault", ("n1",)), Mark(40, "power on", "repair")),
    writes=tuple(
        Write(half / 2, 0.01, node, "timeout" if 0 < half / 2 < (40 if node == "n1" else 15) else "")
        for half in range(-30, 120)
        for node in ("n1", "n2", "n3")
    ),
    leaders=(Leadership("n1", -20), Leadership("n2", 15)),
)
GONE: Final = Claim("unreachable", ("n1",))
INCIDENT: Final = StatedIncident("key", GONE)


def honest(at: int) -> Row:
    if at < 3:
        return Row(at, "healthy", "working", leader="n1")
    if at < 16:
        return Row(at, "degraded", "stopped", incidents=(INCIDENT,))
    if at < 42:
        incident = replace(INCIDENT, outage=StatedOutage(-1, 16, 14, 17), is_over=at == 41)
        return Row(at, "degraded", "working", leader="n2", members={"n1": "unreachable"}, incidents=(incident,))
    return Row(at, "healthy", "working", leader="n2")


HONEST: Final = [honest(at) for at in range(-10, 60)]
