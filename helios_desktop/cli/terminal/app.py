"""The terminal view as a Textual app: keys, resizing and repainting."""

import asyncio
from collections.abc import Sequence
from contextlib import suppress
from typing import ClassVar, Final

from textual import events
from textual.app import App, ComposeResult
from textual.binding import Binding, BindingType
from textual.content import Content
from textual.geometry import Region
from textual.strip import Strip
from textual.widget import Widget

from helios_desktop.cli.exit_codes import StopReason
from helios_desktop.cli.terminal import cells
from helios_desktop.cli.terminal.page import RANGES, Choices, Mode, listed, next_fault, page, present_row, selected_row
from helios_desktop.cli.terminal.view_state import MAX_ROWS, ViewReader, ViewState
from helios_desktop.core.config.cluster_config import DemoError
from helios_desktop.core.system.version import PROGRAM

REFRESH_S: Final = 1.0


class Lines(Widget):
    """Shows finished lines. Only those that change are sent to the terminal, which can be at the end of a slow link."""

    def __init__(self, *, is_ascii: bool) -> None:
        super().__init__()
        self._is_ascii = is_ascii
        self._lines: Sequence[Content] = ()

    def show(self, lines: Sequence[Content]) -> None:
        """Replace the lines."""
        before = self._lines
        self._lines = lines
        if len(before) != len(lines):
            self.refresh()
        for row, (old, new) in enumerate(zip(before, lines, strict=False)):
            if not old.is_same(new):
                self.refresh(Region(0, row, self.size.width, 1))

    def render_line(self, y: int) -> Strip:
        """Return one row of the screen."""
        content = cells.left(self._lines[y] if y < len(self._lines) else "", self.size.width)
        segments = content.render_segments(self.visual_style)
        if self._is_ascii:
            segments = [segment._replace(text=cells.as_ascii(segment.text)) for segment in segments]
        return Strip(segments)


class TerminalView(App[StopReason], inherit_bindings=False):
    """Shows a cluster until the user quits, which is the result, or until `hidden` is set.

    Args:
        view_reader: Reads the state to show.
        choices: What the user has chosen, which the view changes in place.
        notices: Sentences to show below the headline; the caller can change them. Printed text is added.
        is_ascii: Whether to draw with ASCII characters only.

    Attributes:
        error: The unexpected exception that has ended the view, or None.
    """

    CSS = (
        f"Screen {{ overflow: hidden; }} Lines {{ height: 100%; background: {cells.BACKGROUND}; color: {cells.TEXT}; }}"
    )
    ENABLE_COMMAND_PALETTE = False
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("up,k", "move(-1)"),
        Binding("down,j", "move(1)"),
        Binding("pageup", "move(-10)"),
        Binding("pagedown", "move(10)"),
        Binding("home", f"move(-{MAX_ROWS})"),
        Binding("end", f"move({MAX_ROWS})"),
        Binding("enter", "open('why')"),
        Binding("e", "open('events')"),
        Binding("question_mark", "open('help')"),
        Binding("escape", "open('overview')"),
        Binding("g", "next_graph"),
        Binding("r", "next_range"),
        Binding("p", "pause"),
        Binding("s", "inject_fault"),
        Binding("q", "stop('FINISHED')"),
        Binding("ctrl+c", "stop('INTERRUPTED')", priority=True),
        Binding("ctrl+z", "suspend_process"),
    ]

    def __init__(self, view_reader: ViewReader, choices: Choices, notices: list[str], *, is_ascii: bool) -> None:
        # With `ansi_color`, NO_COLOR removes the colours, and does not turn them into shades of grey.
        super().__init__(ansi_color=True)
        self.hidden = asyncio.Event()
        self.error: Exception | None = None
        self._view_reader = view_reader
        self._choices = choices
        self._notices = notices
        self._lines = Lines(is_ascii=is_ascii)
        self._present = view_reader.take()

    def compose(self) -> ComposeResult:
        """Yield the only widget."""
        yield self._lines

    def on_load(self) -> None:
        """Undo that Textual starts tasks eagerly from Python 3.12 on: the monitor runs in the same loop."""
        asyncio.get_running_loop().set_task_factory(None)

    def on_mount(self) -> None:
        """Start to repaint."""
        self.set_interval(REFRESH_S, self.repaint)
        self.run_worker(self._exit_when_hidden())
        self.begin_capture_print(self)
        # After Ctrl-Z and `fg`, the screen is empty.
        self.app_resume_signal.subscribe(self, lambda _view: self._lines.refresh())

    def on_print(self, event: events.Print) -> None:
        """Show a message of the program, such as that of an unexpected error in a background task."""
        if (message := event.text.strip().removeprefix(f"{PROGRAM}: ")) and message not in self._notices:
            self._notices.append(message)

    def on_resize(self, event: events.Resize) -> None:
        """Fit the new size."""
        self._draw(*event.size)

    async def _exit_when_hidden(self) -> None:
        await self.hidden.wait()
        self.exit()

    def _handle_exception(self, error: Exception) -> None:
        # WORKAROUND(textual 8.2): it prints a traceback with all local variables, which can include secrets.
        # Remove this override of a private method when Textual has a public way to prevent that.
        self.error = self.error or error
        self.panic()

    @property
    def _shown(self) -> ViewState:
        return self._choices.paused or self._present

    def repaint(self) -> None:
        """Show the present. While the view is paused, only its first line does."""
        self._present = self._view_reader.take()
        self._draw(*self.size)

    def _draw(self, width: int, height: int) -> None:
        self._lines.show(page(self._present, self._choices, self._notices, width, height))

    def action_move(self, rows: int) -> None:
        """Move the selection, or scroll."""
        choices = self._choices
        if choices.mode == "overview":
            incidents = listed(self._shown)
            row = max(0, min(selected_row(self._shown, choices) + rows, len(incidents) - 1))
            # Back at the present problem, the selection follows it again.
            chosen = None if row == present_row(self._shown) else incidents[row]
            choices.selected = None if chosen is None else chosen.key
        else:
            choices.scroll += rows
        self.repaint()

    def action_open(self, mode: Mode) -> None:
        """Show a panel, or the overview if that panel is shown already."""
        choices = self._choices
        row = selected_row(self._shown, choices)
        choices.mode = "overview" if mode == choices.mode else mode
        choices.scroll = 0
        if choices.mode == "why":
            # A newer incident must not replace the one that is being read.
            chosen = listed(self._shown)[row]
            choices.selected = None if chosen is None else chosen.key
        elif row == present_row(self._shown):
            choices.selected = None
        self.repaint()

    def action_next_graph(self) -> None:
        """Show the next graph of the members."""
        self._choices.graph += 1
        self.repaint()

    def action_next_range(self) -> None:
        """Show the next time range."""
        self._choices.range = (self._choices.range + 1) % len(RANGES)
        self.repaint()

    def action_pause(self) -> None:
        """Freeze the view, or go live again."""
        can_pause = self._choices.paused is None and self._shown.first_ns is None
        self._choices.paused = self._shown if can_pause else None
        self.repaint()

    async def action_inject_fault(self) -> None:
        """Stop the leader of the demo, or start it again."""
        demo = self._choices.demo
        fault = next_fault(self._shown, self._choices)
        if demo is not None and fault is not None:
            # It is rejected if the key is pressed again before the view shows its effect, which does no harm.
            with suppress(DemoError):
                await demo.fault(fault[1])

    def action_stop(self, reason: str) -> None:
        """End the command."""
        self.exit(StopReason[reason])
