"""What to do about the state of a cluster: the advice of the rules behind its incidents, filled in for its members."""

import re
import shlex
from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from datetime import UTC
from typing import Final, NamedTuple

from msgspec.structs import replace

from helios_desktop.core.cluster.health import Health
from helios_desktop.core.cluster.replication import HIGH_LAG
from helios_desktop.core.cluster.rule import ON_HOST, SETTINGS, Rule, Step
from helios_desktop.core.cluster.rules import RULES, root_cause
from helios_desktop.core.cluster.state import ClusterState, ObserverState, observers_by_node
from helios_desktop.core.model.formatting import date_text, minute_text
from helios_desktop.core.model.incident import Incident, Votes
from helios_desktop.core.model.report import Capabilities, Role
from helios_desktop.core.model.sentences import members_text
from helios_desktop.core.model.timestamps import NS
from helios_desktop.core.sources.failures import explain

MAX_STEPS: Final = 6
_MINUTE_NS: Final = 60 * NS
_PLAIN_WORDS: Final = re.compile(r"[\w ./=,-]+")
_PLAIN_HOST: Final = re.compile(r"[\w.:-]+", re.ASCII)
_FOR_ROOT: Final = ("journalctl ", "dmesg ", "nft ", "ionice ", "ss ")
"""For other users, these programs fail, or leave things out without an error."""
TimeText = Callable[[int], str]
"""Formats a time in nanoseconds since the Unix epoch."""


class _Logins(NamedTuple):
    """The arguments of ssh for the machine of a member, and for one that should reach it; none to run it here.

    members: by login, the member whose machine it reaches
    """

    own: tuple[str, ...]
    peer: tuple[str, ...]
    members: Mapping[tuple[str, ...], str]


def steps(incident: Incident, state: ClusterState, time_text: TimeText, over_ns: int | None = None) -> list[Step]:
    """Return the advice for an incident; none for a cause that only another version knows.

    Values in commands are quoted for a POSIX shell. A command that needs an unknown value is left out.

    over_ns: when it ended, or was last seen; None while it lasts
    """
    rule, nodes = RULES.get(incident.cause), incident.nodes
    if rule is None:
        return []
    hosts = _find_hosts(state)
    node = nodes[0] if nodes else ""
    peers = [hosts.get(one, one) for one in state.members if one not in nodes]
    values = {
        "nodes": members_text(nodes),
        "node": node,
        "host": hosts.get(node, node),
        "member_id": state.members[node].member_id if node in state.members else "",
        # Not the address of our connection, which can be that of a tunnel or an SSH server.
        "endpoint": state.members[node].address if node in state.members else "",
        "peers": members_text(peers),
        "at": time_text(incident.since_ns),
    }
    words = {
        name: value or ("the other members" if name == "peers" else "the cluster") for name, value in values.items()
    }
    if values["host"] != node:  # all other views have only its name
        words["host"] = f"{node} ({values['host']})"
    values["host"] = _host(state, node)  # a command cannot use the id instead
    arguments = {name: shlex.quote(value) for name, value in values.items() if _is_safe_argument(value)}
    capabilities = _best_capabilities(state, nodes)
    if (port := values["endpoint"].rpartition(":")[2]).isdecimal():
        arguments["port"] = port
    arguments["other_id"] = shlex.quote(
        next(filter(_is_safe_argument, _successor_ids(state, nodes)), "OTHER_MEMBER_ID")
    )
    arguments |= _settings(state, incident.cause, node)
    arguments["period"] = _period(incident.since_ns, over_ns)
    own = _own_login(state, node, capabilities)
    members = {_proved_login(state, one): one for one in state.members} | {own: node}
    logins = _Logins(own, _peer_login(state, nodes, capabilities), members)
    words["ends"] = f"{words['host']} and {words['peers']}" if len(nodes) == 1 else "the members"
    words["pl"] = "s" * (len(nodes) > 1)
    is_embedded = capabilities.programs.get("process", "etcd") != "etcd"
    words["same_process"] = " The API server of this node is in the same process, and restarts too." * is_embedded
    found = _templates(rule, incident, state.health.votes, is_over=over_ns is not None)
    if over_ns is None and incident.is_probable and rule.doubt:
        found[0] = found[0]._replace(why=f"{found[0].why} {rule.doubt}".lstrip())
    if rule.is_about_network and len(nodes) > 2:
        example = "The commands use {node} only as an example: check each of {nodes}."
        found[0] = found[0]._replace(why=f"{found[0].why} {example}".lstrip())
    return [
        Step(
            step.what.format_map(words),
            step.why.format_map(words),
            _command(step.command, arguments, logins, capabilities),
        )
        for step in found
    ]


def _templates(rule: Rule, incident: Incident, votes: Votes | None, *, is_over: bool) -> list[Step]:
    variant = rule.variant(incident)
    advice, review = variant.advice or rule.advice, variant.review or rule.review
    if rule.advice_without_quorum and votes is not None and votes.left < votes.quorum:
        advice = rule.advice_without_quorum
    root = root_cause(rule.name, incident.clues)
    return [*(review if is_over and review is not None else advice), *((root and root.review) or ())]


def _settings(state: ClusterState, cause: str, node: str) -> dict[str, str]:
    """Return the `SETTINGS` of a member for a command, as far as the source has found them with the cause."""
    conditions = (one for observer in state.observers.values() for one in observer.report.conditions)
    known = next((one.settings for one in conditions if one.cause == cause and node in one.nodes), {})
    values = {name: known.get(name, "") for name in SETTINGS}
    return {name: shlex.quote(one) if _is_safe_argument(one) else name.upper() for name, one in values.items()}


def cluster_steps(state: ClusterState, time_text: TimeText) -> list[Step]:
    """Return the steps for the whole cluster, most useful first."""
    is_unknown = state.health.level is Health.UNKNOWN
    found = (_proved_steps(state, time_text) or list(_connection_steps(state))) if is_unknown else []
    if found:
        return found[:MAX_STEPS]  # the causes of incidents are from before the connections were lost
    found += quorum_steps(state)
    incidents = sorted(state.open_incidents, key=lambda one: RULES[one.cause].rank if one.cause in RULES else 0)
    for incident in incidents:
        own = steps(incident, state, time_text, incident.back_ns)
        found += own[:1] if len(incidents) > 1 else own
    found = found or [step for node in state.nodes for step in _lag_steps(state, node)]
    return list(dict.fromkeys(found))[:MAX_STEPS]


def node_steps(node: str, state: ClusterState, time_text: TimeText) -> list[Step]:
    """Return the steps for one member."""
    found = [
        step
        for incident in state.open_incidents
        if node in incident.nodes
        for step in steps(
            replace(incident, nodes=tuple(sorted(incident.nodes, key=node.__ne__))), state, time_text, incident.back_ns
        )
    ]
    return found or list(_lag_steps(state, node))


def _is_safe_argument(value: str) -> bool:
    """Return whether a value from a server cannot be taken for an option, or control the terminal."""
    return bool(value) and value.isprintable() and not value.startswith("-")


def _best_capabilities(state: ClusterState, nodes: Sequence[str]) -> Capabilities:
    """Return those of the server that is most likely to carry out a command: a voter that is well."""

    def doubts(observer: ObserverState) -> tuple[object, ...]:
        member = state.health.members.get(observer.node or "")
        is_unfit = member is None or member.is_lost or member.role is Role.LEARNER
        return not observer.capabilities.programs, observer.is_down, is_unfit, observer.node in nodes, observer.name

    best = min(state.observers.values(), key=doubts, default=None)
    return Capabilities() if best is None else best.capabilities


def _proved_login(state: ClusterState, node: str) -> tuple[str, ...]:
    """Return the login with which the monitor has reached the machine of a member; none if it has not."""
    known = (one.capabilities for one in state.observers.values() if one.node == node)
    return next((one.login for one in known if one.is_own_login), ())


def _own_login(state: ClusterState, node: str, best: Capabilities) -> tuple[str, ...]:
    """Return the login that has worked. Otherwise the settings of another host, such as its jump host, are tried."""
    host = _host(state, node)
    if login := _proved_login(state, node):
        return login
    if _is_loopback(host) or not _is_safe_argument(host):
        return ()
    if not (best.login and _PLAIN_HOST.fullmatch(host)):  # ssh can pass a HostName to a shell
        return (host,)
    settings = (word for word in best.login if not word.startswith(("-oHostName=", "-oHostKeyAlias=")))
    return (f"-oHostName={host}", *settings)


def _peer_login(state: ClusterState, nodes: Sequence[str], best: Capabilities) -> tuple[str, ...]:
    """Return the login for the other end of a link to the first member. Its address may be of no use from here."""
    ends = (node for node in nodes[1:] if node in state.health.members and not state.health.members[node].is_lost)
    return next(filter(None, (_proved_login(state, node) for node in ends)), best.login)


def _program(program: str, template: str, period: str) -> str:
    """Return a program with its options, but without those that the template sets itself."""
    words = [word for word in shlex.split(program) if "=" not in word or f" {word.partition('=')[0]}=" not in template]
    return " ".join(period if word == "{period}" else shlex.quote(word) for word in words)


def _command(template: str, arguments: Mapping[str, str], logins: _Logins, capabilities: Capabilities) -> str:
    """Fill in a command. If it is for another machine, it runs there with ssh."""
    try:
        programs = {name: _program(one, template, arguments["period"]) for name, one in capabilities.programs.items()}
        command = template.removeprefix(ON_HOST).format_map({**arguments, **programs})
    except (KeyError, ValueError):
        return ""
    if template.removeprefix(ON_HOST).startswith(_FOR_ROOT):
        command = capabilities.programs.get("sudo", "") + command
    is_tool = "{etcdctl}" in template
    if is_tool and capabilities.has_tool_there:
        login = capabilities.login
    elif template.startswith(ON_HOST):
        login = logins.own
    else:
        login = logins.peer if not is_tool and ("{host}" in template or "{endpoint}" in template) else ()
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


def _successor_ids(state: ClusterState, nodes: Sequence[str]) -> Iterator[str]:
    """Yield the ids of the other members that could become leader."""
    for node, member in state.health.members.items():
        if node not in nodes and node in state.members and member.role is Role.FOLLOWER and not member.label:
            yield state.members[node].member_id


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
        for one in observer.report.conditions:
            incident = Incident(subject="", cause=one.cause, nodes=one.nodes, since_ns=state.now_ns, phrases=("", ""))
            return steps(incident, state, time_text)
    return []


def _connection_steps(state: ClusterState) -> Iterator[Step]:
    """Yield what to do so that more is known about the cluster."""
    servers: dict[str, list[str]] = {}
    for observer in state.observers.values():
        if step := explain(observer.cause, "", observer.server).next_step:
            servers.setdefault(step, []).append(observer.name)
    for step, names in servers.items():
        yield Step(step, ", ".join(names))
    missing = sorted(state.members.keys() - observers_by_node(state.observers.values(), connected_only=True).keys())
    if missing and state.health.leader is None:
        if any(observer.capabilities.is_own_process for observer in state.observers.values()):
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
    return address.rpartition("://")[2].rpartition(":")[0].strip("[]")


def _find_hosts(state: ClusterState) -> dict[str, str]:
    """Return the host of each member; its id if several are on one host, like those of the demo."""
    hosts = {node: _host(state, node) for node in state.members}
    counts = Counter(hosts.values())
    return {node: host if host and counts[host] == 1 else node for node, host in hosts.items()}
