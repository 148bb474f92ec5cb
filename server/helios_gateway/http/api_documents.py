"""Routes for the API specifications: `/openapi.json` for HTTP and `/asyncapi.json` for the WebSocket."""

from collections.abc import Callable
from functools import cache
from typing import Any, Final

from aiohttp import hdrs, web

from helios_gateway.admission import http_protocol
from helios_gateway.http.asyncapi import (
    asyncapi_document,
    server_object,
)
from helios_gateway.http.openapi import ASYNCAPI_PATH, OPENAPI_PATH, openapi_document

VERSION: Final = "1.0.0"
"""API version, independent of the application version. A new major version requires client changes."""


def add_document_routes(router: web.UrlDispatcher, *, is_simulated: bool) -> None:
    """Add `/openapi.json` and `/asyncapi.json`. They need no token, because nothing in them is confidential.

    Args:
        router: The router to add the routes to.
        is_simulated: Whether the cluster is simulated. If True, both documents set `x-simulated` in their `info`
            section.
    """

    async def openapi(request: web.Request) -> web.StreamResponse:
        """Serve the OpenAPI document, filtered to this cluster's routes. Real clusters have no `/admin` routes."""
        prefix = request.rel_url.path_safe.removesuffix(OPENAPI_PATH)
        served = {resource.canonical for resource in request.app.router.resources()}
        document = _document(openapi_document, is_simulated=is_simulated)
        paths = {path: methods for path, methods in document["paths"].items() if prefix + path in served}
        servers = [{"url": _prefix(request, OPENAPI_PATH) or "/"}]
        return http_protocol.json({**document, "servers": servers, "paths": paths})

    async def asyncapi(request: web.Request) -> web.StreamResponse:
        # Behind a proxy, the gateway does not know its own name, nor whether clients use TLS.
        is_secure = request.secure or request.headers.get(hdrs.X_FORWARDED_PROTO) == "https"
        servers = server_object(request.host, is_secure, _prefix(request, ASYNCAPI_PATH))
        return http_protocol.json({**_document(asyncapi_document, is_simulated=is_simulated), "servers": servers})

    router.add_get(OPENAPI_PATH, openapi, allow_head=False)
    router.add_get(ASYNCAPI_PATH, asyncapi, allow_head=False)


def _prefix(request: web.Request, path: str) -> str:
    """Return the cluster prefix that precedes `path` in the request URL, or "" if there is none."""
    return request.rel_url.raw_path.removesuffix(path)


@cache
def _document(build: Callable[[str], dict[str, Any]], *, is_simulated: bool) -> dict[str, Any]:
    document = build(VERSION)
    if is_simulated:
        document["info"]["x-simulated"] = True
    return document
