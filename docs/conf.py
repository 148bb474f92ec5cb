"""How Sphinx builds these pages: `make docs`."""

from helios_desktop.core.system.version import program_version

project = "Helios Desktop"
copyright = "the authors of Helios Desktop"  # noqa: A001 - Sphinx's name
release = program_version()
extensions = ["myst_parser"]
myst_heading_anchors = 3
html_theme = "furo"
html_title = f"Helios Desktop {release}"
html_copy_source = False
html_show_sphinx = False
# Nothing comes from elsewhere: the pages are read where there is no network, too.
html_theme_options = {"light_css_variables": {"font-stack": "Inter, system-ui, sans-serif"}}
suppress_warnings: list[str] = []
