"""What this program compresses can always be read, and nothing inflates beyond the limit."""

import zlib

import pytest

from helios_desktop.core.model.compression import MAX_RATIO, compress, decompress


@pytest.mark.parametrize("size", [0, 1, MAX_RATIO * 1_000, MAX_RATIO * 1_000 + 1])
def test_data_that_compresses_very_well_is_padded_and_read_back(size: int) -> None:
    packed = compress(bytes(size))
    assert decompress(packed) == zlib.decompress(packed) == bytes(size)


@pytest.mark.parametrize("stream", [zlib.compress(bytes(100_000)), compress(b"text")[:-1], b""], ids=range(3))
def test_stream_that_inflates_too_much_or_is_truncated_is_refused(stream: bytes) -> None:
    with pytest.raises(zlib.error):
        decompress(stream)
