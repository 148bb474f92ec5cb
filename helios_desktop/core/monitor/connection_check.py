"""Tests the connection to one server step by step: which step fails, why, and what to do about it."""

from collections.abc import AsyncGenerator, Callable
from typing import Final

from helios_desktop.core.config.cluster_config import ClusterConfig
from helios_desktop.core.model.timestamps import NS
from helios_desktop.core.sources.address import Address
from helios_desktop.core.sources.check_results import (
    STATUS_WITHIN_S,
    WATCH_S,
    CheckResult,
    CheckStep,
    Outcome,
    step_name,
)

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
"""A step is skipped if the one it requires failed. Protocol and rate limit also show in REST responses."""


async def check(
    config: ClusterConfig,
    address: Address,
    *,
    now_ns: Callable[[], int],
    watch_s: float = WATCH_S,
    status_within_s: float = STATUS_WITHIN_S,
) -> AsyncGenerator[CheckResult, None]:
    """Check one gateway of `config`. Yield the result of each step as soon as it is known.

    If a step fails, those that require it are skipped. Failures of the gateway and the network raise no exception. A
    caller that stops early must close the generator (`contextlib.aclosing`). That, or a cancellation, closes the
    WebSocket safely, which takes three seconds at most.

    now_ns:          the wall clock; must never go back
    watch_s:         how long to count messages, from when the WebSocket opens
    status_within_s: how long to wait for the first status
    """
    # aiohttp takes 0.2 s to import, so it is imported after the dialog has been painted.
    from helios_desktop.core.monitor.common_check_steps import prepare_steps  # noqa: PLC0415 - see above

    gateway = address.host_and_port
    failed_steps: dict[CheckStep, CheckStep] = {}
    """The step because of which each one failed or was skipped."""
    async with prepare_steps(config.endpoint(address), now_ns, watch_s=watch_s, status_s=status_within_s) as steps:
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
