"""The certificates that this system trusts, and its reasons for rejecting one."""

import os
import ssl
import sys
from enum import Enum


class VerifyFailure(Enum):
    """Why a certificate was rejected. The values are the codes of OpenSSL, then of Windows, then of macOS."""

    UNKNOWN_ISSUER = (2, 18, 19, 20, 21, 0x800B0109, 0x800B010A, -67843, -25318)
    WRONG_NAME = (62, 64, 0x800B010F, -67602)
    EXPIRED = (10, 0x800B0101, -67818)  # on Windows and macOS, also if it is not valid yet
    NOT_YET_VALID = (9, -67819)


def verify_failure(error: BaseException) -> VerifyFailure | None:
    """Return why a server's certificate was rejected; None for another reason, or another error."""
    code = getattr(error, "verify_code", None)
    return next((failure for failure in VerifyFailure if code in failure.value), None)


def system_context() -> ssl.SSLContext:
    """Return a new client context that trusts the system's certificates, or those that OpenSSL's variables name."""
    if os.environ.get("SSL_CERT_FILE") or os.environ.get("SSL_CERT_DIR"):
        # WORKAROUND(truststore 0.10): it ignores these variables on macOS and Windows. Remove this when it reads them.
        return ssl.create_default_context()

    import truststore  # noqa: PLC0415 - it loads system libraries, which few starts need

    context: ssl.SSLContext = truststore.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    if sys.platform == "linux":
        # WORKAROUND(truststore 0.10): on Linux it only finds the files, but parses them again for each connection.
        # This keeps the first result. Remove it when truststore parses them once.
        context = context.wrap_bio(ssl.MemoryBIO(), ssl.MemoryBIO(), server_hostname="localhost").context
    return context
