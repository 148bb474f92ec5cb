"""The steps of the connection check for `ssh://`. They have no time limit, since they can ask the user."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

from helios_desktop.core.sources.check_results import (
    CheckStep,
    RunStep,
    StepConclusion,
    Steps,
    failed,
    note,
    ok,
)
from helios_desktop.core.sources.net.endpoint import Endpoint
from helios_desktop.core.sources.net.failures import MEMBER, CallError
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
            return failed(error.failure, server=MEMBER)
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


def _catching(run: RunStep) -> RunStep:
    async def run_and_catch() -> StepConclusion:
        try:
            return await run()
        except CallError as error:
            return failed(error.failure, server=MEMBER)

    return run_and_catch
