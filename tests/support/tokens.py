"""Forged JWTs for authentication tests."""

import base64
import hmac
import json
from typing import Any


def encode_segment(part: Any) -> str:
    """Encode a JWT segment. Values other than bytes are JSON-encoded first."""
    data = part if isinstance(part, bytes) else json.dumps(part).encode()
    return base64.urlsafe_b64encode(data).rstrip(b"=").decode()


def decode_segment(part: str) -> dict[str, Any]:
    """Decode a JWT's header or payload segment."""
    result: dict[str, Any] = json.loads(base64.urlsafe_b64decode(part + "=" * (-len(part) % 4)))
    return result


def sign_token(head: dict[str, Any], claims: dict[str, Any], key: bytes = b"secret", kind: str = "sha256") -> str:
    """Return a JWT that is signed with a key other than the gateway's."""
    text = f"{encode_segment(head)}.{encode_segment(claims)}"
    return f"{text}.{encode_segment(hmac.new(key, text.encode(), kind).digest())}"


def forgeries(token: str) -> dict[str, str]:
    """Return invalid variants of a valid token, keyed by attack name."""
    first, second, third = token.split(".")
    head = decode_segment(first)
    claims = decode_segment(second)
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
        "flipped": f"{first}.{second}.{encode_segment(bytes((signature[0] ^ 1,)) + signature[1:])}",
        "later": f"{first}.{encode_segment(later)}.{third}",
        "another user": f"{first}.{encode_segment({**claims, 'sub': 'root'})}.{third}",
        "other kid": sign_token({**head, "kid": "other"}, claims),
        "no kid": sign_token({name: value for name, value in head.items() if name != "kid"}, claims),
        "kid of a file": sign_token({**head, "kid": "../../../../dev/null"}, claims, b""),
        "kid of a wrong type": sign_token({**head, "kid": {"a": 1}}, claims),
        "empty key": sign_token(head, claims, b""),
        "kid as key": sign_token(head, claims, str(head.get("kid", "")).encode()),
        "HS512": sign_token({**head, "alg": "HS512"}, claims, kind="sha512"),
        "RS256": sign_token({**head, "alg": "RS256"}, claims, public),
        "public key as secret": sign_token(head, claims, public),
        "jwk in the head": sign_token({**head, "jwk": {"kty": "oct", "k": encode_segment(b"secret")}}, claims),
        "jku in the head": sign_token({**head, "jku": "http://127.0.0.1:1/keys"}, claims),
        "crit": sign_token({**head, "crit": ["exp"]}, claims),
        "claims that are a list": f"{first}.{encode_segment([claims])}.{third}",
        "claims of wrong types": sign_token(head, {name: [value] for name, value in claims.items()}),
        "deep": f"{first}.{encode_segment(b'[' * 1_500)}.{third}",
        "huge": "A" * 6_000,
        "no token": "x",
        "dots": "....",
        "bytes": "%00%ff",
    }
    for name in ("none", "None", "NONE", "nOnE", ""):
        tokens[f"alg {name!r}"] = f"{encode_segment({**head, 'alg': name})}.{second}."
    return tokens
