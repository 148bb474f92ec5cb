"""Gateway logging setup. Query strings, headers and request bodies contain secrets and are never logged."""

import json
import logging
import sys
import time
from typing import Any, Final

from aiohttp import web
from aiohttp.abc import AbstractAccessLogger
from aiohttp.http_exceptions import HttpProcessingError

from helios_system.log_levels import NOTICE
from helios_system.streams import BackgroundStream

REQUEST_LOG: Final = logging.getLogger("helios_gateway.requests")
"""Logger that aiohttp uses for failed requests."""
EXTRA_FIELDS: Final = "facts"
"""Name of the log record attribute for structured data.

The attribute holds a dict. In JSON logs, each entry becomes a separate field.
"""


def configure(level: str, form: str) -> None:
    """Set up the root logger to write to standard error. This replaces an earlier configuration.

    Args:
        level: The name of the lowest level to log, such as "warning", in any case.
        form: "text", or "json" for one object per line.
    """
    reset()
    handler = logging.StreamHandler(BackgroundStream(sys.stderr, _report_dropped))
    handler.setFormatter(JsonLines() if form == "json" else TextLines())
    root = logging.getLogger()
    root.addHandler(handler)
    root.setLevel(NOTICE if level == "notice" else level.upper())


def _report_dropped(count: int) -> None:
    logging.getLogger(__name__).warning("%d log lines were dropped, because standard error was blocked", count)


def reset() -> None:
    """Remove the gateway's handler from the root logger, wait for its output, and reset the level to WARNING."""
    root = logging.getLogger()
    for handler in root.handlers[:]:
        if isinstance(handler, logging.StreamHandler) and isinstance(handler.stream, BackgroundStream):
            root.removeHandler(handler)
            handler.stream.drain()
    root.setLevel(logging.WARNING)


class TextLines(logging.Formatter):
    """Log formatter that produces `helios-gateway: LEVEL: message`, with control characters escaped.

    A traceback follows if the record has exception information.
    """

    def __init__(self) -> None:
        super().__init__("helios-gateway: %(levelname)s: %(message)s")

    def formatMessage(self, record: logging.LogRecord) -> str:  # noqa: N802 - logging's own name
        """Escape control characters, so that a client cannot forge log lines."""
        return "".join(c if c.isprintable() else repr(c)[1:-1] for c in super().formatMessage(record))


class JsonLines(logging.Formatter):
    """JSON Lines log formatter.

    Emits `at` (RFC 3339, UTC), `level`, `logger`, `message` and the record's structured data (see `EXTRA_FIELDS`).
    """

    def format(self, record: logging.LogRecord) -> str:
        """Format a record as a single-line JSON object."""
        seconds = time.strftime("%Y-%m-%dT%H:%M:%S", time.gmtime(record.created))
        line: dict[str, Any] = {
            "at": f"{seconds}.{int(record.msecs):03d}Z",
            "level": record.levelname.lower(),
            "logger": record.name,
            "message": record.getMessage(),
        } | getattr(record, EXTRA_FIELDS, {})
        if record.exc_info:
            line["exception"] = self.formatException(record.exc_info)
        return json.dumps(line, ensure_ascii=False, default=str)


class AccessLog(AbstractAccessLogger):
    """Access logger that records each request's client address, method, path, status and duration at INFO level.

    Pass the class to aiohttp as `access_log_class`. The query string is not logged.
    """

    def log(self, request: web.BaseRequest, response: web.StreamResponse, time: float) -> None:
        """Log a request that took `time` seconds."""
        if not self.logger.isEnabledFor(logging.INFO):
            return
        fields = {
            "remote": request.remote,
            "method": request.method,
            "path": request.rel_url.raw_path,
            "status": response.status,
            "ms": round(time * 1e3, 1),
        }
        self.logger.info("%s %s %s %d %.1f ms", *fields.values(), extra={EXTRA_FIELDS: fields})


def _is_gateway_error(record: logging.LogRecord) -> bool:
    """Filter out log records caused by invalid HTTP, such as a TLS handshake on a plain HTTP port.

    aiohttp logs invalid HTTP with a traceback, which would leak any token in the request line. A short INFO message is
    logged instead.

    Returns:
        False for such a record, and True for all others.
    """
    error = record.exc_info[1] if record.exc_info else None
    if not isinstance(error, HttpProcessingError | web.RequestPayloadError):
        return True
    REQUEST_LOG.info("received data that is not an HTTP request: %s", type(error).__name__)
    return False


REQUEST_LOG.addFilter(_is_gateway_error)
