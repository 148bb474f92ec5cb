"""Raw gateway messages for tests."""

import json


def message(message_type: str, second: float | None, **data: object) -> str:
    stamp = {} if second is None else {"timestamp": f"2026-01-01T00:00:{second:06.3f}Z"}
    return json.dumps({"type": message_type, "data": data} | stamp)


def uptime(second: float | None, age_s: float) -> str:
    return message("uptime", second, current_uptime=f"{age_s}s")
