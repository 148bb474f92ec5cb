"""The steps of the connection check that all sources share: address, TLS, and the first status of a session."""

import asyncio
import ssl
from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import asynccontextmanager
from typing import Final

from helios_desktop.core.cluster.fold import fold
from helios_desktop.core.cluster.health import Health
from helios_desktop.core.cluster.rules.certificate import EXPIRES_DAYS
from helios_desktop.core.cluster.state import ClusterState, ObserverState
from helios_desktop.core.journal.retention import DAY_S
from helios_desktop.core.model.formatting import age_text
from helios_desktop.core.model.observation import Cause, Observation, Phase, tick
from helios_desktop.core.model.sentences import plural
from helios_desktop.core.model.timestamps import NS
from helios_desktop.core.sources.address import Address
from helios_desktop.core.sources.check_results import (
    CheckOptions,
    CheckStep,
    Outcome,
    Steps,
    Verdict,
    failed,
    note,
    ok,
    skipped,
)
from helios_desktop.core.sources.failures import CallError, Failure, detail_of, explain
from helios_desktop.core.sources.http import CONNECT_TIMEOUT_S, failure_of_error, proxy_of
from helios_desktop.core.sources.registry import SOURCES
from helios_desktop.core.sources.source import Endpoint, SessionOptions
from helios_desktop.core.system.tasks import in_background

HAPPY_EYEBALLS_DELAY_S: Final = 0.25
"""How long to wait before the next IP address of a name is tried in parallel, as in aiohttp."""

_FAILED: Final = frozenset({Phase.BACKOFF, Phase.REJECTED})


@asynccontextmanager
async def prepare_steps(
    endpoint: Endpoint, now_ns: Callable[[], int], *, watch_s: float, status_s: float
) -> AsyncIterator[Steps]:
    """Yield the steps for one server, with those of its source. Their connections are closed at the end."""
    address = endpoint.address
    shared: Steps = (
        (CheckStep.ADDRESS, lambda: try_address(address)),
        (CheckStep.TLS, lambda: try_tls(endpoint, now_ns())),
    )
    steps_of_source = SOURCES[address.source].check_steps
    if steps_of_source is None:
        yield (*shared, (CheckStep.HTTP, lambda: try_session(endpoint, now_ns, status_s)))
        return
    other = next((source.name for source in SOURCES.values() if source.default_port == address.port), "")
    async with steps_of_source(endpoint, CheckOptions(now_ns, watch_s, status_s, other)) as steps:
        yield (*shared, *steps)


async def try_address(address: Address) -> Verdict:
    """Resolve the host name, and open a TCP connection."""
    try:
        proxy = proxy_of(address)
    except CallError as error:
        return failed(error.failure)
    if proxy is not None:
        return skipped(f"Skipped: the proxy {proxy.host}:{proxy.port} resolves the name.")
    try:
        peer = await _connect(address, None)
    except (OSError, UnicodeError) as error:
        return failed(failure_of_error(error, address))
    ip, port = peer.get_extra_info("peername")[:2]
    peer.abort()
    if ip == address.host:
        return ok(f"Port {port} of {ip} is open.")
    return ok(f"{address.host} is {ip}; port {port} is open.")


async def try_tls(endpoint: Endpoint, now_ns: int) -> Verdict:
    """Do a TLS handshake, and check the certificate. `now_ns` is the wall clock."""
    address = endpoint.address
    if not address.is_encrypted:
        return skipped("Skipped: http:// is not encrypted.")
    if proxy_of(address) is not None:
        return skipped("Skipped: the next step checks the certificate, through the proxy.")
    try:
        peer = await _connect(address, endpoint.tls.context(), endpoint.tls.server_name)
    except (OSError, UnicodeError) as error:
        return failed(failure_of_error(error, address))
    connection = peer.get_extra_info("ssl_object")
    version, certificate = connection.version(), connection.getpeercert()
    peer.abort()
    if not certificate:
        return ok(f"{version}; the certificate is not checked.")
    text = (
        f"{version} with a trusted certificate: "
        f"{_name(certificate.get('subject'))}, issued by {_name(certificate.get('issuer'))}"
    )
    days = int(ssl.cert_time_to_seconds(certificate["notAfter"]) - now_ns / NS) // DAY_S
    text += f", valid for {age_text(days * DAY_S * NS) if days else 'less than a day'}."
    return ok(text) if days >= EXPIRES_DAYS else note(text, "Renew the certificate before it expires.")


async def try_session(endpoint: Endpoint, now_ns: Callable[[], int], status_s: float) -> Verdict:
    """Wait for the first status from a server that is polled."""
    address = endpoint.address
    found: asyncio.Future[ObserverState] = asyncio.get_running_loop().create_future()
    state = ClusterState(now_ns=now_ns())

    def on_observation(observation: Observation) -> None:
        nonlocal state
        state, _events = fold(state, observation)
        observer = state.observers[address.name]
        if not found.done() and (observer.report.status or observer.report.timed_out or observer.phase in _FAILED):
            found.set_result(observer)

    session = SOURCES[address.source].open_session(endpoint, SessionOptions(address.name, on_observation, now_ns))
    try:
        async with in_background(session.run(), "check: session"), asyncio.timeout(status_s):
            observer = await found
    except TimeoutError:
        return failed(Failure(Cause.TIMEOUT))
    report = observer.report
    if report.status is None and report.timed_out is not None:
        text = f"The {observer.server} runs, but its status timed out."
        return Verdict(Outcome.FAILED, text, "Check its disk, and whether it is being defragmented.", Cause.TIMEOUT)
    if report.status is None:
        explanation = explain(observer.cause, observer.detail, observer.server)
        return Verdict(Outcome.FAILED, explanation.sentence, explanation.next_step, observer.cause)
    status = report.status.value
    if report.members is None:
        text = f"{report.node} is a learner, and does not know the other members."
        return note(text, "Connect to a voting member.")
    members = plural(len(state.members), "member")
    text = f"{report.node} is {status.role} in term {status.term}; the cluster has {members}."
    health = fold(state, tick(state.now_ns))[0].health
    problems = [finding.text for finding in health.findings if finding.level is not Health.HEALTHY]
    return note(text, " ".join(problems)) if problems else ok(text)


async def _connect(address: Address, tls: ssl.SSLContext | None, server_name: str = "") -> asyncio.Transport:
    async with asyncio.timeout(CONNECT_TIMEOUT_S):
        transport, _protocol = await asyncio.get_running_loop().create_connection(
            asyncio.Protocol,
            address.host,
            address.port,
            ssl=tls,
            server_hostname=(server_name or address.server_name) if tls else None,
            happy_eyeballs_delay=HAPPY_EYEBALLS_DELAY_S,
        )
    return transport


def _name(relative_names: object) -> str:
    """Return the common name of a subject or issuer, otherwise its organisation, otherwise all its fields."""
    fields = dict(_name_fields(relative_names))
    name = fields.get("commonName") or fields.get("organizationName") or ", ".join(fields.values())
    return detail_of(name) or "without a name"


def _name_fields(relative_names: object) -> Iterator[tuple[str, str]]:
    # `getpeercert` returns ((("commonName", "example.org"),), ...).
    for names in relative_names if isinstance(relative_names, tuple) else ():
        yield from names
