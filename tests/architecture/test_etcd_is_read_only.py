"""Only one function calls etcd, and it is restricted to an allowlist of read-only methods.

`tests/e2e/etcd/test_read_only.py` checks that against the counters of a real etcd.
"""

import ast
import re
from pathlib import Path

import helios_desktop
import helios_gateway
from helios_desktop.etcd.live.rpc.calls import Call

SOURCES = {
    path.relative_to(folder.parent).as_posix(): path.read_text("utf-8")
    for folder in (Path(helios_desktop.__file__).parent, Path(helios_gateway.__file__).parent)
    for path in folder.rglob("*.py")
}
ETCD = "helios_desktop/etcd/live"
CHANNEL = f"{ETCD}/rpc/channel.py"


def files_with(pattern: str) -> set[str]:
    return {name for name, text in SOURCES.items() if re.search(pattern, text, re.MULTILINE)}


def calls_of(text: str, *names: str) -> list[str]:
    """Return all calls to the named functions or methods."""
    calls = (node for node in ast.walk(ast.parse(text)) if isinstance(node, ast.Call))
    return [ast.unparse(call) for call in calls if ast.unparse(call.func).rpartition(".")[2] in names]


def test_list_of_calls_is_read_only() -> None:
    assert {call.value for call in Call} == {
        "/etcdserverpb.Maintenance/Status",
        "/etcdserverpb.Cluster/MemberList",
        "/etcdserverpb.Maintenance/HashKV",
        "/etcdserverpb.Auth/Authenticate",
    }
    # The label of a metric names a service without calling it.
    assert files_with(r"(?<!grpc_service=.)etcdserverpb\.|v3(lock|election)pb") == {f"{ETCD}/rpc/calls.py"}


def test_only_one_function_makes_grpc_calls() -> None:
    assert files_with(r"^\s*(import (grpc|h2)|from (grpc|h2)(?!lib\.(const|exceptions) ))") == {CHANNEL}
    methods = (f"{first}{other}Method" for first in ("Unary", "Stream") for other in ("Unary", "Stream"))
    assert calls_of(SOURCES[CHANNEL], *methods, "request", "write", "create_stream") == [
        "UnaryUnaryMethod(self, call.value, call.request, call.response)"
    ]


def test_only_http_request_to_etcd_is_for_its_metrics() -> None:
    assert {
        name for name in files_with(r"(import|from) (aiohttp|h11)|HttpClient|urlopen") if name.startswith(ETCD)
    } == {f"{ETCD}/scraper.py"}
    requests = calls_of(SOURCES[f"{ETCD}/scraper.py"], "Request")
    assert requests == ["h11.Request(method='GET', target='/metrics', headers=request_headers)"]
    assert files_with(r"/v[23]/") == {f"{ETCD}/responses.py"}  # the names of observations


def test_checker_detects_http_write() -> None:
    assert calls_of("async def put(http): await http.post('/v3/kv/put')", "post") == ["http.post('/v3/kv/put')"]
