"""Finds the address at which each etcd member can be watched.

A member can advertise several URLs, of which some lead nowhere from this machine, or to another member. The address
that the user has named can also be a tunnel, a load balancer or a proxy.
"""

import asyncio
import logging
import time
from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from typing import Final

from helios_desktop.core.model.member_report import Role
from helios_desktop.core.sources.net.address import Address
from helios_desktop.core.sources.net.credentials import Credentials
from helios_desktop.core.sources.net.endpoint import Endpoint
from helios_desktop.core.sources.net.failures import CallError
from helios_desktop.etcd.live.connector import Connector
from helios_desktop.etcd.live.load_balancer import sample_members, through_front
from helios_desktop.etcd.live.responses import Member, MemberList, StatusResponse, sender_of
from helios_desktop.etcd.live.rpc.calls import Call
from helios_desktop.etcd.live.rpc.client import EtcdClient
from helios_protocol.messages import MAX_MEMBERS

TRY_TIMEOUT_S: Final = 1.5
RETRY_S: Final = 30.0
"""The addresses of a member are tried this often while none of them leads to it."""
_MAX_ADDRESSES: Final = 4
"""A member has at most this many addresses."""
FOLLOWER_LIST_POLLS: Final = 4
"""If a follower seems to have applied only writes, its member list is read at every fourth status.

It does not read its revision and its index at the same instant, so a write can hide a change of the members.
"""

_log = logging.getLogger(__name__)


class MemberFinder:
    """Finds the members that the server at one address lists. All ids are etcd's decimal ones.

    Attributes:
        seen: The members that have responded at the address, if the address can be a front.
    """

    def __init__(self, endpoint: Endpoint, connector: Connector, may_try: Callable[[], bool]) -> None:
        self._may_try = may_try
        self._endpoint = endpoint
        self._connector = connector
        self._confirmed: dict[str, Address] = {}
        self.seen: set[str] = set()
        self._listed: Sequence[Member] = ()
        self._candidates: Mapping[str, Sequence[Address]] = {}
        self._tried: Mapping[str, Sequence[Address]] | None = None
        self._retry_s = 0.0

    def is_own_address(self, listed: MemberList, member_id: str) -> bool:
        """Return whether the address is known to lead to this member only."""
        member = listed.find(member_id)
        return member is not None and self._endpoint.address in self._connector.addresses_of(member)

    def confirmed(self, member_id: str) -> Address | None:
        """Return the advertised address at which a member has responded; None if there is none."""
        return self._confirmed.get(member_id)

    async def is_front(self, client: EtcdClient) -> bool:
        """Return whether several members respond at the address."""
        self.seen = await sample_members(client)
        return len(self.seen) > 1

    async def find(self, listed: MemberList, own_id: str, *, is_front: bool) -> Mapping[str, Address]:
        """Return the addresses by id. A member that does not respond has one only if the others can be reached."""
        if listed.members != self._listed:
            self._listed = listed.members
            self._candidates = self._find_candidates(listed)
        candidates = self._candidates
        self._confirmed = {
            member_id: address
            for member_id, address in self._confirmed.items()
            if address in candidates.get(member_id, ())
        }

        if self._endpoint.address in candidates.get(own_id, ()):
            self._confirmed[own_id] = self._endpoint.address
        if candidates != self._tried or time.monotonic() >= self._retry_s:
            self._tried = candidates
            self._retry_s = time.monotonic() + RETRY_S
            if own_id not in self._confirmed:
                await self._confirm(own_id, candidates.get(own_id, ()))
            doubtful_ids = {
                member_id for member_id, addresses in candidates.items() if len(addresses) > 1 or not self._confirmed
            }
            await asyncio.gather(
                *(self._confirm(member_id, candidates[member_id]) for member_id in doubtful_ids - {own_id})
            )
            if is_front and not self._confirmed:
                await self._sample_front(listed)

        if self._confirmed:
            return {
                member_id: self._confirmed.get(member_id, addresses[0]) for member_id, addresses in candidates.items()
            }
        if is_front:
            return {member_id: through_front(self._endpoint.address, member_id) for member_id in self.seen}
        return {}

    def _find_candidates(self, listed: MemberList) -> Mapping[str, Sequence[Address]]:
        """Return the addresses that can lead to each member, the most likely first."""
        advertised = {member.id: dict.fromkeys(self._connector.addresses_of(member)) for member in listed.members}
        users = Counter(address for addresses in advertised.values() for address in addresses)
        found = {}
        for member in listed.members:
            peer_hosts = member.peer_hosts
            own = [address for address in advertised[member.id] if users[address] == 1]
            own.sort(key=lambda address: (address.host not in peer_hosts, address.is_loopback))
            if own:
                found[member.id] = own[:_MAX_ADDRESSES]
        return found

    async def _confirm(self, member_id: str, addresses: Sequence[Address]) -> None:
        if member_id not in self._confirmed:
            senders = await asyncio.gather(*map(self._sender_at, addresses))
            if member_id in senders:
                self._confirmed[member_id] = addresses[senders.index(member_id)]

    async def _sender_at(self, address: Address) -> str:
        if not self._may_try():
            return ""
        # Behind a tunnel, a loopback address belongs to another program, which must not get the password.
        credentials = Credentials() if address.is_loopback else self._endpoint.credentials
        endpoint = replace(self._endpoint, address=address, credentials=credentials)
        connector = Connector(endpoint)
        client = EtcdClient(endpoint, connector)
        try:
            return sender_of(await client.read(Call.STATUS, TRY_TIMEOUT_S))
        except CallError as error:
            _log.debug("no member at %s (%s)", address, error)
            return ""
        finally:
            await client.close()

    async def _sample_front(self, listed: MemberList) -> None:
        if (listed.is_partial and len(self.seen) < MAX_MEMBERS) or not self.seen.issuperset(listed.names()):
            client = EtcdClient(self._endpoint, self._connector)
            try:
                self.seen |= await sample_members(client)
            finally:
                await client.close()


def may_list_differ(before: StatusResponse | None, status: StatusResponse, polls: int) -> bool:
    """Return whether the member list can have changed since an earlier status, `polls` statuses ago.

    Each change of the members is an entry in the Raft log, and one that does not raise the revision.
    """
    if before is None:
        return True
    entries = int(status.raft_applied_index) - int(before.raft_applied_index)
    writes = int(status.header.revision) - int(before.header.revision)
    is_due = status.role is not Role.FOLLOWER or polls >= FOLLOWER_LIST_POLLS
    return entries != 0 and (entries != writes or is_due)
