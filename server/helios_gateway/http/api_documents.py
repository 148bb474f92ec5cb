"""The routes of the API documents: `/openapi.json` for HTTP, and `/asyncapi.json` for the WebSocket."""

from collections.abc import Mapping
from functools import cached_property
from typing import Any, Final

from aiohttp import hdrs, web

from helios_gateway.admission import http_protocol
from helios_gateway.http.asyncapi import (
    asyncapi_document,
    server_object,
)
from helios_gateway.http.openapi import ASYNCAPI_PATH, OPENAPI_PATH, openapi_document

VERSION: Final = "1.0.0"
"""Version of the API, not of the program. A new major version requires changes in clients."""


class ApiDocuments:
    """The routes `/openapi.json` and `/asyncapi.json`. They need no token, because nothing in them is confidential.

    Args:
        is_simulated: Whether to add `x-simulated`, which says that the cluster is a simulation.
    """

    def __init__(self, *, is_simulated: bool) -> None:
        self._extensions = {"x-simulated": True} if is_simulated else {}

    def add_to(self, router: web.UrlDispatcher) -> None:
        """Register the routes."""
        router.add_get(OPENAPI_PATH, self._openapi, allow_head=False)
        router.add_get(ASYNCAPI_PATH, self._asyncapi, allow_head=False)

    async def _openapi(self, request: web.Request) -> web.StreamResponse:
        """Send the document with the paths that this cluster has: a real one has none below `/admin`."""
        prefix = request.rel_url.path_safe.removesuffix(OPENAPI_PATH)
        served = {resource.canonical for resource in request.app.router.resources()}
        document = self._openapi_document
        paths = {path: methods for path, methods in document["paths"].items() if prefix + path in served}
        servers = [{"url": _prefix(request, OPENAPI_PATH) or "/"}]
        return http_protocol.json({**document, "servers": servers, "paths": paths})

    @cached_property
    def _openapi_document(self) -> dict[str, Any]:
        return _with_extensions(openapi_document(VERSION), self._extensions)

    async def _asyncapi(self, request: web.Request) -> web.StreamResponse:
        # Behind a proxy, the gateway does not know its own name, nor whether clients use TLS.
        is_secure = request.secure or request.headers.get(hdrs.X_FORWARDED_PROTO) == "https"
        servers = server_object(request.host, is_secure, _prefix(request, ASYNCAPI_PATH))
        return http_protocol.json({**self._asyncapi_document, "servers": servers})

    @cached_property
    def _asyncapi_document(self) -> dict[str, Any]:
        return _with_extensions(asyncapi_document(VERSION), self._extensions)


def _prefix(request: web.Request, path: str) -> str:
    """Return what comes before `path` in the URL: the path of one of several clusters, or nothing."""
    return request.rel_url.raw_path.removesuffix(path)


def _with_extensions(document: dict[str, Any], extensions: Mapping[str, Any]) -> dict[str, Any]:
    return {**document, "info": {**document["info"], **extensions}}
