"""The codes with which the gateway closes a WebSocket (RFC 6455 §7.4)."""

from typing import Final

GOING_AWAY: Final = 1001
PROTOCOL_ERROR: Final = 1002
INVALID_DATA: Final = 1007
"""The client sent text that is not valid UTF-8."""
TOO_BIG: Final = 1009
TOKEN_EXPIRED: Final = 4401
"""As with HTTP 401, the client must log in again."""
TOKEN_REVOKED: Final = 4403
"""Like HTTP 403, this follows a logout or a revocation, or the account was disabled or its role has changed."""
NODE_REMOVED: Final = 4404
TOO_SLOW: Final = 4408
"""The client read so slowly that messages were dropped."""
NO_PONG: Final = 4409
UPDATE_NEEDED: Final = 4426
"""As with HTTP 426, the client is too old for the observations of this version."""
TOO_MANY: Final = 4429
"""The client exceeded its message rate."""
