"""The private folder of a login, with the socket of its master and the program through which `ssh` asks questions.

That program is a shell script, so it is the same in every kind of installation. Questions and answers pass through
named pipes: they are never in a file, a command line or the environment.
"""

import asyncio
import contextlib
import os
import re
import shutil
import tempfile
from collections.abc import Callable
from pathlib import Path
from typing import Final, NamedTuple

from helios_desktop.core.model.observation import Cause
from helios_desktop.core.sources.net.failures import CallError, Failure
from helios_system.portable import allows_scripts, create_pipe

# Opening a named pipe in both directions never blocks, even if this program has been killed. Without an answer, `ssh`
# must end: it would try an empty password.
_SCRIPT: Final = r"""#!/bin/sh
[ "$SSH_ASKPASS_PROMPT" = none ] && exit
exec 3<>"${0%/*}/answer" 4<"${0%/*}/answer" 3>&-
printf '%s:%s:%.2000s\0' "$PPID" "$SSH_ASKPASS_PROMPT" "$1" 1<>"${0%/*}/question"
IFS= read -r answer <&4 || kill -KILL "$PPID"
printf '%s\n' "$answer"
"""
_USABLE_PARENT: Final = re.compile(r"/[\w/.+-]{1,55}", re.ASCII)
"""The path of a socket has about 100 bytes at most, and `ssh` expands `%`, `$` and `~` in it."""
_FOR_TERMINALS: Final = re.compile(r" \((yes/no(/\[fingerprint])?|<no hostip for proxy command>)\)")
"""These parts of the question about a host key do not help: dialog and prompt offer their own choices."""


class SshQuestion(NamedTuple):
    """What an `ssh` asks. `asker` is its process ID: the one to a jump host has its own."""

    text: str
    is_confirmation: bool
    asker: str


class Askpass:
    """Calls `on_question` with each question. Raises `CallError`."""

    def __init__(self, on_question: Callable[[SshQuestion], None]) -> None:
        self._on_question = on_question
        self._received = b""
        with contextlib.ExitStack() as stack:
            try:
                self.folder = Path(tempfile.mkdtemp(prefix="helios-ssh-", dir=_parent_folder()))
                stack.callback(shutil.rmtree, self.folder, ignore_errors=True)
                (self.folder / "askpass").write_text(_SCRIPT, "ascii")
                (self.folder / "askpass").chmod(0o700)
                self._questions = self._open_pipe("question", stack)
                self._answers = self._open_pipe("answer", stack)
            except OSError as error:
                raise CallError(Failure(Cause.SSH_UNUSABLE, f"no temporary folder: {error.strerror}")) from None
            loop = asyncio.get_running_loop()
            loop.add_reader(self._questions, self._read)
            stack.callback(loop.remove_reader, self._questions)
            self.close = stack.pop_all().close

    @property
    def variables(self) -> dict[str, str]:
        """The environment variables for `ssh`. Before OpenSSH 8.4, it uses the script only if there is a display."""
        display = os.environ.get("DISPLAY") or "none"
        return {"SSH_ASKPASS": str(self.folder / "askpass"), "SSH_ASKPASS_REQUIRE": "force", "DISPLAY": display}

    def answer(self, text: str) -> None:
        """Answer the open question."""
        os.write(self._answers, secret_line(text))

    def _open_pipe(self, name: str, stack: contextlib.ExitStack) -> int:
        descriptor = create_pipe(self.folder / name)
        stack.callback(os.close, descriptor)
        return descriptor

    def _read(self) -> None:
        with contextlib.suppress(BlockingIOError):
            *questions, self._received = (self._received + os.read(self._questions, 4096)).split(b"\0")
            for question in questions:
                asker, _colon, rest = question.decode(errors="replace").partition(":")
                kind, _colon, text = rest.partition(":")
                is_confirmation = kind == "confirm" or "(yes/no" in text
                self._on_question(SshQuestion(_FOR_TERMINALS.sub("", text), is_confirmation, asker))


def secret_line(text: str) -> bytes:
    """Return an answer as exactly one line. A second one would be taken for the next answer."""
    return text.partition("\n")[0].encode(errors="replace")[:1000] + b"\n"


def _parent_folder() -> str:
    for folder in (os.environ.get("XDG_RUNTIME_DIR", ""), tempfile.gettempdir(), "/tmp", str(Path.home())):  # noqa: S108 - only the parent
        if _USABLE_PARENT.fullmatch(folder) and os.access(folder, os.W_OK) and allows_scripts(folder):
            return folder
    raise PermissionError(0, "set TMPDIR to a short path that allows programs")
