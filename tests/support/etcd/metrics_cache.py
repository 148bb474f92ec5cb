"""A caching proxy for etcd metrics, so that hundreds of monitors cause no more load than a few."""

import asyncio
import ssl
import time
from collections.abc import AsyncIterator, Iterable
from contextlib import AsyncExitStack, asynccontextmanager
from typing import Final

from aiohttp import ClientError, ClientSession, TCPConnector, hdrs, web

from tests.support.etcd.cluster import Certificates, EtcdMember, free_port

_MAX_AGE_S: Final = 0.2
"""Cache lifetime. Shorter than the jitter that a monitor tolerates when counting link heartbeats."""


class _Cache:
    def __init__(self, member: EtcdMember, http: ClientSession) -> None:
        self._member = member
        self._http = http
        self._body = b""
        self._expires_s = 0.0
        self._reading = asyncio.Lock()

    async def respond(self, _request: web.BaseRequest) -> web.Response:
        async with self._reading:
            if (now_s := time.monotonic()) > self._expires_s:
                try:
                    async with self._http.get(f"{self._member.url}/metrics") as response:
                        self._body = await response.read()
                        self._expires_s = now_s + _MAX_AGE_S
                except ClientError:
                    return web.Response(status=502)
        return web.Response(body=self._body, headers={hdrs.CONTENT_ENCODING: "gzip"})


@asynccontextmanager
async def cached_metrics(members: Iterable[EtcdMember], files: Certificates) -> AsyncIterator[int]:
    """Serve cached metrics with TLS and gzip, like etcd, and yield the port.

    All members share the port, so each needs a distinct `host`.
    """
    client = ssl.create_default_context(cafile=files.ca)
    client.load_cert_chain(files.client, files.client_key)
    server = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
    server.load_cert_chain(files.server, files.server_key)
    port = free_port()
    headers = {hdrs.ACCEPT_ENCODING: "gzip"}
    async with (
        ClientSession(connector=TCPConnector(ssl=client), headers=headers, auto_decompress=False) as http,
        AsyncExitStack() as stack,
    ):
        for member in members:
            runner = web.ServerRunner(web.Server(_Cache(member, http).respond, access_log=None), shutdown_timeout=1)
            await runner.setup()
            stack.push_async_callback(runner.cleanup)
            await web.TCPSite(runner, member.host, port, ssl_context=server).start()
        yield port
