"""File watching for user-editable settings."""

from pathlib import Path

from PySide6.QtWidgets import QApplication

from helios_desktop.qt.live_settings import FileWatcher


def test_an_inaccessible_folder_is_no_error(qapp: QApplication, tmp_path: Path) -> None:
    """An overlong name simulates a permission error, and works even as root."""
    FileWatcher([tmp_path / ("a" * 300) / "settings.toml"], qapp).deleteLater()
