"""Routes for the static web page at `/`, for users without the desktop app. The page has no build step."""

from collections.abc import Mapping
from importlib.resources import files
from typing import Final

from aiohttp import hdrs, web
from aiohttp.typedefs import Handler

from helios_gateway.admission import http_protocol
from helios_gateway.admission.access import AccessPolicy
from helios_gateway.backend import ClusterBackend
from helios_protocol.endpoints import CLUSTERS_PATH

_SCRIPTS: Final = ("page", "session", "feed", "list", "cluster", "dom")
PAGE_FILES: Final = {
    "/": ("page/index.html", "text/html"),
    "/page/page.css": ("page/page.css", "text/css"),
    **{f"/page/{name}.js": (f"page/{name}.js", "text/javascript") for name in _SCRIPTS},
    "/page/icon.svg": ("page/icon.svg", "image/svg+xml"),
}
_HEADERS: Final = {
    # Forbid third-party resources and inline scripts or styles.
    "Content-Security-Policy": (
        "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; "
        "base-uri 'none'; form-action 'none'; frame-ancestors 'none'"
    ),
    "Referrer-Policy": "no-referrer",
    "X-Content-Type-Options": "nosniff",
    hdrs.CACHE_CONTROL: "no-cache",
}


def add_page_routes(router: web.UrlDispatcher) -> None:
    """Add the routes of the public web page."""
    resources = files("helios_gateway")
    for path, (name, content_type) in PAGE_FILES.items():
        router.add_get(path, _file_handler(resources.joinpath(name).read_bytes(), content_type))


def add_cluster_list(
    router: web.UrlDispatcher,
    access: AccessPolicy,
    clusters: Mapping[str, ClusterBackend],
    paths: Mapping[str, str],
    prefix: str,
) -> None:
    """Add the route under `prefix` that lists the clusters' health and URL prefixes. It requires monitoring access."""

    async def list_clusters(request: web.Request) -> web.StreamResponse:
        access.authorize(request, access.can_monitor)
        http_protocol.require_method(request, "GET")
        entries = [
            {
                "name": name or "Demo",
                "path": paths[name],
                "health": cluster.extensions.health(),
                "alerts": cluster.extensions.alerts(),
                "is_partial": cluster.extensions.is_partial(),
            }
            for name, cluster in clusters.items()
        ]
        return http_protocol.json({"clusters": entries})

    router.add_route("*", prefix + CLUSTERS_PATH, list_clusters)


def _file_handler(body: bytes, content_type: str) -> Handler:
    async def handle(_request: web.Request) -> web.StreamResponse:
        return web.Response(body=body, content_type=content_type, charset="utf-8", headers=_HEADERS)

    return handle
