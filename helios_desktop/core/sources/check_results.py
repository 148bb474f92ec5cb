"""The steps of a connection check, and their results. `monitor/connection_check.py` runs them."""

from collections.abc import Awaitable, Callable, Mapping
from enum import StrEnum
from typing import Final

from msgspec import Struct

from helios_desktop.core.model.observation import Cause, Diagnosis
from helios_desktop.core.sources.net.failures import SERVER, Failure

WATCH_S: Final = 6.0
"""This is slightly more than a Helios gateway's status period."""
STATUS_WITHIN_S: Final = 12.0
"""This allows two status periods of a gateway, and two seconds for the network."""


class CheckStep(StrEnum):
    """The steps of all sources. `Source.check_plan` says which of them apply, and in which order."""

    ADDRESS = "address"
    TLS = "tls"
    LOGIN = "login"
    SOCKET = "socket"
    STATUS = "status"
    DIALECT = "dialect"
    CLOCK = "clock"
    KINDS = "kinds"
    CLIENT_CERTIFICATE = "client_certificate"
    MEMBER_STATUS = "member_status"
    MEMBERS = "members"
    METRICS = "metrics"


_NAMES: Final = {
    CheckStep.ADDRESS: "Address",
    CheckStep.TLS: "TLS",
    CheckStep.LOGIN: "Login",
    CheckStep.SOCKET: "WebSocket",
    CheckStep.STATUS: "First status",
    CheckStep.DIALECT: "Protocol",
    CheckStep.CLOCK: "Clock",
    CheckStep.KINDS: "Message types",
    CheckStep.CLIENT_CERTIFICATE: "Client certificate",
    CheckStep.MEMBER_STATUS: "Status",
    CheckStep.MEMBERS: "Members",
    CheckStep.METRICS: "Metrics",
}


class Outcome(StrEnum):
    """How a step of the connection check ended. `NOTE` is a warning, after which later steps still run."""

    OK = "ok"
    FAILED = "failed"  # the later steps are skipped
    SKIPPED = "skipped"
    NOTE = "note"  # a warning: the other steps can still succeed


class StepConclusion(Struct, frozen=True):
    """The result of one step, without its name and duration. It contains no secret.

    Attributes:
        outcome: How the step ended.
        text: What was found, as a whole sentence.
        advice: The next step for the user, "" for none.
        cause: Why the step failed or warns; `NONE` if no cause applies.
        brief: What was found in a word or two, for a list without the sentences; "" if the step's name says it all.
        diagnosis: A refinement of `cause`, or `NONE`.
        title: The headline of a failure, such as "Connection refused"; "" if `text` is not a failure message.
        reason: The clause that explains `title`, such as "nothing is listening on that port"; "" for none.
    """

    outcome: Outcome
    text: str
    advice: str = ""
    cause: Cause = Cause.NONE
    brief: str = ""
    diagnosis: Diagnosis = Diagnosis.NONE
    title: str = ""
    reason: str = ""


class CheckResult(Struct, frozen=True):
    """The result of one step of the connection check at one server.

    Attributes:
        gateway: The server's `host:port`.
        step: The step that ran or was skipped.
        outcome: How the step ended.
        took_s: The duration of the step, 0 if it was skipped.
        text: What was found, as a whole sentence.
        advice: The next step for the user, "" for none.
        cause: Why the step failed or warns; `NONE` if no cause applies.
        brief: What was found, in a word or two; "" if the step's name says it all.
        diagnosis: A refinement of `cause`, or `NONE`.
        title: The headline of a failure, such as "Connection refused"; "" if `text` is not a failure message.
        reason: The clause that explains `title`, such as "nothing is listening on that port"; "" for none.
    """

    gateway: str
    step: CheckStep
    outcome: Outcome
    took_s: float
    text: str
    advice: str = ""
    cause: Cause = Cause.NONE
    brief: str = ""
    diagnosis: Diagnosis = Diagnosis.NONE
    title: str = ""
    reason: str = ""


def ok(text: str, brief: str = "") -> StepConclusion:
    """Return the verdict of a successful step: the finding as a sentence (`text`) and in a word or two (`brief`)."""
    return StepConclusion(Outcome.OK, text, brief=brief)


def skipped(text: str) -> StepConclusion:
    """Return the finding of a step that was skipped; `text` says why."""
    return StepConclusion(Outcome.SKIPPED, text)


def note(text: str, advice: str = "", cause: Cause = Cause.NONE) -> StepConclusion:
    """Return the verdict of a step that ends with a warning. Later steps still run.

    Args:
        text: What was found, as a whole sentence.
        advice: The next step for the user, "" for none.
        cause: The connection problem behind the warning, if any.
    """
    return StepConclusion(Outcome.NOTE, text, advice, cause)


def failed(failure: Failure, server: str = SERVER) -> StepConclusion:
    """Return the verdict of a failed step. `server` is the noun for the other end in its texts, such as "member"."""
    message = failure.message(server)
    return StepConclusion(
        Outcome.FAILED,
        message.summary,
        message.next_step,
        failure.cause,
        diagnosis=failure.diagnosis,
        title=message.title,
        reason=message.reason,
    )


def step_name(step: CheckStep) -> str:
    """Return the label of a step for the user, such as "First status"."""
    return _NAMES[step]


RunStep = Callable[[], Awaitable[StepConclusion]]


Steps = Mapping[CheckStep, RunStep]
"""How to run each step."""
