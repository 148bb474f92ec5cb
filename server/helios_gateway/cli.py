"""The command line of `helios-gateway`, which serves real clusters or a simulated one, and manages its accounts."""

import argparse
import getpass
import os
import sys
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final, NoReturn

from helios_desktop.core.system.terminal import escaped_output
from helios_gateway.accounts.account_database import AccountDatabase, AccountFileError, StoredAccount, default_path
from helios_gateway.accounts.accounts import MAX_PASSWORD_BYTES, AccountRole, Passwords, password_error, username_error

if TYPE_CHECKING:
    from helios_gateway.config import Config, KeyPath
    from helios_gateway.service import OpenClusters

OK: Final = 0
FAILURE: Final = 1
USAGE: Final = 2
PasswordPrompt = Callable[[str], str]
"""Asks for a password. Raises `PasswordError` without a terminal, and `EOFError` if no password is entered."""
_LINE_END: Final = 2
_KEYS: "Final[dict[str, KeyPath]]" = {
    "host": ("server", "host"),
    "port": ("server", "port"),
    "node": ("server", "node"),
    "cluster": ("cluster", "sources"),
    "allow_origin": ("server", "allowed_origins"),
    "nats": ("cluster", "nats"),
    "nodes": ("cluster", "nodes"),
    "seed": ("cluster", "seed"),
    "speed": ("cluster", "speed"),
    "no_faults": ("cluster", "no_faults"),
}
"""The configuration key that each option overrides."""


def main(arguments: Sequence[str] | None = None, open_clusters: "OpenClusters | None" = None) -> int:
    """Serve until SIGINT or SIGTERM. Without `open_clusters`, only a simulated cluster can be served.

    Return 0, 1 for an error, or 2 for a wrong command line. Errors are printed on one line.
    """
    with escaped_output():
        return _run(arguments, open_clusters)


def _run(arguments: Sequence[str] | None, open_clusters: "OpenClusters | None") -> int:
    given = sys.argv[1:] if arguments is None else arguments
    if given[:1] == ["user"]:
        return manage_accounts(given[1:])
    options = _parse(given)
    keep_new_files_private()
    try:
        # The imports take a while, and Ctrl-C must not print a traceback meanwhile.
        from helios_gateway.admission.limits import raise_open_files  # noqa: PLC0415 - slow, see above

        # The defaults of the limits depend on the number of open files, so raise it first.
        raise_open_files()
        return _print_config() if options.print_config else _serve(options, open_clusters)
    except KeyboardInterrupt:
        return OK


def _print_config() -> int:
    from helios_gateway.config_reading import example_config  # noqa: PLC0415 - slow, and not needed to serve

    print(example_config(), end="")
    return OK


def _serve(options: argparse.Namespace, open_clusters: "OpenClusters | None") -> int:
    from helios_gateway.admission.certificates import CertificateError  # noqa: PLC0415 - slow, see `_run`
    from helios_gateway.admission.connections import PortError  # noqa: PLC0415 - slow, see `_run`
    from helios_gateway.config_reading import ConfigError  # noqa: PLC0415 - slow, see `_run`
    from helios_gateway.service import SourceError, open_simulated, serve  # noqa: PLC0415 - slow, see `_run`

    read_config = _config_reader(options)
    try:
        config = read_config()
        if not options.check_config:
            return OK if serve(config, read_config, open_clusters or open_simulated) else FAILURE
        print(f"helios-gateway: {options.config or 'the configuration'} is valid")
    except ConfigError as error:
        print_error(str(error))
        raise SystemExit(USAGE) from None
    except (PortError, SourceError, AccountFileError, CertificateError) as error:
        print_error(str(error))
        return FAILURE
    return OK


def _config_reader(options: argparse.Namespace) -> "Callable[[], Config]":
    """Return a function that reads and checks the current configuration."""
    from helios_gateway.config_reading import ConfigArgument, read_config  # noqa: PLC0415 - slow, see `_run`
    from helios_gateway.service import check_files  # noqa: PLC0415 - slow, see `_run`

    given = vars(options)
    arguments = {
        path: ConfigArgument(f"--{name.replace('_', '-')}", _value(given[name]))
        for name, path in _KEYS.items()
        if name in given
    }
    environment = dict(os.environ)
    return lambda: check_files(read_config(options.config, environment, arguments))


def _value(value: Any) -> Any:
    return tuple(value) if isinstance(value, list) else value


def _parse(arguments: Sequence[str]) -> argparse.Namespace:
    parser = Parser(
        prog="helios-gateway",
        description="Watch and record Raft clusters, and serve them as a Helios gateway. Without --cluster, serve a "
        "simulated one. `helios-gateway user` manages the accounts.",
        argument_default=argparse.SUPPRESS,
    )
    parser.add_argument("--config", type=Path, metavar="FILE", default=None, help="configuration file")
    parser.add_argument("--check-config", action="store_true", default=False, help="check the configuration and exit")
    parser.add_argument(
        "--print-config",
        action="store_true",
        default=False,
        help="print a configuration file with all defaults and exit",
    )
    parser.add_argument(
        "--cluster",
        action="append",
        metavar="SOURCE",
        help="real cluster: an address such as etcd://10.0.0.1:2379, or the name of a saved cluster; can be repeated",
    )
    parser.add_argument(
        "--nats", metavar="ADDRESS", help="share what is observed with other gateways, over NATS JetStream"
    )
    parser.add_argument("--host", help="address to listen on (default: 127.0.0.1)")
    parser.add_argument("--port", type=int, help="first port; 0 selects a free one (default: 8080)")
    parser.add_argument("--nodes", type=int, help="number of nodes of the simulated cluster (default: 3)")
    parser.add_argument(
        "--node",
        metavar="ID|all",
        help="node whose data clients get that ask for none (default: node1, or the leader of a real cluster); all: "
        "one port per node of the simulated cluster, with consecutive numbers",
    )
    parser.add_argument("--seed", type=int, help="random seed, for a reproducible cluster")
    parser.add_argument("--speed", type=float, metavar="X", help="simulated seconds per second, 1 to 50 (default: 1)")
    parser.add_argument("--no-faults", action="store_true", help="do not inject random faults")
    # The old name of --no-faults.
    parser.add_argument("--calm", dest="no_faults", action="store_true", help=argparse.SUPPRESS)
    parser.add_argument(
        "--allow-origin",
        action="append",
        metavar="ORIGIN",
        help="allow pages of this origin, in addition to loopback; can be repeated",
    )
    return parser.parse_args(arguments)


class Parser(argparse.ArgumentParser):
    """An argument parser that prints errors on one line, and exits with `USAGE`."""

    def error(self, message: str) -> NoReturn:
        """Print the error without the usage, which `--help` shows."""
        print_error(message)
        raise SystemExit(USAGE)


def keep_new_files_private() -> None:
    """Make new files of this process readable only for their owner. Call it after parsing the arguments."""
    os.umask(0o077)


def print_error(sentence: str) -> None:
    """Print a message to standard error."""
    print(f"helios-gateway: {sentence}", file=sys.stderr, flush=True)


class PasswordError(Exception):
    """There is no valid password. The text is a message for the user."""


def manage_accounts(
    arguments: Sequence[str], ask: PasswordPrompt | None = None, passwords: Passwords | None = None
) -> int:
    """Run `helios-gateway user`. Return as `main` does. A running gateway applies changes within a second."""
    options = _parse_user_command(arguments)
    keep_new_files_private()
    path = default_path() if options.accounts is None else options.accounts
    command = UserCommands(
        AccountDatabase(path),
        Passwords() if passwords is None else passwords,
        ask_on_terminal if ask is None else ask,
    )
    try:
        print(command.run(options))
    except (AccountFileError, PasswordError) as error:
        print_error(str(error))
        return FAILURE
    except (EOFError, KeyboardInterrupt):
        print_error("no password entered; nothing was changed")
        return FAILURE
    finally:
        command.close()
    return OK


class UserCommands:
    """The commands. Each returns the text to print. Call `close` at the end."""

    def __init__(self, database: AccountDatabase, passwords: Passwords, ask: PasswordPrompt) -> None:
        self._database = database
        self._passwords = passwords
        self._ask = ask

    def run(self, options: argparse.Namespace) -> str:
        """Run one command. Raises `AccountFileError` and `PasswordError`."""
        database, path = self._database, self._database.path
        match options.command:
            case "add":
                return self._add(options)
            case "passwd":
                self._check_exists(options.name)
                database.set_hash(options.name, self._hash(options))
                return f"Changed the password of {options.name}, who must log in again"
            case "role":
                database.set_role(options.name, options.role)
                return f"{options.name} is now {_with_article(options.role)}, and must log in again"
            case "disable":
                database.set_disabled(options.name, is_disabled=True)
                return f"Disabled {options.name}, and logged the user out"
            case "enable":
                database.set_disabled(options.name, is_disabled=False)
                return f"Enabled {options.name}"
            case _:
                return _table(database.list_accounts()) or f"No accounts in {path}"

    def close(self) -> None:
        """Close the account file."""
        self._database.close()

    def _add(self, options: argparse.Namespace) -> str:
        database = self._database
        is_first = not database.exists()
        if not is_first and database.find(options.name) is not None:
            # Check this before asking for a password.
            raise AccountFileError(
                f"{database.path} already has an account {options.name}: change it with passwd, role, disable or enable"
            )
        database.add(options.name, self._hash(options), options.role)
        message = f"Added {options.name} as {_with_article(options.role)} to {database.path}"
        if is_first and database.path == default_path():
            message += "\nThis is the first account, so the demo accounts are now disabled"
        elif is_first:
            message += "\nIf the gateway uses another file, set `file` under [accounts] in its configuration"
        return message

    def _check_exists(self, name: str) -> None:
        if self._database.find(name) is None:
            raise AccountFileError(f"{self._database.path} has no account {name}: see `helios-gateway user list`")

    def _hash(self, options: argparse.Namespace) -> str:
        if options.password_file is not None:
            password = read_password(options.password_file)
        else:
            password = self._ask(f"Password for {options.name}: ")
            problem = password_error(password)
            if not problem and self._ask("Repeat the password: ") != password:
                raise PasswordError("the passwords do not match; nothing was changed")
        problem = password_error(password)
        if problem:
            raise PasswordError(f"{problem}; nothing was changed")
        return self._passwords.hash(password)


def _table(accounts: Sequence[StoredAccount]) -> str:
    width = max((len(stored.account.username) for stored in accounts), default=0)
    lines = []
    for stored in accounts:
        note = "disabled" if stored.is_disabled else ""
        lines.append(f"{stored.account.username:{width}}  {stored.account.role:8}  {note}".rstrip())
    return "\n".join(lines)


def ask_on_terminal(prompt: str) -> str:
    """Ask for a password without echoing it."""
    if not sys.stdin.isatty():
        raise PasswordError("cannot ask for the password without a terminal: use --password-file FILE")
    return getpass.getpass(prompt)


def read_password(path: Path) -> str:
    """Return the password in a file, without the end of the line. Raises `PasswordError`."""
    try:
        with path.open("rb") as file:
            raw = file.read(MAX_PASSWORD_BYTES + _LINE_END + 1)
        if len(raw) > MAX_PASSWORD_BYTES + _LINE_END:
            raise PasswordError(f"the password file {path} is too long: {password_error(raw.decode('latin-1'))}")
        text = raw.decode()
    except OSError as error:
        raise PasswordError(f"cannot read the password file {path}: {error.strerror}") from None
    except UnicodeDecodeError:
        raise PasswordError(f"the password file {path} is not valid UTF-8") from None
    password = text.removesuffix("\n").removesuffix("\r")
    if not all(sign.isprintable() for sign in password):
        raise PasswordError(f"the password file {path} has more than one line, or control characters")
    return password


def _parse_user_command(arguments: Sequence[str]) -> argparse.Namespace:
    parser = Parser(prog="helios-gateway user", description="Manage the accounts that can log in to the gateway.")
    commands = parser.add_subparsers(dest="command", required=True, metavar="COMMAND")
    common = Parser(add_help=False)
    common.add_argument(
        "--accounts",
        type=Path,
        metavar="FILE",
        help=f"account file (default: {str(default_path()).replace('%', '%%')})",
    )
    secret = Parser(add_help=False)
    secret.add_argument(
        "--password-file",
        type=Path,
        metavar="FILE",
        help="read the password from this file instead of asking for it",
    )
    roles = [role.value for role in AccountRole]

    def command(name: str, description: str, *parents: Parser) -> Parser:
        return commands.add_parser(
            name, help=description, description=description, parents=[common, *parents], allow_abbrev=False
        )

    command("list", "list the accounts and their roles")
    add = command("add", "add an account; the first one disables the demo accounts permanently", secret)
    with_name = [
        add,
        command("passwd", "change a password, and log the user out", secret),
        command("disable", "disable an account, and log the user out"),
        command("enable", "enable a disabled account"),
        command("role", "change the role of an account, and log the user out"),
    ]
    for command_parser in with_name:
        command_parser.add_argument("name", metavar="NAME", type=_username)
    add.add_argument("--role", choices=roles, default="readonly", help="role of the account (default: %(default)s)")
    with_name[-1].add_argument("role", choices=roles, metavar="ROLE", help=", ".join(roles))
    options, unknown = parser.parse_known_args(arguments)
    if unknown:
        # Leave out the values, because one of them may be a password.
        names = " ".join(word.partition("=")[0] for word in unknown if word.startswith("--"))
        parser.error(
            f"unrecognized arguments{names and f': {names}'}; "
            "to set a password, enter it when asked, or use --password-file FILE"
        )
    if "role" in options:
        options.role = AccountRole(options.role)
    return options


def _username(text: str) -> str:
    problem = username_error(text)
    if problem:
        raise argparse.ArgumentTypeError(f"invalid username {text[:64]!r}: {problem}")
    return text


def _with_article(role: AccountRole) -> str:
    return {AccountRole.ADMIN: "an admin", AccountRole.USER: "a user", AccountRole.READONLY: "a reader (readonly)"}[
        role
    ]


if __name__ == "__main__":
    sys.exit(main())
