"""Reading passwords and tokens from files."""

from pathlib import Path

import pytest

from helios_system.secret_files import MAX_SECRET_BYTES, SecretFileError, read_secret


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig"])
@pytest.mark.parametrize("ending", ["", "\n", "\r\n", "\r", "\n\n", "\r\n \r\n"])
def test_only_the_line_ending_is_removed(tmp_path: Path, encoding: str, ending: str) -> None:
    file = tmp_path / "secret"
    file.write_bytes(f" größer {ending}".encode(encoding))

    assert read_secret(file) == [" größer "]


@pytest.mark.parametrize("encoding", ["utf-16", "utf-16-le", "utf-16-be", "utf-32"])
def test_other_encodings_are_refused(tmp_path: Path, encoding: str) -> None:
    file = tmp_path / "secret"
    file.write_bytes("hunter2\r\n".encode(encoding))

    with pytest.raises(SecretFileError, match="save it as UTF-8"):
        read_secret(file)


def test_long_secret_is_refused_instead_of_truncated(tmp_path: Path) -> None:
    file = tmp_path / "secret"
    file.write_bytes(b"x" * MAX_SECRET_BYTES)
    assert read_secret(file) == ["x" * MAX_SECRET_BYTES]

    file.write_bytes(b"x" * (MAX_SECRET_BYTES + 1))
    with pytest.raises(SecretFileError, match="too long"):
        read_secret(file)
