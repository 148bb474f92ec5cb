"""Builds the commands of advice for etcd. Like the core, it checks each value, because a recording can be hostile."""

import re
from collections.abc import Sequence
from typing import Final

from helios_desktop.core.cluster.rules.commands import PLAIN_HOST, address_arguments, fill, host_login, over_ssh
from helios_desktop.core.cluster.rules.rule import ON_HOST, ToolQuery
from helios_desktop.core.cluster.state import ClusterState, ObserverState
from helios_desktop.core.model.observation import ToolAccess
from helios_desktop.core.model.report import Role
from helios_desktop.etcd.live import MEMBERS
from helios_desktop.etcd.live.etcdctl import advice_programs

QUERIES: Final[dict[str, str]] = {
    ToolQuery.MEMBER_LIST: "{etcdctl} member list -w table",
    ToolQuery.STATUS: "{etcdctl} endpoint status --cluster -w table",
}
_SSH_SETTINGS: Final = ("User", "Port", "HostName", "HostKeyAlias", "ProxyJump")
_SSH_VALUE: Final = re.compile(r"[\w:\[][\w.:@,/\[\]-]{0,500}", re.ASCII)
_FOR_ROOT: Final = ("journalctl ", "dmesg ", "nft ", "ss ")
"""For other users, these programs fail, or leave things out without an error."""


def build_command(template: str, state: ClusterState, nodes: Sequence[str], period: str) -> str:
    """Fill in a `Step.command` for the first of these members. If it is for another machine, it runs there with ssh.

    One with the member's address runs on the machine of a peer, and etcdctl where the monitor reaches its server.
    """
    template = QUERIES.get(template, template)
    node = nodes[0] if nodes else ""
    server = _best_server(state, nodes)
    programs = advice_programs(server.capabilities, period)
    tool = server.capabilities.tool
    tool_login = _ssh_arguments(tool)
    if tool is not None and tool.host and not tool_login:
        programs.pop("etcdctl", None)  # on this machine, its endpoint would be another server

    command = fill(template, programs | address_arguments(state, node) | {"period": period})
    if command and template.removeprefix(ON_HOST).startswith(_FOR_ROOT):
        command = programs["sudo"] + command

    is_tool = "{etcdctl}" in template
    if is_tool:
        login = tool_login
    elif template.startswith(ON_HOST):
        login = _proved_login(state, node) or host_login(state, node)
    elif "{host}" in template or "{endpoint}" in template:
        login = _peer_login(state, nodes) or tool_login
    else:
        login = ()
    if not (login and command):
        return command

    members_by_login = {_proved_login(state, member): member for member in state.members}
    comment = _destination_comment(login, members_by_login.get(login, ""))
    if is_tool or command.startswith("sudo "):
        login = ("-t", *login)  # the command may ask for a password
    return over_ssh(login, command) + comment


def _best_server(state: ClusterState, nodes: Sequence[str]) -> ObserverState:
    """Return the server that a command should ask: a voter that is well, and if possible not the leader."""

    def doubts(observer: ObserverState) -> tuple[object, ...]:
        member = state.health.members.get(observer.node or "")
        is_unfit = member is None or member.is_lost or member.role is Role.LEARNER
        is_leader = member is not None and member.role is Role.LEADER
        is_foreign = observer.source != MEMBERS.name
        return is_foreign, observer.is_down, is_unfit, observer.node in nodes, is_leader, observer.name

    return min(state.observers.values(), key=doubts)


def _ssh_arguments(access: ToolAccess | None) -> tuple[str, ...]:
    """Return the arguments of ssh for the machine; none if there is none, or if a recording has planted others."""
    if access is None:
        return ()
    settings = {name: access.ssh_settings[name] for name in _SSH_SETTINGS if name in access.ssh_settings}
    if not all(map(_SSH_VALUE.fullmatch, (access.host, *settings.values()))):
        return ()
    return (*(f"-o{name}={value}" for name, value in settings.items()), access.host)


def _proved_login(state: ClusterState, node: str) -> tuple[str, ...]:
    """Return the login with which the monitor has reached the machine of a member; none if it has not."""
    for observer in state.observers.values():
        tool = observer.capabilities.tool
        if observer.node == node and tool is not None and tool.is_own_host:
            return _ssh_arguments(tool)
    return ()


def _peer_login(state: ClusterState, nodes: Sequence[str]) -> tuple[str, ...]:
    """Return the login for the other end of a link to the first member. Its address may be of no use from here."""
    for node in nodes[1:]:
        member = state.health.members.get(node)
        if member is not None and not member.is_lost and (login := _proved_login(state, node)):
            return login
    return ()


def _destination_comment(login: Sequence[str], member: str) -> str:
    """Return a comment that names the machine, if the login only borrows the settings of the host that it names.

    It has only plain words, because an interactive zsh has no comments, and passes them on to the remote shell.
    """
    address = next((word.partition("=")[2] for word in login if word.startswith("-oHostName=")), "")
    name = member if PLAIN_HOST.fullmatch(member) else address
    is_plain = address and all(map(PLAIN_HOST.fullmatch, (name, login[-1])))
    return f" # runs on {name}, with the SSH settings of {login[-1]}" if is_plain else ""
