"""Watches one etcd member: reads its status every second, its metrics every 10 s, and the member list if it may differ.

If the leader, an alarm or the size of the database changes, or if a response is slow, the metrics are read earlier,
because they can show why.
"""

import asyncio
import contextlib
import logging
from collections.abc import Mapping
from dataclasses import replace
from pathlib import Path
from typing import Final

from helios_desktop.core.model.messages import PolledBody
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
from helios_desktop.core.sources.etcd.client import STATUS_TIMEOUT_S, EtcdClient, Request
from helios_desktop.core.sources.etcd.metrics import Metrics, format_metrics, increase_since, read_metrics, storage_of
from helios_desktop.core.sources.etcd.reader import (
    CERTIFICATE,
    DATA_HASH,
    MEMBER_LIST,
    METRICS,
    STATUS,
    MemberList,
    MemberStatus,
    parse,
    split_url,
)
from helios_desktop.core.sources.failures import CallError, Failure
from helios_desktop.core.sources.retry import needs_user
from helios_desktop.core.sources.source import Endpoint, SessionOptions

PERIOD_NS: Final = NS
METRICS_PERIOD_NS: Final = 10 * NS
"""Each request for metrics costs the member 6 ms of CPU time."""
URGENT_METRICS_PERIOD_NS: Final = 3 * NS
CERTIFICATE_PERIOD_NS: Final = 3_600 * NS
SIZE_CHANGE: Final = 0.05
"""If the size of the database has changed by this share, its metrics are stale."""
DATA_HASH_TIMEOUT_S: Final = 600.0
ALIVE_TIMEOUT_S: Final = 1.0
SLOW_NS: Final = NS // 2
"""After a response that took longer, the member may have been frozen."""
CONFIRM_AFTER_S: Final = 0.5
"""Within this time, a leader that was frozen gets a response from the next one, and steps down."""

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
        self._epoch = options.epoch
        self._phase = Phase.IDLE
        self._cause = Cause.NONE
        self._has_worked = False
        self._is_late = True
        """The last request got no response in time, or there was none yet."""
        self._members = MemberList()
        self._members_text = ""
        self._listed_index = ""
        self._metrics_ns = 0
        self._certificate_ns = 0
        self._has_responded = False
        """The member responded to a request for its metrics while its status was late."""
        self._metrics: Metrics | None = None
        self._last_status = MemberStatus()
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
            while not self._is_stopping:
                if self._phase not in (Phase.CLOSED, Phase.REJECTED):
                    await self._poll_once(client)
                await self._sleep()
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

    def poll(self, messages: frozenset[type[PolledBody]]) -> None:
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

    async def _sleep(self) -> None:
        """Wait for the next second. All members are polled at the same time, so that their indices can be compared."""
        self._wake_up.clear()
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout((PERIOD_NS - self._now_ns() % PERIOD_NS) / NS):
                await self._wake_up.wait()

    async def _poll_once(self, client: EtcdClient) -> None:
        if self._phase is not Phase.LIVE:
            self._members_text = ""  # each connection begins with the member list
            self._certificate_ns = 0  # it may have been renewed
        started_ns = self._now_ns()
        try:
            text, status = await self._read_status(client)
            members = await self._read_members(client, status)
        except CallError as error:
            if self._phase is not Phase.CLOSED:
                self._on_failure(error.failure)
            return
        if self._phase is Phase.CLOSED:
            return
        if self._phase is not Phase.LIVE:
            self._epoch += 1
            self._has_worked = True
            self._announce(Phase.LIVE)
        if members:
            self._observe(MEMBER_LIST, members)
        self._observe(STATUS, text)
        # Not after the first status: other servers that the user named may be these members.
        if self._members.members and not self._is_late and not await self._is_tunnel():
            self._on_members(self._addresses())
        self._is_late = False
        now_ns = self._now_ns()
        was_blocked = self._metrics is not None and storage_of(self._metrics).is_defragmenting
        is_urgent = was_blocked or now_ns - started_ns > SLOW_NS or _is_different(self._last_status, status)
        if now_ns - self._metrics_ns >= (URGENT_METRICS_PERIOD_NS if is_urgent else METRICS_PERIOD_NS):
            self._last_status = status
            await self._read_metrics(client, STATUS_TIMEOUT_S)
        if now_ns - self._certificate_ns >= CERTIFICATE_PERIOD_NS:
            self._certificate_ns = now_ns
            await self._read_certificate(client)

    async def _read_certificate(self, client: EtcdClient) -> None:
        try:
            expires_s = await client.read_certificate_expiry()
        except (OSError, CallError) as error:  # a timeout is an OSError, too
            _log.info("%s: no certificate (%s)", self._name, error)
            return
        if expires_s is not None:
            self._observe(CERTIFICATE, str(expires_s))

    async def _read_metrics(self, client: EtcdClient, timeout_s: float) -> bool:
        """Return whether the member responds. Some need another certificate, or have another port for metrics."""
        self._metrics_ns = self._now_ns()
        try:
            metrics = read_metrics(await client.read(Request.METRICS, timeout_s))
        except (CallError, ValueError) as error:
            _log.info("%s: no metrics (%s)", self._name, error)
            return False
        self._observe(METRICS, format_metrics(increase_since(self._metrics, metrics)))
        self._metrics = metrics
        return True

    async def _read_status(self, client: EtcdClient) -> tuple[str, MemberStatus]:
        """Return a status as text and parsed. After a pause, a claim of leadership is confirmed by a second status."""
        since_ns = self._now_ns()
        reading = asyncio.create_task(client.read(Request.STATUS))
        try:
            await asyncio.wait({reading}, timeout=ALIVE_TIMEOUT_S)
            # A member that is being defragmented responds to nothing but a request for its metrics.
            is_late = not reading.done() and self._phase is Phase.LIVE
            self._has_responded = is_late and await self._read_metrics(client, ALIVE_TIMEOUT_S)
            text = await reading
        except CallError as error:
            if error.failure.cause is not Cause.UNREACHABLE or self._phase is not Phase.LIVE:
                raise
            # The member closed the connection. A new one shows whether it still runs.
            text = await client.read(Request.STATUS)
        finally:
            reading.cancel()  # if this task was cancelled itself
            await asyncio.wait({reading})
        status = _parsed_status(text)
        if status.claims_leadership and (self._is_late or self._now_ns() - since_ns > SLOW_NS):
            await asyncio.sleep(CONFIRM_AFTER_S)
            text = await client.read(Request.STATUS)
            status = _parsed_status(text)
        return text, status

    async def _read_members(self, client: EtcdClient, status: MemberStatus) -> str:
        """Return the member list if it has changed, otherwise "".

        It is as new as the status. Otherwise, a member that was removed would look stopped until the next list. Each
        change of it is an entry in the Raft log.
        """
        if status.is_learner:
            return ""  # it refuses this request
        if self._members_text and status.raft_applied_index == self._listed_index:
            return ""
        text = await client.read(Request.MEMBER_LIST)
        self._listed_index = status.raft_applied_index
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
            own_id = self._members.header.member_id
            own = next((member for member in self._members.members if member.id == own_id), None)
            address = None if own is None else _address_of(own.client_urls)
            if address is None or address.is_encrypted is not self._address.is_encrypted:
                self._is_tunnelled = True
            else:
                self._is_tunnelled = address.name != self._address.name and not await self._is_reachable_at(address)
        return self._is_tunnelled

    async def _is_reachable_at(self, address: Address) -> bool:
        client = EtcdClient(replace(self._endpoint, address=address))
        try:
            status = _parsed_status(await client.read(Request.STATUS, ALIVE_TIMEOUT_S))
        except CallError as error:
            _log.info("%s: not reachable at its own address %s (%s)", self._name, address, error)
            return False
        finally:
            await client.close()
        return status.header.member_id == self._members.header.member_id

    def _on_failure(self, failure: Failure) -> None:
        self._is_late = True
        if failure.cause is Cause.TIMEOUT and self._phase is Phase.LIVE and self._has_responded:
            return
        # If the address has worked, it is not wrong: one odd response must not end the polling.
        is_odd = failure.cause is Cause.NOT_FOUND and self._has_worked
        is_final = needs_user(failure.cause, has_worked=self._has_worked) and not is_odd
        self._announce(Phase.REJECTED if is_final else Phase.BACKOFF, failure)

    def _observe(self, source: str, text: str) -> None:
        if self._phase is not Phase.LIVE:
            return  # it was disconnected while the request was running
        self._on_observation(Observation(self._name, self._epoch, self._now_ns(), Kind.REST, text, source, 200))

    def _announce(self, phase: Phase, failure: Failure = Failure(Cause.NONE)) -> None:  # noqa: B008 - it is immutable
        """Report a change of the connection. Repeated failures with the same cause are reported once."""
        if (phase, failure.cause) == (self._phase, self._cause):
            return
        self._phase, self._cause = phase, failure.cause
        level = logging.WARNING if phase in {Phase.BACKOFF, Phase.REJECTED} else logging.INFO
        _log.log(level, "%s: connection %s (cause: %s) %s", self._name, phase, failure.cause, failure.detail)
        change = ConnectionChange(
            phase,
            failure.cause,
            failure.detail,
            attempt=int(phase is Phase.BACKOFF),
            status_period_ns=PERIOD_NS,
            is_member=True,
        )
        self._on_observation(connection_observation(self._name, self._epoch, self._now_ns(), change))


def _is_different(before: MemberStatus, after: MemberStatus) -> bool:
    """Return whether something has happened that the metrics can explain."""
    old, new = int(before.db_size), int(after.db_size)
    return (before.leader, before.errors) != (after.leader, after.errors) or abs(new - old) > old * SIZE_CHANGE


def _parsed_status(text: str) -> MemberStatus:
    status = parse(MemberStatus, text)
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
