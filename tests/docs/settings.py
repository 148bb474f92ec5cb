"""Generate the settings and server configuration reference pages from their schemas."""

from msgspec import Struct

from helios_desktop.core.config.setting_schema import Setting, sections_of

DESKTOP_HEAD = """\
# Settings

Choose *Settings…* (Ctrl+,) in the app, or edit `settings.toml` (on Linux in `~/.config/helios-desktop`). Changes
apply within seconds.

An error is reported with its line. Until the file is valid and has been unchanged for 5 s, whatever is invalid
or missing keeps its previous value (at a launch, its default, or an open breach's threshold). So a typo or a slow save
resolves no alert. No history is deleted meanwhile, unless only thresholds have errors;
`doctor` and a recorder's page say so.
"""
SERVER_HEAD = """\
# Server configuration

To configure the recorder or the demo gateway, pass a TOML file to `helios-gateway --config FILE`. Environment variables
such as `HELIOS_GATEWAY_SERVER_PORT` override the file. Use `--check-config` to validate the configuration; errors list
the accepted values. It also resolves the clusters without connecting, so run it with the recorder's user, variables and
credentials. Keys marked ↻ are reloaded on SIGHUP.
"""


def settings_page(root: type[Struct], head: str) -> str:
    """Render a settings schema as Markdown, with one table per section after `head`."""
    parts = [head]
    for section in sections_of(root):
        parts.append(f"## [{section.name}]\n")
        if section.about:
            parts.append(f"{section.about}\n")
        rows = ["| Key | Default | Description |", "|---|---|---|", *map(_row, section.settings)]
        parts.append("\n".join(rows) + "\n")
    return "\n".join(parts)


def _row(setting: Setting) -> str:
    name = ".".join(setting.path[1:])
    default = "" if setting.default in ({}, None) else f"`{setting.as_lines()[-1].partition(' = ')[2]}`"
    if setting.is_computed:
        default = "depends on the system"
    values = (
        f" {setting.valid_values[0].upper()}{setting.valid_values[1:]}."
        if setting.valid_values.startswith("one of")
        else ""
    )
    example = f" Example: `{setting.example}`" if setting.default == {} else ""
    description = f"{setting.title}. {setting.about}".strip()
    return f"| `{name}`{'↻' * setting.is_reloadable} | {default} | {description}{values}{example} |"
