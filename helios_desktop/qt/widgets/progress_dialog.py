"""Cancellable progress dialog for long-running background jobs."""

from collections.abc import Callable
from typing import Final

from PySide6.QtCore import QTimer
from PySide6.QtWidgets import QProgressBar, QWidget

from helios_desktop.core.system.threads import IsCancelled, Progress, run_with_progress
from helios_desktop.qt.widgets.buttons import make_button
from helios_desktop.qt.widgets.dialogs import ModalDialog

DELAY_MS: Final = 400
_WIDTH: Final = 440
_STEPS: Final = 1_000


class ProgressDialog(ModalDialog):
    """Dialog with a progress bar and *Cancel* button for one job, started with `run`. Closing it cancels the job.

    Args:
        title: The dialog title, such as "Opening the recording".
        parent: The parent widget, whose window is blocked.
    """

    def __init__(self, title: str, parent: QWidget) -> None:
        super().__init__(title, parent, _WIDTH)
        self.is_cancelled = False
        self.bar = QProgressBar()
        self.cancel = make_button("Cancel", self.reject)
        self.bar.setAccessibleName("Progress")
        self.bar.setTextVisible(False)
        self.body.addWidget(self.bar)
        self.add_buttons(self.cancel, takes_enter=False)
        self.show_progress(0)

    def show_progress(self, done: float) -> None:
        """Show the completed fraction, from 0 to 1. Exactly 0 shows an indeterminate progress bar."""
        self.bar.setRange(0, _STEPS if done else 0)
        self.bar.setValue(round(done * _STEPS))

    def reject(self) -> None:
        """Cancel the job."""
        self.is_cancelled = True
        super().reject()

    async def run[T](self, work: Callable[[Progress], T], should_stop: IsCancelled) -> T:
        """Run `work` in a thread and return its result.

        The dialog appears only if the job takes longer than `DELAY_MS`. It is deleted when the job ends. Cancellation
        is cooperative, so `work` may not stop immediately. Exceptions from `work` propagate.

        Args:
            work: The job. Receives a callback for reporting progress from 0 to 1.
            should_stop: Returns whether to stop for a reason other than *Cancel*.
        """
        timer = QTimer(self, singleShot=True)
        timer.timeout.connect(self.open)
        timer.start(DELAY_MS)
        try:
            return await run_with_progress(
                work,
                progress=self.show_progress,
                should_stop=lambda: self.is_cancelled or should_stop(),
            )
        finally:
            timer.stop()
            self.hide()
            self.deleteLater()
