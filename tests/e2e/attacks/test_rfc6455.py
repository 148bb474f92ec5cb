"""RFC 6455 at our endpoint: the opening handshake (§4), frames (§5), closing (§7) and UTF-8 (§8.1).

aiohttp tolerates a little more than the RFC allows. docs/reference/server.md lists that.
"""

import asyncio
import socket
import struct
from typing import Final

import pytest

from tests.e2e.attacks.process import GatewayProcess
from tests.e2e.attacks.wire import (
    BINARY,
    CLOSE,
    CONTINUATION,
    PING,
    PONG,
    TEXT,
    close_payload,
    connected,
    fields,
    frame,
    opened,
)

pytestmark = pytest.mark.slow

PING_TEXT: Final = '{"type":"ping"}'
PROTOCOL_ERROR, INVALID_TEXT, TOO_BIG = 1002, 1007, 1009
INVALID_UTF_8: Final = (
    b"\x80", b"\xc0\xaf", b"\xe0\x80\xaf", b"\xed\xa0\x80", b"\xf4\x90\x80\x80", b"\xf8\x88\x80\x80\x80", b"\xe2\x82",
)  # fmt: skip


def in_single_bytes(text: bytes) -> bytes:
    """Return the frames of a text message with one byte per fragment."""
    last = len(text) - 1
    return b"".join(
        frame(text[at : at + 1], CONTINUATION if at else TEXT, is_final=at == last) for at in range(len(text))
    )


INVALID_FRAMES: Final = {
    "5.2 reserved bit": [
        *(frame(PING_TEXT, opcode, reserved=bits) for bits in range(1, 8) for opcode in (TEXT, PING)),
        frame('{"type"', is_final=False) + frame(':"ping"}', CONTINUATION, reserved=4),
    ],
    "5.2 unknown opcode": [frame(b"", opcode) for opcode in (3, 4, 5, 6, 7, 11, 12, 13, 14, 15)],
    "5.4 continuation of nothing": [frame(PING_TEXT, CONTINUATION, is_final=is_final) for is_final in (True, False)],
    "5.4 message within another": [
        frame('{"type"', is_final=False) + frame(PING_TEXT, opcode, is_final=is_final)
        for opcode in (TEXT, BINARY)
        for is_final in (True, False)
    ],
    "5.5 long control frame": [frame(close_payload(1000) + b"x" * 124, opcode) for opcode in (PING, PONG, CLOSE)],
    "5.5 fragmented control frame": [frame(b"", opcode, is_final=False) for opcode in (PING, PONG, CLOSE)],
    "7.1.6 half a close code": [frame(b"\x03", CLOSE)],
    "7.1.7 frames after an error": [frame("x", 7) + frame(PING_TEXT) + frame(close_payload(1000), CLOSE)],
    "7.4 invalid close code": [
        frame(close_payload(code), CLOSE) for code in (0, 1, 999, 1004, 1005, 1015, 1016, 1100, 2000, 2999)
    ],
}


@pytest.mark.parametrize("rule", INVALID_FRAMES)
async def test_rfc6455_invalid_frame_is_a_protocol_error(gateway: GatewayProcess, rule: str) -> None:
    for raw_frame in INVALID_FRAMES[rule]:
        async with opened(gateway) as wire:
            wire.send(raw_frame)
            assert await wire.close_code() == PROTOCOL_ERROR, raw_frame


async def test_rfc6455_5_2_oversized_frame_closes_early(gateway: GatewayProcess) -> None:
    for claimed_length in (65_537, 1 << 31, 1 << 32, (1 << 63) - 1, 1 << 63, (1 << 64) - 1):
        async with opened(gateway) as wire:
            wire.send(frame(b"x", claimed=claimed_length))
            # A length with the highest bit is also a protocol error.
            assert await wire.close_code() in {TOO_BIG, PROTOCOL_ERROR if claimed_length >> 63 else TOO_BIG}
    async with opened(gateway) as wire:
        wire.send(frame(b"x" * 400_000))
        assert await wire.close_code() == TOO_BIG


async def test_rfc6455_8_1_invalid_utf_8_closes_the_connection(gateway: GatewayProcess) -> None:
    for invalid in INVALID_UTF_8:
        text = '{"type":"é'.encode() + invalid
        for raw_frame in (frame(text), in_single_bytes(text), frame(close_payload(1000, invalid), CLOSE)):
            async with opened(gateway) as wire:
                wire.send(raw_frame)
                code = await wire.close_code()
                assert code == INVALID_TEXT or (code == PROTOCOL_ERROR and raw_frame[0] & 0xF == CLOSE)


async def test_rfc6455_7_close_frame_is_answered(gateway: GatewayProcess) -> None:
    for code in (1000, 1001, 1002, 1003, 1007, 1008, 1009, 1010, 1011, 3000, 3999, 4000, 4401, 4999):
        async with opened(gateway) as wire:
            # §5.5.1: `close_code` asserts that the frames behind it are not answered.
            wire.send(frame(close_payload(code, b"x" * 123), CLOSE) + frame(PING_TEXT) + frame("x", PING))
            assert await wire.close_code() == 1000
            assert wire.reader.at_eof()
    async with opened(gateway) as wire:
        wire.send(frame(b"", CLOSE))
        assert await wire.close_code() == 1000


async def test_rfc6455_7_abrupt_disconnect_removes_client(gateway: GatewayProcess) -> None:
    async with opened(gateway) as wire:
        wire.writer.write_eof()
        assert await wire.is_cut()
    async with opened(gateway) as wire:
        raw = wire.writer.get_extra_info("socket")
        raw.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        wire.writer.transport.abort()
    for cut in range(1, 20):
        async with connected(gateway) as wire:
            assert (await wire.ask(fields(gateway))).status == 101
            wire.send(frame("x" * 130)[:cut])
            wire.writer.write_eof()
            assert await wire.is_cut()


async def test_rfc6455_5_valid_frames_are_answered(gateway: GatewayProcess) -> None:
    async with opened(gateway) as wire:
        for length in (0, 1, 125, 126, 127, 65_535):  # §5.2: each form of a length
            wire.send(frame(" " * length))
            assert "not a message" in (await wire.message_of("error"))["data"]["error"]
        for mask in (b"\0\0\0\0", b"\xff\xff\xff\xff", b"\x01\x02\x03\x04"):
            for payload in (b"", b"x", b"\0\xff\x80", b"x" * 8, b"x" * 125):
                wire.send(frame("unsolicited", PONG) + frame(payload, PING, mask=mask))
                assert (await wire.frame_of(PONG)).payload == payload
        wire.send(frame(PING_TEXT, BINARY) + frame(b"\xff\xfe", BINARY))
        await wire.message_of("pong")
        assert "not a message" in (await wire.message_of("error"))["data"]["error"]
        wire.send(bytes.fromhex("898537fa213d7f9f4d5158"))  # the example of §5.7
        assert (await wire.frame_of(PONG)).payload == b"Hello"
        wire.send(frame(PING_TEXT) + frame("x", PING) + frame(close_payload(1000), CLOSE))
        answers = [await wire.frame() for _ in range(3)]
        assert not any(answer.is_masked or answer.reserved for answer in answers)


async def test_rfc6455_5_4_fragments_are_one_message(gateway: GatewayProcess) -> None:
    async with opened(gateway) as wire:
        wire.send(frame("", is_final=False))
        for letter in PING_TEXT:
            wire.send(frame(letter, CONTINUATION, is_final=False) + frame("", CONTINUATION, is_final=False))
        wire.send(frame("between", PING) + frame("", CONTINUATION))
        assert (await wire.frame_of(PONG)).payload == b"between"
        await wire.message_of("pong")
        text = '{"type":"ping","x":"κόσμε 😀"}'.encode()  # §8.1: a character may be split
        for at in range(1, len(text)):
            wire.send(frame(text[:at], is_final=False) + frame(text[at:], CONTINUATION))
        for _ in range(1, len(text)):
            await wire.message_of("pong")


async def test_rfc6455_5_frame_can_arrive_byte_by_byte(gateway: GatewayProcess) -> None:
    async with opened(gateway) as wire:
        for byte in frame("slow and steady", PING) + frame("x" * 130):
            wire.send(bytes((byte,)))
            await wire.writer.drain()
            await asyncio.sleep(0)
        assert (await wire.frame_of(PONG)).payload == b"slow and steady"
        await wire.message_of("error")


async def test_rfc6455_4_2_1_invalid_handshake_is_rejected(gateway: GatewayProcess) -> None:
    keys = ("", "AAAA", "A" * 24, "!" * 22 + "==", "AAAAAAAAAAAAAAAAAAAAAAAAAAAA", "é" * 24)
    versions = ("", "0", "12", "14", "130", "013", "13, 8", "thirteen")
    origins = ("https://evil.example", "null", "http://localhost.evil.example", "file://", "//[")
    missing = ("Upgrade", "Connection", "Sec_WebSocket_Key", "Sec_WebSocket_Version")
    cases: list[tuple[str, str | None, set[int]]] = [
        ("Host", None, {400, 403}),
        *((name, None, {400}) for name in missing),
        *(("Sec_WebSocket_Key", key, {400}) for key in keys),
        *(("Sec_WebSocket_Version", version, {400}) for version in versions),
        *(("Origin", origin, {403}) for origin in origins),
    ]
    for name, value, statuses in cases:
        async with connected(gateway) as wire:
            head = await wire.ask(fields(gateway, **{name: value}))
            assert head.status in statuses, (name, value)
            if name == "Sec_WebSocket_Version" and value is not None:
                assert head.fields["sec-websocket-version"] == "13"
    async with connected(gateway) as wire:
        assert (await wire.ask(fields(gateway), version="1.0")).status == 400
    for method in ("POST", "PUT", "HEAD", "DELETE"):
        async with connected(gateway) as wire:
            lines = [f"{method} /ws/cluster HTTP/1.1", *(f"{name}: {text}" for name, text in fields(gateway).items())]
            wire.send("\r\n".join([*lines, "", ""]).encode())
            assert (await wire.reader.readuntil(b"\r\n\r\n")).startswith(b"HTTP/1.1 405 ")


async def test_rfc6455_4_2_2_valid_handshake_is_accepted(gateway: GatewayProcess) -> None:
    offers = {"Sec_WebSocket_Protocol": "chat", "Sec_WebSocket_Extensions": "permessage-deflate, x-webkit"}
    async with connected(gateway) as wire:
        # The first frame is in the same packet as the request.
        head = await wire.ask(fields(gateway, **offers, X_Any="1"), behind=frame("early", PING))
        assert head.status == 101
        assert head.fields["upgrade"].lower() == "websocket"
        assert head.fields["connection"].lower() == "upgrade"
        assert head.fields["sec-websocket-accept"] == "s3pPLMBiTxaQ9kYGzzhZRbK+xOo=", "that of the RFC's example"
        assert not {"sec-websocket-protocol", "sec-websocket-extensions"} & head.fields.keys()
        assert (await wire.frame_of(PONG)).payload == b"early"
    async with connected(gateway) as wire:
        # Firefox sends a list, and the case does not matter.
        headers = fields(gateway, Connection="keep-alive, uPGRADE", Upgrade="WebSocket")
        assert (await wire.ask(headers)).status == 101
