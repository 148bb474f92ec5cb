"""The machines of one cluster. Each has at most one login, which is shared, and renewed with a backoff."""

import asyncio
import contextlib
import ipaddress
import math
import time
from collections.abc import AsyncIterator, Hashable, Iterator
from dataclasses import replace
from typing import ClassVar, Final
from weakref import WeakValueDictionary

from helios_desktop.core.model.observation import Cause, Diagnosis
from helios_desktop.core.sources.net.address import Address, is_ssh_host, jump_hosts_text
from helios_desktop.core.sources.net.endpoint import Endpoint
from helios_desktop.core.sources.net.failures import CallError, Failure
from helios_desktop.core.sources.net.retry import FIRST_BACKOFF_S, MAX_BACKOFF_S, MAX_LOGIN_RETRY_S, needs_user
from helios_desktop.etcd.ssh.askpass import SshQuestion
from helios_desktop.etcd.ssh.errors import login_failure, needs_password, sudo_failure
from helios_desktop.etcd.ssh.master import QUERY_TIMEOUT_S, SUDO_PROMPT, Master, NotStartedError, SshChannel
from helios_desktop.etcd.ssh.process import Process
from helios_desktop.etcd.ssh.questions import Conversation, Secret, SshQuestions, secrets_for
from helios_system.portable import IS_WINDOWS
from helios_system.tasks import run_until_first_end, uninterrupted

CONNECT_TIMEOUT_S: Final = 5
LOGIN_TIMEOUT_S: Final = 30.0
"""This is the time limit for each step of a login. The time for questions does not count."""
_STABLE_S: Final = 120.0
_KEEP_SECRETS_S: Final = 10.0
"""A check goes through the machines one after the other."""
_HOST_KEY_QUESTION: Final = "Are you sure you want to continue connecting"
_SUDO_ATTEMPTS: Final = 3
_MAX_ADDRESSES: Final = 8
_HAS_ADDRESS: Final = (
    """grep -s -A2 -e "-- $1$" /proc/net/fib_trie | sed -n '1d; /--/q; /32 host LOCAL/p';"""
    ' grep -s "^$2 " /proc/net/if_inet6'
)
"""Not every machine has `ip` or `hostname -I`."""


class Attempts:
    """Spaces out attempts that fail, since each can add lines to an auth log. Some failures wait for the user.

    Attributes:
        failure: The failure of the last attempt; None if it worked.
    """

    def __init__(self, *, has_user: bool) -> None:
        """Without a user, failures that need the user are retried after a long time."""
        self.failure: Failure | None = None
        self._user_pause_s = math.inf if has_user else MAX_LOGIN_RETRY_S
        self._first_s = -math.inf
        self._last_s = -math.inf
        self._retry_s = -math.inf

    @property
    def is_due(self) -> bool:
        """Whether an attempt is allowed now."""
        return self.failure is None or time.monotonic() >= self._retry_s

    @contextlib.contextmanager
    def attempt(self) -> Iterator[None]:
        """Run the block, or raise the last failure again if it is too early."""
        if self.failure is not None and not self.is_due:
            raise CallError(self.failure)
        try:
            yield
        except CallError as error:
            self.fail(error.failure)
            raise
        self.failure = None

    def fail(self, failure: Failure) -> None:
        """Pause for a tenth of the time since the failures began, so that the end of a short outage shows soon."""
        now_s = time.monotonic()
        if now_s - self._last_s > _STABLE_S:
            self._first_s = now_s
        pause_s = min(MAX_BACKOFF_S, max(FIRST_BACKOFF_S, (now_s - self._first_s) / 10))
        self.failure = failure
        self._last_s = now_s
        self._retry_s = now_s + (self._user_pause_s if needs_user(failure.cause, has_worked=True) else pause_s)

    def reset(self) -> None:
        """Allow an attempt now."""
        self.failure = None
        self._last_s = -math.inf


class SshMachine:
    """A machine to log in to. Failures are raised as `CallError`.

    Attributes:
        address: The address as the user gave it, without a path.
        peer: A host that only a member list has named, to log in to with the settings of `address`; "" for none.
        has_served: Whether a user of it has found all that it needs there.
    """

    def __init__(self, machines: "SshMachines", address: Address, peer: str) -> None:
        self.address = address
        self.peer = peer
        self.name = peer or address.host
        self.has_served = False
        self.logins = Attempts(has_user=machines.questions.ask is not None)
        self._machines = machines
        self._master: Master | None = None
        self._settings: dict[str, str] = {}
        self._own_name = ""
        self._logging_in = asyncio.Lock()
        self._sudo_password: str | None = None

    @property
    def master(self) -> Master | None:
        """The present login; None if there is none."""
        return self._master if self._master is not None and self._master.failure is None else None

    @property
    def user(self) -> str:
        """The account, once a login has been tried."""
        return self._settings.get("user", "")

    @property
    def _host_name(self) -> str:
        """How `ssh` names the host in a question."""
        return self.peer or self._settings.get("hostkeyalias") or self._settings.get("hostname", "")

    @property
    def _sudo_secrets(self) -> tuple[Secret, ...]:
        own = Secret(f"sudo password of {self.user}", self.name)
        return (own, own._replace(host="")) if self._may_share else (own,)

    @property
    def _may_share(self) -> bool:
        """A member list is hostile. Its hosts get the password of another only if `ssh` accepts no key unasked."""
        return not self.peer or self._settings.get("stricthostkeychecking") in {"ask", "true"}

    async def log_in(self) -> Master:
        """Return the present login, or a new one. It has no time limit while the user is asked."""
        async with self._logging_in:
            if self.master is not None:
                return self.master
            ended = None if self._master is None else self._master.failure
            await self.close()
            if ended is not None:
                self.logins.fail(ended)
            with self.logins.attempt(), self._machines.questions.conversation(self.name) as conversation:
                try:
                    self._master = await self._start_master(conversation)
                except CallError as error:
                    if error.failure.cause is Cause.SSH_UNREACHABLE:
                        conversation.remember(except_for=self._host_name)  # such as the password of the jump host
                    elif error.failure.cause is Cause.SSH_DENIED:
                        conversation.forget()
                    raise
                conversation.remember()
            return self._master

    def retry_now(self) -> None:
        """Allow a login now, also one that was refused or cancelled."""
        self.logins.reset()
        self._machines.questions.declined.clear()

    @property
    def for_user(self) -> tuple[str, dict[str, str]]:
        """The host and the additional settings with which the user's own ssh gets the same login."""
        return self._own_name or self.address.host, self._overrides("" if self._own_name else self.peer)

    def _overrides(self, peer: str) -> dict[str, str]:
        """Return the settings of ssh that the login adds to those of the host. `Address` has checked their values."""
        values = {"User": self.address.user, "Port": self.address.port, "HostName": peer}
        values["HostKeyAlias"] = peer if "hostkeyalias" in self._settings else ""
        values["ProxyJump"] = jump_hosts_text(self._machines.jump_hosts)
        return {name: str(value) for name, value in values.items() if value}

    def _destination(self, own_name: str = "") -> tuple[str, ...]:
        overrides = self._overrides("" if own_name else self.peer)
        return (*(f"-o{name}={value}" for name, value in overrides.items()), "--", own_name or self.address.host)

    async def _find_own_name(self, master: Master) -> str:
        """Return the host name or the address of a peer if ssh has the same settings for it as for this login."""
        with contextlib.suppress(CallError):
            for name in filter(is_ssh_host, (*(await master.query("uname -n | cut -d. -f1"))[:1], self.peer)):
                if await self._read_settings(name) | {"host": ""} == self._settings | {"host": ""}:
                    return name
        return ""

    async def _read_settings(self, own_name: str = "") -> dict[str, str]:
        output = bytearray()
        process = Process(output.extend)
        await process.start(("ssh", "-G", "-T", *self._destination(own_name)))
        await process.finish(QUERY_TIMEOUT_S)
        if process.exit_code:
            raise CallError(login_failure(process.errors, process.exit_code))
        return {
            name: value
            for name, _, value in (line.partition(" ") for line in output.decode(errors="replace").splitlines())
        }

    def _options(self) -> Iterator[str]:
        settings = self._settings
        has_user = self._machines.questions.ask is not None
        if not has_user:
            yield "-oBatchMode=yes"
        if "gssapidelegatecredentials" in settings:
            yield "-oGSSAPIDelegateCredentials=no"  # like the agent, a Kerberos ticket is not needed there
        # This timeout would also run while a jump host waits for the user.
        may_wait = has_user and self._machines.may_ask and not settings.keys().isdisjoint({"proxyjump", "proxycommand"})
        if settings.get("connecttimeout", "none") == "none" and not may_wait:
            yield f"-oConnectTimeout={CONNECT_TIMEOUT_S}"
        # Older versions do not know these.
        for name, value in (("sessiontype", "default"), ("stdinnull", "no"), ("forkafterauthentication", "no")):
            if name in settings:
                yield f"-o{name}={value}"

    async def _join_users_master(self) -> Master | None:
        """Return a shell over the user's open ControlMaster; None if there is none that works."""
        path = self._settings.get("controlpath", "")
        # A ControlPath that does not depend on the host name leads to the named machine, and not to its peer.
        if not path or (self.peer and path == (await self._read_settings(self.address.host)).get("controlpath")):
            return None
        with contextlib.suppress(CallError):
            async with contextlib.AsyncExitStack() as on_failure:
                master = Master(lambda _question: None, path)
                on_failure.push_async_callback(master.close)
                await master.start(("--", "master"))
                await master.ping(QUERY_TIMEOUT_S)
                self._own_name = await self._find_own_name(master) if self.peer else ""
                on_failure.pop_all()
                return master
        return None

    async def _start_master(self, conversation: Conversation) -> Master:
        if IS_WINDOWS:
            detail = "the ssh of Windows cannot share a connection"
            raise CallError(Failure(Cause.SSH_UNUSABLE, detail, diagnosis=Diagnosis.SSH_OF_WINDOWS))
        self._settings = await self._read_settings()
        return await self._join_users_master() or await self._start_own_master(conversation)

    async def _start_own_master(self, conversation: Conversation) -> Master:
        questions: asyncio.Queue[SshQuestion] = asyncio.Queue()
        is_waiting = False
        needs_codes = False

        async def answer() -> None:
            nonlocal is_waiting, needs_codes
            while True:
                try:
                    async with asyncio.timeout(LOGIN_TIMEOUT_S):
                        text, is_confirmation, asker = await questions.get()
                except TimeoutError:
                    raise CallError(Failure(Cause.SSH_UNREACHABLE, "the login timed out")) from None
                secrets = secrets_for(text, self._host_name, may_share=self._may_share)
                needs_codes |= not (secrets or is_confirmation)
                is_waiting = True
                if is_confirmation:
                    warning = f"{self.name} will get your sudo password if it asks, even one typed for another node."
                    text = text.replace(_HOST_KEY_QUESTION, f"{warning}\n{_HOST_KEY_QUESTION}")
                master.askpass.answer(await conversation.answer(text, secrets, asker, is_secret=not is_confirmation))
                is_waiting = False

        master = Master(questions.put_nowait)
        try:
            await master.start((*self._options(), *self._destination()))
            await run_until_first_end(master.ping(None), answer())
            self._own_name = await self._find_own_name(master) if self.peer else ""
        except BaseException:
            self._machines.may_ask |= is_waiting
            await master.close()
            raise
        self._machines.may_ask = needs_codes
        return master

    async def has_address(self, host: str) -> bool:
        """Return whether a name or an IP address is that of this machine, as the machine itself resolves it."""
        master = await self.log_in()
        lines = await master.query('echo "$1"; getent ahosts "$1"', host)
        for text in list(dict.fromkeys(line.partition(" ")[0] for line in lines))[:_MAX_ADDRESSES]:
            with contextlib.suppress(ValueError):
                ip = ipaddress.ip_address(text)
                if ip.is_loopback or await master.query(_HAS_ADDRESS, str(ip), ip.packed.hex()):
                    return True
        return Address("http", host, 0).is_loopback

    async def run_as_root(self, master: Master, script: str, *arguments: str) -> list[str]:
        """Return the lines of a bash script under sudo.

        Asks for the password if needed, without a time limit. Raises `CallError`.
        """
        text = f"[sudo] password for {self.user} on {self.name}:"
        with self._machines.questions.conversation(self.name) as conversation:
            for attempt in range(_SUDO_ATTEMPTS + 1):
                try:
                    channel = await self.open_as_root(master, script, *arguments)
                except PasswordNeededError:
                    if self._machines.questions.ask is None:
                        detail = "it needs a password, and there is no user to ask"
                        raise CallError(Failure(Cause.SUDO, detail, diagnosis=Diagnosis.SUDO_NEEDS_PASSWORD)) from None
                    if attempt < _SUDO_ATTEMPTS:
                        again = "Sorry, try again.\n" if attempt else ""
                        self._sudo_password = await conversation.answer(again + text, self._sudo_secrets)
                else:
                    conversation.remember()
                    return await channel.read_all()
        raise CallError(Failure(Cause.SUDO, "wrong password for sudo", diagnosis=Diagnosis.SUDO_WRONG_PASSWORD))

    async def open_as_root(self, master: Master, script: str, *arguments: str) -> SshChannel:
        """Return a stream to a bash script under sudo.

        After `PasswordNeededError`, call `run_as_root`. Raises `CallError`.
        """
        try:
            return await master.open_command(script, *arguments, as_root=True, password=self._sudo_password)
        except NotStartedError as error:
            if error.is_refused_by_sshd:
                raise CallError(session_failure(error)) from None
            is_wrong = error.errors.count(SUDO_PROMPT) > 1 or "incorrect password" in error.errors
            if is_wrong:
                self._sudo_password = None
                self._machines.questions.forget(self._sudo_secrets)
            if is_wrong or needs_password(error.errors):
                raise PasswordNeededError from None
            raise CallError(sudo_failure(error.errors.replace(SUDO_PROMPT, ""))) from None

    async def close(self) -> None:
        """End the present login."""
        master = self._master
        self._master = None
        if master is not None:
            await master.close()


class PasswordNeededError(Exception):
    """sudo needs a password that is not known."""


def session_failure(error: NotStartedError) -> Failure:
    """Return why a command without sudo did not start."""
    if error.is_refused_by_sshd:
        return Failure(Cause.SSH_UNREACHABLE, "it refused another session", diagnosis=Diagnosis.SSH_SESSION_LIMIT)
    return Failure(Cause.SSH_UNREACHABLE, str(error))


class SshMachines:
    """All machines of one cluster. Get it from `acquire`, and `release` it.

    Attributes:
        may_ask: Whether the next login may have to wait for the user.
    """

    _shared: ClassVar[WeakValueDictionary[Hashable, "SshMachines"]] = WeakValueDictionary()

    def __init__(self, endpoint: Endpoint) -> None:
        self.questions = SshQuestions(endpoint.ask)
        self.jump_hosts = endpoint.jump_hosts
        self.may_ask = True
        self._keepers = set[object]()
        self._users: dict[object, set[SshMachine]] = {}
        self._machines: dict[tuple[Address, str], SshMachine] = {}

    @classmethod
    def acquire(cls, endpoint: Endpoint, user: object) -> "SshMachines":
        """Return the machines that all endpoints of this cluster share. `user` stands for the caller."""
        key = (asyncio.get_running_loop(), endpoint.cluster, endpoint.jump_hosts, endpoint.ask)
        machines = cls._shared.setdefault(key, cls(endpoint))
        machines._users[user] = set()
        return machines

    @classmethod
    @contextlib.asynccontextmanager
    async def keep(cls, endpoint: Endpoint) -> AsyncIterator[None]:
        """Keep all logins and answers of this cluster meanwhile, for its next user. What failed is tried again."""
        keeper = object()
        machines = cls.acquire(endpoint, keeper)
        machines._keepers.add(keeper)
        for machine in machines:
            machines._users[keeper].add(machine)
            machine.retry_now()
        try:
            yield
        finally:
            machines._keepers.remove(keeper)
            await machines.release(keeper)

    def __iter__(self) -> Iterator[SshMachine]:
        return iter(self._machines.values())

    def use(self, user: object, address: Address, peer: str = "") -> SshMachine:
        """Return a machine, and keep its login until `user` releases it."""
        key = (replace(address, path=""), peer)
        if key not in self._machines:
            self._machines[key] = SshMachine(self, *key)
        for holder in (user, *self._keepers):
            self._users[holder].add(self._machines[key])
        return self._machines[key]

    async def release(self, user: object) -> None:
        """End the logins that only `user` has used. Soon after the last user, the secrets are dropped."""
        if user not in self._users:
            return
        unused = self._users.pop(user).difference(*self._users.values())
        self._machines = {key: machine for key, machine in self._machines.items() if machine not in unused}
        if not self._users:
            self.questions.declined.clear()
            asyncio.get_running_loop().call_later(_KEEP_SECRETS_S, self._drop_unused_secrets)
        await uninterrupted(asyncio.gather(*(machine.close() for machine in unused)))

    def _drop_unused_secrets(self) -> None:
        if not self._users:
            self.questions.known.clear()
