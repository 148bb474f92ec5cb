"""The heartbeat for a dead man's switch: a service that raises an alarm if the requests stop."""

import asyncio
import logging
from collections.abc import Awaitable, Callable
from typing import Final

from helios_desktop.core.alerts.channels import DeliveryError, send_heartbeat

PERIOD_S: Final = 60
RETRY_S: Final = 10
STEADY_S: Final = 30
"""After a problem, the gateway must be ready for this long. Otherwise one that is mostly blind would seem alive."""

_log = logging.getLogger(__name__)


async def send_heartbeats(
    url: Callable[[], str], is_ready: Callable[[], bool], sleep: Callable[[float], Awaitable[object]] = asyncio.sleep
) -> None:
    """Send a heartbeat as soon as the gateway is ready and has a URL, and then periodically. Runs until cancelled."""
    wait_s, failure, has_sent = 0, "", False
    while True:
        if not (url() and is_ready()):
            wait_s = 1 + STEADY_S * has_sent
        elif wait_s <= 0:
            try:
                await send_heartbeat(url())
            except DeliveryError as error:
                if str(error) != failure:
                    _log.warning("the heartbeat was not delivered, and is retried: %s %s", error, error.advice)
                wait_s, failure = RETRY_S, str(error)
            else:
                wait_s, failure, has_sent = PERIOD_S, "", True
        await sleep(1)
        wait_s -= 1
