"""Logins and sudo with a real sshd: questions, their answers, and why they fail."""

import asyncio
import os
import signal
import sys
import tempfile
from pathlib import Path

import pytest

from helios_desktop.core.model.observation import Cause
from helios_desktop.core.sources.address_parser import parse_address
from helios_desktop.core.sources.net.credentials import Credentials
from helios_desktop.core.sources.net.endpoint import Endpoint, Question
from helios_desktop.core.sources.net.failures import CallError
from helios_desktop.etcd.ssh import machine as machine_module
from helios_desktop.etcd.ssh.machine import SshMachine, SshMachines
from helios_desktop.etcd.ssh.questions import Secret
from tests.etcd.ssh.machines import machines_of
from tests.etcd.ssh.nodes import PASSWORD, Laptop, User, processes
from tests.support.systems import linux_proc
from tests.support.waiting import until

pytestmark = [pytest.mark.real_server, linux_proc]

SUDO_WITH_PASSWORD = "admin ALL=(ALL) ALL"


@pytest.fixture
def laptop(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Laptop:
    return Laptop(tmp_path, monkeypatch)


async def become_root(machine: SshMachine) -> None:
    assert await machine.run_as_root(await machine.log_in(), "id -u") == ["0"]


async def message_of(machine: SshMachine, cause: Cause) -> str:
    with pytest.raises(CallError) as raised:
        await become_root(machine)
    assert raised.value.failure.cause is cause, raised.value
    return str(raised.value.failure.message())


async def test_passphrase_and_sudo_password_are_asked_once_for_all_nodes_and_reconnects(laptop: Laptop) -> None:
    laptop.configure(key="locked")
    nodes = [laptop.add_node("cp1"), laptop.add_node("cp2", is_known=False)]
    for node in nodes:
        node.configure_sudo(SUDO_WITH_PASSWORD)
    user = User(["wrong", PASSWORD, "wrong", PASSWORD])
    async with machines_of(user.ask, "Prod", "Prod>cp2") as machines:
        await asyncio.gather(*(machine.log_in() for machine in machines))
        await asyncio.gather(*map(become_root, machines))
        await machines[1].close()
        await become_root(machines[1])
        assert not processes(
            lambda item: any(PASSWORD.encode() in (item / name).read_bytes() for name in ("cmdline", "environ"))
        )
    secret = [question.text for question in user.questions if question.is_secret]
    assert ["passphrase" in text for text in secret] == [True, True, False, False]
    assert [(item.host, "fingerprint" in item.text) for item in user.questions if not item.is_secret] == [("cp2", True)]
    assert all("cp2 will get your sudo password" in asked.text for asked in user.questions if not asked.is_secret)
    assert sum(len(node.log("incorrect password")) for node in nodes) == 1


@pytest.mark.parametrize(("checking", "questions"), [("ask", 2), ("accept-new", 4)])
async def test_password_follows_a_member_list_only_to_a_host_key_that_the_user_accepts(
    laptop: Laptop, checking: str, questions: int
) -> None:
    laptop.configure("PubkeyAuthentication no", f"StrictHostKeyChecking {checking}")
    for node in (laptop.add_node("cp1"), laptop.add_node("cp2", is_known=False)):
        node.configure_sudo(SUDO_WITH_PASSWORD)
    user = User()
    async with machines_of(user.ask, "Prod", "Prod>cp2") as machines:
        for machine in machines:
            await become_root(machine)
    assert sum(question.is_secret for question in user.questions) == questions


@pytest.mark.parametrize(
    ("alias", "config", "expected"),
    [
        ("cp1", "", ("cp2", {})),
        ("admin@cp1", "", ("cp2", {"User": "admin"})),
        ("cp1", "Host cp1\nServerAliveCountMax 9", ("cp1", {"HostName": "cp2"})),
        ("Prod", "Host {name}\nHostName cp2\nRequestTTY force\nRemoteCommand tmux", ("{name}", {})),
        ("Prod", "Host {name}\nHostName cp3\nRequestTTY force\nRemoteCommand tmux", ("Prod", {"HostName": "cp2"})),
    ],
)
async def test_user_gets_the_own_name_of_a_peer_only_if_it_gives_the_same_login(
    laptop: Laptop, alias: str, config: str, expected: tuple[str, dict[str, str]]
) -> None:
    name = os.uname().nodename.partition(".")[0]  # the nodes have the host name of this machine
    laptop.configure(config.format(name=name))
    laptop.add_node("cp2")
    async with machines_of(None, f"{alias}>cp2") as (machine,):
        await machine.log_in()
        assert machine.for_user == (expected[0].format(name=name), expected[1])


async def test_cancelled_password_causes_no_failed_login_and_is_not_asked_again(laptop: Laptop) -> None:
    laptop.configure("PubkeyAuthentication no")
    node = laptop.add_node("cp1")
    user = User([None, PASSWORD])
    laptop.add_node("cp2")
    async with machines_of(user.ask, "Prod", "Prod>cp2") as (machine, peer):
        for item in (machine, machine, peer):
            assert "Reconnect" in await message_of(item, Cause.SSH_CANCELLED)
        await until(lambda: not node.processes())
        assert len(user.questions) == 1
        assert node.log("Failed") == []
        machine.retry_now()
        await become_root(machine)


async def test_cancelled_sudo_password_causes_no_failed_attempt(laptop: Laptop) -> None:
    node = laptop.add_node("cp1")
    node.configure_sudo(SUDO_WITH_PASSWORD)
    async with machines_of(User([None]).ask, "Prod") as (machine,):
        await message_of(machine, Cause.SSH_CANCELLED)
    assert node.log("incorrect password") == []


async def test_passphrase_is_asked_once_although_the_jump_host_needs_it_too(laptop: Laptop) -> None:
    laptop.add_node("cp1", is_known=False)
    laptop.add_node("jump")
    proxy = f"Host Prod\nProxyCommand sh -c 'ssh jump true </dev/null && exec {laptop.folder}/start %h'"
    laptop.configure(proxy, key="locked")
    user = User()
    async with machines_of(user.ask, "Prod") as (machine,):
        for _login in range(2):
            await machine.log_in()
            await machine.close()
    passphrase, host_key = user.questions
    assert passphrase.is_secret
    assert host_key.text.endswith("continue connecting?")


async def test_time_for_a_question_does_not_count(laptop: Laptop, monkeypatch: pytest.MonkeyPatch) -> None:
    """The jump host asks while the `ssh` to the node waits for its banner."""
    monkeypatch.setattr(machine_module, "CONNECT_TIMEOUT_S", 1)
    laptop.add_node("cp1")
    laptop.add_node("jump", is_known=False)
    laptop.configure(f"Host Prod\nProxyCommand sh -c 'ssh jump true </dev/null && exec {laptop.folder}/start %h'")

    async def ask_slowly(_question: Question) -> str:
        await asyncio.sleep(1.2)
        return "yes"

    async with machines_of(ask_slowly, "Prod") as (machine,):
        await machine.log_in()


async def test_ssh_failures_name_cause_and_next_step(laptop: Laptop, monkeypatch: pytest.MonkeyPatch) -> None:
    node = laptop.add_node("cp1")
    laptop.add_node("new", is_known=False)
    laptop.add_node("changed", is_known=False)
    laptop.trust("changed", node.host_key)
    async with machines_of(None, "new", "changed", "off", "stranger@cp1", "cp1") as (new, changed, off, stranger, cp1):
        assert "fingerprint" in await message_of(new, Cause.SSH_HOST_KEY)
        assert "remove its old key" in await message_of(changed, Cause.SSH_HOST_KEY)
        assert "No route to host" in await message_of(off, Cause.SSH_UNREACHABLE)
        for _attempt in range(3):
            assert "Permission denied" in await message_of(stranger, Cause.SSH_DENIED)
        assert len(node.log("Invalid user stranger from")) == 1
        laptop.configure("NoSuchOption yes")
        assert "nosuchoption" in await message_of(cp1, Cause.SSH_UNUSABLE)
        cp1.retry_now()
        monkeypatch.setenv("PATH", "/nonexistent")
        assert "Install the OpenSSH client" in await message_of(cp1, Cause.SSH_UNUSABLE)


@pytest.mark.parametrize(
    ("rules", "user", "part"),
    [
        (SUDO_WITH_PASSWORD, None, "sudo without a password"),
        (SUDO_WITH_PASSWORD, User(["wrong"]), "wrong password"),
        ("Defaults requiretty\nadmin ALL=(ALL) NOPASSWD: ALL", None, "!requiretty"),
        ("root ALL=(ALL) ALL", User(), "not in sudoers"),
        ("admin ALL=(ALL) /usr/bin/id", User(), "does not allow bash"),
    ],
)
async def test_sudo_failures_name_cause_and_next_step(laptop: Laptop, rules: str, user: User | None, part: str) -> None:
    laptop.add_node("cp1").configure_sudo(rules)
    async with machines_of(user.ask if user else None, "Prod") as (machine,):
        assert part in await message_of(machine, Cause.SUDO)


async def test_command_never_gets_a_sudo_password_that_is_no_longer_needed(laptop: Laptop) -> None:
    node = laptop.add_node("cp1")
    node.configure_sudo(SUDO_WITH_PASSWORD)
    async with machines_of(User().ask, "Prod") as (machine,):
        await become_root(machine)
        await machine.close()
        node.configure_sudo("admin ALL=(ALL) NOPASSWD: ALL")
        channel = await machine.open_as_root(await machine.log_in(), "head -n 1")
        channel.socket.send(b"first\n")
        assert await channel.read_all() == ["first"]


_PROGRAM = """
import asyncio
from helios_desktop.plugins import register_plugins
from tests.etcd.ssh.machines import machines_of

register_plugins()

async def wait(*_question):
    print(flush=True)
    await asyncio.Event().wait()

async def main():
    async with machines_of(wait, "cp1", "keyless") as (first, second):
        master = await first.log_in()
        channel = await first.open_as_root(master, "cat")
        print(master.askpass.folder, flush=True)
        await second.log_in()

asyncio.run(main())
"""


async def test_kill_leaves_nothing_on_either_side_and_no_failed_login(laptop: Laptop) -> None:
    laptop.configure("Host keyless\nPubkeyAuthentication no")
    nodes = [laptop.add_node("cp1"), laptop.add_node("keyless")]
    program = await asyncio.create_subprocess_exec(sys.executable, "-c", _PROGRAM, stdout=asyncio.subprocess.PIPE)
    assert program.stdout is not None
    folder = Path((await program.stdout.readline()).decode().strip())
    await program.stdout.readline()

    def local() -> dict[int, str]:
        return processes(lambda item: f"PATH={laptop.folder}:".encode() in (item / "environ").read_bytes())

    def remains() -> list[object]:
        return [*(node.processes() for node in nodes), local(), folder.is_dir()]

    assert all(remains())
    program.kill()
    await program.wait()
    await until(lambda: not any(remains()))
    assert nodes[1].log("Failed") == []


async def test_passwords_are_forgotten_after_the_last_user(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(machine_module, "_KEEP_SECRETS_S", 0)
    endpoint = Endpoint(parse_address("ssh://Prod"), Credentials())
    machines = SshMachines.acquire(endpoint, "user")
    machines.questions.known[Secret("sudo")] = PASSWORD
    await machines.release("user")
    await until(lambda: not machines.questions.known)


async def run_ssh(*arguments: str) -> int:
    return await (await asyncio.create_subprocess_exec("ssh", *arguments, stdin=asyncio.subprocess.DEVNULL)).wait()


async def test_control_master_of_the_user_is_used_for_its_own_host_only_and_stays_open(laptop: Laptop) -> None:
    first = laptop.add_node("cp1")
    second = laptop.add_node("cp2")
    # The path of a socket must be short.
    with tempfile.TemporaryDirectory() as folder:
        laptop.configure("ControlMaster auto", f"ControlPath {folder}/shared", "ControlPersist yes")
        assert await run_ssh("cp1", "true") == 0
        try:
            async with machines_of(None, "Prod", "Prod>cp2") as machines:
                for machine, node in zip(machines, (first, second), strict=True):
                    await become_root(machine)
                    assert await (await machine.log_in()).query("cat /etc/node; echo") == [str(node.folder)]
            await until(lambda: "sh " not in first.processes().values())
            assert await run_ssh("cp1", "true") == 0
            assert len(first.log("Accepted")) == 1
        finally:
            await run_ssh("-O", "exit", "cp1")
        async with machines_of(None, "Prod") as machines:
            await become_root(machines[0])
        assert len(first.log("Accepted")) == 2


async def test_control_master_that_hangs_is_left(laptop: Laptop, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("helios_desktop.etcd.ssh.master._MAX_SILENCE_S", 0)
    laptop.add_node("cp1")
    with tempfile.TemporaryDirectory() as folder:
        laptop.configure(f"ControlPath {folder}/shared")
        shared = await asyncio.create_subprocess_exec("ssh", "-nMN", "cp1")
        try:
            await until(Path(folder, "shared").exists)
            async with machines_of(None, "Prod") as machines:
                master = await machines[0].log_in()
                channel = await master.open_command("cat")
                shared.send_signal(signal.SIGSTOP)
                with pytest.raises(CallError):
                    await master.ping(0)
                await until(lambda: master.failure)
            with channel.socket:
                assert channel.socket.recv(1) == b""
        finally:
            shared.kill()
            await shared.wait()


async def test_login_ends_all_its_processes_although_its_closing_is_cancelled(laptop: Laptop) -> None:
    laptop.add_node("cp1")
    async with machines_of(None, "Prod") as machines:
        for turns in range(1, 5):
            channel = await (await machines[0].log_in()).open_command("cat")
            closing = asyncio.create_task(machines[0].close())
            for _turn in range(turns):
                await asyncio.sleep(0)
            closing.cancel()
            await asyncio.wait([closing])
            channel.socket.close()
            assert channel.process._transport.is_closing()


async def test_connection_that_is_closed_before_the_login_names_max_startups(laptop: Laptop) -> None:
    laptop.configure("ProxyCommand sh -c 'read greeting; echo Exceeded MaxStartups'")
    async with machines_of(None, "Prod") as machines:
        assert "Check MaxStartups" in await message_of(machines[0], Cause.SSH_UNREACHABLE)
