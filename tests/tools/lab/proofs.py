"""What the docs promise about `ssh://`, tried with the real program and real OpenSSH servers: `tests.tools check-ssh`.

Each proof returns what it has measured, or raises `AssertionError`. One that finds nothing also has a control: it
plants what it looks for, and must find that.
"""

import argparse
import asyncio
import re
import signal
import sys
import time
from collections.abc import Awaitable, Callable
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime
from itertools import product
from pathlib import Path
from typing import Final

from cryptography.hazmat.primitives.asymmetric.ec import EllipticCurvePrivateKey
from cryptography.hazmat.primitives.serialization import load_pem_private_key

from helios_desktop.core.cluster.fold import fold
from helios_desktop.core.cluster.incidents.advice import steps
from helios_desktop.core.cluster.state import ClusterState
from tests.core.cluster.incidents.builders import incident_of
from tests.tools.lab.cluster import Lab, Member, issue
from tests.tools.lab.machines import LAYOUTS, PASSWORD, Machine, Server
from tests.tools.lab.network import LAPTOP
from tests.tools.lab.program import Program, memory_of, until
from tests.tools.lab.run import is_isolated, require_programs, run_isolated, run_script

SETTLE_S: Final = 10
"""Time for what the program does once after a change."""


def _servers(lab: Lab) -> list[Server]:
    return [lab.jump, *(member.node for member in lab.members)]


def _machines(lab: Lab) -> list[Machine]:
    return [lab.laptop, *_servers(lab)]


def _log_lines(lab: Lab) -> list[str]:
    return [f"{server.name} {line}" for server in _servers(lab) for line in server.log_lines()]


async def _run(lab: Lab, script: str) -> None:
    """Run shell commands on the laptop, whether or not they succeed."""
    await asyncio.to_thread(lab.spawn(LAPTOP, lab.laptop.as_user(["bash", "-c", script]), "control.log").wait)


async def _connected(lab: Lab) -> Program:
    program = Program(lab, "ssh://n1")
    await program.hears()
    return program


async def all_members(lab: Lab) -> str:
    """One host is enough, and all members are there within 10 s of the program's start."""
    program = Program(lab, "ssh://n1")
    took_s = await program.hears()
    await program.says("healthy", lambda row: row.level == "healthy" and len(row.members) == 3)
    assert took_s <= 10, f"the last member came after {took_s:.1f} s"
    return f"status and metrics of all members after {took_s:.1f} s"


async def power_loss(lab: Lab) -> str:
    """A node loses power and comes back: first the one that was named, then another. The others stay in view."""
    program = await _connected(lab)

    async def lose(member: Member) -> str:
        await member.power_off()
        lost_s = await program.says(f"{member} is lost", lambda row: row.members[member.name] == "unreachable")
        await asyncio.sleep(2 * SETTLE_S)  # until ssh has given up, too
        await program.hears(*(one for one in lab.members if one is not member))
        await program.says("writes work", lambda row: (row.level, row.writes) == ("degraded", "working"))
        member.power_on()
        back_s = await program.hears()
        await program.says("healthy", lambda row: row.level == "healthy")
        return f"{member} is lost after {lost_s:.1f} s, and back after {back_s:.1f} s"

    return "; ".join([await lose(member) for member in lab.members[:2]])


async def advice(lab: Lab) -> str:
    """The commands with `etcdctl` work on the laptop as they are shown."""
    state = ClusterState()
    for observation in (await _connected(lab)).observations():
        state, _events = fold(state, observation)
    # Commands avoid the member that an incident is about, so the first one needs the login to another node.
    about = {"mixed_versions": "n1", "duplicate_id": "n2"}
    incidents = [incident_of(cause=cause, nodes=(node,), since_ns=0) for cause, node in about.items()]
    commands = [step.command for one in incidents for step in steps(one, state, str) if "etcdctl" in step.command]
    for command in commands:
        process = lab.spawn(LAPTOP, lab.laptop.as_user(["bash", "-c", command]), "control.log")
        assert await asyncio.to_thread(process.wait) == 0, f"this fails: {command}"
    return f"{len(commands)} commands work, such as {commands[0]}"


_KEPT_FILES: Final = re.compile(
    r"/var/log|/run/sudo|/var/lib/sudo|/run/motd|/run/sshd\.pid|/home/\w+/\.sudo_as_admin"
    r"|/tmp$|/home/me/\.(local|cache|config)"
)
"""The records of a login and of sudo, and an empty /tmp, and the program's own log and settings."""


def _traces(lab: Lab) -> set[str]:
    """Return the processes and files of all machines."""
    found = set()
    for machine in _machines(lab):
        commands = machine.processes().items()
        found |= {f"{machine.name}: {number} {text[:80]}" for number, text in commands if "sshd -D" not in text}
        found |= {f"{machine.name}: {path}" for path in machine.files() if not _KEPT_FILES.match(str(path))}
    return found


async def killed_program(lab: Lab) -> str:
    """`kill -9` leaves no process and no file: with a working etcd, one that freezes, and one that was frozen."""
    before = _traces(lab)

    async def kill(program: Program, case: str) -> str:
        assert all(len(server.processes()) > 1 for server in _servers(lab)), "control: it is not logged in everywhere"
        count = len(_traces(lab) - before)
        program.process.kill()
        took_s = await until(f"nothing is left {case}", lambda: _traces(lab) <= before, lambda: _traces(lab) - before)
        return f"{case}, {count} processes and files are gone after {took_s:.1f} s"

    results = [await kill(await _connected(lab), "with a working etcd")]
    program = await _connected(lab)
    lab.members[1].process.send_signal(signal.SIGSTOP)
    await asyncio.sleep(2 * SETTLE_S)
    results.append(await kill(program, "with one that froze"))
    program = Program(lab, "ssh://n1")
    await program.hears(lab.members[0], lab.members[2])
    await asyncio.sleep(2 * SETTLE_S)
    results.append(await kill(program, "with one that was frozen"))
    return "; ".join(results)


async def _assert_no_lines(lab: Lab, seconds: float, after_s: float = SETTLE_S) -> None:
    await asyncio.sleep(after_s)
    before = _log_lines(lab)
    await asyncio.sleep(seconds)
    lines = _log_lines(lab)
    assert lines == before, f"{len(lines) - len(before)} new lines: {[one for one in lines if one not in before][:4]}"


async def calm(lab: Lab) -> str:
    """While nothing happens, no auth log gets a line."""
    program = await _connected(lab)
    for member, part in product(lab.members, ("Accepted publickey", "pam_unix(sshd:session)", "USER=root")):
        assert part in member.node.auth_log.read_text(), f"control: the auth log of {member} lacks {part}"
    await _assert_no_lines(lab, lab.fault_s)
    await program.hears()
    logged = sum(path.stat().st_size for path in lab.members[0].node.path("/var/log/sudo-io").rglob("std*"))
    return f"no line in {lab.fault_s:.0f} s, {len(_log_lines(lab))} before; sudo on n1 logged {logged / 1000:.0f} kB"


async def etcd_down(lab: Lab) -> str:
    """While an etcd is down or frozen, the attempts to reach it add no line to an auth log. Its log is read rarely."""
    program = await _connected(lab)
    member = lab.members[0]
    before = member.node.auth_log.read_text().count("USER=root")
    await member.kill()
    await _assert_no_lines(lab, 30, after_s=35)
    readings = member.node.auth_log.read_text().count("USER=root") - before
    assert 0 < readings <= 3, f"sudo ran {readings} times"
    member.start()
    back_s = await program.hears()
    member.process.send_signal(signal.SIGSTOP)
    await _assert_no_lines(lab, 30)
    member.process.send_signal(signal.SIGCONT)
    await program.hears()
    return (
        f"its log is read {readings} times; then no line in 30 s, nor while frozen; back {back_s:.1f} s after its start"
    )


def _forms_of_key(pem: bytes) -> list[bytes]:
    """Return a line of a key's file, and its secret number as DER has it and as OpenSSL has it in memory."""
    key = load_pem_private_key(pem, None)
    assert isinstance(key, EllipticCurvePrivateKey)
    number = key.private_numbers().private_value
    return [pem.splitlines()[1], number.to_bytes(32, "big"), number.to_bytes(32, "little")]


def _places_with(secrets: list[bytes], lab: Lab, program: Program) -> set[str]:
    def content(machine: Machine, paths: list[Path]) -> bytes:
        return b"".join(path.read_bytes() for path in map(machine.path, paths) if path.is_file())

    logs = [content(one, [path for path in one.files() if path.is_relative_to("/var/log")]) for one in _servers(lab)]
    places = {
        "files": content(lab.laptop, [*lab.laptop.files(), *lab.folder.glob("program*")]),
        "recording": "".join(one.text for one in program.observations()).encode(),
        "memory": b"".join(map(memory_of, lab.laptop.processes())),
        "sudo's logs": b"".join(logs) + "".join(_log_lines(lab)).encode(),
    }
    return {place for place, data in places.items() if any(secret in data for secret in secrets)}


async def key_stays(lab: Lab) -> str:
    """The private keys are nowhere on the laptop, nor in sudo's logs. Sudo's password is in no file."""
    assert lab.layout
    path = f"{lab.layout.folder}/{lab.layout.client}.key"
    keys = [form for member in lab.members for form in _forms_of_key(member.node.path(path).read_bytes())]
    program = Program(lab, "ssh://careful@n1", has_terminal=True)

    async def answer_all() -> None:
        for count in range(1, len(lab.members) + 1):
            await program.answer(f"{PASSWORD}\n", count)

    answers = lab.background(answer_all())
    await program.hears()
    answers.cancel()
    assert not (places := _places_with(keys, lab, program)), f"a key is in: {places}"
    assert not (places := _places_with([PASSWORD.encode()], lab, program) - {"memory"}), f"the password is in: {places}"
    copy = f"key=$(ssh n1 sudo cat {path}); echo $key > copy; sleep infinity; echo $key"
    lab.spawn(LAPTOP, lab.laptop.as_user(["bash", "-c", copy]), "control.log")
    await until("control: a copy", lambda: "sleep infinity " in lab.laptop.processes().values())
    assert (places := _places_with(keys, lab, program)) == {"files", "memory", "sudo's logs"}, f"control: {places}"
    return f"in no file, recording, memory or log; it asked for sudo's password {program.questions()} time(s)"


def _failed_logins(lab: Lab) -> list[str]:
    failure = re.compile("Failed (password|none)|authentication failure|incorrect password|could not identify password")
    return [line for line in _log_lines(lab) if failure.search(line)]


async def cancelled_question(lab: Lab) -> str:
    """A question of ssh or of sudo causes no failed login if it is cancelled, or if there is nobody to ask."""
    for user, keys in product(("keyless", "careful"), ("\x04", "\x03", "kill", "no terminal")):
        program = Program(lab, f"ssh://{user}@n1", has_terminal=keys != "no terminal")
        if keys == "kill":
            await program.answer("")
            program.process.kill()
        elif keys != "no terminal":
            await program.answer(keys)
        await program.end()
        await until("the end of ssh", lambda: not lab.laptop.processes(), lab.laptop.processes)
        await until("the end of the login", lambda: len(lab.members[0].node.processes()) == 1)
        assert not _failed_logins(lab), f"{user}, {keys!r}: {_failed_logins(lab)}"
    await _run(lab, "SSH_ASKPASS=echo SSH_ASKPASS_REQUIRE=force ssh -oNumberOfPasswordPrompts=1 keyless@n1 true")
    assert _failed_logins(lab), "control: a wrong password was not logged"
    return "none after Ctrl-D, Ctrl-C or kill -9, nor without a terminal; for ssh and for sudo"


_HOSTILE: Final = ("a$(canary)", "a;canary", "a';canary;'", "-oProxyCommand=canary")


async def hostile_member(lab: Lab) -> str:
    """Nothing in the URL of a member is run, also if the user's ProxyCommand puts the host into a shell."""
    for machine in _machines(lab):
        machine.write("/usr/local/bin/canary", "#!/bin/sh\ntouch /var/tmp/canary-ran\n", 0o755)
    config = lab.laptop.read_own(".ssh/config")
    lab.laptop.write_own(".ssh/config", config.replace("ProxyJump jump", "ProxyCommand ssh -W %h:%p jump"))

    def ran_on() -> list[str]:
        return [one.name for one in _machines(lab) if any(path.name == "canary-ran" for path in one.files())]

    first, second, third = lab.members

    async def watch(url: str) -> None:
        program = Program(lab, "ssh://n1")
        await program.hears(first, second)
        await asyncio.sleep(SETTLE_S / 2)
        await program.stop()
        assert any(url in one.text for one in program.observations()), f"control: it has not seen {url}"

    # The member has started, and so is worth a login. etcd sorts http before its real URL.
    for host in _HOSTILE:
        url = f"http://{host}:2380"
        await lab.order(first, "cluster/member/update", {"ID": third.id, "peerURLs": [url, third.peer_url]})
        await watch(url)
    await third.stop()
    third.start("--advertise-client-urls=" + ",".join(f"https://{host}:2379" for host in _HOSTILE))
    await lab.wait_for_writes(third)
    await watch(f"https://{_HOSTILE[0]}:2379")
    assert not ran_on(), f"a command ran on {ran_on()}"
    await _run(lab, f"ssh -oHostName='{_HOSTILE[0]}' n1 true; ssh n2 echo '{_HOSTILE[0]}'")
    assert "n2" in ran_on(), "control: the command leaves no trace"
    return f"{len(_HOSTILE)} hosts in client URLs and in peer URLs ran nothing; by hand, one runs on {ran_on()}"


async def does_not_start(lab: Lab) -> str:
    """`check` and `record` say why the only member that they know does not start."""
    member = lab.members[0]
    await member.kill()
    with next(member.data.glob("member/wal/*.wal")).open("r+b") as wal:
        wal.write(b"\xff" * 100)
    member.start()
    program, control = Program(lab, "ssh://n1"), lab.folder / "control.log"
    await until("record names the WAL", lambda: "cannot read its WAL" in program.output(), program.output)
    await _run(lab, "helios-desktop check ssh://n1")
    assert "cannot read its WAL" in control.read_text(), control.read_text()
    member = lab.members[1]
    await member.stop()
    issue(lab.authority, f"{member}-peer", member.ip, datetime(2020, 1, 1, tzinfo=UTC))
    member.start()
    await asyncio.sleep(SETTLE_S + 10)  # until it has logged that it cannot join
    await _run(lab, f"helios-desktop check ssh://{member}")
    assert "fails the TLS handshake" in control.read_text(), control.read_text()
    return "both name a damaged WAL, and check also a rejected certificate"


PROOFS: Final[dict[str, Callable[[Lab], Awaitable[str]]]] = {
    proof.__name__.replace("_", "-"): proof
    for proof in (
        *(all_members, power_loss, killed_program, calm, etcd_down, does_not_start),
        *(advice, key_stays, cancelled_question, hostile_member),
    )
}


def _prove(folder: str, name: str, layout: str, calm_s: str) -> None:
    async def script(lab: Lab) -> str:
        lab.fault_s = float(calm_s)
        await lab.build()
        return await PROOFS[name](lab)

    Path(folder, "result.txt").write_text(run_script(script, Path(folder), LAYOUTS[layout]))


def main() -> int:
    """Print a line per proof and layout. Returns 1 if one has failed."""
    parser = argparse.ArgumentParser(prog="python -m tests.tools check-ssh", description=__doc__)
    parser.add_argument("proofs", nargs="*", metavar="PROOF", help=f"by default all: {', '.join(PROOFS)}")
    parser.add_argument("--layout", choices=LAYOUTS, help="by default all")
    parser.add_argument("--jobs", type=int, default=2, metavar="N", help="proofs at a time (default: 2)")
    parser.add_argument("--calm-s", type=float, metavar="S", help="(default: 60, and 3600 if calm is the only proof)")
    parser.add_argument("--out", type=Path, metavar="DIR", help="for the runs (default: a new folder in build/lab)")
    arguments = parser.parse_args()
    if unknown := [name for name in arguments.proofs if name not in PROOFS]:
        parser.error(f"there is no proof {unknown[0]}; --help lists them")
    require_programs(over_ssh=True)
    calm_s = arguments.calm_s or (3600 if arguments.proofs == ["calm"] else 60)
    out: Path = arguments.out or Path("build/lab", time.strftime("proofs-%Y%m%d-%H%M%S"))
    if out.exists():
        parser.error(f"{out} exists already; delete it, or choose another --out")
    print(f"The runs are written to {out}", file=sys.stderr)

    def fails(case: tuple[str, str]) -> bool:
        folder = out / "-".join(case)
        error = run_isolated("tests.tools.lab.proofs", folder, *case, calm_s)
        result = f"FAILED: {error}" if error else (folder / "result.txt").read_text()
        print(f"{case[0]:<20}{case[1]:<9}{result}", flush=True)
        return bool(error)

    cases = product(arguments.proofs or PROOFS, [arguments.layout] if arguments.layout else LAYOUTS)
    with ThreadPoolExecutor(arguments.jobs) as pool:
        return min(1, sum(pool.map(fails, cases)))


if __name__ == "__main__":
    if is_isolated():
        _prove(*sys.argv[1:])
    else:
        sys.exit(main())
