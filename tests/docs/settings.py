"""Generates the pages of the settings and of the server's configuration from their declarations."""

from msgspec import Struct

from helios_desktop.core.config.setting_schema import Setting, sections_of

DESKTOP_HEAD = """\
# Settings

Choose *Settings…* (Ctrl+,) in the window, or edit `settings.toml` (on Linux in `~/.config/helios-desktop`). Changes
take effect immediately.
"""
SERVER_HEAD = """\
# Configuration of the recorder and the demo server

These are the keys of the file that `helios-gateway --config FILE` reads. An environment variable such as
`HELIOS_GATEWAY_SERVER_PORT` overrides the file. `--check-config` checks it, and names the valid values of a wrong key.
SIGHUP reloads the keys with ↻.
"""


def settings_page(root: type[Struct], head: str) -> str:
    """Return the page."""
    parts = [head]
    for section in sections_of(root):
        parts.append(f"## [{section.name}]\n")
        if section.about:
            parts.append(f"{section.about}\n")
        rows = ["| key | default | description |", "|---|---|---|", *map(_row, section.settings)]
        parts.append("\n".join(rows) + "\n")
    return "\n".join(parts)


def _row(setting: Setting) -> str:
    name = ".".join(setting.path[1:])
    default = "" if setting.default in ({}, None) else f"`{setting.as_lines()[-1].partition(' = ')[2]}`"
    if setting.is_computed:
        default = "depends on the system"
    values = f" {setting.wanted[0].upper()}{setting.wanted[1:]}." if setting.wanted.startswith("one of") else ""
    example = f" Example: `{setting.example}`" if setting.default == {} else ""
    about = f"{setting.title}. {setting.about}".strip()
    return f"| `{name}`{'↻' * setting.is_reloadable} | {default} | {about}{values}{example} |"
