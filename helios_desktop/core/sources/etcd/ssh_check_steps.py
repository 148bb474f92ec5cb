"""The steps of the connection check for `ssh://`. They have no time limit, since they can ask the user."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

from helios_desktop.core.sources.check_results import CheckStep, RunStep, Steps, Verdict, failed, note, ok
from helios_desktop.core.sources.etcd.ssh_route import SshRoute
from helios_desktop.core.sources.failures import MEMBER, CallError, explain
from helios_desktop.core.sources.source import Endpoint


@asynccontextmanager
async def ssh_steps(endpoint: Endpoint) -> AsyncIterator[Steps]:
    """Yield the steps. The login stays until the end, so that the steps of etcd share it."""
    route = SshRoute(endpoint)

    async def log_in() -> Verdict:
        machine = await route.log_in()
        text = f"Logged in to {machine.name} as {machine.user}."
        if route.own_failure is None:
            return ok(text)
        message = explain(route.own_failure.cause, route.own_failure.detail, MEMBER)
        return note(f"{text} The member's own machine failed: {message.sentence}", message.next_step)

    async def try_sudo() -> Verdict:
        await route.prepare()
        return ok("It works." if route.prepared_site().needs_sudo else "Not needed.")

    async def find_layout() -> Verdict:
        found, port = route.prepared_site().distribution, f"etcd listens on {(await route.locate()).host_and_port}"
        if found is not None:
            return ok(f"{found.name}: {port}. The key {found.key_file} stays on the node.", found.name)
        if route.is_encrypted:
            return ok(f"{port}. TLS uses your own settings.", "your certificates")
        return ok(f"{port}. It has no certificates.", "no TLS")

    try:
        steps = {CheckStep.SSH_LOGIN: log_in, CheckStep.SUDO: try_sudo, CheckStep.LAYOUT: find_layout}
        yield [(step, _catching(run)) for step, run in steps.items()]
    finally:
        await route.close()


def _catching(run: RunStep) -> RunStep:
    async def run_and_catch() -> Verdict:
        try:
            return await run()
        except CallError as error:
            return failed(error.failure, server=MEMBER)

    return run_and_catch
