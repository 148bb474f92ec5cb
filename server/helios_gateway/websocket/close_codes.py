"""WebSocket close codes used by the gateway (RFC 6455 §7.4)."""

from typing import Final

GOING_AWAY: Final = 1001
PROTOCOL_ERROR: Final = 1002
INVALID_DATA: Final = 1007
"""Close code for text that is not valid UTF-8."""
TOO_BIG: Final = 1009
TOKEN_EXPIRED: Final = 4401
"""Close code for an expired token. As with HTTP 401, the client must log in again."""
TOKEN_REVOKED: Final = 4403
"""Close code after a logout, revocation, role change or account deactivation. Analogous to HTTP 403."""
NODE_REMOVED: Final = 4404
TOO_SLOW: Final = 4408
"""Close code for a client that reads so slowly that messages are dropped."""
NO_PONG: Final = 4409
UPDATE_NEEDED: Final = 4426
"""Close code for a client that is too old to decode this gateway's observation stream. Analogous to HTTP 426."""
TOO_MANY: Final = 4429
"""Close code for a client that exceeds its message rate limit."""
