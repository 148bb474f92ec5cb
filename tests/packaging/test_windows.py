"""The installer's changes to PATH. `packaging/windows/test-installer.sh` tests the installer itself."""

import runpy
from pathlib import Path

import pytest

PATH_TOOL = runpy.run_path(str(Path(__file__).parents[2] / "packaging/windows/helios-path.py"))
with_folder = PATH_TOOL["with_folder"]
without_folder = PATH_TOOL["without_folder"]
FOLDER = r"C:\Users\Zoë\Helios Desktop\bin"


@pytest.mark.parametrize("path", ["", r"C:\a", r"%USERPROFILE%\bin;", r';"C:\a;b";;C:/c/', rf"{FOLDER}2;{FOLDER}\x"])
def test_uninstalling_restores_the_path_exactly(path: str) -> None:
    new_path = with_folder(path, FOLDER)
    assert new_path.startswith(path)
    assert new_path.split(";")[-1] == FOLDER
    assert without_folder(new_path, FOLDER) == path


@pytest.mark.parametrize("spelling", [FOLDER, FOLDER.upper(), f"{FOLDER}\\"])
def test_folder_is_recognized_in_any_spelling(spelling: str) -> None:
    path = rf"C:\a;{spelling};C:\b"
    assert with_folder(path, FOLDER) == path
    assert without_folder(path, FOLDER) == r"C:\a;C:\b"
