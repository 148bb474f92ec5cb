"""`ClusterBackend` adapter for a single user-provided node."""

import asyncio
import logging
from collections.abc import Callable, Mapping
from functools import partial
from typing import Any

from helios_gateway.backend import MAIN_NODE, NO_STATUS, BackendExtensions, NodeEvent, Notice
from helios_gateway.node.callback_runner import CallbackRunner
from helios_gateway.node.messages import MessageConverter, WrongKeyError
from helios_gateway.node.metric_cache import MetricCache
from helios_protocol.messages import Latency, ServerError, Status, Uptime

_log = logging.getLogger(__name__)


class NodeBackend:
    """`ClusterBackend` backed by user callbacks. The node only reports on itself, so it is the only member.

    Args:
        functions: Maps "status", "latency" and "uptime" to callbacks that return the message's `data`.
        converter: Validates and converts the callback results.
    """

    description = "one node"
    is_simulated = False
    admin = None

    def __init__(self, functions: Mapping[str, Callable[[], object]], converter: MessageConverter) -> None:
        self.metrics = MetricCache()
        self.extensions = BackendExtensions(refresh=self._refresh, current_metrics=self.metrics.data)
        self._converter = converter
        self._runners = {
            message_type: CallbackRunner(partial(self._read, message_type, function), f"helios-{message_type}")
            for message_type, function in functions.items()
        }
        self._bodies: dict[str, Any] = {}
        self._failing: set[str] = set()
        self._name = ""
        self._listener: Callable[[Notice], None] = lambda _notice: None

    async def check_functions(self) -> None:
        """Run each callback once, so that unknown or missing keys in its result raise `WrongKeyError` at startup.

        Other errors are ignored, since the node may not be ready yet.
        """
        for outcome in await asyncio.gather(*(runner.outcome() for runner in self._runners.values())):
            if isinstance(outcome, WrongKeyError):
                raise outcome
            if isinstance(outcome, Status):
                self._name = outcome.node_id

    def publish(self, body: Any) -> None:
        """Send an already validated message body to the node's clients."""
        self._listener(NodeEvent(MAIN_NODE, body))
        self._listener(NodeEvent(self._name, body))

    def _read(self, message_type: str, function: Callable[[], object]) -> Any:
        data = function()
        if data is None and message_type == "status":
            raise ValueError("it returned None")
        return None if data is None else self._converter.body(message_type, data)

    async def _refresh(self, message_type: str) -> None:
        outcome = await self._runners[message_type].outcome()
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
        _log.error("the %s function failed; repeats are not logged until it succeeds", message_type, exc_info=error)
        # Do not send the exception text to clients, since it may contain secrets.
        if "status" not in self._failing:
            self.publish(ServerError(f"Failed to retrieve {message_type}"))

    @property
    def last_tick_s(self) -> float:
        """The current loop time, since this backend has no task that could stall."""
        return asyncio.get_running_loop().time()

    async def run(self) -> None:
        """Wait until cancelled."""
        await asyncio.Future()

    def main_node(self) -> str:
        """Return the node name from the latest status, or "" if there is none yet."""
        return self._name

    def members(self) -> tuple[str, ...]:
        """Return the node's name, once it is known."""
        return (self._name,) if self._name else ()

    def is_running(self, _node: str, /) -> bool:
        """Return True, since a failed status callback does not imply that the process has exited."""
        return True

    def listen(self, listener: Callable[[Notice], None]) -> None:
        """Set the listener for published messages, replacing any previous listener."""
        self._listener = listener

    def status(self, _node: str, /) -> Status | ServerError:
        """Return the status from the last refresh, or the protocol's standard error if the refresh failed."""
        return self._bodies.get("status") or ServerError(NO_STATUS.error)

    def latency(self, _node: str, /) -> Latency | None:
        """Return the latency from the last refresh, if any."""
        return self._bodies.get("latency")

    def uptime(self, _node: str, /) -> Uptime | None:
        """Return the uptime from the last refresh, if any."""
        return self._bodies.get("uptime")
