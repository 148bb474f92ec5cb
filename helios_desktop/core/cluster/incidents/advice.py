"""What to do about the state of a cluster: the advice of the rules behind its incidents, filled in for its members.

Commands only read, and are built here when they are shown. Each value in them is checked here too, because the state
can come from the checkpoint of a stranger's recording.
"""

import re
import shlex
from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from datetime import UTC
from typing import Final, NamedTuple

from msgspec.structs import replace

from helios_desktop.core.cluster.health.replication import HIGH_LAG
from helios_desktop.core.cluster.rules.catalog import RULES
from helios_desktop.core.cluster.rules.rule import ON_HOST, Rule, Step, Variant
from helios_desktop.core.cluster.state import ClusterState, ObserverState, observers_by_node
from helios_desktop.core.model.formatting import date_text, minute_text
from helios_desktop.core.model.health import Health
from helios_desktop.core.model.incident import Clue, Fault, Incident, Votes, nodes_of
from helios_desktop.core.model.observation import ToolAccess
from helios_desktop.core.model.report import Role
from helios_desktop.core.model.sentences import members_text, sorted_names
from helios_desktop.core.model.timestamps import NS
from helios_desktop.core.sources.net.address import WILDCARD_HOSTS
from helios_desktop.core.sources.net.failures import explain
from helios_desktop.core.sources.registry import SOURCES

MAX_STEPS: Final = 6
_MINUTE_NS: Final = 60 * NS
_PLAIN_WORDS: Final = re.compile(r"[\w ./=,-]+")
_PLAIN_HOST: Final = re.compile(r"[\w:][\w.:-]*", re.ASCII)
_SSH_SETTINGS: Final = ("User", "Port", "HostName", "HostKeyAlias", "ProxyJump")
_SSH_VALUE: Final = re.compile(r"[\w:\[][\w.:@,/\[\]-]{0,500}", re.ASCII)
_FOR_ROOT: Final = ("journalctl ", "dmesg ", "nft ", "ss ")
"""For other users, these programs fail, or leave things out without an error."""
TimeText = Callable[[int], str]
"""Formats a time in nanoseconds since the Unix epoch."""


class _Logins(NamedTuple):
    """The arguments of ssh for the machine of a member, and for one that should reach it; none to run it here.

    tool:    for the machine from which the monitor reaches the server that `{etcdctl}` asks
    members: by login, the member whose machine it reaches
    """

    own: tuple[str, ...]
    peer: tuple[str, ...]
    tool: tuple[str, ...]
    members: Mapping[tuple[str, ...], str]


def steps(incident: Incident, state: ClusterState, time_text: TimeText, over_ns: int | None = None) -> list[Step]:
    """Return the advice for the main fault of an incident, and the first step for each other cause.

    Commands are for a POSIX shell. A command is left out if one of its values is unknown or unusual.

    over_ns: when it ended, or was last seen; None while it lasts
    """
    faults = sorted(incident.faults, key=lambda fault: fault.weight, reverse=True)
    by_cause: dict[str, list[Step]] = {}
    for fault in (fault for fault in faults if fault.cause not in by_cause):
        dated = replace(fault, until_ns=fault.until_ns or over_ns)
        nodes = sorted(nodes_of(incident.alike(fault)), key=fault.node.__ne__)  # the times are those of the first
        by_cause[fault.cause] = _fault_steps(dated, nodes, incident.clues, state, time_text)
    main, *others = by_cause.values()
    return [*main, *(step for own in others for step in own[:1])]


def _fault_steps(
    fault: Fault, nodes: Sequence[str], clues: Sequence[Clue], state: ClusterState, time_text: TimeText
) -> list[Step]:
    """Return the advice for members with this fault; none for a cause that only another version knows."""
    rule, over_ns = RULES.get(fault.cause), fault.until_ns
    if rule is None:
        return []
    hosts = _find_hosts(state)
    node = nodes[0] if nodes else ""
    host = hosts.get(node, node)
    words = {
        "nodes": members_text(nodes) or "the cluster",
        "node": node or "the cluster",
        # All other views have only its name.
        "host": (node if host == node else f"{node} ({host})") or "the cluster",
        "peers": members_text([hosts[peer] for peer in state.members if peer not in nodes]) or "the other members",
        "at": time_text(fault.since_ns),
        "pl": "s" if len(nodes) > 1 else "",
    }
    others = f"its peers {words['peers']}" if len(state.members.keys() - {node}) > 1 else words["peers"]
    words["ends"] = f"{words['host']} and {others}" if len(nodes) == 1 else "the members"
    period, server = _period(fault.since_ns, over_ns), _best_server(state, nodes)
    programs = dict(SOURCES[server.source].reader.programs(server.capabilities, period))
    has_procedures = bool(programs)
    tool = server.capabilities.tool
    login = _ssh_arguments(tool)
    if tool is not None and tool.host and not login:
        programs.pop("etcdctl", None)  # on this machine, its endpoint would be another server
    arguments = programs | _address_arguments(state, node) | {"period": period}
    members = {_proved_login(state, member): member for member in state.members}
    logins = _Logins(_own_login(state, node), _peer_login(state, nodes) or login, login, members)
    found = _templates(rule, rule.variant(clues, nodes), state.health.votes, is_over=over_ns is not None)
    if over_ns is None and fault.is_probable and rule.doubt:
        found[0] = found[0]._replace(why=f"{found[0].why} {rule.doubt}".lstrip())
    if rule.is_about_network and len(nodes) > 2:
        example = "The commands use {node} only as an example: check each of {nodes}."
        found[0] = found[0]._replace(why=f"{found[0].why} {example}".lstrip())
    return [
        Step(
            step.what.format_map(words),
            step.why.format_map(words),
            _command(step.command, arguments, logins),
            step.link if has_procedures else "",
        )
        for step in found
    ]


def _templates(rule: Rule, variant: Variant, votes: Votes | None, *, is_over: bool) -> list[Step]:
    advice, review = variant.advice or rule.advice, variant.review or rule.review
    if rule.advice_without_quorum and votes is not None and votes.left < votes.quorum:
        advice = rule.advice_without_quorum
    return list(review if is_over and review is not None else advice)


def cluster_steps(state: ClusterState, time_text: TimeText) -> list[Step]:
    """Return the steps for the whole cluster, most useful first."""
    is_unknown = state.health.level is Health.UNKNOWN
    found = (_proved_steps(state, time_text) or list(_connection_steps(state))) if is_unknown else []
    if found:
        return found[:MAX_STEPS]  # the causes of incidents are from before the connections were lost
    found += quorum_steps(state)
    incidents = sorted(
        state.open_incidents, key=lambda incident: RULES[incident.cause].rank if incident.cause in RULES else 0
    )
    for incident in incidents:
        own = steps(incident, state, time_text, incident.back_ns)
        found += own[:1] if len(incidents) > 1 else own
    found = found or [step for node in state.nodes for step in _lag_steps(state, node)]
    return list(dict.fromkeys(found))[:MAX_STEPS]


def node_steps(node: str, state: ClusterState, time_text: TimeText) -> list[Step]:
    """Return the steps for one member."""
    found: list[Step] = []
    for incident in state.open_incidents:
        if own := [fault for fault in incident.faults if fault.node == node]:
            fault = max(own, key=lambda fault: fault.weight)
            nodes = sorted(nodes_of(incident.alike(fault)), key=node.__ne__)
            found += _fault_steps(fault, nodes, incident.clues, state, time_text)
    return found or list(_lag_steps(state, node))


def _address_arguments(state: ClusterState, node: str) -> dict[str, str]:
    """Return the member's own address for a command. That of our connection can be a tunnel or an SSH server."""
    host = _host(state, node)
    if not _PLAIN_HOST.fullmatch(host):
        return {}
    port = state.members[node].address.rpartition(":")[2]
    endpoint = f"'[{host}]:{port}'" if ":" in host else f"{host}:{port}"
    return {"host": host} | ({"port": port, "endpoint": endpoint} if port.isdecimal() else {})


def _best_server(state: ClusterState, nodes: Sequence[str]) -> ObserverState:
    """Return the server that a command should ask: a voter that is well, and if possible not the leader."""

    def doubts(observer: ObserverState) -> tuple[object, ...]:
        member = state.health.members.get(observer.node or "")
        is_unfit = member is None or member.is_lost or member.role is Role.LEARNER
        is_leader = member is not None and member.role is Role.LEADER
        has_no_programs = not SOURCES[observer.source].reader.programs(observer.capabilities, "")
        return has_no_programs, observer.is_down, is_unfit, observer.node in nodes, is_leader, observer.name

    return min(state.observers.values(), key=doubts, default=ObserverState(""))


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
    known = (observer.capabilities.tool for observer in state.observers.values() if observer.node == node)
    return _ssh_arguments(next((tool for tool in known if tool is not None and tool.is_own_host), None))


def _own_login(state: ClusterState, node: str) -> tuple[str, ...]:
    """Return the login that has worked, or else the member's host."""
    host = _host(state, node)
    return _proved_login(state, node) or ((host,) if _PLAIN_HOST.fullmatch(host) and not _is_loopback(host) else ())


def _peer_login(state: ClusterState, nodes: Sequence[str]) -> tuple[str, ...]:
    """Return the login for the other end of a link to the first member. Its address may be of no use from here."""
    ends = (node for node in nodes[1:] if node in state.health.members and not state.health.members[node].is_lost)
    return next(filter(None, (_proved_login(state, node) for node in ends)), ())


def _command(template: str, arguments: Mapping[str, str], logins: _Logins) -> str:
    """Fill in a command. If it is for another machine, it runs there with ssh."""
    try:
        command = template.removeprefix(ON_HOST).format_map(arguments)
    except KeyError:
        return ""
    if template.removeprefix(ON_HOST).startswith(_FOR_ROOT):
        command = arguments.get("sudo", "") + command
    is_tool = "{etcdctl}" in template
    if is_tool:
        login = logins.tool
    elif template.startswith(ON_HOST):
        login = logins.own
    else:
        login = logins.peer if "{host}" in template or "{endpoint}" in template else ()
    if not login:
        return command
    may_ask = is_tool or command.startswith("sudo ")  # for a password
    host = shlex.join(["-t", *login] if may_ask else login)
    if not _PLAIN_WORDS.fullmatch(command):
        # Double quotes are easier to read, but the shell expands these characters within them.
        command = f'"{command}"' if set(command).isdisjoint('"$`\\!') else shlex.quote(command)
    return f"ssh {host} {command}{_destination_comment(login, logins.members.get(login, ''))}"


def _destination_comment(login: Sequence[str], member: str) -> str:
    """Return a comment that names the machine, if the login only borrows the settings of the host that it names.

    It has only plain words, because an interactive zsh has no comments, and passes them on to the remote shell.
    """
    address = next((word.partition("=")[2] for word in login if word.startswith("-oHostName=")), "")
    name = member if _PLAIN_HOST.fullmatch(member) else address
    is_plain = address and all(map(_PLAIN_HOST.fullmatch, (name, login[-1])))
    return f" # runs on {name}, with the SSH settings of {login[-1]}" if is_plain else ""


def _is_loopback(host: str) -> bool:
    return host in ("localhost", "::1") or host.startswith("127.")


def _period(since_ns: int, over_ns: int | None) -> str:
    """Return the options of journalctl for whole minutes around an incident. UTC is the same on each machine."""
    ends = {"-S": since_ns - _MINUTE_NS} | ({} if over_ns is None else {"-U": over_ns + _MINUTE_NS})
    return " ".join(
        f"{option} '{date_text(at_ns, UTC)} {minute_text(at_ns, UTC)} UTC'" for option, at_ns in ends.items()
    )


def quorum_steps(state: ClusterState) -> Iterator[Step]:
    """Yield how many members must come back, if that is not all of them."""
    votes = state.health.votes
    lost = [
        node
        for node, member in state.health.members.items()
        if member.is_lost and node in state.members and not state.members[node].is_learner
    ]
    if votes is not None and 0 < (missing := votes.quorum - votes.left) < len(lost):
        which = " or ".join(lost) if missing == 1 else f"{missing} of {', '.join(lost)}"
        yield Step(f"Bring back {which}.", f"A leader needs {votes.quorum} of {votes.voters} votes.")


def _proved_steps(state: ClusterState, time_text: TimeText) -> list[Step]:
    """Return the advice for what a source has proved while no member is known, so that there is no incident."""
    for observer in () if state.members else state.observers.values():
        for condition in observer.report.conditions:
            fault = Fault(cause=condition.cause, since_ns=state.now_ns)
            return _fault_steps(fault, condition.nodes, (), state, time_text)
    return []


def _connection_steps(state: ClusterState) -> Iterator[Step]:
    """Yield what to do so that more is known about the cluster."""
    servers: dict[str, list[str]] = {}
    for observer in state.observers.values():
        if step := explain(observer.connection.cause, "", observer.server, observer.connection.diagnosis).next_step:
            servers.setdefault(step, []).append(observer.name)
    for step, names in servers.items():
        yield Step(step, ", ".join(names))
    missing = sorted_names(
        state.members.keys() - observers_by_node(state.observers.values(), connected_only=True).keys()
    )
    if missing and state.health.leader is None:
        if state.lists_servers:
            yield Step(f"Add the addresses of {members_text(missing)} to this connection.")
        else:
            what = f"Add the gateways of {', '.join(missing[:3])} to this connection."
            yield Step(what, "Only the leader's gateway reports who the leader is.")


def _lag_steps(state: ClusterState, node: str) -> Iterator[Step]:
    if node in state.nodes and (state.nodes[node].lag or 0) >= HIGH_LAG:
        what = f"Check the disk of {node} and its network to the leader."
        yield Step(what, "It is behind, and does not count towards committing new entries until it has caught up.")


def _host(state: ClusterState, node: str) -> str:
    """Return the host in the address of a member; "" if that is unknown."""
    address = state.members[node].address if node in state.members else ""
    host = address.rpartition("://")[2].rpartition(":")[0].strip("[]")
    return "" if host in WILDCARD_HOSTS else host


def _find_hosts(state: ClusterState) -> dict[str, str]:
    """Return the host of each member; its id if several are on one host, like those of the demo."""
    hosts = {node: _host(state, node) for node in state.members}
    counts = Counter(hosts.values())
    return {node: host if host and counts[host] == 1 else node for node, host in hosts.items()}
