"""Reads what the view in the terminal shows."""

from textual.geometry import Region

from helios_desktop.cli.terminal.app import Lines, TerminalView


def shown(view: TerminalView) -> str:
    return "\n".join(strip.text for strip in view.query_one(Lines).render_lines(Region(0, 0, *view.size)))
