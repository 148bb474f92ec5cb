"""Windows installer helper that edits the user's PATH: `helios-path add|remove FOLDER`.

The installer cannot do this itself, because NSIS strings are limited to 1,023 characters and PATH is often longer.
"""

import ntpath
import sys


def _is_same_folder(first: str, second: str) -> bool:
    return ntpath.normpath(first).lower() == ntpath.normpath(second).lower()


def with_folder(path: str, folder: str) -> str:
    """Return the PATH value with `folder` appended, unless it is already present."""
    entries = path.split(";") if path else []
    if any(_is_same_folder(entry, folder) for entry in entries):
        return path
    return ";".join([*entries, folder])


def without_folder(path: str, folder: str) -> str:
    """Return the PATH value with `folder` removed. Other entries are preserved verbatim."""
    return ";".join(entry for entry in path.split(";") if not _is_same_folder(entry, folder))


if sys.platform == "win32" and __name__ == "__main__":
    import winreg

    action, program_folder = sys.argv[1:]
    change = {"add": with_folder, "remove": without_folder}[action]
    with winreg.CreateKey(winreg.HKEY_CURRENT_USER, "Environment") as key:
        try:
            old_path, value_type = winreg.QueryValueEx(key, "Path")
        except FileNotFoundError:
            old_path = ""
            value_type = winreg.REG_EXPAND_SZ
        winreg.SetValueEx(key, "Path", 0, value_type, change(old_path, program_folder))
