"""zlib with a limit: nothing inflates to more than `MAX_RATIO` times its size, so a small file cannot fill the memory.

Data that compresses better is padded with zeros, which zlib ignores after the end of a stream.
"""

import zlib
from typing import Final

MAX_RATIO: Final = 50
"""The messages of a healthy cluster compress about 20 times. zlib itself allows more than 1000."""
MAX_BYTES: Final = 128 * 1024 * 1024
"""This is the limit for any one value. A frame has at most 16 MiB, and JSON can escape one byte as six."""


def compress(data: bytes, level: int = zlib.Z_DEFAULT_COMPRESSION) -> bytes:
    """Return a zlib stream that `decompress` accepts.

    `level` is zlib's: from 1 (fastest) to 9 (smallest), or 0 for no compression.
    """
    return pad(zlib.compress(data, level), len(data))


def pad(stream: bytes, original_bytes: int) -> bytes:
    """Append zero bytes to a zlib stream if needed, so that `decompress` does not reject it for exceeding `MAX_RATIO`.

    Args:
        stream: A complete zlib stream.
        original_bytes: The size of the data before compression.
    """
    return stream.ljust(original_bytes // MAX_RATIO + 1, b"\0")


def decompress(stream: bytes, max_bytes: int = MAX_BYTES) -> bytes:
    """Return the original bytes of a zlib stream from `compress` or `pad`.

    Raises:
        zlib.error: The stream is invalid or truncated, or the result would be larger than `max_bytes` or than
            `MAX_RATIO` times the size of the stream.
    """
    inflater = zlib.decompressobj()
    data = inflater.decompress(stream, min(max_bytes, MAX_RATIO * len(stream) + 1))
    if not inflater.eof:
        raise zlib.error("it contains an impossible size")
    return data
