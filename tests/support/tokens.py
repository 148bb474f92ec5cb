"""Forged JWTs for authentication tests."""

import base64
import hmac
import json
from typing import Any


def encoded(part: Any) -> str:
    """Encode a JWT segment. Values other than bytes are JSON-encoded first."""
    data = part if isinstance(part, bytes) else json.dumps(part).encode()
    return base64.urlsafe_b64encode(data).rstrip(b"=").decode()


def decoded(part: str) -> dict[str, Any]:
    """Decode a JWT's header or payload segment."""
    result: dict[str, Any] = json.loads(base64.urlsafe_b64decode(part + "=" * (-len(part) % 4)))
    return result


def signed(head: dict[str, Any], claims: dict[str, Any], key: bytes = b"secret", kind: str = "sha256") -> str:
    """Return a JWT that is signed with a key other than the gateway's."""
    text = f"{encoded(head)}.{encoded(claims)}"
    return f"{text}.{encoded(hmac.new(key, text.encode(), kind).digest())}"


def forgeries(token: str) -> dict[str, str]:
    """Return invalid variants of a valid token, keyed by attack name."""
    first, second, third = token.split(".")
    head = decoded(first)
    claims = decoded(second)
    later = {**claims, "exp": claims["exp"] + 10**6}
    signature = base64.urlsafe_b64decode(third + "=" * (-len(third) % 4))
    public = b"-----BEGIN PUBLIC KEY-----\nMFkwEwYHKoZIzj0CAQYIKoZIzj0DAQcDQgAE\n-----END PUBLIC KEY-----\n"
    tokens = {
        "empty signature": f"{first}.{second}.",
        "no signature": f"{first}.{second}",
        "only a head": first,
        "cut by one": token[:-1],
        "cut in half": token[: len(token) // 2],
        "one more": token + "A",
        "twice": f"{token}.{token}",
        "flipped": f"{first}.{second}.{encoded(bytes((signature[0] ^ 1,)) + signature[1:])}",
        "later": f"{first}.{encoded(later)}.{third}",
        "another user": f"{first}.{encoded({**claims, 'sub': 'root'})}.{third}",
        "other kid": signed({**head, "kid": "other"}, claims),
        "no kid": signed({name: value for name, value in head.items() if name != "kid"}, claims),
        "kid of a file": signed({**head, "kid": "../../../../dev/null"}, claims, b""),
        "kid of a wrong type": signed({**head, "kid": {"a": 1}}, claims),
        "empty key": signed(head, claims, b""),
        "kid as key": signed(head, claims, str(head.get("kid", "")).encode()),
        "HS512": signed({**head, "alg": "HS512"}, claims, kind="sha512"),
        "RS256": signed({**head, "alg": "RS256"}, claims, public),
        "public key as secret": signed(head, claims, public),
        "jwk in the head": signed({**head, "jwk": {"kty": "oct", "k": encoded(b"secret")}}, claims),
        "jku in the head": signed({**head, "jku": "http://127.0.0.1:1/keys"}, claims),
        "crit": signed({**head, "crit": ["exp"]}, claims),
        "claims that are a list": f"{first}.{encoded([claims])}.{third}",
        "claims of wrong types": signed(head, {name: [value] for name, value in claims.items()}),
        "deep": f"{first}.{encoded(b'[' * 1_500)}.{third}",
        "huge": "A" * 6_000,
        "no token": "x",
        "dots": "....",
        "bytes": "%00%ff",
    }
    for name in ("none", "None", "NONE", "nOnE", ""):
        tokens[f"alg {name!r}"] = f"{encoded({**head, 'alg': name})}.{second}."
    return tokens
