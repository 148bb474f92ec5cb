"""The question before a lower limit in the Settings dialog deletes history."""

import time

from PySide6.QtWidgets import QMessageBox, QWidget

from helios_desktop.core.config.setting_schema import Setting
from helios_desktop.core.journal.retention import DAY_S, GIB
from helios_desktop.core.monitor.journal_lookup import age_cutoff_ns, size_cutoff_ns
from helios_desktop.core.text.formatting import TimeStyle, date_text
from helios_desktop.core.text.sentences import plural
from helios_desktop.qt.live_settings import LiveSettings


def deletion_question(settings: LiveSettings, setting: Setting, value: float, parent: QWidget) -> QMessageBox | None:
    """Return a box to accept before `value` is saved, or None if that value deletes nothing."""
    zone = TimeStyle(settings.current.window.times)
    key = setting.path[-1]
    if key == "keep_days" and value < settings.current.recording.keep_days:
        cutoff_ns = age_cutoff_ns(settings.journals, time.time_ns(), value * DAY_S)
        limit = plural(round(value), "day")
        remainder = "The oldest day that remains is"
    elif key == "largest_gb" and value < settings.current.recording.largest_gb:
        cutoff_ns = size_cutoff_ns(settings.journals, value * GIB)
        limit = f"{value:g} GB"
        remainder = "For the cluster that loses most, the oldest day that remains is about"
    else:
        return None
    if cutoff_ns is None:
        return None

    box = QMessageBox(QMessageBox.Icon.NoIcon, "Delete history", f"Delete history beyond {limit}?", parent=parent)
    box.setInformativeText(
        f"{remainder} {date_text(cutoff_ns, zone)}. Notes keep the data around them. This cannot be undone."
    )
    box.addButton("Delete history", QMessageBox.ButtonRole.AcceptRole)
    box.setDefaultButton(box.addButton(QMessageBox.StandardButton.Cancel))
    box.finished.connect(box.deleteLater)
    return box
