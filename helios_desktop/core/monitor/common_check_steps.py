"""The steps of the connection check that any source can use: address, TLS, and what a session reports."""

import asyncio
from collections.abc import AsyncIterator, Callable, Mapping
from contextlib import AsyncExitStack, asynccontextmanager, suppress
from typing import Final

from helios_desktop.core.cluster.fold import fold
from helios_desktop.core.cluster.rules.tls.certificate import EXPIRES_DAYS
from helios_desktop.core.cluster.state import ClusterState, ObserverState
from helios_desktop.core.journal.retention import DAY_S
from helios_desktop.core.model.formatting import TimeStyle, age_text, date_text
from helios_desktop.core.model.health import Health
from helios_desktop.core.model.observation import Cause, Observation, Phase, tick
from helios_desktop.core.model.sentences import plural
from helios_desktop.core.model.timestamps import NS
from helios_desktop.core.sources.check_results import (
    WAY_OUT_ADVICE,
    CheckOptions,
    CheckStep,
    Outcome,
    RunStep,
    Verdict,
    failed,
    note,
    ok,
    skipped,
)
from helios_desktop.core.sources.net.address import Address
from helios_desktop.core.sources.net.endpoint import Endpoint
from helios_desktop.core.sources.net.failures import CallError, Failure, detail_of
from helios_desktop.core.sources.net.http import CONNECT_TIMEOUT_S
from helios_desktop.core.sources.net.network_errors import CONNECT_ERRORS, failure_of_error
from helios_desktop.core.sources.net.proxies import proxy_of
from helios_desktop.core.sources.net.streams import certificate_of, open_stream
from helios_desktop.core.sources.net.tls import NOT_VERIFIED, NOT_VERIFIED_ADVICE, client_certificate
from helios_desktop.core.sources.net.tls_diagnosis import diagnose, find_rejection
from helios_desktop.core.sources.net.x509 import X509
from helios_desktop.core.sources.registry import SOURCES
from helios_desktop.core.sources.source import SessionOptions
from helios_desktop.core.system.tasks import in_background

METRICS_WITHIN_S: Final = 6.0
"""They are read every two seconds, and several ports may have to be tried."""
REASON_WITHIN_S: Final = 10.0
"""The log is read after the second status that fails."""
_FAILED: Final = frozenset({Phase.BACKOFF, Phase.REJECTED})


@asynccontextmanager
async def prepare_steps(
    endpoint: Endpoint, now_ns: Callable[[], int], *, watch_s: float, status_s: float
) -> AsyncIterator[Mapping[CheckStep, RunStep]]:
    """Yield how to run each step for one server, with those of its source. Their connections are closed at the end."""
    async with AsyncExitStack() as at_end:
        session = SessionChecks(endpoint, now_ns, status_s, at_end)
        steps: dict[CheckStep, RunStep] = {
            CheckStep.ADDRESS: lambda: try_address(endpoint.address),
            CheckStep.TLS: lambda: try_tls(endpoint, now_ns()),
            CheckStep.CLIENT_CERTIFICATE: lambda: try_client_certificate(endpoint, now_ns()),
            CheckStep.MEMBER_STATUS: session.try_status,
            CheckStep.MEMBERS: session.try_members,
            CheckStep.METRICS: session.try_metrics,
        }
        if (steps_of_source := SOURCES[endpoint.address.source].check_steps) is not None:
            options = CheckOptions(now_ns, watch_s, status_s)
            steps.update(await at_end.enter_async_context(steps_of_source(endpoint, options)))
        yield steps


async def try_address(address: Address) -> Verdict:
    """Resolve the host name, and open a connection."""
    try:
        if (proxy := proxy_of(address)) is not None:
            return skipped(f"Skipped: the proxy {proxy.host}:{proxy.port} resolves the name.")
        async with asyncio.timeout(CONNECT_TIMEOUT_S):
            transport = await open_stream(address, asyncio.Protocol())
    except CallError as error:
        return _failed(error.failure, address)
    except CONNECT_ERRORS as error:
        return _failed(failure_of_error(error, address), address)
    peer = transport.get_extra_info("peername")
    transport.abort()
    if address.is_socket:
        return ok(f"The socket {address.host} is open.")
    if peer is None or peer[0] == address.host:
        return ok(f"Port {address.port} of {address.host} is open.")
    return ok(f"{address.host} is {peer[0]}; port {address.port} is open.")


async def try_tls(endpoint: Endpoint, now_ns: int) -> Verdict:
    """Do a TLS handshake, and check the server's certificate. `now_ns` is the wall clock."""
    address, tls = endpoint.address, endpoint.tls
    if not address.is_encrypted:
        return skipped("Skipped: http:// is not encrypted.")
    try:
        async with asyncio.timeout(CONNECT_TIMEOUT_S):
            transport = await open_stream(address, asyncio.Protocol(), tls.context(), tls.name_of(address))
    except CallError as error:
        return _failed(error.failure, address)
    except TimeoutError:
        # The previous step has opened the port, unless there is a proxy.
        cause = Cause.NO_RESPONSE if proxy_of(address) is None else Cause.TIMEOUT
        return _failed(Failure(cause, f"{address.host_and_port}: no TLS handshake in time"), address)
    except CONNECT_ERRORS as error:
        return _failed(await diagnose(error, address, tls), address)
    version, certificate = transport.get_extra_info("ssl_object").version(), certificate_of(transport)
    transport.abort()
    if tls.skips_verify:
        return note(f"{version}. {NOT_VERIFIED}", NOT_VERIFIED_ADVICE)
    return _about_certificate(f"{version} with a trusted certificate", certificate, now_ns)


async def try_client_certificate(endpoint: Endpoint, now_ns: int) -> Verdict:
    """Check that the server accepts the client certificate, or needs none. `now_ns` is the wall clock."""
    address, tls = endpoint.address, endpoint.tls
    try:
        async with asyncio.timeout(CONNECT_TIMEOUT_S):
            failure = await find_rejection(address, tls)
    except CallError as error:
        failure = error.failure
    except CONNECT_ERRORS as error:
        failure = await diagnose(error, address, tls)
    if failure is not None:
        return _failed(failure, address)
    if not tls.cert_file:
        return ok("The server requires none.")
    return _about_certificate("Accepted", client_certificate(tls), now_ns)


class SessionChecks:
    """The steps for a server that is polled. The first starts a session, which runs until `at_end` closes."""

    def __init__(self, endpoint: Endpoint, now_ns: Callable[[], int], status_s: float, at_end: AsyncExitStack) -> None:
        self._endpoint = endpoint
        self._now_ns = now_ns
        self._status_s = status_s
        self._at_end = at_end
        self._state = ClusterState(now_ns=now_ns())
        self._changed = asyncio.Event()

    async def try_status(self) -> Verdict:
        """Wait for the first status."""
        address = self._endpoint.address
        options = SessionOptions(address.name, self._on_observation, self._now_ns)
        session = SOURCES[address.source].open_session(self._endpoint, options)
        await self._at_end.enter_async_context(in_background(session.run(), "check: session"))
        observer = await self._wait_for(
            lambda one: one.report.status or one.report.timed_out or one.phase in _FAILED, self._status_s
        )
        if observer is None:
            return _failed(Failure(Cause.TIMEOUT), address)
        report = observer.report
        # A member that cannot join its cluster listens, but sends no status. Over SSH, its log says why.
        may_have_reason = report.status is None and address.is_ssh and observer.phase is not Phase.REJECTED
        within_s = min(REASON_WITHIN_S, self._status_s)
        if may_have_reason and (found := await self._wait_for(lambda one: one.report.conditions, within_s)):
            text = " ".join(one.text for one in found.report.conditions)
            return Verdict(Outcome.FAILED, text, WAY_OUT_ADVICE, Cause.TIMEOUT)
        if report.status is None and report.timed_out is not None:
            text = f"The {observer.server} is running, but its status timed out."
            advice = "Check its disk, and whether it is being defragmented."
            return Verdict(Outcome.FAILED, text, advice, Cause.TIMEOUT)
        if report.status is None:
            return _failed(Failure(observer.cause, observer.detail), address)
        text = f"{report.node} is {report.status.value.role} in term {report.status.value.term}."
        health = fold(self._state, tick(self._state.now_ns))[0].health
        problems = [finding.text for finding in health.findings if finding.level is not Health.HEALTHY]
        return note(text, " ".join(problems)) if problems else ok(text)

    async def try_members(self) -> Verdict:
        """Show the member list that came with the first status."""
        report = self._state.observers[self._endpoint.address.name].report
        if report.members is None:
            text = f"{report.node} is a learner, and does not know the other members."
            return note(text, "Connect to a voting member.")
        members = sorted(self._state.members)
        text = f"The cluster has {plural(len(members), 'member')}: {detail_of(', '.join(members))}."
        return ok(text + " This check does not show whether the others are up." * (len(members) > 1))

    async def try_metrics(self) -> Verdict:
        """Wait for the first metrics."""
        if await self._wait_for(lambda one: one.report.measured, min(METRICS_WITHIN_S, self._status_s)):
            return ok("Found. They show the disk, the database and the links between members.")
        port = self._endpoint.metrics_port
        return note(
            f"No metrics on {f'port {port}' if port else 'the usual ports'}, so the disk, the database's quota and "
            "the links between members are unknown.",
            "Specify the port of etcd's --listen-metrics-urls with --metrics-port. If it listens only on 127.0.0.1, "
            "connect with ssh://.",
        )

    def _on_observation(self, observation: Observation) -> None:
        self._state, _events = fold(self._state, observation)
        self._changed.set()

    async def _wait_for(self, holds: Callable[[ObserverState], object], timeout_s: float) -> ObserverState | None:
        with suppress(TimeoutError):
            async with asyncio.timeout(timeout_s):
                while (observer := self._state.observers.get(self._endpoint.address.name)) is None or not holds(
                    observer
                ):
                    self._changed.clear()
                    await self._changed.wait()
            return observer
        return None


def _failed(failure: Failure, address: Address) -> Verdict:
    return failed(failure, server=SOURCES[address.source].reader.capabilities.server)


def _about_certificate(result: str, certificate: X509 | None, now_ns: int) -> Verdict:
    if certificate is None:
        return ok(f"{result}.")
    days = int(certificate.expires_s - now_ns / NS) // DAY_S
    validity = f"valid for {age_text(days * DAY_S * NS) if days else 'less than a day'}" if days >= 0 else "expired"
    text = f"{result}: {certificate.subject}, issued by {certificate.issuer}, {validity}."
    if days < EXPIRES_DAYS:
        return note(text, "Renew the certificate before it expires.")
    return ok(text, f"until {date_text(certificate.expires_s * NS, TimeStyle.UTC)}")
