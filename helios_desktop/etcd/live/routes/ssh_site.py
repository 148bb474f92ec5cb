"""etcd as one SSH login sees it: its distribution, where it listens, and streams to it.

TLS ends on the machine, in `sudo openssl s_client`, so that the key never leaves it. All scripts are fixed; values are
their arguments.
"""

import contextlib
import ipaddress
import re
import ssl
from dataclasses import dataclass
from typing import Final

from helios_desktop.core.model.observation import Cause, Diagnosis
from helios_desktop.core.sources.net.address import WILDCARD_HOSTS, Address, is_ip
from helios_desktop.core.sources.net.failures import CallError, Failure, detail_of
from helios_desktop.core.sources.net.tls import Tls
from helios_desktop.etcd.distributions import DEFAULT_PORT, DISTRIBUTIONS, Distribution
from helios_desktop.etcd.ssh.errors import last_line
from helios_desktop.etcd.ssh.machine import SshMachine, session_failure
from helios_desktop.etcd.ssh.master import Master, NotStartedError, SshChannel

_FIND_FILES: Final = (
    'n=0; while [ $# -gt 0 ]; do for key in $2; do [ -r "$1" ] && [ -r "$key" ] && echo "found $n $key" && break; done;'
    ' p=$1; until [ -e "$p" ]; do p=${p%/*}; p=${p:-/}; done; [ -d "$p" ] && [ -x "$p" ] || echo locked;'
    " n=$((n+1)); shift 2; done"
)
"""This takes a CA file and the pattern of a key per distribution. `locked` means that root may find more."""
_FIND_PROGRAMS: Final = (
    'for name in bash openssl etcd; do command -v "$name" >/dev/null && echo "$name"; done;'
    " [ -e /var/lib/etcd ] && echo etcd"
)
_LISTENERS: Final = """grep -hs ":$1 0*:0000 0A " /proc/net/tcp /proc/net/tcp6"""
_PROBE: Final = (
    """$(command -v timeout >/dev/null && echo timeout 2) bash -c ': </dev/tcp/"$0"/"$1"' "$1" "$2"; echo $?"""
)
_CERTIFICATE: Final = """timeout 3 openssl s_client -connect "$1" 2>/dev/null | openssl x509 -noout -enddate"""
"""The server shows its certificate before it asks for one, so this needs no key."""
# `cat; kill` ends the command with its input. Otherwise each attempt would leave one behind while etcd is frozen.
_OPENSSL: Final = (
    'openssl x509 -noout -checkend 0 -in "$1" >&2; exec openssl s_client -quiet -cert "$@" < <(exec 2>&-; cat; kill $$)'
)
_RELAY: Final = 'exec 3<>"/dev/tcp/$1/$2" || exit; exec cat 4< <(exec 2>&-; cat >&3; kill $$) <&3'
_LISTENER: Final = re.compile(r" ([0-9A-F]{8}|[0-9A-F]{32}):[0-9A-F]{4} ")
_FOUND: Final = re.compile(r"found ([0-9]{1,3}) (/[\w/.@+-]{1,500})", re.ASCII)
_TIMED_OUT: Final = "124"
_IF_MISSING: Final = {"bash": Diagnosis.NODE_WITHOUT_BASH, "openssl": Diagnosis.NODE_WITHOUT_OPENSSL}


@dataclass
class Site:
    """One login, and what it needs to reach a member. Failures are raised as `CallError`.

    Attributes:
        target: The member's host; "" for the machine itself.
        is_local: Whether the member runs on this machine.
        programs: Which of bash, openssl and etcd the machine has.
        distribution: The distribution, with the real names of its files; None if none was found.
    """

    machine: SshMachine
    master: Master
    target: str
    is_local: bool
    programs: frozenset[str]
    distribution: Distribution | None = None
    needs_sudo: bool = False
    _can_forward: bool = True

    @property
    def default_port(self) -> int:
        """The client port of the distribution."""
        return DEFAULT_PORT if self.distribution is None else self.distribution.port

    async def find_distribution(self) -> None:
        """Look for the certificates, with sudo if necessary. That has no time limit, since it can ask the user."""
        files = [path for distribution in DISTRIBUTIONS for path in (distribution.ca_file, distribution.key_file)]
        lines = await self.master.query(_FIND_FILES, *files)
        if "locked" in lines and not _distributions_in(lines):
            self._require("bash", "openssl")
            lines = await self.machine.run_as_root(self.master, _FIND_FILES, *files)
            self.needs_sudo = True

        candidates = _distributions_in(lines)
        if len(candidates) > 1:
            # An earlier installation can have left its files.
            running = [distribution for distribution in candidates[:3] if await self._listeners(distribution.port)]
            candidates = running or candidates
        self.distribution = candidates[0] if candidates else None
        if self.distribution is not None:
            self._require("bash", "openssl")

    def _require(self, *programs: str) -> None:
        for program in programs:
            if program not in self.programs:
                detail = f"{self.machine.name} has no {program}"
                raise CallError(Failure(Cause.SSH_UNUSABLE, detail, diagnosis=_IF_MISSING[program]))

    async def locate(self, port: int) -> Address:
        """Return where the machine reaches this port of the member, if something listens there. It needs no sudo."""
        host = self.target or "127.0.0.1"
        if self.is_local:
            hosts = await self._listeners(port)
            if host in hosts or not WILDCARD_HOSTS.isdisjoint(hosts):
                return Address("http", host, port)
            # Several members can share a machine, each with its own loopback address.
            if hosts and not self.target.startswith("127."):
                return min((Address("http", host, port) for host in hosts), key=lambda address: not address.is_loopback)
        # A port of a container can be forwarded without a listener.
        address = Address("http", host, port)
        await self.probe(address)
        return address

    async def _listeners(self, port: int) -> list[str]:
        matches = map(_LISTENER.search, await self.master.query(_LISTENERS, f"{port:04X}"))
        return [_kernel_address(match[1]) for match in matches if match]

    async def probe(self, address: Address) -> None:
        """Return if the machine can connect to the address. Raises `CallError` otherwise."""
        *errors, code = await self.master.query(_PROBE, address.host, str(address.port)) or [""]
        if code == "0":
            return
        where = f"{address.host_and_port} from {self.machine.name}"
        if code == _TIMED_OUT:
            raise CallError(Failure(Cause.TIMEOUT, where))
        if self.is_local or "refused" in "".join(errors):
            raise CallError(Failure(Cause.REFUSED, where))
        self._require("bash")
        raise CallError(Failure(Cause.UNREACHABLE, f"{where}:{last_line(''.join(errors[-1:])).rpartition(':')[2]}"))

    async def open_plain(self, address: Address) -> SshChannel:
        """Return a stream that adds nothing to the bytes: forwarded by sshd, or by bash if sshd does not allow that."""
        if self._can_forward:
            with contextlib.suppress(NotStartedError):
                return await self.master.open_port(address.host_and_port)
            await self.locate(address.port)  # it may just have stopped
            self._require("bash")
            self._can_forward = False
        return await self._open_command(_RELAY, address.host, str(address.port))

    async def open_tls(self, files: Distribution, address: Address, protocol: str, tls: Tls) -> SshChannel:
        """Return a stream that the machine encrypts with its own certificate. Raises `PasswordNeededError`, too."""
        arguments = [files.cert_file, "-key", files.key_file, "-CAfile", files.ca_file, "-partial_chain"]
        arguments += ["-connect", address.host_and_port, "-alpn", protocol]
        if not tls.skips_verify:
            arguments.append("-verify_return_error")
            # SSH has identified the machine itself. Which of its addresses the certificate lists does not matter.
            default_name = "" if self.is_local else address.host
            if name := tls.server_name or default_name:
                arguments += ["-verify_ip" if is_ip(name) else "-verify_hostname", name]
        return await self._open_with_rights(_OPENSSL, *arguments)

    async def _open_with_rights(self, script: str, *arguments: str) -> SshChannel:
        if self.needs_sudo:
            return await self.machine.open_as_root(self.master, script, *arguments)
        return await self._open_command(script, *arguments)

    async def _open_command(self, script: str, *arguments: str) -> SshChannel:
        try:
            return await self.master.open_command(script, *arguments)
        except NotStartedError as error:
            raise CallError(session_failure(error)) from None

    async def read_certificate_expiry(self, address: Address) -> int | None:
        """Return when the certificate at the address expires, in seconds since the epoch; None if that is unknown."""
        for line in await self.master.query(_CERTIFICATE, address.host_and_port):
            with contextlib.suppress(ValueError, OverflowError):
                return int(ssl.cert_time_to_seconds(line.removeprefix("notAfter=")))
        return None

    def tls_failure(self, files: Distribution, errors: str, *, is_new: bool) -> Failure | None:
        """Return what the messages of `open_tls` say about its end; None if the connection was just closed."""
        if "openssl: not found" in errors:
            text = f"{self.machine.name} has no openssl for root"
            return Failure(Cause.SSH_UNUSABLE, text, diagnosis=Diagnosis.NODE_WITHOUT_OPENSSL)
        if "verify error" in errors and "verify failed" in errors:
            reason = errors.rpartition("verify error")[2].partition("\n")[0].rpartition(":")[2]
            text = f"etcd's certificate is not trusted by the node's CA: {reason}"
            diagnosis = Diagnosis.NODE_CERTIFICATE_EXPIRED if "expired" in reason else Diagnosis.NODE_DISTRUSTS_SERVER
        elif is_new and "Certificate will expire" in errors:  # so `-checkend 0` words it
            text = f"the node's client certificate has expired: {files.cert_file}"
            diagnosis = Diagnosis.NODE_CERTIFICATE_EXPIRED
        elif re.search(r"alert number (?!0\b)", errors):
            text = f"the node's client certificate was rejected by etcd: {files.cert_file}"
            diagnosis = Diagnosis.NODE_CERTIFICATE_UNUSABLE
        elif re.search("(?i)unable to load|could not (open|read|find)|key values mismatch", errors):
            text = f"the node's client certificate cannot be loaded: {files.cert_file}"
            diagnosis = Diagnosis.NODE_CERTIFICATE_UNUSABLE
        elif "wrong version number" in errors or "packet length too long" in errors:
            text = f"the node has the certificates of {files.name}, but this port has no TLS"
            diagnosis = Diagnosis.NODE_PORT_WITHOUT_TLS
        else:
            return None
        return Failure(Cause.TLS, detail_of(text), diagnosis=diagnosis)


async def inspect_site(machine: SshMachine, target: str) -> Site:
    """Log in if necessary, and return the site without its distribution. Raises `CallError`."""
    master = await machine.log_in()
    programs = frozenset(await master.query(_FIND_PROGRAMS))
    return Site(machine, master, target, not target or await machine.has_address(target), programs)


def _distributions_in(lines: list[str]) -> list[Distribution]:
    distributions = []
    for match in filter(None, map(_FOUND.fullmatch, lines)):
        index = int(match[1])
        key_file = match[2]
        if index >= len(DISTRIBUTIONS):
            continue

        distribution = DISTRIBUTIONS[index]
        prefix, _star, suffix = distribution.key_file.partition("*")
        name = key_file.removeprefix(prefix).removesuffix(suffix)
        cert_file = distribution.cert_file.replace("*", name)
        distributions.append(distribution._replace(cert_file=cert_file, key_file=key_file))
    return distributions


def _kernel_address(digits: str) -> str:
    """Linux prints each 32 bits as a number. This assumes a little-endian machine."""
    words = (bytes.fromhex(digits[start : start + 8])[::-1] for start in range(0, len(digits), 8))
    address = ipaddress.ip_address(b"".join(words))
    return str(getattr(address, "ipv4_mapped", None) or address)
