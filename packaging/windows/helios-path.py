"""`helios-path add|remove FOLDER`: change the user's PATH, for the installer.

The installer cannot do this itself, because a string of NSIS ends after 1 023 characters, and many a PATH is longer.
"""

import ntpath
import sys


def _is_same_folder(first: str, second: str) -> bool:
    return ntpath.normpath(first).lower() == ntpath.normpath(second).lower()


def with_folder(path: str, folder: str) -> str:
    """Return the value of PATH with this folder at its end, unless it is there already."""
    entries = path.split(";") if path else []
    if any(_is_same_folder(entry, folder) for entry in entries):
        return path
    return ";".join([*entries, folder])


def without_folder(path: str, folder: str) -> str:
    """Return the value of PATH without this folder. All other entries stay as they were written."""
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
