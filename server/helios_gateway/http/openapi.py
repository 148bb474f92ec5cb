"""Generate the OpenAPI 3.1 document for the HTTP API from its request and response types.

Responses that our own client never reads have no type in `helios_protocol`, so they are declared here.
"""

import re
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from http import HTTPStatus
from typing import Any, Final, Literal

import msgspec
from msgspec import Struct

from helios_gateway.http.health import HEALTH_PATH, METRICS_PATH, READY_PATH
from helios_gateway.http.rest import FAULTS_PATH, LOGOUT_PATHS, REVOKE_PATH, RevokeRequest
from helios_protocol.endpoints import (
    CLUSTERS_PATH,
    LOGIN_PATHS,
    RECORDING_PATH,
    REFRESH_PATH,
    SOCKET_PATH,
    LoginRequest,
    LoginResponse,
    RefreshRequest,
    RestCall,
)
from helios_protocol.messages import (
    HealthSummary,
    MetricsTable,
    PeerLatency,
    SnapshotStatistics,
    Stats,
    StatusIndices,
    StatusLeader,
    StatusNode,
    StatusPeer,
    UptimeHistory,
    UptimeStatistics,
)

Schema = dict[str, Any]
_REFERENCE: Final = "#/components/schemas/{name}"
_INTERNAL_REFERENCE: Final = re.compile(r" ?\(wire\.md[^)]*\)|; wire\.md[^)]*")
_NULL: Final[Schema] = {"type": "null"}
OPENAPI_PATH: Final = "/openapi.json"
ASYNCAPI_PATH: Final = "/asyncapi.json"
_NODE_PARAMETER: Final = {"node": "The node to query. Defaults to this port's node."}
_TOKEN_ERRORS: Final = {401: "The token is missing or invalid", 403: "The role does not allow this"}
_BODY_ERRORS: Final = {
    400: "The body is invalid",
    408: "The body did not arrive in time",
    413: "The body is too large",
    415: "The body is compressed",
}
_GET_ERRORS: Final = {**_TOKEN_ERRORS, 404: "Node not found", 503: "The node is stopped"}
_RATE_LIMITED: Final = {429: "Rate limit exceeded: wait as long as Retry-After says"}
_LOGIN_ERRORS: Final = {
    **_BODY_ERRORS,
    **_RATE_LIMITED,
    401: "Wrong username or password",
    503: "Too many concurrent logins",
}
_DESCRIPTION: Final = """\
Log in, then open the WebSocket at /ws/cluster, whose messages /asyncapi.json describes. Errors are plain text, but
JSON for a login. 429 responses have a Retry-After header, in seconds. Every request can also get 403 if its Host or
Origin is not allowed, and 405 for another method."""


def components_of(kinds: Iterable[Any]) -> dict[str, Schema]:
    """Return the schemas for the given types and all nested types, keyed by name."""
    _, components = msgspec.json.schema_components(tuple(kinds), ref_template=_REFERENCE)
    return {name: _schema_as_sent(schema) for name, schema in components.items()}


def schema_of(kind: Any) -> Schema:
    """Return the JSON Schema of a Python type, with a `$ref` in place of each struct.

    To get the referenced schemas, pass the same type to `components_of`.
    """
    (schema,), _ = msgspec.json.schema_components((kind,), ref_template=_REFERENCE)
    return schema


def reference(name: str) -> Schema:
    """Return a `$ref` object that points to the component schema `name`."""
    return {"$ref": _REFERENCE.format(name=name)}


def _schema_as_sent(schema: Schema) -> Schema:
    properties = {
        name: _without_null(property_schema) for name, property_schema in schema.get("properties", {}).items()
    }
    described = {"description": _public_description(schema["description"])} if "description" in schema else {}
    return {**schema, **described, "properties": properties} if properties else {**schema, **described}


def _without_null(schema: Schema) -> Schema:
    """Remove null from the allowed types of a property that defaults to None.

    Protocol types use None for "unknown". Such a field is omitted from the JSON, so it never appears as null.
    """
    if schema.get("default", "") is not None:
        # WORKAROUND(msgspec 0.23): the default is left as a tuple, which validators do not accept as an array.
        # Remove this when msgspec returns a list.
        return {**schema, "default": []} if schema.get("default") == () else schema
    kinds = [kind for kind in schema["anyOf"] if kind != _NULL]
    return kinds[0] if len(kinds) == 1 else {"anyOf": kinds}


def _public_description(docstring: str) -> str:
    """Strip the Attributes section and internal doc references from a docstring, for use as an API description."""
    return " ".join(_INTERNAL_REFERENCE.sub("", docstring.partition("Attributes:")[0]).split())


class OkResponse(Struct, frozen=True):
    """Response to a successful request."""

    ok: bool


class RevokeResponse(Struct, frozen=True):
    """Response to a successful revocation. `logins` is the number of revoked sessions."""

    ok: bool
    logins: int


class LoginErrorResponse(Struct, frozen=True):
    """Response to a failed login. `error` gives the reason."""

    error: str


class FaultErrorResponse(Struct, frozen=True):
    """Response to a rejected fault. `field` is the invalid field ("" for the whole body); `error` gives the reason."""

    ok: bool
    field: str
    error: str


class NamedCluster(Struct, frozen=True):
    """A served cluster. `path` is its URL prefix for the paths in this document.

    `health` is "unknown" if the gateway has no current data, or does not assess the cluster's health. If
    `is_partial`, it is unknown only because some nodes are not monitored. `alerts` names each kind of open alert.
    """

    name: str
    path: str
    health: Literal["healthy", "degraded", "critical", "unknown"]
    alerts: list[str]
    is_partial: bool


class ClusterNames(Struct, frozen=True):
    """The list of clusters served by the gateway."""

    clusters: tuple[NamedCluster, ...]


class NodeStatus(Struct, frozen=True):
    """One node's view of the cluster, in the Go gateway's nested format. `uptime` is a Go duration."""

    node: StatusNode
    leader: StatusLeader
    indices: StatusIndices
    peers: tuple[StatusPeer, ...]
    uptime: str
    uptime_stats: UptimeStatistics
    snapshot: SnapshotStatistics
    custom_metrics: MetricsTable


class LatencyReport(Struct, frozen=True):
    """The node's RPC latency, aggregated and per peer.

    Attributes:
        aggregated: The statistics over all peers.
        peers: The per-peer latency, keyed by node ID.
    """

    aggregated: Stats
    health_summary: HealthSummary
    peers: dict[str, PeerLatency]


@dataclass(frozen=True, slots=True)
class Operation:
    """Description of an HTTP API operation.

    Attributes:
        paths: The paths at which the operation is available.
        method: The HTTP method, in lower case.
        summary: A one-line description.
        response: The type of a successful response. Use `str` for plain text, or None to leave the body out of the
            document.
        body: The type of the request's JSON body, or None if there is none.
        security: The names of the accepted security schemes, or () for a public operation. Include "" to mark
            authentication as optional.
        query: The description of each query parameter, by name.
        errors: The description of each error, by HTTP status.
        error_types: The type of an error's JSON body, by HTTP status. Other errors are plain text.
        status: The HTTP status of a successful response.
    """

    paths: tuple[str, ...]
    method: str
    summary: str
    response: Any = str
    body: Any = None
    security: tuple[str, ...] = ("bearer",)
    query: Mapping[str, str] = field(default_factory=dict)
    errors: Mapping[int, str] = field(default_factory=dict)
    error_types: Mapping[int, Any] = field(default_factory=dict)
    status: int = 200


def _get(call: RestCall, summary: str, response: Any) -> Operation:
    return Operation((call.value,), "get", summary, response, query=_NODE_PARAMETER, errors=_GET_ERRORS)


OPERATIONS: Final = (
    Operation(
        paths=LOGIN_PATHS,
        method="post",
        summary="Log in with a username and password",
        response=LoginResponse,
        body=LoginRequest,
        security=(),
        errors=_LOGIN_ERRORS,
        error_types=dict.fromkeys(_LOGIN_ERRORS, LoginErrorResponse),
    ),
    Operation(
        paths=(REFRESH_PATH,),
        method="post",
        summary="Exchange a refresh token, which can be used once, for new tokens",
        response=LoginResponse,
        body=RefreshRequest,
        security=(),
        errors={**_BODY_ERRORS, 401: "The refresh token is unknown, used or expired"},
    ),
    Operation(
        LOGOUT_PATHS,
        "post",
        "Log out with the access or refresh token: revoke this login, and close its sockets within a second",
        OkResponse,
        errors={401: _TOKEN_ERRORS[401]},
    ),
    Operation(
        paths=(REVOKE_PATH,),
        method="post",
        summary="Revoke all logins of one user or of all users; requires the admin role",
        response=RevokeResponse,
        body=RevokeRequest,
        errors={**_TOKEN_ERRORS, **_BODY_ERRORS},
    ),
    Operation(
        (SOCKET_PATH,),
        "get",
        "Open the WebSocket that /asyncapi.json describes",
        None,
        security=("bearer", "query"),
        query={**_NODE_PARAMETER, "since": "BOOT:SEQ of the last message received, to get the missed messages first."},
        errors={
            **_TOKEN_ERRORS,
            **_RATE_LIMITED,
            400: "The request is not a WebSocket handshake, or `since` is not BOOT:SEQ",
            404: _GET_ERRORS[404],
            503: "All sockets are in use, or the server is stopping",
        },
        status=101,
    ),
    Operation((CLUSTERS_PATH,), "get", "List the clusters, with paths and health", ClusterNames, errors=_TOKEN_ERRORS),
    Operation(
        (RECORDING_PATH,),
        "get",
        "Download a time range of a real cluster's recording as a .helios file",
        None,
        query={"since": "Start, in nanoseconds since the epoch.", "until": "End, at most an hour later."},
        errors={
            **_TOKEN_ERRORS,
            204: "Nothing was recorded in this period",
            400: "The time range is missing or invalid",
            500: "The recording cannot be read",
            503: "The request queue is full or timed out: retry after Retry-After",
        },
    ),
    _get(RestCall.STATUS, "The node's view of the cluster", NodeStatus),
    _get(RestCall.LATENCY, "Latency of the RPCs that the node sends", LatencyReport),
    _get(RestCall.UPTIME, "The node's uptime statistics", UptimeStatistics),
    _get(RestCall.UPTIME_HISTORY, "The last 100 starts, stops and leadership changes", UptimeHistory),
    _get(RestCall.SNAPSHOT, "The node's latest snapshot", SnapshotStatistics),
    _get(RestCall.METRICS, "The custom metrics", MetricsTable),
    Operation((HEALTH_PATH,), "get", "Liveness probe", security=()),
    Operation(
        (READY_PATH,),
        "get",
        "Readiness probe",
        security=(),
        errors={
            503: "The server is stopping, or monitoring, recording or alert delivery has failed; one line per problem"
        },
    ),
    Operation(
        (METRICS_PATH,),
        "get",
        "Prometheus metrics; accepts the static metrics token. If none is configured, local clients need no token",
        security=("bearer", "metrics", ""),
        errors=_TOKEN_ERRORS,
    ),
    Operation((OPENAPI_PATH,), "get", "This document", dict[str, Any], security=()),
    Operation((ASYNCAPI_PATH,), "get", "The AsyncAPI document of the WebSocket", dict[str, Any], security=()),
)
"""HTTP API operations, in the order a client would use them."""


def _fault_operation() -> Operation:
    from helios_gateway.simulation.engine.faults import Fault  # noqa: PLC0415 - a real node needs no simulation

    summary = "Inject a fault into the simulated cluster; only from this machine"
    errors = {**_TOKEN_ERRORS, **_BODY_ERRORS}
    error_types = {400: FaultErrorResponse}
    return Operation(
        paths=(FAULTS_PATH,),
        method="post",
        summary=summary,
        response=OkResponse,
        body=Fault,
        errors=errors,
        error_types=error_types,
    )


def openapi_document(version: str) -> dict[str, Any]:
    """Return the OpenAPI 3.1 document of the HTTP API, with `version` as `info.version` and "/" as the server."""
    operations = (*OPERATIONS, _fault_operation())
    return {
        "openapi": "3.1.0",
        "info": {"title": "helios-gateway", "version": version, "description": _DESCRIPTION},
        "servers": [{"url": "/"}],
        "paths": {
            path: {operation.method: _operation_object(path, operation)}
            for operation in operations
            for path in operation.paths
        },
        "components": {
            "schemas": components_of(_types(operations)),
            "securitySchemes": {
                "bearer": {"type": "http", "scheme": "bearer", "bearerFormat": "JWT"},
                "metrics": {"type": "http", "scheme": "bearer", "description": "The token in `metrics_token_file`."},
                "query": {
                    "type": "apiKey",
                    "in": "query",
                    "name": "token",
                    "description": "Only for the WebSocket, because browsers cannot set the header there.",
                },
            },
        },
    }


def _types(operations: Iterable[Operation]) -> Iterable[Any]:
    for operation in operations:
        yield from filter(None, (operation.response, *operation.error_types.values(), operation.body))


def _operation_object(path: str, operation: Operation) -> dict[str, Any]:
    parameters = [
        {"name": name, "in": "query", "description": meaning, "schema": {"type": "string"}}
        for name, meaning in operation.query.items()
    ]
    responses = {str(operation.status): _success_response(operation)}
    responses |= {str(code): _error_response(operation, code) for code in sorted(operation.errors)}

    result: dict[str, Any] = {
        "operationId": f"{operation.method}{path.replace('/', '_').replace('.', '_')}",
        "summary": operation.summary,
        "security": [{scheme: []} if scheme else {} for scheme in operation.security],
        "parameters": parameters,
        "responses": responses,
    }
    if operation.body is not None:
        result["requestBody"] = {"required": True, "content": _content(operation.body)}
    return result


def _success_response(operation: Operation) -> dict[str, Any]:
    response: dict[str, Any] = {"description": HTTPStatus(operation.status).phrase}
    return response if operation.response is None else {**response, "content": _content(operation.response)}


def _error_response(operation: Operation, code: int) -> dict[str, Any]:
    content = _content(operation.error_types.get(code, str))
    response: dict[str, Any] = {"description": operation.errors[code], "content": content}
    if code == HTTPStatus.TOO_MANY_REQUESTS:
        response["headers"] = {"Retry-After": {"description": "In seconds.", "schema": {"type": "integer"}}}
    return response


def _content(kind: Any) -> dict[str, Any]:
    return {"text/plain" if kind is str else "application/json": {"schema": schema_of(kind)}}
