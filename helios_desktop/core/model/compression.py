"""zlib compression with protection against decompression bombs.

`decompress` rejects a stream that expands to more than `MAX_RATIO` times its size. To keep highly compressible data
within that limit, `compress` pads the stream with trailing zeros, which zlib ignores.
"""

import zlib
from typing import Final

MAX_RATIO: Final = 50
"""Maximum compression ratio. Messages from a healthy cluster compress about 20:1; zlib can exceed 1000:1."""
MAX_BYTES: Final = 128 * 1024 * 1024
"""Default limit on the decompressed size of a stream.

The largest server message (16 MiB) fits, even if JSON escaping turns each of its bytes into six.
"""


def compress(data: bytes, level: int = zlib.Z_DEFAULT_COMPRESSION) -> bytes:
    """Compress `data` into a zlib stream that `decompress` accepts.

    `level` ranges from 1 (fastest) to 9 (smallest); 0 disables compression.
    """
    return pad(zlib.compress(data, level), len(data))


def pad(stream: bytes, original_bytes: int) -> bytes:
    """Pad a zlib stream with zero bytes until its compression ratio is within `MAX_RATIO`.

    `decompress` rejects streams with a higher ratio.

    Args:
        stream: A complete zlib stream.
        original_bytes: The size of the data before compression.
    """
    return stream.ljust(original_bytes // MAX_RATIO + 1, b"\0")


def decompress(stream: bytes, max_bytes: int = MAX_BYTES) -> bytes:
    """Decompress a zlib stream produced by `compress` or `pad`.

    Raises:
        zlib.error: The stream is invalid or truncated, or the result would be larger than `max_bytes` or than
            `MAX_RATIO` times the size of the stream.
    """
    inflater = zlib.decompressobj()
    data = inflater.decompress(stream, min(max_bytes, MAX_RATIO * len(stream) + 1))
    if not inflater.eof:
        raise zlib.error("it contains an impossible size")
    return data
