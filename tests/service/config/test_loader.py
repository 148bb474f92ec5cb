"""The gateway's configuration: its sources, their precedence, and the error messages."""

import re
import subprocess
import sys
from pathlib import Path
from typing import Any

import msgspec
import pytest

from helios_desktop.core.config.setting_schema import settings_of
from helios_desktop.service.config.loader import (
    ConfigArgument,
    ConfigError,
    LoadedConfig,
    changed_keys,
    example_config,
    read_config,
    variable_name,
)
from helios_desktop.service.config.schema import Config, KeyPath
from helios_desktop.service.config.validation import check_config, check_exposure
from helios_desktop.service.service import check_files
from helios_gateway.accounts.account_database import AccountFileError
from helios_gateway.admission.certificates import CertificateError
from tests.support.systems import posix_files

KEYS = settings_of(Config)


@pytest.fixture
def file(tmp_path: Path) -> Path:
    return tmp_path / "gateway.toml"


def refusal(file: Path, text: str, environment: dict[str, str] | None = None) -> str:
    """Return the error message for this text, without the path of the file."""
    file.write_text(text, "utf-8")
    with pytest.raises(ConfigError) as raised:
        check_config(read_config(file, environment or {}, {}))
    return str(raised.value).replace(str(file), "FILE")


def test_default_configuration_is_the_demo_on_loopback() -> None:
    config = read_config(None, {}, {}).config
    assert config == Config()
    assert config.server.host == "127.0.0.1"
    assert config.server.port == 8080
    assert config.server.node == ""
    assert not config.server.behind_proxy
    assert not config.tls.certificate


def test_example_configuration_has_the_defaults_and_is_valid(file: Path) -> None:
    file.write_text(example_config(), "utf-8")
    result = read_config(file, {}, {})
    check_config(result)
    assert result.config == Config()


def test_example_lines_can_be_uncommented(file: Path) -> None:
    file.write_text(re.sub(r"^# (\w+ = )", r"\1", example_config(), flags=re.MULTILINE), "utf-8")
    assert all(key.title and f"\n{path[1]} = " in file.read_text("utf-8") for path, key in KEYS.items())
    assert changed_keys(Config(), read_config(file, {}, {}).config) == [
        ("cluster", "status_period_s"),
        ("cluster", "seed"),
    ]


@pytest.mark.slow
def test_example_configuration_needs_no_docstrings() -> None:
    program = "from helios_desktop.service.config.loader import example_config; print(example_config(), end='')"
    assert subprocess.check_output([sys.executable, "-OO", "-c", program], text=True) == example_config()


@pytest.mark.slow
def test_each_key_can_be_set_in_the_file_and_by_a_variable(file: Path) -> None:
    others: dict[KeyPath, Any] = {
        ("server", "host"): "::1",
        ("server", "node"): "all",
        ("server", "allowed_origins"): ("https://a.example", "https://b.example"),
        ("server", "allowed_hosts"): ("a.example",),
        ("cluster", "sources"): ("orders", "etcd://10.0.0.1:2379"),
        ("cluster", "nats"): "nats://10.0.0.1:4222",
        ("cluster", "seed"): 9,
        ("cluster", "status_period_s"): 2,
        ("accounts", "file"): "/a/b.db",
        ("access", "metrics_token_file"): "/a/token",
        ("tls", "certificate"): "/a/c.pem",
        ("tls", "key"): "/a/k.pem",
        ("log", "level"): "info",
        ("log", "format"): "json",
    }
    for path, key in KEYS.items():
        other = others.get(path, not key.default if isinstance(key.default, bool) else None)
        other = key.default + 1 if other is None else other
        value_text = msgspec.json.encode(other).decode()
        file.write_text(f"[{path[0]}]\n{path[1]} = {value_text}\n")
        assert changed_keys(Config(), read_config(file, {}, {}).config) == [path]
        result = ",".join(other) if isinstance(other, tuple) else str(other)
        by_variable = read_config(None, {variable_name(key.path): result}, {}).config
        assert by_variable == read_config(file, {}, {}).config


def test_precedence_of_options_variables_and_file(file: Path) -> None:
    file.write_text("[server]\nport = 1111\n")
    environment = {"HELIOS_GATEWAY_SERVER_PORT": "2222"}
    assert read_config(file, {}, {}).config.server.port == 1111
    assert read_config(file, environment, {}).config.server.port == 2222
    arguments: dict[KeyPath, ConfigArgument] = {("server", "port"): ConfigArgument("--port", 3333)}
    assert read_config(file, environment, arguments).config.server.port == 3333


def test_relative_paths_start_at_the_configuration_file(file: Path) -> None:
    file.write_text('[accounts]\nfile = "accounts.db"\n[tls]\ncertificate = "/etc/c.pem"\nkey = "keys/k.pem"\n')
    config = read_config(file, {}, {}).config
    assert config.accounts.file == str(file.parent / "accounts.db")
    assert config.tls.certificate == str(Path(file.anchor, "etc/c.pem"))
    assert config.tls.key == str(file.parent / "keys/k.pem")
    assert read_config(None, {"HELIOS_GATEWAY_ACCOUNTS_FILE": "accounts.db"}, {}).config.accounts.file == "accounts.db"


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("[server]\nhots = 1\n", "FILE, line 2: Unknown key “hots”; did you mean “host”?"),
        ("\n[sever]\nport = 1\n", "FILE, line 2: Unknown key “sever”; did you mean “server”?"),
        ("[limits]\n\nstatus = 1\n", "FILE, line 3: Unknown key “status”; did you mean “status_s”?"),
        ("[server]\nseed = 1\n", "FILE, line 2: Unknown key “seed”; it belongs in the section [cluster]."),
        ("server.prot = 1\n", "FILE, line 1: Unknown key “prot”; did you mean “port”?"),
        ("[server]\nxyzzy = 1\n", "FILE, line 2: Unknown key “xyzzy”; known keys: host, port, node"),
        ("port = 8080\n", "FILE, line 1: Unknown key “port”; it belongs in the section [server]."),
        ("server = 1\n", "FILE, line 1: “server” must be a table, like [server]."),
        ('[server]\nport = "http"\n', "FILE, line 2: “port” must be a whole number"),
        ("[server]\nport = true\n", "FILE, line 2: “port” must be a whole number"),
        ("[cluster]\nseed = 1.5\n", "FILE, line 2: “seed” must be a whole number."),
        (
            '[server]\nallowed_origins = "https://a"\n',
            "FILE, line 2: “allowed_origins” must be a list of quoted strings.",
        ),
        (
            '[log]\nlevel = "loud"\n',
            'FILE, line 2: “level” must be one of "debug", "error", "info", "notice", "warning".',
        ),
        ("[server]\nport = 70000\n", "FILE, line 2: “port” must be a whole number from 0 to 65535."),
        ('[server]\nnode = "all"\nport = 65534\n', "FILE, line 3: 3 nodes need ports above 65535"),
        ("[cluster]\nnodes = 10\n", "FILE, line 2: “nodes” must be a whole number from 1 to 9."),
        ('[server]\nnode = "node4"\n', "FILE, line 2: no node 'node4': [server] node must be one of node1, node2"),
        ("[cluster]\nspeed = nan\n", "FILE, line 2: “speed” must be a number from 1 to 50."),
        ("[limits]\ngrace_s = 0\n", "FILE, line 2: “grace_s” must be a number above 0."),
        ("[limits]\ngrace_s = inf\n", "FILE, line 2: “grace_s” must be a number above 0."),
        ("[limits]\ngrace_s = nan\n", "FILE, line 2: “grace_s” must be a number above 0."),
        ("[limits]\nmessage_bytes = -1\n", "FILE, line 2: “message_bytes” must be a whole number above 0."),
        ("[tokens]\nlife_s = 0\n", "FILE, line 2: “life_s” must be a whole number above 0."),
        ("[tokens]\nrefresh_life_s = 60\n", "FILE, line 2: tokens.refresh_life_s is 60: it must be longer than"),
        ("[limits]\nring_bytes = 2097152\n", "FILE, line 2: limits.ring_bytes is 2097152: it must be at most"),
        ("[server]\ndrain_s = -1\n", "FILE, line 2: “drain_s” must be a number above 0 and at most 3600."),
        ('[server]\nallowed_hosts = ["*"]\n', "FILE, line 2: [server] allowed_hosts does not support “*”: list each"),
        ('[tls]\nkey = "k.pem"\n', "FILE, line 2: tls.key requires tls.certificate"),
        ("[server\n", "FILE, line 1: Expected ']'"),
        ("[server]\nport = \n", "FILE, line 2: Invalid value"),
        ("[server]\nport = 1\nport = 2\n", "FILE, line 3: Cannot overwrite a value"),
        ('[server]\nhost = """', "FILE, line 2: Unterminated string"),
    ],
)
def test_configuration_errors_name_the_line(file: Path, text: str, message: str) -> None:
    result = refusal(file, text)
    assert result.startswith(message)
    assert "\n" not in result


def test_valid_hosts_and_origins_are_accepted(file: Path) -> None:
    hosts = ("Gateway.example", "192.0.2.1", "fe80::1", "gateway")
    origins = ("https://Board.example/", "http://b.example:8080", "https://[fe80::1]:3000", "null", "app://board")
    file.write_text(f"[server]\nallowed_hosts = {list(hosts)}\nallowed_origins = {list(origins)}\n")
    result = read_config(file, {}, {})
    check_config(result)
    assert result.config.server.allowed_hosts == hosts
    assert result.config.server.allowed_origins == origins


@pytest.mark.parametrize(
    ("key", "result", "right"),
    [
        ("hosts", "https://b.example:8443/x", ": write “b.example”"),
        ("hosts", "b.example:8443", ": write “b.example”"),
        ("hosts", "b.example/", ": write “b.example”"),
        ("hosts", "[fe80::1]:80", ": write “fe80::1”"),
        ("hosts", "[::1", ""),
        ("hosts", "", ""),
        ("origins", "b.example", ": write “https://b.example”"),
        ("origins", "https://b.example/app", ": write “https://b.example”"),
        ("origins", "https://b.example:443", ": write “https://b.example”"),
        ("origins", "https://[::1", ""),
        ("origins", "", ""),
    ],
)
def test_invalid_host_or_origin_is_rejected_with_a_suggestion(file: Path, key: str, result: str, right: str) -> None:
    kind = {"hosts": "host name", "origins": "origin"}[key]
    message = refusal(file, f'[server]\nallowed_{key} = ["{result}"]\n')
    assert message == f"FILE, line 2: [server] allowed_{key}: “{result}” is not a valid {kind}{right}"


@pytest.mark.parametrize(
    ("environment", "message"),
    [
        (
            {"HELIOS_GATEWAY_SERVER_HOTS": "x"},
            "in the environment: Unknown key “HELIOS_GATEWAY_SERVER_HOTS”; did you mean “HELIOS_GATEWAY_SERVER_HOST”?",
        ),
        ({"HELIOS_GATEWAY_SERVER_PORT": "http"}, "HELIOS_GATEWAY_SERVER_PORT must be a whole number"),
        ({"HELIOS_GATEWAY_SERVER_PORT": "70000"}, "HELIOS_GATEWAY_SERVER_PORT must be a whole number from 0 to 65535"),
        ({"HELIOS_GATEWAY_SERVER_NODE": "x"}, "no node 'x': HELIOS_GATEWAY_SERVER_NODE must be one of"),
        ({"HELIOS_GATEWAY_CLUSTER_RANDOM_FAULTS": "x"}, "HELIOS_GATEWAY_CLUSTER_RANDOM_FAULTS must be true or false"),
    ],
)
def test_invalid_environment_variable_is_named(file: Path, environment: dict[str, str], message: str) -> None:
    assert refusal(file, "", environment).startswith(message)


def test_kubernetes_service_variables_are_ignored() -> None:
    environment = {
        "HELIOS_GATEWAY_PORT": "tcp://10.0.0.1:8080",
        "HELIOS_GATEWAY_PORT_8080_TCP_ADDR": "10.0.0.1",
        "HELIOS_GATEWAY_SERVICE_HOST": "10.0.0.1",
    }
    assert read_config(None, environment, {}).config == Config()


def test_missing_or_binary_configuration_file_is_an_error(file: Path) -> None:
    with pytest.raises(ConfigError, match=r"gateway\.toml: no such file"):
        read_config(file, {}, {})
    file.write_bytes(b"\xff\xfe")
    with pytest.raises(ConfigError, match="line 1: this is not UTF-8"):
        read_config(file, {}, {})


def test_missing_certificate_is_reported_with_its_path(file: Path) -> None:
    result = refusal(file, '[tls]\ncertificate = "c.pem"\nkey = "k.pem"\n')
    assert result == f"FILE, line 2: tls.certificate: {file.parent / 'c.pem'} does not exist"


@pytest.mark.parametrize("text", ["[accounts]\nfile = 'LONG'", "[tls]\ncertificate = 'LONG'\nkey = 'LONG'"])
@posix_files
def test_inaccessible_path_is_reported_when_it_is_read(file: Path, text: str) -> None:
    file.write_text(text.replace("LONG", "a" * 300))
    result = read_config(file, {}, {})
    check_config(result)
    with pytest.raises((AccountFileError, CertificateError), match=r": File name too long$"):
        check_files(result)


def test_account_path_with_nul_is_reported_missing(file: Path) -> None:
    file.write_text('[accounts]\nfile = "a\\u0000b"')
    with pytest.raises(ConfigError, match=r"accounts\.file: .* does not exist"):
        check_config(read_config(file, {}, {}))


def exposed(
    host: str = "127.0.0.1", *, behind_proxy: bool = False, certificate: str = "", hosts: tuple[str, ...] = ()
) -> LoadedConfig:
    arguments: dict[KeyPath, ConfigArgument] = {
        ("server", "host"): ConfigArgument("--host", host),
        ("server", "behind_proxy"): ConfigArgument("behind_proxy", behind_proxy),
        ("server", "allowed_hosts"): ConfigArgument("allowed_hosts", hosts),
        ("tls", "certificate"): ConfigArgument("certificate", certificate),
    }
    return read_config(None, {}, arguments)


@pytest.mark.parametrize(
    ("read_", "has_accounts"),
    [
        (exposed(), False),
        (exposed("::1"), False),
        (exposed("localhost"), False),
        (exposed("192.0.2.1", certificate="c.pem"), True),
        (exposed("0.0.0.0", certificate="c.pem", hosts=("gateway.example",)), True),
        (exposed("0.0.0.0", behind_proxy=True), True),
        (exposed(behind_proxy=True), True),
    ],
)
def test_safe_configurations_can_be_served(read_: LoadedConfig, *, has_accounts: bool) -> None:
    check_exposure(read_, Path("/var/accounts"), has_accounts=has_accounts)


@pytest.mark.parametrize(
    ("read_", "has_accounts", "message"),
    [
        (exposed("0.0.0.0"), False, r"refusing to serve on 0\.0\.0\.0: the demo passwords are public"),
        (exposed("0.0.0.0", certificate="c.pem"), False, "or use a loopback address"),
        (exposed("0.0.0.0", behind_proxy=True), False, r"user add NAME --role admin --accounts [/\\]var[/\\]accounts"),
        (exposed(behind_proxy=True), False, "refusing to serve behind a proxy: the demo passwords"),
        (exposed("192.0.2.1"), True, r"refusing to serve on 192\.0\.2\.1 without TLS: set certificate"),
        (exposed(""), True, "refusing to serve on every address without TLS"),
        (exposed("0.0.0.0", certificate="c.pem"), True, r"no client could connect on 0\.0\.0\.0: add the"),
    ],
)
def test_other_machines_need_accounts_and_tls(read_: LoadedConfig, message: str, *, has_accounts: bool) -> None:
    with pytest.raises(ConfigError, match=message):
        check_exposure(read_, Path("/var/accounts"), has_accounts=has_accounts)


def test_variable_names_are_unique() -> None:
    assert len({variable_name(key.path) for key in KEYS.values()}) == len(KEYS)
