"""Only `client.py` can send a request to etcd, and only one of those that it lists."""

import ast
from pathlib import Path

from helios_desktop.core.sources import etcd
from helios_desktop.core.sources.etcd.client import Request

FOLDER = Path(etcd.__file__).parent
NETWORK = frozenset({"aiohttp", "http", "requests", "socket", "subprocess", "urllib"})


def network_uses(text: str) -> list[str]:
    """Return the network modules that a module imports, and the calls that send something."""
    found = []
    for node in ast.walk(ast.parse(text)):
        if isinstance(node, ast.Import):
            found += [name.name for name in node.names if name.name.partition(".")[0] in NETWORK]
        elif isinstance(node, ast.ImportFrom) and not NETWORK.isdisjoint((node.module or "").split(".")):
            found += [name.name for name in node.names]
        elif (isinstance(node, ast.Attribute) and ast.unparse(node.value).endswith("_http")) or (
            isinstance(node, ast.Attribute) and node.attr in {"open_connection", "create_connection"}
        ):
            found.append(node.attr)
    return found


def test_only_one_call_sends_requests() -> None:
    uses = {path.name: network_uses(path.read_text("utf-8")) for path in FOLDER.glob("*.py")}
    assert {name: found for name, found in uses.items() if found} == {
        # The two connections are only for handshakes, which show the round trip and the certificate.
        "client.py": [
            *("HttpClient", "failure_of_error", "parse_date", "proxy_of", "read_body", "redactor", "close", "request"),
            *("open_connection", "open_connection"),
        ],
    }


def test_planted_request_is_found() -> None:
    assert network_uses("async def put(self): await self._http.post('/v3/kv/put')") == ["post"]
    assert network_uses("import socket\nfrom aiohttp import request") == ["socket", "request"]


def test_list_of_requests_is_read_only() -> None:
    assert {request.value[0] for request in Request} == {
        "POST /v3/maintenance/status",
        "POST /v3/cluster/member/list",
        "GET /metrics",
        "POST /v3/maintenance/hashkv",
        "POST /v3/auth/authenticate",
    }
