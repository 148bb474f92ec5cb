"""Asks the user for what the logins to one cluster need: one question at a time, and each secret only once."""

import asyncio
import contextlib
import re
from collections.abc import Iterable, Iterator
from typing import Final, NamedTuple

from helios_desktop.core.model.observation import Cause, Diagnosis
from helios_desktop.core.sources.net.endpoint import Ask, Question
from helios_desktop.core.sources.net.failures import CallError, Failure, detail_of

_PASSPHRASE: Final = re.compile(r"Enter passphrase for .*")
_PASSWORD: Final = re.compile(r"(\S+)@(\S+)'s password:|\((\S+)@(\S+)\) Password:")
"""`ssh` itself writes user and host before what a server asks, so one server cannot ask in the name of another."""


class Secret(NamedTuple):
    """Which secret is asked for. With the host "", it is the one that has last worked on any machine of the cluster."""

    kind: str
    host: str = ""


def secrets_for(text: str, host: str, *, may_share: bool) -> tuple[Secret, ...]:
    """Return which secrets can answer a question of `ssh`; none if an answer works only once, like a one-time code.

    Args:
        text: The prompt of `ssh`.
        host: The destination, as `ssh` names it. Other hosts are jump hosts.
        may_share: Whether `host` is allowed to get a password that was typed for another machine.
    """
    if _PASSPHRASE.fullmatch(text.strip()):
        return (Secret(text),)
    match = _PASSWORD.fullmatch(text.strip())
    if match is None:
        return ()
    kind = f"password of {match[1] or match[3]}"
    asker = match[2] or match[4]
    return (Secret(kind, asker), Secret(kind)) if may_share and asker == host else (Secret(kind, asker),)


class SshQuestions:
    """The user of one cluster, and the answers so far. They are only in memory."""

    def __init__(self, ask: Ask | None) -> None:
        self.ask = ask
        self.turn = asyncio.Lock()
        self.known: dict[Secret, str] = {}
        self.declined = set[Secret]()
        """These are not asked for again, for any machine, until the user reconnects."""

    def forget(self, secrets: Iterable[Secret]) -> None:
        """Ask the user for these the next time."""
        for secret in secrets:
            self.known.pop(secret, None)

    @contextlib.contextmanager
    def conversation(self, host: str) -> Iterator["Conversation"]:
        """Yield the questions of one attempt. From the first to the end, others wait: so no wrong answer is reused."""
        conversation = Conversation(self, host)
        try:
            yield conversation
        finally:
            if conversation.has_turn:
                self.turn.release()


class Conversation:
    """The questions of one attempt to log in or to use sudo."""

    def __init__(self, questions: SshQuestions, host: str) -> None:
        self.has_turn = False
        self._questions = questions
        self._host = host
        self._given: dict[tuple[Secret, ...], str] = {}
        self._askers: dict[tuple[Secret, ...], str] = {}

    async def answer(
        self, text: str, secrets: tuple[Secret, ...] = (), asker: str = "", *, is_secret: bool = True
    ) -> str:
        """Return the first of `secrets` that is known, otherwise the user's answer. Raises `CallError`.

        If the same process asks for the same secrets again, the last answer was wrong. Another one gets it too: the
        `ssh` to a jump host and that to the machine often use the same key.
        """
        questions = self._questions
        if questions.ask is None:
            detail = f"no user to ask: {detail_of(text, 100)}"
            raise CallError(Failure(Cause.SSH_DENIED, detail, diagnosis=Diagnosis.SSH_NEEDS_ANSWER))
        if not self.has_turn:
            self.has_turn = await questions.turn.acquire()

        answer = None
        if self._askers.get(secrets) == asker:
            questions.forget(secrets)
        elif secrets in self._given:
            answer = self._given[secrets]
        else:
            answer = next((questions.known[secret] for secret in secrets if secret in questions.known), None)

        if answer is None and questions.declined.isdisjoint(secrets):
            lines = (detail_of(line, 500) for line in text.strip().splitlines())
            answer = await questions.ask(Question(self._host, "\n".join(lines), is_secret))
        if answer is None:
            questions.declined.update(secrets)
            raise CallError(Failure(Cause.SSH_CANCELLED))

        if secrets:
            self._given[secrets] = answer
            self._askers[secrets] = asker
        return answer

    def remember(self, except_for: str | None = None) -> None:
        """Keep the last answers, because they were not refused; except those for a host that may not have checked."""
        for secrets, answer in self._given.items():
            if secrets[0].host != except_for:
                self._questions.known.update(dict.fromkeys(secrets, answer))

    def forget(self) -> None:
        """Do not send the last answers again."""
        for secrets in self._given:
            self._questions.forget(secrets)
