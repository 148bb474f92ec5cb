"""The steps of the connection check for `ssh://`. They have no time limit, since they can ask the user."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress

from msgspec.structs import replace

from helios_desktop.core.model.observation import Cause
from helios_desktop.core.sources.check_results import (
    WAY_OUT_ADVICE,
    CheckStep,
    RunStep,
    StepConclusion,
    Steps,
    failed,
    note,
    ok,
)
from helios_desktop.core.sources.net.endpoint import Endpoint
from helios_desktop.core.sources.net.failures import MEMBER, CallError, Failure
from helios_desktop.etcd.live.log_end import log_end_of, reason_in
from helios_desktop.etcd.live.log_watch import LAST_WEEK
from helios_desktop.etcd.live.routes.ssh_route import SshRoute


@asynccontextmanager
async def ssh_steps(endpoint: Endpoint) -> AsyncIterator[Steps]:
    """Yield the steps. The login stays until the end, so that the steps of etcd share it."""
    route = SshRoute(endpoint)

    async def log_in() -> StepConclusion:
        machine = await route.log_in()
        text = f"Logged in to {machine.name} as {machine.user}."
        if route.own_failure is None:
            return ok(text)
        message = route.own_failure.message(MEMBER)
        return note(f"{text} The member's own machine failed: {message.summary}", message.next_step)

    async def try_sudo() -> StepConclusion:
        await route.prepare()
        return ok("It works." if route.prepared_site().needs_sudo else "Not needed.")

    async def find_layout() -> StepConclusion:
        try:
            address = await route.locate()
        except CallError as error:
            return await _with_reason(error.failure, route)
        found = route.prepared_site().distribution
        port = f"etcd listens on {address.host_and_port}"
        if found is not None:
            return ok(f"{found.name}: {port}. The key {found.key_file} stays on the node.", found.name)
        if route.is_encrypted:
            return ok(f"{port}. TLS uses your own settings.", "your certificates")
        return ok(f"{port}. It has no certificates.", "no TLS")

    try:
        steps = {CheckStep.SSH_LOGIN: log_in, CheckStep.SUDO: try_sudo, CheckStep.LAYOUT: find_layout}
        yield {step: _catching(run) for step, run in steps.items()}
    finally:
        await route.close()


async def _with_reason(failure: Failure, route: SshRoute) -> StepConclusion:
    """Return the failure, and why the member does not start if its log shows that."""
    verdict = failed(failure, server=MEMBER)
    with suppress(CallError):
        log = await route.read_log(LAST_WEEK)
        if reason := reason_in(log_end_of(log.files, log.now_ns, "")):
            return replace(verdict, text=f"{verdict.text} {reason}", advice=WAY_OUT_ADVICE, title="")
        if failure.cause is Cause.REFUSED and (found := route.prepared_site().distribution) is not None:
            text = f"{found.name} is installed, but its etcd does not seem to run. {verdict.text}"
            advice = "Start it, or name another node, whose member shows what happened."
            return replace(verdict, text=f"{text} No reason was found in a log.", advice=advice, title="")
    return verdict


def _catching(run: RunStep) -> RunStep:
    async def run_and_catch() -> StepConclusion:
        try:
            return await run()
        except CallError as error:
            return failed(error.failure, server=MEMBER)

    return run_and_catch
