"""The examples and the client of `docs/reference/protocol.md` work as printed."""

import asyncio
import json
import os
import re
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any, Final, get_args

import pytest

from helios_desktop.core.sources.helios.codec import decode
from helios_gateway.admission.limits import Limits
from helios_protocol.message_types import MESSAGE_TYPES, topic_of
from helios_protocol.messages import Malformed, Unknown
from helios_protocol.subscription import Ignored, Refused, Request, decode_request
from tests.support.gateway import serving

PAGE: Final = (Path(__file__).parents[2] / "docs/reference/protocol.md").read_text("utf-8")


def blocks(heading: str, language: str = "json") -> list[str]:
    """Return the code blocks of the section with this heading."""
    section = PAGE.split(f"\n## {heading}\n")[1].split("\n## ")[0]
    return re.findall(rf"^```{language}\n(.*?)^```", section, re.MULTILINE | re.DOTALL)


LOGIN: Final = blocks("Login")
DOCUMENTED: Final = blocks("Server messages")
REQUESTS: Final = blocks("Client messages")
BEYOND: Final = blocks("Supported extensions")


def type_of(example: str) -> str:
    return str(json.loads(example)["type"])


def without_one_part(value: Any) -> Iterator[Any]:
    """Yield every copy of a JSON value that has exactly one key or item removed, at any depth."""
    if isinstance(value, dict):
        for key, part in value.items():
            yield {other: other_value for other, other_value in value.items() if other != key}
            yield from (value | {key: smaller} for smaller in without_one_part(part))
    elif isinstance(value, list):
        for at, part in enumerate(value):
            yield value[:at] + value[at + 1 :]
            yield from ([*value[:at], smaller, *value[at + 1 :]] for smaller in without_one_part(part))


def test_every_example_is_in_a_section_that_is_tested() -> None:
    assert PAGE.count("```json") == len(LOGIN + DOCUMENTED + REQUESTS + BEYOND)


@pytest.mark.parametrize("example", DOCUMENTED + BEYOND, ids=type_of)
def test_example_is_decoded_with_all_its_parts(example: str) -> None:
    decoded = decode(example)
    assert not isinstance(decoded.body, Malformed | Unknown)
    assert decoded.unread == ()
    # The codec ignores unknown keys, so a misspelled one shows only in that it makes no difference.
    assert [less for less in without_one_part(json.loads(example)) if decode(json.dumps(less)) == decoded] == []


@pytest.mark.parametrize("example", DOCUMENTED, ids=type_of)
def test_example_has_exactly_the_documented_keys(example: str) -> None:
    assert decode(example).body.record() == json.loads(example).get("data")


def test_every_message_type_has_an_example_and_its_topic() -> None:
    assert sorted(map(type_of, DOCUMENTED)) == sorted(MESSAGE_TYPES)
    documented_topics = dict(re.findall(r"^\| `(\w+)` \| `?(\w+)`? \|", PAGE, re.MULTILINE))
    assert documented_topics == {name: topic_of(name) or "none" for name in MESSAGE_TYPES}


def test_every_request_has_a_valid_example() -> None:
    assert {type(decode_request(example)) for example in REQUESTS} == set(get_args(Request)) - {Ignored, Refused}


async def test_gateway_responds_to_the_login_as_shown() -> None:
    request, response = map(json.loads, LOGIN)
    async with serving(is_logged_in=False) as served:
        actual_response = await served.log_in(**request)
    assert actual_response.keys() == response.keys()
    assert actual_response["expires_in"] == response["expires_in"]


@pytest.mark.slow
async def test_example_client_prints_subscribed_messages() -> None:
    [client] = blocks("Example client", "python")
    assert len(client.splitlines()) == 10
    # Each round of the gateway has all three types, so uptimes are missing only if the subscription is in effect.
    async with serving(limits=Limits(status_s=0.05, latency_s=0.05, uptime_s=0.05), is_logged_in=False) as served:
        script = client.replace("localhost:8080", served.url.removeprefix("http://"))
        process = await asyncio.create_subprocess_exec(
            sys.executable, "-uc", script, stdout=asyncio.subprocess.PIPE, env=os.environ | {"no_proxy": "*"}
        )
        assert process.stdout is not None
        lines: list[str] = []
        try:
            async with asyncio.timeout(60):
                while len(lines) < 10 or {line.split()[0] for line in lines[-10:]} != {"status", "latency"}:
                    lines.append((await process.stdout.readline()).decode())
                    assert lines[-1], f"the client has ended: {lines}"
        finally:
            if process.returncode is None:
                process.kill()
            await process.communicate()
    assert lines[0].startswith("status {'node_id': 'node1'")
