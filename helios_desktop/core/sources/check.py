"""Tests the connection to one gateway step by step: which step fails, why, and what to do about it."""

from collections.abc import AsyncGenerator, Callable
from enum import StrEnum
from typing import Final

from msgspec import Struct

from helios_desktop.core.config.cluster_config import ClusterConfig
from helios_desktop.core.model.observation import Cause
from helios_desktop.core.model.timestamps import NS
from helios_desktop.core.sources.address import Address
from helios_desktop.core.sources.failures import Failure, explain

WATCH_S: Final = 6.0
"""Slightly more than a Helios gateway's status period."""
STATUS_WITHIN_S: Final = 12.0
"""Two status periods of a gateway, and two seconds for the network."""


class CheckStep(StrEnum):
    """The steps of a check, in order."""

    ADDRESS = "address"
    TLS = "tls"
    HTTP = "http"
    LOGIN = "login"
    CREDENTIALS = "credentials"
    ADMIN = "admin"
    SOCKET = "socket"
    STATUS = "status"
    DIALECT = "dialect"
    CLOCK = "clock"
    KINDS = "kinds"
    LIMIT = "limit"


_NAMES: Final = {
    CheckStep.ADDRESS: "Address",
    CheckStep.TLS: "TLS",
    CheckStep.HTTP: "HTTP",
    CheckStep.LOGIN: "Login path",
    CheckStep.CREDENTIALS: "Credentials",
    CheckStep.ADMIN: "Administrator",
    CheckStep.SOCKET: "WebSocket",
    CheckStep.STATUS: "First status",
    CheckStep.DIALECT: "Protocol",
    CheckStep.CLOCK: "Clock",
    CheckStep.KINDS: "Message types",
    CheckStep.LIMIT: "Rate limit",
}
_REQUIRED: Final = {
    CheckStep.TLS: CheckStep.ADDRESS,
    CheckStep.HTTP: CheckStep.TLS,
    CheckStep.LOGIN: CheckStep.HTTP,
    CheckStep.CREDENTIALS: CheckStep.LOGIN,
    CheckStep.ADMIN: CheckStep.CREDENTIALS,
    CheckStep.SOCKET: CheckStep.ADMIN,
    CheckStep.STATUS: CheckStep.SOCKET,
    CheckStep.CLOCK: CheckStep.SOCKET,
    CheckStep.KINDS: CheckStep.SOCKET,
}
"""A step is skipped if the one it requires failed. The protocol also shows in REST responses, and so does the limit."""


class Outcome(StrEnum):
    """How a step ended."""

    OK = "ok"
    FAILED = "failed"  # the steps that require it are skipped
    SKIPPED = "skipped"
    NOTE = "note"  # a warning: the other steps can still succeed


class Finding(Struct, frozen=True):
    """The result of one step, without its name and duration. It contains no secret.

    text:   a whole sentence: what was found
    advice: the next step for the user, "" for none
    """

    outcome: Outcome
    text: str
    advice: str = ""
    cause: Cause = Cause.NONE


class CheckResult(Struct, frozen=True):
    """The result of one step at one gateway.

    gateway: its host:port
    took_s:  the duration of the step, 0 if it was skipped
    text:    a whole sentence: what was found
    advice:  the next step for the user, "" for none
    cause:   why it failed, or why there is a warning
    """

    gateway: str
    step: CheckStep
    outcome: Outcome
    took_s: float
    text: str
    advice: str = ""
    cause: Cause = Cause.NONE


def ok(text: str) -> Finding:
    """Return the finding of a step that succeeded."""
    return Finding(Outcome.OK, text)


def skipped(text: str) -> Finding:
    """Return the finding of a step that was skipped; `text` says why."""
    return Finding(Outcome.SKIPPED, text)


def note(text: str, advice: str = "", cause: Cause = Cause.NONE) -> Finding:
    """Return a warning."""
    return Finding(Outcome.NOTE, text, advice, cause)


def failed(failure: Failure, advice: str = "") -> Finding:
    """Return the finding of a step that failed. `advice` replaces the usual next step for this cause."""
    explanation = explain(failure.cause, failure.detail)
    return Finding(Outcome.FAILED, explanation.sentence, advice or explanation.next_step, failure.cause)


def step_name(step: CheckStep) -> str:
    """Return the name of a step."""
    return _NAMES[step]


async def check(
    target: ClusterConfig,
    address: Address,
    *,
    now_ns: Callable[[], int],
    watch_s: float = WATCH_S,
    status_within_s: float = STATUS_WITHIN_S,
) -> AsyncGenerator[CheckResult, None]:
    """Check one gateway of `target`. Yield the result of each step as soon as it is known.

    If a step fails, those that require it are skipped. Failures of the gateway and the network raise no exception. A
    caller that stops early must close the generator (`contextlib.aclosing`). That, or a cancellation, closes the
    WebSocket safely, which takes three seconds at most.

    now_ns:          the wall clock; must never go back
    watch_s:         how long to count messages, from when the WebSocket opens
    status_within_s: how long to wait for the first status
    """
    # aiohttp takes 0.2 s to import, so it is imported after the dialog has been painted.
    from helios_desktop.core.sources.helios.check_steps import prepare_steps  # noqa: PLC0415 - see above

    gateway = address.host_and_port
    failed_steps: dict[CheckStep, CheckStep] = {}
    """The step because of which each one failed or was skipped."""
    async with prepare_steps(target, address, now_ns, watch_s=watch_s, status_s=status_within_s) as steps:
        for step, run in steps:
            failed_step = failed_steps.get(_REQUIRED.get(step, step))
            if failed_step is not None:
                failed_steps[step] = failed_step
                reason = f"Skipped: “{step_name(failed_step)}” failed."
                yield CheckResult(gateway, step, Outcome.SKIPPED, 0.0, reason)
                continue
            started_ns = now_ns()
            found = await run()
            took_s = 0.0 if found.outcome is Outcome.SKIPPED else (now_ns() - started_ns) / NS
            if found.outcome is Outcome.FAILED:
                failed_steps[step] = step
            yield CheckResult(gateway, step, found.outcome, took_s, found.text, found.advice, found.cause)
