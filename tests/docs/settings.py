"""Generates docs/settings.md and docs/gateway-configuration.md from the declarations of the settings."""

from msgspec import Struct

from helios_desktop.core.config.setting_schema import Setting, sections_of

DESKTOP_HEAD = """\
# Settings

The default values suit most users. To change them, choose *Settings…* (Ctrl+,) in the desktop app, or edit
`settings.toml` in the user's configuration folder (on Linux `~/.config/helios-desktop`). Changes take effect
immediately. The app keeps your comments, and reports a mistake with its line; the other settings still apply.

This page is generated from the program.
"""
GATEWAY_HEAD = """\
# Configuration of the gateway

These are the keys of the file that `helios-gateway --config FILE` reads. Each can also be set by an environment
variable, such as `HELIOS_GATEWAY_SERVER_PORT`; separate the items of a list by commas there. See
[the gateway](gateway.md) for how to run it.

This page is generated from the program.
"""


def settings_page(root: type[Struct], head: str) -> str:
    """Return the page."""
    parts = [head]
    for section in sections_of(root):
        parts.append(f"## [{section.name}]\n")
        if section.about:
            parts.append(f"{section.about}\n")
        rows = ["| key | default | values | description |", "|---|---|---|---|", *map(_row, section.settings)]
        parts.append("\n".join(rows) + "\n")
    return "\n".join(parts)


def _row(setting: Setting) -> str:
    name = ".".join(setting.path[1:])
    default = "" if setting.default in ({}, None) else f"`{setting.as_lines()[-1].partition(' = ')[2]}`"
    if setting.is_computed:
        default = "depends on the system"
    unit = f", in {setting.unit}" if setting.unit else ""
    example = f", like `{setting.example}`" if setting.default == {} else ""
    about = f"{setting.title}. {setting.about}".strip() + (" Reloaded on SIGHUP." if setting.is_reloadable else "")
    return f"| `{name}` | {default} | {setting.wanted}{unit}{example} | {about} |"
