"""Tests the connection to gateways step by step, without blocking the window."""

import asyncio
from collections.abc import AsyncIterator, Callable, Sequence
from typing import Final

from PySide6.QtCore import QPointF, QSize, Signal
from PySide6.QtGui import QGuiApplication, QPainter, QPaintEvent
from PySide6.QtWidgets import QFrame, QPushButton, QSizePolicy, QVBoxLayout, QWidget

from helios_desktop.core.config.cluster_config import ClusterConfig
from helios_desktop.core.model.formatting import latency_text, plain_numbers
from helios_desktop.core.monitor.clock import make_clock
from helios_desktop.core.monitor.connection_check import check, check_plan
from helios_desktop.core.sources.address import Address
from helios_desktop.core.sources.check_results import CheckResult, CheckStep, Outcome, step_name
from helios_desktop.core.system.tasks import Tasks
from helios_desktop.qt.style.icons import draw_symbol
from helios_desktop.qt.style.theme import theme_of
from helios_desktop.qt.widgets.labels import ElidedLabel, make_note, plain_tip, show_text
from helios_desktop.qt.widgets.painting import draw_text, draw_text_before

Check = Callable[[ClusterConfig, Address], AsyncIterator[CheckResult]]
"""Tests one gateway of a cluster, and yields one result per step."""
_WATCH_S: Final = 1.0
_ROW_PX: Final = 30
INDENT: Final = 40
"""From the edge of the failure's box to its text."""
_SYMBOLS: Final = {Outcome.OK: "check", Outcome.FAILED: "cross", Outcome.NOTE: "warning"}


def check_briefly(config: ClusterConfig, address: Address) -> AsyncIterator[CheckResult]:
    """Test a gateway while the user waits: long enough for a first response, but not for all types of messages."""
    return check(config, address, now_ns=make_clock(), watch_s=_WATCH_S)


class ConnectionTest(QWidget):
    """The steps of the test. They are listed before it starts, so that the layout does not change.

    Of several gateways it shows the one that is being tested, and in the end the first that failed. `button` starts
    the test or cancels it, `title` says which gateway is shown, and `summary` how it went: the dialog places them.
    """

    requested = Signal()
    """The button was pressed, and no test runs."""
    resized = Signal()
    """Its height has changed."""
    failed = Signal(object)
    """The test ended, and this `CheckStep` is the first that failed."""

    def __init__(self, tasks: Tasks, check_one: Check) -> None:
        super().__init__()
        self._tasks = tasks
        self._check = check_one
        self._task: asyncio.Task[None] | None = None
        self.results: dict[str, list[CheckResult]] = {}
        """The results by gateway, in the order of the tests."""
        self.button = QPushButton()
        self.title, self.summary = ElidedLabel("dim"), ElidedLabel("dim")
        self.rows = {step: StepRow(step) for step in CheckStep}
        self._plan: Sequence[CheckStep] = ()
        self.failure = FailureBox()
        self._column = QVBoxLayout(self)
        self._column.setContentsMargins(0, 0, 0, 0)
        self._column.setSpacing(0)
        self.show_steps_of(None)
        self.failure.copy.clicked.connect(lambda: QGuiApplication.clipboard().setText(plain_numbers(self.details)))
        self.button.setAutoDefault(False)
        self.button.clicked.connect(self._pressed)
        self.setAccessibleName("Steps of the connection test")
        self.clear()

    @property
    def is_running(self) -> bool:
        """True until the last step, or until it is stopped."""
        return self._task is not None

    @property
    def details(self) -> str:
        """All results as text. They contain no secret."""
        lines = []
        for gateway, results in self.results.items():
            lines.append(gateway)
            for result in results:
                line = f"  {step_name(result.step)}: {result.outcome.value}. {result.text} {result.advice}"
                lines.append(line.rstrip())
        return "\n".join(lines)

    def show_steps_of(self, address: Address | None) -> None:
        """List the steps that this address has; without one, those of a Helios gateway."""
        plan = check_plan(address or Address("https", "", 0))
        if plan == self._plan:
            return
        self._plan = plan
        for step, row in self.rows.items():
            self._column.addWidget(row)
            row.setVisible(step in plan)
        for position, step in enumerate(plan):
            self._column.insertWidget(position, self.rows[step])
        self._column.addWidget(self.failure)
        self.resized.emit()

    def start(self, config: ClusterConfig) -> None:
        """Test all gateways of `config`, one after the other. Needs the running loop."""
        self.clear()
        self._task = self._tasks.start(self._run(config))
        self._update_button()

    def stop(self) -> None:
        """Cancel the running test and keep its results. Its socket is closed in the background."""
        task, self._task = self._task, None
        if task is not None:
            task.cancel()
            self.summary.show_line("Test cancelled.")
            self._update_button()

    def clear(self) -> None:
        """Cancel the test and clear its results."""
        self.stop()
        self.results = {}
        self._show("")
        self.title.show_line("Connection test")
        self.summary.show_line("")
        self._update_button()

    async def _run(self, config: ClusterConfig) -> None:
        try:
            failed = [address for address in config.addresses if not await self._test_gateway(config, address)]
        except BaseException:
            # After `stop`, the message is already shown, and the widget may be deleted.
            if self._task is asyncio.current_task():
                self._end("The test did not finish.")
            raise
        self._end(self._summary(config.addresses, failed))
        if failed:
            self.show_steps_of(failed[0])
            self._show(failed[0].name)
            first = next(one for one in self.results[failed[0].name] if one.outcome is Outcome.FAILED)
            self.failed.emit(first.step)

    async def _test_gateway(self, config: ClusterConfig, address: Address) -> bool:
        """Return whether no step failed."""
        results = self.results[address.name] = []
        self.show_steps_of(address)
        self._show(address.name)
        async for result in self._check(config, address):
            results.append(result)
            self._show(address.name)
        return all(result.outcome is not Outcome.FAILED for result in results)

    def _show(self, gateway: str) -> None:
        """Show the results of this gateway."""
        results = {result.step: result for result in self.results.get(gateway, ())}
        self.title.show_line(f"Test of {gateway}")
        is_next = self.is_running
        first_failure = next((one for one in results.values() if one.outcome is Outcome.FAILED), None)
        for step in self._plan:
            row = self.rows[step]
            row.show_result(results.get(step), is_next=is_next and step not in results)
            is_next = is_next and step in results
            row.setVisible(first_failure is None or first_failure.step is not step)
        was_hidden = self.failure.isHidden()
        self.failure.setVisible(first_failure is not None)
        if first_failure is not None:
            self.failure.show_result(first_failure)
            self._column.removeWidget(self.failure)
            self._column.insertWidget(self._plan.index(first_failure.step), self.failure)
        if was_hidden is not self.failure.isHidden():
            self.resized.emit()

    def _end(self, sentence: str) -> None:
        self._task = None
        self.summary.show_line(sentence)
        self._update_button()
        for row in self.rows.values():
            row.show_result(row.result, is_next=False)

    def _summary(self, addresses: Sequence[Address], failed: Sequence[Address]) -> str:
        if len(addresses) == 1 and not failed:
            return "This server passed the test"
        if len(addresses) == 1:
            results = self.results[addresses[0].name]
            passed = sum(result.outcome in (Outcome.OK, Outcome.NOTE) for result in results)
            return f"{passed} of {len(results)} steps passed"
        if not failed:
            return f"All {len(addresses)} servers passed the test"
        names = ", ".join(address.name for address in failed)
        return f"{len(failed)} of {len(addresses)} servers failed: {names}"

    def _update_button(self) -> None:
        self.button.setText("Cancel test" if self.is_running else "Test connection")

    def _pressed(self) -> None:
        if self.is_running:
            self.stop()
        else:
            self.requested.emit()


class StepRow(QWidget):
    """One step: whether it passed, what was found, and how long it took."""

    def __init__(self, step: CheckStep) -> None:
        super().__init__()
        self.step = step
        self.result: CheckResult | None = None
        self._is_next = False
        self.setSizePolicy(QSizePolicy.Policy.Ignored, QSizePolicy.Policy.Fixed)

    def show_result(self, result: CheckResult | None, *, is_next: bool) -> None:
        """Show the result; None if it is not tested, or `is_next` if it is being tested."""
        self.result, self._is_next = result, is_next
        self.setAccessibleName(self.text)
        tip = "" if result is None else f"{result.text}\n{result.advice}".strip()
        self.setToolTip(plain_tip(tip))
        self.update()

    @property
    def text(self) -> str:
        """The row as text."""
        found, time = self._texts
        return ", ".join(part for part in (step_name(self.step), found, time) if part)

    @property
    def _texts(self) -> tuple[str, str]:
        result = self.result
        if result is None or result.outcome is Outcome.SKIPPED:
            return "", "testing…" if self._is_next else "not tested"
        return result.text, latency_text(round(result.took_s * 1000))

    def sizeHint(self) -> QSize:
        """Return the height of one line."""
        return QSize(0, _ROW_PX)

    def paintEvent(self, _event: QPaintEvent) -> None:
        """Draw the row. A step that was not tested is dimmed."""
        painter, theme, middle = QPainter(self), theme_of(self), self.height() / 2
        result, (found, time) = self.result, self._texts
        is_tested = result is not None and result.outcome is not Outcome.SKIPPED
        symbol = "dot" if result is None or not is_tested else _SYMBOLS[result.outcome]
        colour = theme.text_secondary if is_tested else theme.text_tertiary
        if symbol == "warning":
            colour = theme.warning
        draw_symbol(painter, symbol, QPointF(24, middle), colour, 16 if is_tested else 7)
        text_colour = theme.text if is_tested else theme.text_secondary
        right = draw_text(painter, QPointF(INDENT, middle), step_name(self.step), text_colour) + 8
        left = draw_text_before(painter, QPointF(self.width() - 16, middle), time, theme.text_tertiary)
        draw_text(painter, QPointF(right, middle), found, theme.text_secondary, width=max(0.0, left - right - 8))


class FailureBox(QFrame):
    """Shows why the step failed, and what to do next."""

    def __init__(self) -> None:
        super().__init__()
        self.setProperty("kind", "failure")
        self.cause, self.advice = make_note(kind="strong"), make_note(kind="")
        self.copy = QPushButton("Copy details")
        self.copy.setAutoDefault(False)
        self.copy.setSizePolicy(QSizePolicy.Policy.Fixed, QSizePolicy.Policy.Fixed)
        column = QVBoxLayout(self)
        column.setContentsMargins(INDENT, 12, 16, 14)
        column.setSpacing(5)
        for label in (self.cause, self.advice):
            column.addWidget(label)
        column.addSpacing(4)
        column.addWidget(self.copy)

    def show_result(self, result: CheckResult) -> None:
        """Show this result."""
        show_text(self.cause, result.text)
        show_text(self.advice, result.advice)
        self.advice.setVisible(bool(result.advice))
        self.setAccessibleName(f"{step_name(result.step)}: failed")

    def paintEvent(self, event: QPaintEvent) -> None:
        """Draw the symbol beside the title."""
        super().paintEvent(event)
        draw_symbol(QPainter(self), "cross", QPointF(24, self.cause.y() + 8), theme_of(self).on_critical)
