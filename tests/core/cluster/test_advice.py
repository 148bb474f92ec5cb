"""The advice of rules is filled in, and its commands are safe to paste."""

import shlex
from collections.abc import Sequence

import pytest
from msgspec.structs import replace

from helios_desktop.core.cluster.advice import cluster_steps, node_steps, steps
from helios_desktop.core.cluster.rule import Step
from helios_desktop.core.cluster.rules import RULES
from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.model.incident import Incident
from helios_desktop.core.model.observation import Cause, Phase, ToolAccess
from helios_desktop.core.model.timestamps import NS
from helios_desktop.core.sources.etcd.distributions import DISTRIBUTIONS
from tests.core.cluster.polled import PolledCluster
from tests.core.cluster.scene import three_live


def steps_for(cause: str, nodes: Sequence[str], state: ClusterState, over_ns: int | None = None) -> list[Step]:
    incident = Incident(subject="", cause=cause, nodes=tuple(nodes), since_ns=3_690 * NS, phrases=("", ""))
    return steps(incident, state, str, over_ns)


@pytest.mark.parametrize("cause", RULES)
@pytest.mark.parametrize("nodes", [(), ("b",), ("a", "gone")])
def test_advice_of_each_rule_is_complete(cause: str, nodes: tuple[str, ...]) -> None:
    found = steps_for(cause, nodes, PolledCluster(calm_s=1).state)
    assert found
    assert not any("{" in step.what + step.why for step in found)


def test_command_has_the_program_and_the_id_of_the_member() -> None:
    (step,) = steps_for("caught_up", ["b"], PolledCluster(calm_s=1).state)
    assert (step.what, step.command) == ("Promote b.", "etcdctl member promote 2")


def test_command_is_left_out_if_the_source_lacks_its_program() -> None:
    assert [step.command for step in steps_for("caught_up", ["node2"], three_live().state)] == [""]


@pytest.mark.parametrize(("host", "command"), [("x;reboot", "tracepath 'x;reboot'"), ("-f", ""), ("x\x1b[2K", "")])
def test_address_from_a_server_cannot_change_a_command(host: str, command: str) -> None:
    state = PolledCluster(calm_s=1).state
    state = replace(state, members={"b": replace(state.members["b"], address=f"{host}:1")})
    assert steps_for("lost_packets", ["b"], state)[-1].command == command


def test_command_has_the_members_own_address_not_that_of_a_tunnel_or_of_ssh() -> None:
    state = PolledCluster(calm_s=1).state
    state = replace(state, members={"b": replace(state.members["b"], address="10.0.0.2:2379")})
    assert "--endpoints=10.0.0.2:2379 " in steps_for("starved", ["b"], state)[-1].command


def test_machine_is_named_by_its_member_too() -> None:
    state = PolledCluster(calm_s=1).state
    state = replace(state, members={"b": replace(state.members["b"], address="10.0.0.2:2379")})
    assert "Check whether b (10.0.0.2) responds," in [step.what for step in steps_for("frozen", ["b"], state)]


def test_etcdctl_has_the_certificates_and_the_address_of_a_member_that_responds() -> None:
    cluster = PolledCluster(calm_s=1)
    for name in "abc":
        cluster.connect(name, tool=ToolAccess({"endpoints": f"https://{name}:1", "cacert": "/my ca.crt", "eval": "x"}))
    cluster.connect("a", Phase.BACKOFF, Cause.REFUSED)
    cluster.run(2)
    command = steps_for("caught_up", ["b"], cluster.state)[0].command
    assert command == "etcdctl --endpoints=https://c:1 '--cacert=/my ca.crt' member promote 2"
    assert steps_for("starved", ["b"], cluster.state)[-1].command.startswith(
        "etcdctl '--cacert=/my ca.crt' --endpoints=b:1 "
    )


def test_etcdctl_runs_on_the_machine_that_has_the_key_and_no_shell_expands_an_address() -> None:
    cluster = PolledCluster(1, calm_s=1)
    cluster.connect(
        "a",
        tool=ToolAccess(
            {"key": "/k"}, "cp1", needs_sudo=True, ssh_settings={"HostName": "10.0.0.2", "ProxyCommand": "x"}
        ),
    )
    state = replace(cluster.state, members={"a": replace(cluster.state.members["a"], address="$(x):1")})
    *ssh, remote = shlex.split(steps_for("starved", ["a"], state)[-1].command, comments=True)
    assert ssh == ["ssh", "-t", "-oHostName=10.0.0.2", "cp1"]
    assert remote.startswith("sudo etcdctl --key=/k --endpoints='$(x):1' ")


def over_ssh(ca_file: str = "", own: str = "abc", *, has_files_here: bool = False) -> ClusterState:
    """The user has named cp1, which is a's machine. A member that is not in `own` is reached through it."""
    cluster = PolledCluster(calm_s=1)
    for name in "abc":
        settings = {"ProxyJump": "gate"} | ({"HostName": f"peer-{name}"} if name in own and name != "a" else {})
        tool = ToolAccess({"cacert": ca_file}, "cp1", needs_sudo=True, ssh_settings=settings, is_own_host=name in own)
        cluster.connect(name, tool=replace(tool, has_files_here=has_files_here))
    cluster.run(2)
    return cluster.state


@pytest.mark.parametrize("has_files_here", [False, True])
@pytest.mark.parametrize(
    ("node", "own", "login"),
    [
        ("a", "abc", "-oProxyJump=gate cp1"),
        ("b", "abc", "-oHostName=peer-b -oProxyJump=gate cp1"),
        ("b", "ac", "-oHostName=b -oProxyJump=gate cp1"),
    ],
)
def test_command_for_a_host_logs_in_as_the_monitor_does(node: str, own: str, login: str, has_files_here: bool) -> None:
    state = over_ssh(own=own, has_files_here=has_files_here)
    comment = " # runs on b, with the SSH settings of cp1" * (node == "b")
    assert steps_for("disk_hangs", [node], state)[0].command == f"ssh {login} iostat -x 1 5{comment}"
    assert steps_for("caught_up", [node], state)[0].command.startswith("ssh -t") is not has_files_here


def test_address_from_a_server_does_not_become_a_setting_of_ssh() -> None:
    state = over_ssh(own="a")
    state = replace(state, members={"b": replace(state.members["b"], address="$(x):1")})
    assert "HostName" not in steps_for("disk_hangs", ["b"], state)[0].command


@pytest.mark.parametrize(("nodes", "peer"), [("a", "b"), ("ac", "c")])
def test_ping_runs_at_the_other_end_of_the_link(nodes: str, peer: str) -> None:
    command = steps_for("broken_link", nodes, over_ssh())[0].command
    assert command.startswith(f"ssh -oHostName=peer-{peer} -oProxyJump=gate cp1 ping -c 50 -i 0.2 a # runs on {peer},")


def test_fault_of_the_whole_network_does_not_single_out_the_member_in_its_commands() -> None:
    assert "use a only as an example" in steps_for("lost_packets", "abc", over_ssh())[0].why
    assert "example" not in steps_for("lost_packets", "a", over_ssh())[0].why


_POD_LOG = "sudo sh -c 'tail -n 500 /var/log/pods/kube-system_etcd-*/etcd/*.log'"


@pytest.mark.parametrize(
    ("name", "start", "log"),
    [
        ("k3s", "sudo systemctl start k3s", "sudo journalctl -u k3s -S '1970-01-01 01:00 UTC'"),
        ("kubespray", "sudo systemctl start etcd", "sudo journalctl -u etcd -S '1970-01-01 01:00 UTC'"),
        ("kubeadm", "", _POD_LOG),
        ("RKE2", "", _POD_LOG),
        ("Bitnami", "", ""),
    ],
)
def test_commands_have_the_unit_and_the_log_of_the_distribution(name: str, start: str, log: str) -> None:
    state = over_ssh(next(one.ca_file for one in DISTRIBUTIONS if one.name == name))
    commands = [shlex.split(step.command) for step in steps_for("stopped", ["a"], state)[:2]]
    assert [" ".join(one[4:]) for one in commands] == [start, log]


@pytest.mark.parametrize(("name", "unit"), [("k3s", "k3s"), ("kubespray", "etcd")])
def test_restart_says_if_it_includes_the_api_server(name: str, unit: str) -> None:
    step = steps_for("frozen", ["a"], over_ssh(next(one.ca_file for one in DISTRIBUTIONS if one.name == name)))[-1]
    assert step.command.endswith(f"sudo systemctl restart {unit}")
    assert ("API server" in step.why) is (name == "k3s")


def test_kernel_log_is_read_as_root_if_the_login_needs_sudo() -> None:
    commands = [step.command for step in steps_for("stopped", ["a"], over_ssh())]
    (command,) = (one for one in commands if "journalctl -t kernel" in one)
    assert command.startswith("ssh -t ")
    assert shlex.split(command)[-1].startswith("sudo journalctl -t kernel ")


def test_stop_with_an_unknown_end_asks_about_the_machine() -> None:
    assert any("power loss" in step.why for step in steps_for("stopped", ["b"], three_live().state, NS))


def test_cause_of_another_version_has_no_advice() -> None:
    assert steps_for("new_rule", ["b"], three_live().state) == []


def test_steps_are_those_of_the_open_incidents() -> None:
    cluster = PolledCluster()
    assert cluster_steps(cluster.state, str) == []
    cluster.change("b", cut="c")
    cluster.run(12)
    assert "b and c" in cluster_steps(cluster.state, str)[0].what
    assert node_steps("c", cluster.state, str)[0].command.endswith(" c")
    assert node_steps("a", cluster.state, str) == []


def test_lost_quorum_says_how_many_members_must_come_back() -> None:
    cluster = PolledCluster()
    cluster.change("a", leader="", commits=False)
    for name in "bc":
        cluster.connect(name, Phase.BACKOFF, Cause.REFUSED)
    cluster.run(10)
    assert cluster_steps(cluster.state, str)[0][:2] == ("Bring back b or c.", "A leader needs 2 of 3 votes.")


@pytest.mark.parametrize(
    ("host", "before"),
    [("b.example.com", ["ssh", "b.example.com"]), ("$(x)", ["ssh", "$(x)"]), ("127.0.0.1", []), ("-f", [])],
)
def test_command_for_a_host_has_ssh_and_the_times_of_the_incident(host: str, before: list[str]) -> None:
    state = PolledCluster(calm_s=1).state
    state = replace(state, members={"b": replace(state.members["b"], address=f"{host}:1")})
    command = "journalctl -u etcd -S '1970-01-01 01:00 UTC' -U '1970-01-01 01:04 UTC'"
    found = steps_for("stopped", ["b"], state, 3_790 * NS)[0].command
    assert shlex.split(found) == ([*before, command] if before else shlex.split(command))
    assert not found.startswith("ssh $")
