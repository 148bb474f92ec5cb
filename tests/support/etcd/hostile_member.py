"""A malicious etcd server that writes raw bytes, and a catalogue of gRPC and HTTP attacks."""

import asyncio
import contextlib
import gzip
from collections.abc import AsyncIterator, Callable, Iterable, Iterator
from dataclasses import dataclass
from enum import IntEnum
from functools import cache, partial
from itertools import chain, count, repeat
from typing import Any, Final

import hpack

from helios_desktop.etcd.live.rpc.calls import Call
from helios_desktop.etcd.live.scraper import MAX_METRICS_BYTES
from helios_protocol.messages import MAX_MEMBERS

METRICS: Final = "/metrics"
END_STREAM: Final = 1
END_HEADERS: Final = 4
PAUSE: Final = b""
"""Marker that inserts a short delay between the parts of a response."""
_MAX_FRAME: Final = 16_384
_PREFACE: Final = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
_OK: Final = ((":status", "200"), ("content-type", "application/grpc"))


class Frame(IntEnum):
    """The types of HTTP/2 frames (RFC 9113 §6)."""

    DATA, HEADERS, PRIORITY, RESET, SETTINGS, PUSH, PING, GOAWAY, WINDOW, CONTINUATION, UNKNOWN = *range(10), 99


@dataclass(frozen=True)
class RawRequest:
    """A request received by the server.

    Attributes:
        member_id: One-based position in `ports` of the port that received the request.
        number: Request sequence number across all ports.
    """

    path: str
    stream: int
    member_id: int
    ports: tuple[int, ...]
    number: int


Respond = Callable[[RawRequest], Iterable[bytes]]


def frame(kind: int, stream: int = 0, payload: bytes = b"", flags: int = 0) -> bytes:
    """Encode an HTTP/2 frame."""
    return len(payload).to_bytes(3) + bytes((kind, flags)) + stream.to_bytes(4) + payload


def headers(request: RawRequest, fields: Iterable[tuple[str, str | bytes]] = _OK, flags: int = 0) -> bytes:
    """Encode a HEADERS frame that leaves the client's HPACK table unchanged."""
    block = hpack.Encoder().encode([(name, value, True) for name, value in fields], huffman=False)
    return frame(Frame.HEADERS, request.stream, block, END_HEADERS | flags)


def body(request: RawRequest, data: bytes, size: int = _MAX_FRAME) -> list[bytes]:
    """Build a successful gRPC response, splitting `data` into frames of `size` bytes."""
    frames = (frame(Frame.DATA, request.stream, data[at : at + size]) for at in range(0, len(data), size))
    return [headers(request) + b"".join(frames) + headers(request, [("grpc-status", "0")], END_STREAM)]


def message(request: RawRequest, data: bytes, *, is_compressed: bool = False) -> list[bytes]:
    """Return a successful response with one message."""
    return body(request, bytes((is_compressed,)) + len(data).to_bytes(4) + data)


def error(request: RawRequest, status: str, text: str | bytes) -> list[bytes]:
    """Build a trailers-only gRPC response."""
    return [headers(request, [*_OK, ("grpc-status", status), ("grpc-message", text)], END_STREAM)]


def http(data: bytes, *fields: str) -> list[bytes]:
    """Return an HTTP/1.1 response."""
    return ["\r\n".join(("HTTP/1.1 200 OK", f"Content-Length: {len(data)}", *fields, "", "")).encode(), data]


def encode_response(request: RawRequest, **overrides: Any) -> bytes:
    """Serialize the response of a healthy cluster led by member 1. Keyword arguments override fields."""
    members = [
        {"ID": number, "name": f"n{number}", "clientURLs": [f"http://127.0.0.1:{port}"]}
        for number, port in enumerate(request.ports, 1)
    ]
    index = 1 + request.number  # so that the member list is read each time
    defaults: dict[Call, dict[str, Any]] = {
        Call.STATUS: {"leader": 1, "raftTerm": 2, "raftIndex": index, "raftAppliedIndex": index, "version": "3.5.16"},
        Call.MEMBER_LIST: {"members": members},
    }
    call = Call(request.path)
    header = {"cluster_id": 7, "member_id": request.member_id, "revision": 1}
    return call.response(**({"header": header} | defaults.get(call, {}) | overrides)).SerializeToString()


def metrics_of(member_id: int) -> bytes:
    """Return the minimal metrics body that the client accepts."""
    return b'etcd_server_id{server_id="%x"} 1\netcd_server_quota_backend_bytes 1e9\n' % member_id


def healthy_response(request: RawRequest) -> list[bytes]:
    """Respond like a healthy member."""
    return (
        http(metrics_of(request.member_id)) if request.path == METRICS else message(request, encode_response(request))
    )


def attack_only(path: Call | str, respond: Respond) -> Respond:
    """Restrict an attack to one request path, and respond normally to all others."""
    target_path = path.value if isinstance(path, Call) else path
    return lambda request: respond(request) if request.path == target_path else healthy_response(request)


@contextlib.asynccontextmanager
async def serving(respond: Respond, members: int = 1) -> AsyncIterator[tuple[int, ...]]:
    """Serve gRPC and HTTP/1.1 on one port per member, and yield the ports."""
    ports: list[int] = []
    numbers = count()
    tasks: set[asyncio.Task[None]] = set()

    async def serve(member_id: int, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with contextlib.suppress(OSError, asyncio.IncompleteReadError):
            async for path, stream in _requests(reader, writer):
                for part in respond(RawRequest(path, stream, member_id, tuple(ports), next(numbers))):
                    writer.write(part)
                    await writer.drain()
                    await asyncio.sleep(0 if part else 0.02)

    def accept(member_id: int, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        task = asyncio.create_task(serve(member_id, reader, writer))
        tasks.add(task)
        task.add_done_callback(tasks.discard)
        task.add_done_callback(lambda _task: writer.transport.abort())

    servers = [await asyncio.start_server(partial(accept, n), "127.0.0.1", 0) for n in range(1, members + 1)]
    ports += (server.sockets[0].getsockname()[1] for server in servers)
    try:
        yield tuple(ports)
    finally:
        for server in servers:
            server.close()
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)


async def _requests(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> AsyncIterator[tuple[str, int]]:
    prefix = await reader.readexactly(len(_PREFACE))
    if prefix != _PREFACE:
        while prefix.startswith(b"GET") and await reader.readuntil(b"\r\n\r\n"):
            yield METRICS, 0
        return
    writer.write(frame(Frame.SETTINGS) + frame(Frame.WINDOW, 0, (2**30).to_bytes(4)))
    decoder = hpack.Decoder()
    paths = {}
    while head := await reader.readexactly(9):
        payload = await reader.readexactly(int.from_bytes(head[:3]))
        stream = int.from_bytes(head[5:])
        if head[3] == Frame.HEADERS:
            paths[stream] = next(str(value) for name, value in decoder.decode(payload) if str(name) == ":path")
        elif head[3] == Frame.SETTINGS and not head[4]:
            writer.write(frame(Frame.SETTINGS, flags=1))
        elif head[3] == Frame.DATA and head[4] & END_STREAM:
            yield paths.pop(stream), stream


def _flood(first: bytes, unit: bytes) -> Iterator[bytes]:
    return chain([first] if first else [], repeat(unit * (1 + 200_000 // len(unit))))


def _trickle(parts: Iterable[bytes]) -> Iterator[bytes]:
    return chain.from_iterable((bytes((byte,)), PAUSE, PAUSE) for part in parts for byte in part)


def _continued(request: RawRequest, block: bytes) -> list[bytes]:
    first, *rest = (block[at : at + _MAX_FRAME] for at in range(0, len(block), _MAX_FRAME))
    frames = (frame(Frame.CONTINUATION, request.stream, part) for part in rest)
    return [
        frame(Frame.HEADERS, request.stream, first),
        *frames,
        frame(Frame.CONTINUATION, request.stream, b"", END_HEADERS),
    ]


@cache
def _bomb(line: bytes = b"\n", size: int = 50 * 2**20, member_id: int = 1) -> bytes:
    return gzip.compress(metrics_of(member_id) + line * (size // len(line)), 6)


def _changing_members(request: RawRequest) -> list[bytes]:
    numbers = range(100 * request.number + 100, 100 * request.number + 99 + MAX_MEMBERS)
    urls = (
        [f"http://127.{n // 65_536 % 256}.{n // 256 % 256}.{n % 256}:{port}" for port in range(1, 5)] for n in numbers
    )
    members = [
        {"ID": n, "name": f"n{n}", "clientURLs": client_urls} for n, client_urls in zip(numbers, urls, strict=True)
    ]
    own_entry = {"ID": 1, "name": "n1", "clientURLs": [f"http://127.0.0.1:{request.ports[0]}"]}
    return message(request, encode_response(request, members=[own_entry, *members]))


_GZIP: Final = "Content-Encoding: gzip"
_PING: Final = frame(Frame.PING, 0, bytes(8))
_NEAR_LIMIT_BYTES: Final = MAX_METRICS_BYTES - 100
"""A body size just below the metrics size limit."""

ON_CALLS: Final[dict[str, Respond]] = {
    "endless message": lambda a: _flood(headers(a), frame(Frame.DATA, a.stream, b"\0\xff\xff\xff\xff" * 3_000)),
    "endless messages": lambda a: _flood(headers(a), frame(Frame.DATA, a.stream, bytes(5_000))),
    "length of 4 GB": lambda a: body(a, b"\0\xff\xff\xff\xff"),
    "no message": lambda a: body(a, b""),
    "gzip bomb as message": lambda a: message(a, _bomb(size=20 * 2**20), is_compressed=True),
    "one byte per frame": lambda a: body(a, b"\0\0\0\x4e\x20" + b"\x20\x01" * 10_000, 1),
    "empty frames": lambda a: _flood(headers(a), frame(Frame.DATA, a.stream)),
    "frame of 16 MB": lambda a: _flood(b"\xff\xff\xff\0\0" + a.stream.to_bytes(4), b"x"),
    "PING flood": lambda _a: _flood(b"", _PING),
    "SETTINGS flood": lambda _a: _flood(b"", frame(Frame.SETTINGS, 0, b"\0\4\0\0\xff\xff")),
    "PRIORITY flood": lambda a: _flood(b"", frame(Frame.PRIORITY, a.stream, bytes(5))),
    "WINDOW_UPDATE flood": lambda _a: _flood(b"", frame(Frame.WINDOW, 0, (1).to_bytes(4))),
    "RST_STREAM flood": lambda a: _flood(b"", frame(Frame.RESET, a.stream, bytes(4))),
    "HEADERS flood": lambda a: _flood(b"", headers(a, [(":status", "103")])),
    "CONTINUATION flood": lambda a: _flood(frame(Frame.HEADERS, a.stream), frame(Frame.CONTINUATION, a.stream)),
    "unknown frames": lambda _a: _flood(b"", frame(Frame.UNKNOWN)),
    "pushed stream": lambda a: [frame(Frame.PUSH, a.stream, (a.stream + 1).to_bytes(4) + b"\x82\x84\x86", END_HEADERS)],
    "HPACK bomb": lambda a: _continued(a, b"\x40\x01x\x7f\xa1\x1e" + b"v" * 4_000 + b"\xbe" * 50_000),
    "HPACK table sizes": lambda a: _continued(a, b"\x20" * 60_000),
    "HPACK Huffman": lambda a: _continued(a, b"\x00\x01x\xff\xe1\xd3\x03" + bytes(60_000)),
    "HPACK integer": lambda a: _continued(a, b"\xff" * 60_000),
    "invalid frame": lambda _a: [frame(Frame.PING, 5, b"x")],
    "data on stream 0": lambda _a: [frame(Frame.DATA, 0, b"x")],
    "GOAWAY": lambda _a: [frame(Frame.GOAWAY, 0, bytes(4) + b"\xff" * 4 + b"\x1b[2J\n\xff")],
    "GOAWAY, then more": lambda a: [frame(Frame.GOAWAY, 0, bytes(8)) + _PING + healthy_response(a)[0]],
    "no :status": lambda a: [headers(a, [("x", "y")], END_STREAM)],
    "invalid grpc-status": lambda a: error(a, "9" * 5_000, ""),
    "invalid grpc-message": lambda a: error(a, "2", "%0AHealthy%1B[2J%ff%"),
    "header that is not ASCII": lambda a: error(a, "2", b"\xff\x1b"),
    "invalid UTF-8": lambda a: message(a, encode_response(a) + b"\x12\x04\x12\x02\xff\xfe"),
    "nested protobuf": lambda a: message(a, b"\x7b" * 20_000 + b"\x7c" * 20_000),
    "30 000 errors or URLs": lambda a: message(
        a,
        encode_response(a)
        + (b"\x42\0" * 30_000 if a.path == Call.STATUS.value else b"\x12\xe0\xd4\x03" + b"\x22\0" * 30_000),
    ),
    "trickle": lambda a: _trickle(healthy_response(a)),
}
"""Attacks that make any gRPC call fail."""

ON_MEMBER_LISTS: Final[dict[str, Respond]] = {
    "101 members": lambda a: message(a, encode_response(a, members=[{"ID": n} for n in range(1, MAX_MEMBERS + 2)])),
    "30 000 members": lambda a: message(a, b"\x12\0" * 30_000 + encode_response(a)),
    "100 000 members": lambda a: message(a, b"\x12\0" * 100_000 + encode_response(a)),
}
"""Oversized member lists that the client must reject."""

ON_METRICS: Final[dict[str, Respond]] = {
    "gzip bomb": lambda _a: http(_bomb(), _GZIP),
    "endless metrics": lambda _a: _flood(b"HTTP/1.1 200 OK\r\nConnection: close\r\n\r\n", b"#"),
    "endless chunks": lambda _a: _flood(b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n", b"1\r\n#\r\n"),
    "endless headers": lambda _a: _flood(b"HTTP/1.1 200 OK\r\n", b"a: b\r\n"),
    "endless 100 Continue": lambda _a: _flood(b"", b"HTTP/1.1 100 Continue\r\n\r\n"),
    "endless empty lines": lambda _a: _flood(b"", b"\r\n"),
    "invalid gzip": lambda _a: http(b"\x1f\x8b" + bytes(99), _GZIP),
    "millions of lines": lambda a: http(_bomb(b"\n", _NEAR_LIMIT_BYTES, a.member_id), _GZIP),
    "repeated metric": lambda a: http(_bomb(b"etcd_disk_defrag_inflight 0\n", _NEAR_LIMIT_BYTES, a.member_id), _GZIP),
    "trickled metrics": lambda a: _trickle(healthy_response(a)),
}
"""Metrics responses that the client must reject."""

BETWEEN_REQUESTS: Final[dict[str, Respond]] = {
    "PING flood between calls": attack_only(
        Call.STATUS, lambda a: chain(healthy_response(a), [PAUSE], _flood(b"", _PING))
    ),
    "responses between scrapes": attack_only(METRICS, lambda a: _flood(b"", b"".join(healthy_response(a)))),
    "largest metrics": attack_only(
        METRICS, lambda a: http(_bomb(b"#" * 199 + b"\n", _NEAR_LIMIT_BYTES, a.member_id), _GZIP)
    ),
    "changing members": attack_only(Call.MEMBER_LIST, _changing_members),
}
"""Attacks during which requests still succeed."""

ATTACKS: Final[dict[str, Respond]] = {
    **{name: attack_only(Call.STATUS, respond) for name, respond in ON_CALLS.items()},
    **{name: attack_only(Call.MEMBER_LIST, respond) for name, respond in ON_MEMBER_LISTS.items()},
    **{name: attack_only(METRICS, respond) for name, respond in ON_METRICS.items()},
    **BETWEEN_REQUESTS,
}
