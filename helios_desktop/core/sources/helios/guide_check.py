"""Collect what one gateway does differently from the guide, for the connection check."""

from collections import Counter
from typing import Final

from helios_desktop.core.model.message_summaries import message_summary
from helios_desktop.core.sources.check_results import WATCH_S, Outcome, StepConclusion, skipped
from helios_desktop.core.sources.helios.codec import decode
from helios_desktop.core.sources.helios.guide_probes import ProbeResults, probe
from helios_desktop.core.sources.helios.guide_rules import PUSHED_TYPES, Finding, findings_in, foreign_leader_finding
from helios_desktop.core.sources.helios.live_socket import FrameHabits
from helios_desktop.core.sources.helios.session import HeliosSession
from helios_desktop.core.sources.net.endpoint import Endpoint
from helios_desktop.core.sources.net.failures import detail_of
from helios_desktop.core.sources.source import SourceSession
from helios_desktop.core.text.formatting import count_text
from helios_protocol.message_types import MESSAGE_TYPES, type_of
from helios_protocol.messages import Malformed, ServerError, Status
from helios_protocol.timestamps import NS, EpochNs

MAX_FINDINGS: Final = 30
_MAX_JUDGED: Final = 20
"""Number of messages of each type that are compared, so that a flood costs little."""
_ONLY_THE_APP: Final = "The app reads it, but the guide's clients cannot."
_GO: Final = "This is the Go gateway. The app polls or infers what it does not push."


class HeliosGuideCheck:
    """A `GuideCheck`. Of the Go gateway, which is known, only what the app drops is reported."""

    def __init__(self) -> None:
        self._counts = Counter[str]()
        self._findings: dict[tuple[str, ...], tuple[Finding, bool]] = {}  # with whether the message is dropped
        self._is_go = False
        self._probed = ProbeResults()
        self._habits = FrameHabits()
        self._last_error = ""
        self._leader_findings: list[str] = []  # one for each status that is judged, or ""

        self._is_timing = True
        self._last_status_ns: EpochNs | None = None
        self._longest_wait_ns = 0

    def read(self, text: str, at_ns: EpochNs) -> None:
        """Compare a message, from which secrets have been removed, with the guide."""
        frame = decode(text)
        name = type_of(MESSAGE_TYPES[frame.type].body) if frame.type in MESSAGE_TYPES else ""
        self._counts[name] += 1
        self._is_go |= isinstance(frame.body, Status) and frame.body.node is not None
        if name == "status":
            self._end_wait(at_ns)
            self._last_status_ns = at_ns
        if isinstance(frame.body, ServerError):
            self._last_error = detail_of(message_summary(frame.body))
        if self._counts[name] > _MAX_JUDGED:
            return

        if isinstance(frame.body, Status):
            self._leader_findings.append(foreign_leader_finding(frame.body))
        is_dropped = isinstance(frame.body, Malformed)
        may_omit = bool(frame.boot and frame.seq)  # our extension of the protocol, which leaves out unknown values
        for finding in findings_in(text, frame):
            if is_dropped or not (may_omit and finding.is_omission):
                self._findings.setdefault(finding.subject, (finding, is_dropped))

    def end_watch(self, session: SourceSession, now_ns: EpochNs) -> None:
        """Note unusual frames, and stop timing the statuses, which the probes may disturb."""
        if isinstance(session, HeliosSession):
            self._habits = session.habits
        self._end_wait(now_ns)
        self._is_timing = False

    def _end_wait(self, now_ns: EpochNs) -> None:
        if self._is_timing and self._last_status_ns is not None:
            self._longest_wait_ns = max(self._longest_wait_ns, now_ns - self._last_status_ns)

    async def probe(self, endpoint: Endpoint, session: SourceSession, listen_s: float) -> None:
        """Test the gateway's behaviour on further sockets, with the token of the running `session`."""
        if isinstance(session, HeliosSession) and not self._is_go:
            self._probed = await probe(endpoint, session.token, listen_s, lambda: self._counts["status"])
        else:
            self._probed = ProbeResults(untested=["subscriptions and tokens"])

    def conclusion(self) -> StepConclusion:
        """Return the step's result. It never fails."""
        if not self._counts:
            return skipped("Skipped: no message arrived.")

        findings = [
            finding.text
            for finding, is_dropped in self._findings.values()
            if is_dropped or not (self._is_go or (finding.meant_type and self._counts[finding.meant_type]))
        ]
        if not self._is_go:
            findings += self._stream_findings()
        findings = [*self._probed.findings, *findings]

        unseen = [name for name in PUSHED_TYPES if name not in self._counts]
        sentences = [f"{count_text(len(findings), 'difference')} from the guide."] if findings else []
        if self._last_error:
            sentences.append(f"The gateway reported an error: “{self._last_error}”.")
        if self._is_go:
            sentences.append(_GO)
        elif not sentences:
            sentences.append("No difference found.")
        if unseen and not self._is_go:
            sentences.append(f"Not seen: {', '.join(unseen)}.")
        if self._probed.untested:
            sentences.append(f"Not tested: {'; '.join(self._probed.untested)}.")

        text = " ".join(sentences)
        if findings or self._last_error:
            return StepConclusion(Outcome.NOTE, text, findings=tuple(findings[:MAX_FINDINGS]))
        seen = f"{len(PUSHED_TYPES) - len(unseen)} of {len(PUSHED_TYPES)} message types"
        return StepConclusion(Outcome.OK, text, brief="known gateway" if self._is_go else seen)

    def _stream_findings(self) -> list[str]:
        """Return the findings that no single message shows."""
        findings = []
        if self._habits.is_binary:
            findings.append(f"A frame is binary; expected text. {_ONLY_THE_APP}")
        if self._habits.is_batched:
            findings.append(f"A frame has several messages; expected one. {_ONLY_THE_APP}")
        if self._leader_findings and all(self._leader_findings):  # during a change of members, one status can be so
            findings.append(self._leader_findings[-1])
        if self._longest_wait_ns >= WATCH_S * NS:
            wait_s = self._longest_wait_ns // NS
            findings.append(f"status: none came for {wait_s} s; expected one every 5 s. The app notices faults later.")
        return findings
