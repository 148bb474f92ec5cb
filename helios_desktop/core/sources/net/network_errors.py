"""Convert aiohttp, ssl and OS exceptions to `Failure` objects."""

import errno
import socket
import ssl
from dataclasses import replace
from typing import Final

import aiohttp

from helios_desktop.core.model.observation import Cause, Diagnosis
from helios_desktop.core.sources.net.address import Address
from helios_desktop.core.sources.net.failures import Failure, detail_of
from helios_desktop.core.sources.net.proxies import Proxy, proxy_suffix
from helios_desktop.core.sources.net.tls import TrustError
from helios_desktop.core.system.certificates import VerifyFailure, verify_failure
from helios_system.compat import os_error_message

CONNECT_ERRORS: Final = (OSError, UnicodeError, TrustError)
"""Exceptions that connecting may raise. SSL errors and timeouts are subclasses of `OSError`."""
NO_TLS: Final = Diagnosis.PORT_WITHOUT_TLS, "the port does not use TLS"
_CLOSED: Final = "closed without a response"
_PLAIN_TEXT_ERRORS: Final = frozenset({"WRONG_VERSION_NUMBER", "RECORD_LAYER_FAILURE", "PACKET_LENGTH_TOO_LONG"})
"""OpenSSL error reasons that indicate a plaintext reply to a TLS handshake."""


def failure_of_request(error: BaseException, address: Address, proxy: Proxy | None) -> Failure:
    """Convert an HTTP request exception to a `Failure`.

    If a proxy was unreachable or refused the request, the failure is attributed to the proxy. Other failures are
    attributed to the server, and their detail mentions any proxy that was used.

    Args:
        error: An aiohttp, ssl or OS error. Other exceptions are re-raised.
        address: The target server.
        proxy: The proxy used, or None for a direct connection.
    """
    if proxy is None:
        return failure_of_error(error, address)
    if isinstance(error, aiohttp.ClientHttpProxyError):
        return proxy.refusal(error.status)
    if isinstance(error, aiohttp.ClientConnectorError) and error.host == proxy.url.raw_host:
        proxy_address = Address("http", error.host, error.port or 80)
        return proxy.failure(failure_of_error(error, proxy_address).detail)

    failure = failure_of_error(error, address)
    return replace(failure, detail=failure.detail + proxy_suffix(proxy))


def failure_of_error(error: BaseException, address: Address) -> Failure:
    """Convert an aiohttp, ssl or OS error from connecting to `address` to a `Failure`.

    Other exceptions are re-raised.
    """
    error = ssl_error_in(error) or error
    diagnosis = Diagnosis.NONE
    match error:
        case ssl.SSLError() | TrustError() if not isinstance(error, ssl.SSLEOFError):
            cause = Cause.TLS
            diagnosis, text = _tls_problem(error)
        case aiohttp.ClientConnectorDNSError():
            cause = Cause.UNKNOWN_HOST
            text = error.strerror or "unknown host"
        case aiohttp.WSServerHandshakeError():
            cause = Cause.NOT_HELIOS
            text = f"{error.status}, {error.message}"
        case aiohttp.ClientResponseError():
            # Unparsable response. Avoid aiohttp's message, which quotes the response.
            cause = Cause.NOT_HELIOS
            text = "the response is not HTTP"
        case aiohttp.InvalidURL() | UnicodeError():
            # A label of more than 63 characters fails only when the resolver encodes it.
            cause = Cause.UNKNOWN_HOST
            text = "not a valid host"
        case TimeoutError():
            cause = Cause.TIMEOUT
            text = "no response in time"
        case aiohttp.ClientConnectorError():
            cause, text = _cause_of_os_error(error.os_error)
        case aiohttp.ServerDisconnectedError() | aiohttp.ClientPayloadError():
            cause = Cause.UNREACHABLE
            text = _CLOSED
            if not address.is_encrypted:
                diagnosis = Diagnosis.PORT_MAY_REQUIRE_TLS
                text = f"{_CLOSED}; the port may require https"
        case OSError():
            cause, text = _cause_of_os_error(error)
        case aiohttp.ClientError():
            cause = Cause.UNREACHABLE
            text = type(error).__name__
        case _:
            raise error

    diagnosis = diagnosis or _tunnel_diagnosis(cause, address)
    return Failure(cause, detail_of(f"{address.host_and_port}: {text}"), diagnosis=diagnosis)


def _tunnel_diagnosis(cause: Cause, address: Address) -> Diagnosis:
    """Return a diagnosis that points to a local tunnel if one could have caused the failure, or `NONE` otherwise.

    A tunnel such as `ssh -L` fails in two ways. If it has exited, connections are refused. If its remote end is down,
    connections are accepted and then closed.
    """
    may_be_tunnel = cause in {Cause.REFUSED, Cause.UNREACHABLE} and address.is_loopback and not address.is_socket
    return Diagnosis.LOCAL_PORT if may_be_tunnel else Diagnosis.NONE


def ssl_error_in(error: BaseException | None) -> ssl.SSLError | None:
    """Return the innermost `SSLError` in the exception chain, or None if there is none.

    Also returns None for an `SSLEOFError`, because a closed connection is not a TLS failure.
    """
    innermost = None
    while error is not None:
        if isinstance(error, ssl.SSLError):
            innermost = error
        error = error.__cause__
    # A closed connection is not a TLS failure, even without a clean shutdown.
    return None if isinstance(innermost, ssl.SSLEOFError) else innermost


def _cause_of_os_error(error: OSError) -> tuple[Cause, str]:
    if isinstance(error, ssl.SSLEOFError):
        return Cause.UNREACHABLE, _CLOSED
    if isinstance(error, socket.gaierror):
        return Cause.UNKNOWN_HOST, error.strerror or "unknown host"

    text = os_error_message(error) or str(error) or _CLOSED
    if isinstance(error, ConnectionRefusedError) or error.errno == errno.ECONNREFUSED:
        return Cause.REFUSED, text
    if isinstance(error, TimeoutError) or error.errno == errno.ETIMEDOUT:
        return Cause.TIMEOUT, text
    # WORKAROUND(Python 3.15): if all addresses of a name fail, asyncio joins the messages and leaves out the error
    # number. Remove this when the joined error keeps the number.
    # https://github.com/python/cpython/issues/93973
    if error.errno is None and f"[Errno {errno.ECONNREFUSED}]" in text:
        return Cause.REFUSED, "Connection refused"
    return Cause.UNREACHABLE, text


def _tls_problem(error: BaseException) -> tuple[Diagnosis, str]:
    if not isinstance(error, ssl.SSLError):
        return Diagnosis.NONE, str(error).removesuffix(".")

    # WORKAROUND(truststore 0.10): some errors have only a message, without the attributes that OpenSSL sets.
    # Remove the two `getattr` when all errors have them.
    text = str(error.args[-1]) if error.args else "closed during the handshake"
    if isinstance(error, ssl.SSLCertVerificationError):
        has_expired = verify_failure(error) is VerifyFailure.EXPIRED
        diagnosis = Diagnosis.SERVER_CERTIFICATE_EXPIRED if has_expired else Diagnosis.SERVER_CERTIFICATE_UNTRUSTED
        return diagnosis, f"certificate not trusted: {getattr(error, 'verify_message', text)}"

    reason = getattr(error, "reason", None)
    if reason in _PLAIN_TEXT_ERRORS:
        return NO_TLS
    return Diagnosis.NONE, f"TLS failed: {reason or text}"
