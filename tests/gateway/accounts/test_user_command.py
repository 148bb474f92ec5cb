"""`helios-gateway user`: its effects, its output and its errors."""

import os
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest
from argon2 import PasswordHasher

from helios_desktop.service import cli
from helios_gateway.accounts.account_database import AccountDatabase, default_path
from helios_gateway.accounts.accounts import Passwords
from tests.support.systems import DATA_HOME, posix_processes

SECRET = "correct horse"
CHEAP = Passwords(PasswordHasher(time_cost=1, memory_cost=8, parallelism=1))


class ScriptedTerminal:
    """Answers prompts from a script, and signals EOF once the script is exhausted."""

    def __init__(self) -> None:
        self.answers: list[str] = []
        self.asked: list[str] = []

    def __call__(self, prompt: str) -> str:
        """Return the next answer."""
        self.asked.append(prompt)
        if not self.answers:
            raise EOFError
        return self.answers.pop(0)


@pytest.fixture
def terminal(monkeypatch: pytest.MonkeyPatch) -> ScriptedTerminal:
    fake_terminal = ScriptedTerminal()
    monkeypatch.setattr("sys.stdin.isatty", lambda: True)
    monkeypatch.setattr("getpass.getpass", fake_terminal)
    monkeypatch.setattr("helios_desktop.service.user_command.Passwords", lambda: CHEAP)
    return fake_terminal


@pytest.fixture
def database(tmp_path: Path) -> Iterator[AccountDatabase]:
    """The file that the commands write."""
    database = AccountDatabase(tmp_path / "accounts.sqlite")
    yield database
    database.close()


Run = Callable[..., tuple[int, str, str]]


@pytest.fixture
def run(terminal: ScriptedTerminal, database: AccountDatabase, capsys: pytest.CaptureFixture[str]) -> Run:
    """Return a function that runs the command and returns its exit code, stdout and stderr."""

    def running(*arguments: str) -> tuple[int, str, str]:
        place = ["--accounts", str(database.path)] if arguments else []
        code = cli.main(["user", *arguments, *place])
        result = capsys.readouterr()
        return code, result.out, result.err

    return running


@pytest.fixture
def add(run: Run, terminal: ScriptedTerminal) -> Callable[..., None]:
    """Return a function that adds an account."""

    def adding(name: str, *arguments: str) -> None:
        terminal.answers = [SECRET, SECRET]
        assert run("add", name, *arguments)[0] == 0

    return adding


def test_add_first_account_confirms_password(run: Run, terminal: ScriptedTerminal, database: AccountDatabase) -> None:
    terminal.answers = [SECRET, SECRET]
    code, out, err = run("add", "ada", "--role", "admin")
    assert code == 0
    assert err == ""
    assert out == (
        f"Added ada as an admin to {database.path}\n"
        "If helios-gateway uses another file, set `file` under [accounts] in its configuration\n"
    )
    assert terminal.asked == ["Password for ada: ", "Repeat the password: "]
    entry = database.find("ada")
    assert entry is not None
    assert CHEAP.is_correct(SECRET, entry.hash)
    terminal.answers = [SECRET, SECRET]
    assert run("add", "bob")[1] == f"Added bob as a reader (readonly) to {database.path}\n"


def test_accounts_are_listed_by_name(run: Run, add: Callable[..., None]) -> None:
    add("zoe", "--role", "user")
    add("ada", "--role", "admin")
    run("disable", "zoe")
    assert run("list") == (0, "ada  admin\nzoe  user      disabled\n", "")
    assert run("enable", "zoe")[1] == "Enabled zoe\n"
    assert run("list")[1] == "ada  admin\nzoe  user\n"


def test_password_and_role_can_be_changed(run: Run, add: Callable[..., None], database: AccountDatabase) -> None:
    add("ada")
    file = database.path.with_name("secret")
    file.write_bytes("другой пароль\r\n\r\n".encode("utf-8-sig"))
    assert run("passwd", "ada", "--password-file", str(file))[:2] == (
        0,
        "Changed the password for ada, who must log in again\n",
    )
    assert run("role", "ada", "user")[:2] == (0, "ada is now a user, and must log in again\n")
    entry = database.find("ada")
    assert entry is not None
    assert CHEAP.is_correct("другой пароль", entry.hash)
    assert entry.account.role == "user"
    assert entry.account.revision == 3


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ([], "Missing command"),
        (["remove", "ada"], "No such command 'remove'"),
        (["add"], "Missing argument 'NAME'"),
        (["add", "a b"], "invalid username 'a b': a username cannot contain spaces"),
        (["add", "\x1b[2J"], "a username cannot contain spaces or control characters"),
        (["add", "x" * 65], "a username must have 1 to 64 characters, not 65"),
        (["add", "eve", "--role", "king"], "'king' is not one of 'admin'"),
        (
            ["add", "eve", "--password", SECRET],
            "no such option --password; to set a password, enter it when asked",
        ),
        (
            ["add", "eve", f"--password={SECRET}"],
            "no such option --password; to set a password, enter it when asked",
        ),
        (["add", "eve", SECRET], "too many arguments; to set a password, enter it when asked"),
        (["role", "ada"], "Choose from: admin, user, readonly"),
        (["role", "ada", "king"], "'king' is not one of 'admin'"),
    ],
)
def test_wrong_user_command_prints_one_line_and_exits_with_2(
    run: Run, arguments: list[str], message: str, database: AccountDatabase
) -> None:
    code, out, err = run(*arguments)
    assert code == 2
    assert out == ""
    assert message in err
    assert err.count("\n") == 1
    assert err.startswith("helios-gateway: ")
    assert "\x1b" not in err
    assert SECRET not in err
    assert not database.path.exists()


@pytest.mark.parametrize(
    ("arguments", "answers", "message"),
    [
        (["add", "ada"], [], "already has an account ada: change it with passwd, role, disable or enable"),
        (["passwd", "eve"], [], "has no account eve: see `helios-gateway user list`"),
        (["role", "eve", "user"], [], "has no account eve"),
        (["disable", "eve"], [], "has no account eve"),
        (["add", "eve"], ["short"], "a password must have 8 to 1024 bytes; nothing was changed"),
        (["add", "eve"], ["x" * 1025], "a password must have 8 to 1024 bytes"),
        (["add", "eve"], [SECRET, SECRET + "r"], "the passwords do not match; nothing was changed"),
        (["add", "eve"], [SECRET], "no password entered; nothing was changed"),
        (["passwd", "ada"], [], "no password entered; nothing was changed"),
        (["add", "eve", "--password-file", "nowhere"], [], "Cannot read nowhere: No such file"),
    ],
)
def test_failed_user_command_prints_one_line_and_exits_with_1(
    run: Run,
    add: Callable[..., None],
    terminal: ScriptedTerminal,
    database: AccountDatabase,
    arguments: list[str],
    answers: list[str],
    message: str,
) -> None:
    add("ada")
    before = database.list_accounts()
    terminal.answers = list(answers)
    code, out, err = run(*arguments)
    assert code == 1
    assert out == ""
    assert message in err
    assert err.count("\n") == 1
    assert SECRET not in err
    assert database.list_accounts() == before


@pytest.mark.parametrize(
    ("content", "message"),
    [
        (b"short\n", "a password must have"),
        (b"", "a password must have"),
        (b"correct horse\nbattery\n", "more than one line"),
        (b"correct\x07horse", "control characters"),
        ("correct horse".encode("utf-16-le"), "save it as UTF-8"),
        (b"correct \xff horse", "is not valid UTF-8"),
        (b"x" * 100_000, "is too long"),
    ],
)
def test_password_file_is_checked(
    run: Run, database: AccountDatabase, tmp_path: Path, content: bytes, message: str
) -> None:
    file = tmp_path / "secret"
    file.write_bytes(content)
    code, _, err = run("add", "ada", "--password-file", str(file))
    assert code == 1
    assert message in err
    assert "horse" not in err
    assert not database.path.exists()


def test_list_without_a_file_explains_how_to_create_it(run: Run, database: AccountDatabase) -> None:
    code, _, err = run("list")
    assert code == 1
    assert f"{database.path} does not exist: create it with `helios-gateway user add NAME --accounts FILE`" in err
    assert not database.path.exists()


def test_ctrl_c_at_the_prompt_prints_no_traceback(run: Run, monkeypatch: pytest.MonkeyPatch) -> None:
    def interrupted(_prompt: str) -> str:
        raise KeyboardInterrupt

    monkeypatch.setattr("getpass.getpass", interrupted)
    assert run("add", "ada") == (1, "", "helios-gateway: no password entered; nothing was changed\n")


@pytest.mark.skipif(sys.platform == "win32" or os.geteuid() != 0, reason="only root can change the owner of a file")
def test_root_creates_file_as_directory_owner(
    run: Run, terminal: ScriptedTerminal, tmp_path: Path, database: AccountDatabase
) -> None:
    os.chown(tmp_path, 1234, 1235)
    terminal.answers = [SECRET, SECRET]
    assert run("add", "ada")[0] == 0
    assert {(path.stat().st_uid, path.stat().st_gid) for path in tmp_path.iterdir()} == {(1234, 1235)}
    assert database.find("ada") is not None


@pytest.mark.parametrize(
    ("variable", "options", "expected_file"),
    [
        ("variable.sqlite", [], "variable.sqlite"),
        (None, ["--config", "etc/gateway.toml"], "etc/config.sqlite"),
        ("variable.sqlite", ["--config", "etc/gateway.toml"], "variable.sqlite"),
    ],
)
def test_account_is_added_to_the_gateways_file(
    variable: str | None,
    options: list[str],
    expected_file: str,
    terminal: ScriptedTerminal,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
) -> None:
    monkeypatch.chdir(tmp_path)
    Path("etc").mkdir()
    Path("etc/gateway.toml").write_text('[accounts]\nfile = "config.sqlite"\n')
    if variable:
        monkeypatch.setenv("HELIOS_GATEWAY_ACCOUNTS_FILE", variable)
    terminal.answers = [SECRET, SECRET]

    assert cli.main([*options, "user", "add", "ada"]) == 0

    assert capsys.readouterr().out == f"Added ada as a reader (readonly) to {Path(expected_file)}\n"
    assert cli.main([*options, "--cluster", "localhost:8080", "--check-config"]) == 0  # a recorder needs an account


def test_accounts_option_overrides_the_variable(
    add: Callable[..., None], database: AccountDatabase, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("HELIOS_GATEWAY_ACCOUNTS_FILE", str(tmp_path / "variable.sqlite"))

    add("ada")

    assert database.find("ada") is not None


def test_misspelled_variable_is_refused(monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> None:
    monkeypatch.setenv("HELIOS_GATEWAY_ACCOUNT_FILE", "accounts.sqlite")

    assert cli.main(["user", "add", "ada"]) == 2

    assert "HELIOS_GATEWAY_ACCOUNTS_FILE" in capsys.readouterr().err


def test_default_account_file_is_in_the_user_data_directory(
    terminal: ScriptedTerminal, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setenv(DATA_HOME, str(tmp_path))
    monkeypatch.setenv("LOCALAPPDATA", str(tmp_path))
    assert cli.main(["user", "list"]) == 1
    assert str(default_path()) in capsys.readouterr().err
    terminal.answers = [SECRET, SECRET]
    assert cli.main(["user", "add", "ada"]) == 0
    result = f"Added ada as a reader (readonly) to {default_path()}\n"
    result += "This is the first account, so the demo accounts are now disabled\n"
    assert capsys.readouterr().out == result


def test_without_a_terminal_no_password_is_asked(tmp_path: Path) -> None:
    process = subprocess.run(
        [sys.executable, "-m", "helios_desktop.service", "user", "add", "ada", "--accounts", str(tmp_path / "a")],
        input=f"{SECRET}\n{SECRET}\n",
        capture_output=True,
        text=True,
        timeout=180,
    )
    assert process.returncode == 1
    assert process.stdout == ""
    assert process.stderr == (
        "helios-gateway: cannot ask for the password without a terminal: use --password-file FILE\n"
    )


@pytest.mark.slow
@posix_processes
def test_password_is_not_echoed_on_a_terminal(tmp_path: Path) -> None:
    import pty  # noqa: PLC0415 - not on Windows

    database = AccountDatabase(tmp_path / "accounts.sqlite")
    terminal, its_end = pty.openpty()
    arguments = ["user", "add", "ada", "--accounts", str(database.path)]
    command = subprocess.Popen(
        [sys.executable, "-m", "helios_desktop.service", *arguments],
        stdin=its_end,
        stdout=its_end,
        stderr=its_end,
        start_new_session=True,
    )
    output = b""
    for prompt in (b"Password for ada: ", b"Repeat the password: "):
        output += _read_until(terminal, prompt)
        os.write(terminal, f"{SECRET}\n".encode())
    output += _read_until(terminal, b"[accounts]")
    assert command.wait(180) == 0
    os.close(terminal)
    os.close(its_end)
    assert SECRET.encode() not in output
    assert [entry.account.username for entry in database.list_accounts()] == ["ada"]
    database.close()


def _read_until(terminal: int, text: bytes) -> bytes:
    output = b""
    deadline = time.monotonic() + 180
    while text not in output:
        assert time.monotonic() < deadline, output
        output += os.read(terminal, 1024)
    return output
