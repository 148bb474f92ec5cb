"""Discover a reachable address for each etcd member.

A member may advertise several URLs, some of which are unreachable from this host or point to a different member. The
configured address may also be a tunnel, load balancer or proxy.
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
from helios_desktop.etcd.live.load_balancer import balanced_address, sample_members
from helios_desktop.etcd.live.responses import Member, MemberList, StatusResponse, sender_of
from helios_desktop.etcd.live.rpc.calls import Call
from helios_desktop.etcd.live.rpc.client import EtcdClient
from helios_protocol.messages import MAX_MEMBERS

TRY_TIMEOUT_S: Final = 1.5
RETRY_S: Final = 30.0
"""Interval between attempts to reach a member that has no confirmed address."""
_MAX_ADDRESSES: Final = 4
"""Maximum number of addresses to try per member."""
FOLLOWER_LIST_POLLS: Final = 4
"""Number of status polls after which any newly applied entry triggers a refresh of a follower's member list.

Membership changes are normally detected by comparing the revision with the applied index. etcd does not read the
two atomically, so a concurrent write can hide a change.
"""

_log = logging.getLogger(__name__)


class MemberFinder:
    """Address discovery for the members listed by one server. All IDs are decimal etcd member IDs.

    Attributes:
        seen: IDs of the members that have responded at the server's address. More than one indicates a load balancer.
    """

    def __init__(
        self, endpoint: Endpoint, connector: Connector, client: EtcdClient, may_try: Callable[[], bool]
    ) -> None:
        self._may_try = may_try
        self._endpoint = endpoint
        self._connector = connector
        self._client = client
        self._confirmed: dict[str, Address] = {}
        self.seen: set[str] = set()
        self._listed: Sequence[Member] = ()
        self._candidates: Mapping[str, Sequence[Address]] = {}
        self._tried: Mapping[str, Sequence[Address]] | None = None
        self._retry_s = 0.0

    def is_own_address(self, listed: MemberList, member_id: str) -> bool:
        """Return whether the endpoint is one of the member's advertised addresses, and so reaches only that member."""
        member = listed.find(member_id)
        return member is not None and self._endpoint.address in self._connector.addresses_of(member)

    def confirmed(self, member_id: str) -> Address | None:
        """Return the advertised address at which a member has responded, or None if there is none."""
        return self._confirmed.get(member_id)

    async def is_balancer(self, client: EtcdClient) -> bool:
        """Return whether the address is a load balancer or proxy, by checking if several members respond there."""
        self.seen = await sample_members(client)
        return len(self.seen) > 1

    async def find(self, listed: MemberList, own_id: str, *, is_balancer: bool) -> Mapping[str, Address]:
        """Return the address at which to monitor each member, by member ID.

        Once any member has responded at an advertised address, the other members' advertised addresses are assumed to
        work too. If none has responded, members are reached through the load balancer instead. Without a load balancer,
        the result is then empty.

        Args:
            listed: The member list that the server returned.
            own_id: The ID of the member that responded at the server's address.
            is_balancer: Whether the server's address is a load balancer or proxy.
        """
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
            ambiguous_ids = {
                member_id for member_id, addresses in candidates.items() if len(addresses) > 1 or not self._confirmed
            }
            await asyncio.gather(
                *(self._confirm(member_id, candidates[member_id]) for member_id in ambiguous_ids - {own_id})
            )
            if is_balancer and not self._confirmed:
                await self._sample_balancer(listed)

        if self._confirmed:
            return {
                member_id: self._confirmed.get(member_id, addresses[0]) for member_id, addresses in candidates.items()
            }
        if is_balancer:
            return {member_id: balanced_address(self._endpoint.address, member_id) for member_id in self.seen}
        return {}

    def _find_candidates(self, listed: MemberList) -> Mapping[str, Sequence[Address]]:
        """Return the candidate addresses for each member, most likely first."""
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
        # When tunnelling, an advertised loopback address reaches an unrelated process, which must not get the password.
        credentials = Credentials() if address.is_loopback else self._endpoint.credentials
        endpoint = replace(self._endpoint, address=address, credentials=credentials)
        client = self._client.for_peer(endpoint)
        try:
            return sender_of(await client.read(Call.STATUS, TRY_TIMEOUT_S))
        except CallError as error:
            _log.debug("no member at %s (%s)", address, error)
            return ""
        finally:
            await client.close()

    async def _sample_balancer(self, listed: MemberList) -> None:
        if (listed.is_partial and len(self.seen) < MAX_MEMBERS) or not self.seen.issuperset(listed.names()):
            client = self._client.for_peer(self._endpoint)
            try:
                self.seen |= await sample_members(client)
            finally:
                await client.close()


def may_list_differ(before: StatusResponse | None, status: StatusResponse, polls: int) -> bool:
    """Return whether the member list might have changed since `before`, which was `polls` polls ago.

    A write increases both the applied index and the revision, but a membership change increases only the index. Unequal
    growth therefore suggests a change.

    This test can miss a change, so it is only trusted for followers, and only for a few polls (`FOLLOWER_LIST_POLLS`).
    Otherwise, any newly applied entry counts as a possible change.
    """
    if before is None:
        return True
    entries = int(status.raft_applied_index) - int(before.raft_applied_index)
    writes = int(status.header.revision) - int(before.header.revision)
    is_due = status.role is not Role.FOLLOWER or polls >= FOLLOWER_LIST_POLLS
    return entries != 0 and (entries != writes or is_due)
