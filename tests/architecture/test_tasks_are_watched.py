"""Every background task is supervised by a task group, by `tasks.py`, or by a creator that reads its result."""

import ast
from pathlib import Path
from typing import Final

import pytest

ROOT: Final = Path(__file__).parents[2]
SOURCES: Final = [path for folder in ("helios_desktop", "server") for path in (ROOT / folder).rglob("*.py")]
STARTERS: Final = frozenset({"create_task", "ensure_future", "run_coroutine_threadsafe", "Task", "Thread", "submit"})
WATCHED_ELSEWHERE: Final = {
    "server/helios_system/tasks.py: start": "`_end` reports its exception",
    "server/helios_system/streams.py: write": "`flush` raises its exception",
    "helios_desktop/cli/live_cluster.py: _run_live": "`_on_monitor_done` passes its exception to the command",
    "helios_desktop/core/sources/net/tls.py: _readable": "a failure closes the pipe, whose reader then fails",
    "helios_desktop/core/system/system_libraries.py: _x11_problem": "without a result, the display counts as silent",
    "helios_desktop/core/journal/appender.py: open": "its failure is logged, and raises the alert `not_recording`",
    "helios_desktop/etcd/live/load_balancer.py: read_from": "it takes the result of each call that it does not cancel",
    "helios_desktop/core/sources/helios/session.py: _perform": "`_run_socket` awaits it, in the task group",
    "server/helios_system/daemon_threads.py: call_in_daemon_thread": "the thread passes every exception to the callers",
    "server/helios_gateway/api.py: __enter__": "the caller gets a failure of the start, and later ones are logged",
}


def unwatched(source: str) -> list[str]:
    """Return the enclosing function's name for each task or thread whose result is never retrieved."""
    tree = ast.parse(source)
    parents = {child: node for node in ast.walk(tree) for child in ast.iter_child_nodes(node)}
    groups = _task_groups(tree)
    violations = []
    for call in ast.walk(tree):
        if not isinstance(call, ast.Call):
            continue
        receiver, _dot, name = ast.unparse(call.func).rpartition(".")
        if name not in STARTERS or receiver.rpartition(".")[2] in groups:
            continue
        scope = parent = parents[call]
        while not isinstance(scope, ast.FunctionDef | ast.AsyncFunctionDef | ast.Module):
            scope = parents[scope]
        if not (isinstance(parent, ast.Assign) and _takes_result(scope, ast.unparse(parent.targets[0]))):
            violations.append(getattr(scope, "name", "<module>"))
    return violations


def _task_groups(tree: ast.AST) -> set[str]:
    """Return the names of the variables, parameters and attributes that are task groups."""
    names = set()
    for node in ast.walk(tree):
        match node:
            case ast.withitem(kind, ast.expr() as target) | ast.AnnAssign(target, kind):
                if "TaskGroup" in ast.unparse(kind):
                    names.add(ast.unparse(target).rpartition(".")[2])
            case ast.arg(name, ast.expr() as kind) if "TaskGroup" in ast.unparse(kind):
                names.add(name)
    return names


def _takes_result(scope: ast.AST, task: str) -> bool:
    uses = {f"await {task}", f"await shielded({task})", f"{task}.result()"}
    return any(ast.unparse(node) in uses for node in ast.walk(scope) if isinstance(node, ast.Await | ast.Call))


@pytest.mark.slow
def test_every_task_is_supervised() -> None:
    texts = {path.relative_to(ROOT).as_posix(): path.read_text("utf-8") for path in SOURCES}
    violations = [
        f"{path}: {function}"
        for path, text in texts.items()
        if any(f"{starter}(" in text for starter in STARTERS)
        for function in unwatched(text)
    ]
    assert sorted(violations) == sorted(WATCHED_ELSEWHERE)


@pytest.mark.parametrize(
    "body",
    [
        "asyncio.create_task(work())",
        "task = loop.create_task(work()); task.cancel(); await asyncio.wait({task})",
        "self._tasks.add(ensure_future(work()))",
        "threading.Thread(target=work).start()",
    ],
)
def test_checker_detects_unsupervised_task(body: str) -> None:
    assert unwatched(f"async def planted():\n    {body}") == ["planted"]
