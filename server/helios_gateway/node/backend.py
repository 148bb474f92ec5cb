"""One real node as a `ClusterBackend`."""

import asyncio
import logging
from collections.abc import Callable, Mapping
from functools import partial
from typing import Any

from helios_gateway.backend import MAIN_NODE, NO_STATUS, BackendExtensions, NodeEvent, Notice
from helios_gateway.node.callback_runner import CallbackRunner
from helios_gateway.node.messages import Converter, WrongKeyError
from helios_gateway.node.metric_cache import MetricCache
from helios_protocol.messages import Latency, ServerError, Status, Uptime

_log = logging.getLogger(__name__)


class NodeBackend:
    """Implements `ClusterBackend` with the caller's functions. A node reports for itself, so it is the only member.

    Args:
        functions: For "status", "latency" and "uptime", the function that returns the message's `data`.
        converter: Checks what they return.
    """

    description = "one node"
    is_simulated = False
    admin = None

    def __init__(self, functions: Mapping[str, Callable[[], object]], converter: Converter) -> None:
        self.metrics = MetricCache()
        self.extras = BackendExtensions(refresh=self._refresh, present_metrics=self.metrics.data)
        self._converter = converter
        self._calls = {
            message_type: CallbackRunner(partial(self._read, message_type, function), f"helios-{message_type}")
            for message_type, function in functions.items()
        }
        self._bodies: dict[str, Any] = {}
        self._failing: set[str] = set()
        self._name = ""
        self._listener: Callable[[Notice], None] = lambda _notice: None

    async def check_functions(self) -> None:
        """Raise `WrongKeyError` now, instead of logging it later. A node that is not ready yet may fail otherwise."""
        for outcome in await asyncio.gather(*(calls.outcome() for calls in self._calls.values())):
            if isinstance(outcome, WrongKeyError):
                raise outcome
            if isinstance(outcome, Status):
                self._name = outcome.node_id

    def publish(self, body: Any) -> None:
        """Send a body from the `Converter` to the clients."""
        self._listener(NodeEvent(MAIN_NODE, body))
        self._listener(NodeEvent(self._name, body))

    def _read(self, message_type: str, function: Callable[[], object]) -> Any:
        data = function()
        if data is None and message_type == "status":
            raise ValueError("it returned None")
        return None if data is None else self._converter.body(message_type, data)

    async def _refresh(self, message_type: str) -> None:
        outcome = await self._calls[message_type].outcome()
        if isinstance(outcome, BaseException):
            self._bodies[message_type] = None
            self._report_failure(message_type, outcome)
            return
        self._bodies[message_type] = outcome
        self._failing.discard(message_type)
        if isinstance(outcome, Status):
            self._name = outcome.node_id

    def _report_failure(self, message_type: str, error: BaseException) -> None:
        if message_type in self._failing:
            return
        self._failing.add(message_type)
        _log.error("the %s function failed; this is not logged again until it has worked", message_type, exc_info=error)
        # Clients do not get the text of the exception, which could contain a secret.
        if "status" not in self._failing:
            self.publish(ServerError(f"Failed to retrieve {message_type}"))

    @property
    def last_tick_s(self) -> float:
        """The present time of the loop: there is no task that could stall."""
        return asyncio.get_running_loop().time()

    async def run(self) -> None:
        """Wait until cancelled."""
        await asyncio.Future()

    def main_node(self) -> str:
        """Return the name from the last status; "" before the first."""
        return self._name

    def members(self) -> tuple[str, ...]:
        """Return the node's name, once it is known."""
        return (self._name,) if self._name else ()

    def is_running(self, _node: str, /) -> bool:
        """Return True: a failed status does not prove that the process has ended."""
        return True

    def listen(self, listener: Callable[[Notice], None]) -> None:
        """Replace the receiver of published messages."""
        self._listener = listener

    def status(self, _node: str, /) -> Status | ServerError:
        """Return the status of the last refresh, or the guide's error if that failed."""
        return self._bodies.get("status") or ServerError(NO_STATUS.error)

    def latency(self, _node: str, /) -> Latency | None:
        """Return the latency of the last refresh, if any."""
        return self._bodies.get("latency")

    def uptime(self, _node: str, /) -> Uptime | None:
        """Return the uptime of the last refresh, if any."""
        return self._bodies.get("uptime")
