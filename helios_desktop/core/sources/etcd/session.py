"""Watches one etcd member: reads its status every second, its metrics every 2 s, and the member list if it may differ.

The two are read independently, because each can hang while the other responds. If neither does, a TCP handshake shows
whether the machine is there.
"""

import asyncio
import contextlib
import logging
import ssl
from collections.abc import Mapping
from dataclasses import replace
from pathlib import Path
from typing import Final

import msgspec

from helios_desktop.core.model.messages import Body
from helios_desktop.core.model.observation import (
    Cause,
    ConnectionChange,
    Kind,
    Observation,
    Phase,
    connection_observation,
)
from helios_desktop.core.model.timestamps import NS
from helios_desktop.core.model.topics import Topic
from helios_desktop.core.sources.address import Address, AddressError, split_location
from helios_desktop.core.sources.etcd.access import DEFAULT_PORT
from helios_desktop.core.sources.etcd.client import EtcdClient, Request
from helios_desktop.core.sources.etcd.metrics import Metrics, read_metrics, scrape_of
from helios_desktop.core.sources.etcd.responses import (
    CERTIFICATE,
    DATA_HASH,
    MEMBER_LIST,
    METRICS,
    METRICS_PERIOD_NS,
    STATUS,
    STATUS_PERIOD_NS,
    MemberList,
    StatusResponse,
    parse,
    split_url,
)
from helios_desktop.core.sources.failures import CallError, Failure
from helios_desktop.core.sources.retry import needs_user
from helios_desktop.core.sources.source import Endpoint, SessionOptions
from helios_desktop.core.system.tasks import run_until_first_end

METRICS_OFFSET_NS: Final = NS // 20
"""The metrics are read after the status, which would otherwise wait for them."""
CERTIFICATE_PERIOD_NS: Final = 3_600 * NS
RETRY_CERTIFICATE_NS: Final = 60 * NS
EXPIRED_CERTIFICATE_PERIOD_NS: Final = 4 * NS
"""An expired certificate is critical, so its renewal must be noticed soon."""
DATA_HASH_TIMEOUT_S: Final = 600.0
PROBE_AFTER_S: Final = 1.0
"""If a status takes longer, a handshake is tried meanwhile."""
PROBE_TIMEOUT_S: Final = 1.5
SLOW_MS: Final = 100.0
"""If a status takes this much longer than two handshakes, the network is measured again."""
MEASURE_PERIOD_NS: Final = 10 * NS
"""A member with TLS logs each handshake that is not completed."""
NO_METRICS_PERIOD_NS: Final = 60 * NS
"""How often a member that does not serve its metrics is asked again."""
_X509_EXPIRED: Final = 10
_PASSING: Final = frozenset({Cause.TIMEOUT, Cause.UNREACHABLE, Cause.REFUSED})

_log = logging.getLogger(__name__)


class EtcdSession:
    """Watches one member. All methods must be called on the event loop of `run`."""

    def __init__(self, endpoint: Endpoint, options: SessionOptions) -> None:
        """Prepare a session; `run` connects."""
        self._name = options.name
        self._address = endpoint.address
        self._endpoint = endpoint
        self._on_observation = options.on_observation
        self._on_members = options.on_members
        self._now_ns = options.now_ns
        self._phase_ns = options.phase_ns
        self._epoch = options.epoch
        self._phase = Phase.IDLE
        self._cause = Cause.NONE
        self._has_worked = False
        self._has_status = False
        """Whether the last request for a status got a response."""
        self._members = MemberList()
        self._members_text = ""
        self._listed_index = ""
        self._metrics: Metrics | None = None
        self._metrics_ns = 0
        """When `_metrics` arrived."""
        self._responded_ns = 0
        """When a request for metrics last got a response, even if it was not observed."""
        self._next_metrics_ns = 0
        self._next_certificate_ns = 0
        self._connect_ms: float | None = None
        self._measured_ns = 0
        self._client: EtcdClient | None = None
        self._is_tunnelled: bool | None = None
        self._is_stopping = False
        self._wake_up = asyncio.Event()

    async def run(self) -> None:
        """Poll until cancelled or stopped."""
        client = self._client = EtcdClient(self._endpoint)
        try:
            if self._phase is Phase.IDLE:
                self._announce(Phase.CONNECTING)
            await run_until_first_end(self._poll_statuses(client), self._poll_metrics(client))
        finally:
            self._client = None
            await client.close()

    async def read_revision(self) -> int:
        """Return the latest revision of the member's data. Raises `CallError`."""
        return int(_parsed_status(await self._live_client().read(Request.STATUS)).header.revision)

    async def read_data_hash(self, revision: int, comparison: int) -> None:
        """Observe the hash of all data at a revision, or at the latest one if that has been compacted.

        The member reads its whole database for that. Raises `CallError`.
        """
        body = f'{{"revision":{revision}}}'.encode()
        try:
            text = await self._live_client().read(Request.DATA_HASH, DATA_HASH_TIMEOUT_S, body)
        except CallError as error:
            if not revision or "has been compacted" not in error.failure.detail:
                raise
            # Before etcd 3.6, this is the only way to hash a database that was compacted at its latest revision.
            await self.read_data_hash(0, comparison)
        else:
            self._observe(DATA_HASH, f'{{"revision":{revision},"comparison":{comparison},"response":{text}}}')

    def _live_client(self) -> EtcdClient:
        if self._client is None or self._phase is not Phase.LIVE:
            raise CallError(Failure(Cause.UNREACHABLE, "not connected"))
        return self._client

    def subscribe(self, topics: frozenset[Topic]) -> None:
        """Do nothing: etcd has no topics."""

    def poll(self, messages: frozenset[type[Body]]) -> None:
        """Do nothing: this session decides itself what to request."""

    async def download_recording(self, _since_ns: int, _until_ns: int, _path: Path) -> bool:
        """Return False: etcd records nothing."""
        return False

    def reconnect_now(self) -> None:
        """Poll now, also after a rejection."""
        if self._phase is not Phase.LIVE and not self._is_stopping:
            self._announce(Phase.CONNECTING, Failure(Cause.ASKED))
            self._wake_up.set()

    def disconnect(self) -> None:
        """Stop polling until `reconnect_now`."""
        if self._phase is not Phase.CLOSED:
            self._announce(Phase.CLOSED, Failure(Cause.ASKED))

    def stop(self) -> None:
        """Stop polling permanently."""
        self._is_stopping = True
        self.disconnect()
        self._wake_up.set()

    @property
    def _is_polling(self) -> bool:
        return self._phase not in (Phase.CLOSED, Phase.REJECTED)

    def _until_next_s(self, period_ns: int, offset_ns: int = 0) -> float:
        """All members are polled at the same time, so that their indices can be compared."""
        return (period_ns - (self._now_ns() - self._phase_ns - offset_ns) % period_ns) / NS

    def _ms_since(self, since_ns: int) -> float:
        return round((self._now_ns() - since_ns) / 1e6, 1)

    async def _poll_statuses(self, client: EtcdClient) -> None:
        while not self._is_stopping:
            if self._is_polling:
                try:
                    await self._poll_status(client)
                except CallError as error:
                    self._on_failure(error.failure)
            await self._wait_for_next_status()

    async def _wait_for_next_status(self) -> None:
        self._wake_up.clear()
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(0 if self._is_stopping else self._until_next_s(STATUS_PERIOD_NS)):
                await self._wake_up.wait()

    async def _poll_status(self, client: EtcdClient) -> None:
        since_ns, had_status = self._now_ns(), self._has_status
        self._has_status = False
        text = await self._read_status(client)
        status = None if text is None else _parsed_status(text)
        took_ms, is_first = self._ms_since(since_ns), self._phase is not Phase.LIVE
        if is_first:
            # Each connection begins with the member list, which has the names.
            self._members_text, self._next_certificate_ns, self._next_metrics_ns = "", 0, 0
            members = await self._read_members(client, status)
            if not self._is_polling:
                return
            self._epoch += 1
            self._has_worked = True
            self._announce(Phase.LIVE)
            self._observe(MEMBER_LIST, members)
            took_ms = self._ms_since(since_ns)
        response = "" if text is None else f',"response":{text}'
        network = "" if self._connect_ms is None else f',"connect_ms":{self._connect_ms}'
        self._observe(STATUS, f'{{"took_ms":{took_ms}{network}{response}}}')
        self._has_status = status is not None
        if not is_first:
            self._observe(MEMBER_LIST, await self._read_members(client, status))
        # Not after the first status: other servers that the user named may be these members.
        if self._members.members and (had_status or status is None) and not await self._is_tunnel():
            self._on_members(self._addresses())
        is_slow = took_ms > SLOW_MS + 2 * (self._connect_ms or 0)
        if is_slow and self._now_ns() - self._measured_ns > MEASURE_PERIOD_NS:
            await self._probe(client)
        if self._now_ns() >= self._next_certificate_ns:
            await self._read_certificate(client)

    async def _read_status(self, client: EtcdClient) -> str | None:
        """Return a status; None if it timed out although the metrics respond. Raises `CallError`."""
        reading = asyncio.create_task(client.read(Request.STATUS))
        connect_failure: Failure | None = None
        try:
            await asyncio.wait({reading}, timeout=PROBE_AFTER_S)
            if not reading.done() and not self._do_metrics_respond:
                probing = asyncio.create_task(self._probe(client))
                try:
                    await asyncio.wait({reading})
                    connect_failure = await probing if reading.exception() else None
                finally:
                    probing.cancel()
            return await reading
        except CallError as error:
            if error.failure.cause is Cause.UNREACHABLE and self._phase is Phase.LIVE:
                # The member closed the connection. A new one shows whether it still runs.
                return await client.read(Request.STATUS)
            if error.failure.cause is not Cause.TIMEOUT:
                raise
            if self._do_metrics_respond:
                return None
            raise CallError(connect_failure or await self._probe(client) or error.failure) from None
        finally:
            reading.cancel()  # if this task was cancelled itself
            await asyncio.wait({reading})

    @property
    def _do_metrics_respond(self) -> bool:
        return self._now_ns() - self._responded_ns < METRICS_PERIOD_NS + NS // 2

    async def _probe(self, client: EtcdClient) -> Failure | None:
        """Measure a handshake. Return what it means if the member does not respond; None if that is unknown."""
        self._measured_ns = self._now_ns()
        try:
            took_s = await client.measure_connect(PROBE_TIMEOUT_S)
        except CallError as error:
            return error.failure
        if took_s is None:
            return None
        self._connect_ms = round(1000 * took_s, 1)
        return Failure(Cause.NO_RESPONSE, f"{self._address.host_and_port}: no response in time")

    async def _poll_metrics(self, client: EtcdClient) -> None:
        while True:
            await asyncio.sleep(self._until_next_s(METRICS_PERIOD_NS, METRICS_OFFSET_NS))
            if self._is_polling and self._now_ns() >= self._next_metrics_ns:
                await self._read_metrics(client)

    async def _read_metrics(self, client: EtcdClient) -> None:
        since_ns = self._now_ns()
        try:
            text = await client.read(Request.METRICS)
            took_ms, metrics = self._ms_since(since_ns), read_metrics(text)
        except (CallError, ValueError) as error:
            # Some members need another certificate, or have another port for their metrics.
            if self._has_status and (isinstance(error, ValueError) or error.failure.cause not in _PASSING):
                _log.info("%s: no metrics (%s)", self._name, error)
                self._next_metrics_ns = since_ns + NO_METRICS_PERIOD_NS
            return
        self._responded_ns = self._now_ns()
        if self._phase is Phase.LIVE:
            interval_ms, now_s = self._ms_since(self._metrics_ns), client.server_time_s
            scrape = scrape_of(self._metrics, metrics, took_ms=took_ms, interval_ms=interval_ms, now_s=now_s)
            self._metrics, self._metrics_ns = metrics, self._responded_ns
            self._observe(METRICS, msgspec.json.encode(scrape).decode())

    async def _read_certificate(self, client: EtcdClient) -> None:
        now_ns = self._now_ns()
        try:
            expires_s = await client.read_certificate_expiry()
        except (OSError, CallError) as error:  # a timeout is an OSError, too
            _log.info("%s: no certificate (%s)", self._name, error)
            has_expired = isinstance(error, ssl.SSLCertVerificationError) and error.verify_code == _X509_EXPIRED
            self._next_certificate_ns = now_ns + (
                EXPIRED_CERTIFICATE_PERIOD_NS if has_expired else RETRY_CERTIFICATE_NS
            )
            return
        self._next_certificate_ns = now_ns + CERTIFICATE_PERIOD_NS
        if expires_s is not None:
            # It may be renewed just before it expires.
            self._next_certificate_ns = min(self._next_certificate_ns, max(now_ns + NS, (expires_s - 2) * NS))
            self._observe(CERTIFICATE, str(expires_s))

    async def _read_members(self, client: EtcdClient, status: StatusResponse | None) -> str:
        """Return the member list if it has changed, otherwise "". Each change is an entry in the Raft log."""
        if status is not None and status.is_learner:
            return ""  # it refuses this request
        if self._members_text and (status is None or status.raft_applied_index == self._listed_index):
            return ""
        try:
            text = await client.read(Request.MEMBER_LIST, PROBE_TIMEOUT_S)
        except CallError as error:
            if self._phase is Phase.LIVE and error.failure.cause in _PASSING:
                return ""  # the next status shows whether the member is lost
            raise
        self._listed_index = "" if status is None else status.raft_applied_index
        self._members = parse(MemberList, text) or MemberList()
        # The header has the term, which changes; only the members matter.
        members = text.partition('"members"')[2]
        is_new = members != self._members_text
        self._members_text = members
        return text if is_new else ""

    def _addresses(self) -> Mapping[str, Address]:
        names = self._members.names()
        found = {}
        for member in self._members.members:
            address = _address_of(member.client_urls)
            # A member cannot turn TLS off. Without TLS, `HttpClient` decides where a secret can go.
            if address is not None and address.is_encrypted is self._address.is_encrypted:
                found[names[member.id]] = address
        return found

    async def _is_tunnel(self) -> bool:
        """Return whether this machine cannot reach the member at the address that the member itself reports."""
        if self._is_tunnelled is None:
            own = self._members.find(self._members.header.member_id)
            address = None if own is None else _address_of(own.client_urls)
            if address is None or address.is_encrypted is not self._address.is_encrypted:
                self._is_tunnelled = True
            else:
                self._is_tunnelled = address.name != self._address.name and not await self._is_reachable_at(address)
        return self._is_tunnelled

    async def _is_reachable_at(self, address: Address) -> bool:
        client = EtcdClient(replace(self._endpoint, address=address))
        try:
            status = _parsed_status(await client.read(Request.STATUS, PROBE_TIMEOUT_S))
        except CallError as error:
            _log.info("%s: not reachable at its own address %s (%s)", self._name, address, error)
            return False
        finally:
            await client.close()
        return status.header.member_id == self._members.header.member_id

    def _on_failure(self, failure: Failure) -> None:
        if not self._is_polling:
            return  # it was disconnected while the request was running
        # If the address has worked, it is not wrong: one odd response must not end the polling.
        is_odd = failure.cause is Cause.NOT_FOUND and self._has_worked
        is_final = needs_user(failure.cause, has_worked=self._has_worked) and not is_odd
        self._announce(Phase.REJECTED if is_final else Phase.BACKOFF, failure)

    def _observe(self, source: str, text: str) -> None:
        if text and self._phase is Phase.LIVE:
            self._on_observation(Observation(self._name, self._epoch, self._now_ns(), Kind.REST, text, source, 200))

    def _announce(self, phase: Phase, failure: Failure = Failure(Cause.NONE)) -> None:  # noqa: B008 - it is immutable
        """Report a change of the connection. Repeated failures with the same cause are reported once."""
        if (phase, failure.cause) == (self._phase, self._cause):
            return
        self._phase, self._cause = phase, failure.cause
        level = logging.WARNING if phase in {Phase.BACKOFF, Phase.REJECTED} else logging.INFO
        _log.log(level, "%s: connection %s (cause: %s) %s", self._name, phase, failure.cause, failure.detail)
        attempt = int(phase is Phase.BACKOFF)
        change = ConnectionChange(phase, failure.cause, failure.detail, attempt=attempt, source="etcd")
        self._on_observation(connection_observation(self._name, self._epoch, self._now_ns(), change))


def _parsed_status(text: str) -> StatusResponse:
    status = parse(StatusResponse, text)
    if status is None or status.header.member_id == "0":
        raise CallError(Failure(Cause.NOT_FOUND, "the response is not a status of etcd"))
    return status


def _address_of(client_urls: tuple[str, ...]) -> Address | None:
    """Return the first client URL as an address; None if there is none."""
    for url in client_urls:
        scheme, host_and_port = split_url(url)
        with contextlib.suppress(AddressError):
            host, port, _path = split_location(host_and_port)
            return Address("https" if scheme == "https" else "http", host, port or DEFAULT_PORT, source="etcd")
    return None
