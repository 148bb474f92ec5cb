"""Fault injection route for simulated clusters. Not imported when serving a real cluster."""

import re
from typing import Any, Final

import msgspec
from aiohttp import web

from helios_gateway.admission import http_protocol
from helios_gateway.admission.access import AccessPolicy
from helios_gateway.http.rest import FAULTS_PATH, read_body
from helios_gateway.simulation.engine.faults import Fault, FaultError
from helios_gateway.simulation.simulated_cluster import SimulatedCluster
from helios_protocol.json_codec import DECODE_ERRORS

_decode_fault = msgspec.json.Decoder(Fault).decode
_MAX_ERROR_LENGTH: Final = 200
_ERROR_PATH: Final = re.compile(r" - at `\$\.?([^`]*)`\Z")
_MISSING_FIELD: Final = re.compile(r"missing required field `([^`]+)`")
_UNKNOWN_FIELD: Final = re.compile(r"contains unknown field `([^`]+)`")


def add_fault_route(router: web.UrlDispatcher, cluster: SimulatedCluster, access: AccessPolicy, body_s: float) -> None:
    """Add the fault injection route, which is restricted to local admins.

    `body_s` is the request body timeout. Errors have the form `{"ok":false,"field":…,"error":…}`.
    """

    async def apply(request: web.Request) -> web.StreamResponse:
        access.require_admin(request)
        if not access.is_local(request):
            return http_protocol.text(403, "Forbidden")
        http_protocol.require_method(request, "POST")
        raw = await read_body(request, body_s)
        try:
            fault: Any = _decode_fault(raw)
        except DECODE_ERRORS as error:
            return _fault_error(*_field_and_reason(str(error)))
        try:
            await cluster.apply(fault)
        except FaultError as error:
            return _fault_error(error.field, error.reason)
        return http_protocol.json({"ok": True})

    router.add_route("*", FAULTS_PATH, apply)


def _fault_error(field: str, reason: str) -> web.Response:
    # Truncate the reason, because it may quote the request.
    text = reason if len(reason) <= _MAX_ERROR_LENGTH else reason[: _MAX_ERROR_LENGTH - 1] + "…"
    return http_protocol.json({"ok": False, "field": field, "error": text}, status=400)


def _field_and_reason(text: str) -> tuple[str, str]:
    """Split a msgspec error message into the invalid field ("" for the whole body) and the reason."""
    missing = _MISSING_FIELD.search(text)
    if missing is not None:
        return missing[1], "a required field is missing"
    unknown = _UNKNOWN_FIELD.search(text)
    if unknown is not None:
        # If unknown fields were ignored, a misspelled "oneway" would cut both directions and still report success.
        return unknown[1], "unknown field for this fault"
    path = _ERROR_PATH.search(text)
    if path is None or not path[1]:
        return "", f"invalid fault: {text}"
    # "nodes[...]" means the field `nodes`.
    return path[1].partition("[")[0], text[: path.start()]
