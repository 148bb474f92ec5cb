"""Precedence of proxy environment variables. Expected values match curl 7.88 and etcdctl 3.5."""

import pytest

from helios_desktop.core.sources.net.address import Address, Scheme
from helios_desktop.core.sources.net.failures import CallError
from helios_desktop.core.sources.net.proxies import proxy_of
from tests.support.systems import variables_with_case

VARIABLES = ("http_proxy", "HTTP_PROXY", "https_proxy", "HTTPS_PROXY", "all_proxy", "ALL_PROXY")


@pytest.fixture(autouse=True)
def environment(monkeypatch: pytest.MonkeyPatch) -> None:
    for name in VARIABLES:
        monkeypatch.setenv(name, "proxy:3128")
    for name in ("no_proxy", "NO_PROXY"):
        monkeypatch.delenv(name, raising=False)


@pytest.mark.parametrize(
    ("source", "scheme", "expected"),
    [
        ("", "http", ["http_proxy", "all_proxy", "ALL_PROXY"]),
        ("", "https", ["https_proxy", "HTTPS_PROXY", "all_proxy", "ALL_PROXY"]),
        ("etcd", "http", ["HTTPS_PROXY", "https_proxy"]),
        ("etcd", "https", ["HTTPS_PROXY", "https_proxy"]),
    ],
)
@variables_with_case
def test_order_of_the_variables(
    source: str, scheme: Scheme, expected: list[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    used_proxies = []
    while proxy := proxy_of(Address(scheme, "db", 2379, source=source)):
        used_proxies.append(proxy.variable)
        monkeypatch.setenv(proxy.variable, "")
    assert used_proxies == expected


@pytest.mark.parametrize(
    ("host", "lower", "upper", "direct"),
    [
        ("a.corp.test", "corp.test", "", ["curl", "etcdctl"]),
        ("a.corp.test", "", ".corp.test", ["curl", "etcdctl"]),
        ("a.corp.test", "*", "x", ["curl"]),
        ("a.corp.test", "*.corp.test", "", ["etcdctl"]),
        ("a.corp.test", ".a.corp.test", "", ["curl"]),
        ("a.corp.test", "a.corp.test:2379", "", ["etcdctl"]),
        ("a.corp.test", "x,*", "", ["etcdctl"]),
        ("a.corp.test", "x corp.test", "", ["curl"]),
        ("a.corp.test", "corp.test.", "", ["curl"]),
        ("10.9.0.1", "10.0.0.0/8", "", ["curl", "etcdctl"]),
        ("10.9.0.1", "10.9.0.1:2379", "", ["etcdctl"]),
        ("10.9.0.1", "0.1", "", []),
    ],
)
@variables_with_case
def test_no_proxy(host: str, lower: str, upper: str, direct: list[str], monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("no_proxy", lower)
    monkeypatch.setenv("NO_PROXY", upper)
    tools = {"curl": Address("https", host, 2379), "etcdctl": Address("https", host, 2379, source="etcd")}
    assert [tool for tool, address in tools.items() if proxy_of(address) is None] == direct


@pytest.mark.parametrize("password", ["a@hidden/b", "a@hidden#b", "4711?hidden", "hidden/b"])
def test_part_of_a_password_is_not_taken_for_the_proxy(password: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("https_proxy", f"http://ada:{password}@proxy:3128")
    with pytest.raises(CallError, match="percent-encode") as raised:
        proxy_of(Address("https", "gw.example", 443))
    assert "hidden" not in str(raised.value)
