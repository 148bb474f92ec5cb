"""Syslog's `notice` level (RFC 5424), which the standard library lacks."""

import logging
from typing import Final

NOTICE: Final = 25
"""Level for normal but significant state changes, between INFO and WARNING."""

logging.addLevelName(NOTICE, "NOTICE")
