"""Read passwords and tokens from files."""

import os
import re
from pathlib import Path
from typing import Final

from helios_system.root_safety import open_secret

MAX_SECRET_BYTES: Final = 64 * 1024
_CREDENTIAL_ENDINGS: Final = (".password", ".token", "metrics-token")
_LINE_END: Final = re.compile(r"\r\n?")


class SecretFileError(Exception):
    """Raised when a secret file is unusable. The message is user-facing, and never quotes the file's contents."""


def read_secret(path: Path) -> list[str]:
    """Return the lines of a UTF-8 file or pipe, without a byte order mark, line endings or trailing blank lines.

    Spaces are preserved, since they may be part of a password. An empty file has one empty line.

    Raises:
        SecretFileError: The file is unreadable, larger than `MAX_SECRET_BYTES` or not UTF-8 text, or `open_secret`
            rejects its path.
    """
    try:
        with open_secret(path) as file:
            data = file.read(MAX_SECRET_BYTES + 1)
    except OSError as error:
        raise SecretFileError(f"Cannot read {path}: {error.strerror}. Check the path and its permissions.") from None
    if len(data) > MAX_SECRET_BYTES:
        raise SecretFileError(f"{path} is too long for a password or token. Check the path.")

    not_text = SecretFileError(f"{path} is not valid UTF-8 text: save it as UTF-8.")
    try:
        text = data.decode("utf-8-sig")
    except UnicodeDecodeError:
        raise not_text from None
    if "\0" in text:  # UTF-16 without a byte order mark decodes without an error
        raise not_text

    lines = _LINE_END.sub("\n", text).split("\n")
    while len(lines) > 1 and not lines[-1].strip():
        lines.pop()
    return lines


def credentials_folder() -> Path | None:
    """Return the folder with this service's systemd credentials, or None if it has none.

    A session that starts on a text console can inherit getty's `CREDENTIALS_DIRECTORY`
    (systemd/systemd#33996). That folder is missing, unreadable, or has only getty's settings.
    """
    folder = os.environ.get("CREDENTIALS_DIRECTORY")
    if not folder:
        return None
    try:
        has_secrets = any(path.name.endswith(_CREDENTIAL_ENDINGS) for path in Path(folder).iterdir())
    except OSError:
        return None
    return Path(folder) if has_secrets else None
