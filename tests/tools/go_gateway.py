"""Run the Go gateway stub to try the desktop app against it: `python -m tests.tools.go_gateway`."""

import argparse
import asyncio
import signal

from tests.support.go_gateway.gateway import FakeGoGateway
from tests.support.go_gateway.mode import Mode


async def serve(port: int, mode: Mode) -> None:
    """Serve until Ctrl-C or SIGTERM. Raises AssertionError if a client made the gateway crash."""
    stop_event = asyncio.Event()
    for number in (signal.SIGINT, signal.SIGTERM):
        asyncio.get_running_loop().add_signal_handler(number, stop_event.set)
    async with FakeGoGateway(mode=mode, port=port) as gateway:
        print(f"Gateway at {gateway.url}", flush=True)
        print("Log in as admin, password admin123; or as viewer, password viewer123, who has no access.", flush=True)
        await stop_event.wait()


if __name__ == "__main__":
    parser = argparse.ArgumentParser("python -m tests.tools.go_gateway", description=__doc__)
    parser.add_argument("--port", type=int, default=8443, help="0 for any")
    parser.add_argument("--mode", type=Mode, choices=list(Mode), default=Mode.SUCCESS)
    options = parser.parse_args()
    asyncio.run(serve(options.port, options.mode))
