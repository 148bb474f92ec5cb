"""Tests for compression round trips and the decompression size limit."""

import zlib

import pytest

from helios_desktop.core.model.compression import MAX_RATIO, compress, decompress


@pytest.mark.parametrize("size", [0, 1, MAX_RATIO * 1_000, MAX_RATIO * 1_000 + 1])
def test_data_that_compresses_very_well_is_padded_and_read_back(size: int) -> None:
    blob = compress(bytes(size))
    assert decompress(blob) == zlib.decompress(blob) == bytes(size)


@pytest.mark.parametrize("stream", [zlib.compress(bytes(100_000)), compress(b"text")[:-1], b""], ids=range(3))
def test_oversized_or_truncated_stream_is_rejected(stream: bytes) -> None:
    with pytest.raises(zlib.error):
        decompress(stream)
