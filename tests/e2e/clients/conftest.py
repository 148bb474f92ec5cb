"""Fixtures for a `helios-gateway` process and Node.js."""

import asyncio
import shutil
import subprocess
import sys
from collections.abc import AsyncIterator, Callable
from contextlib import AbstractAsyncContextManager, asynccontextmanager
from pathlib import Path

import pytest

from tests.support.programs import NODE, NODE_VERSION, missing, skip_unless_ci


@asynccontextmanager
async def serving(port: int) -> AsyncIterator[str]:
    """Run `helios-gateway` and yield its URL."""
    command = [sys.executable, "-m", "helios_desktop.service", "--port", str(port), "--seed", "1"]
    process = await asyncio.create_subprocess_exec(*command, stdout=asyncio.subprocess.PIPE)
    assert process.stdout is not None
    try:
        async with asyncio.timeout(60):
            while "serving node1" not in (line := (await process.stdout.readline()).decode()):
                assert line, "the gateway ended"
        yield line.split()[-1]
    finally:
        process.terminate()
        await process.communicate()


@pytest.fixture
def serve_at() -> Callable[[int], AbstractAsyncContextManager[str]]:
    """Return a context manager that runs `helios-gateway` on a given port."""
    return serving


@pytest.fixture
async def gateway_url() -> AsyncIterator[str]:
    """The URL of a gateway running on a free port."""
    async with serving(0) as url:
        yield url


@pytest.fixture
def node() -> Path:
    """The Node.js executable on PATH."""
    path = shutil.which("node")
    if (
        path is None
        or int(subprocess.check_output([path, "--print", "process.versions.node.split('.')[0]"])) < NODE_VERSION
    ):
        skip_unless_ci(missing(NODE))
    return Path(path)
