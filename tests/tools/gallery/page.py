"""The gallery's HTML page: a list of defects, then one row per panel with its states side by side."""

from collections.abc import Sequence
from pathlib import Path
from typing import Final

from jinja2 import Environment, FileSystemLoader

from tests.tools.gallery.states import STATES
from tests.tools.gallery.taking import Picture

_HERE: Final = Path(__file__).parent


def write_page(folder: Path, pictures: Sequence[Picture]) -> Path:
    """Write index.html next to the screenshots and return its path."""
    panels: dict[tuple[str, str], list[Picture]] = {}
    for picture in pictures:
        panels.setdefault((picture.group, picture.panel), []).append(picture)
    page = Environment(loader=FileSystemLoader(_HERE), autoescape=True).get_template("page.html")
    path = folder / "index.html"
    path.write_text(
        page.render(
            panels=panels,
            states={key: state.title for key, state in STATES.items()},
            wrong=[picture for picture in pictures if picture.faults],
            count=len(pictures),
        ),
        encoding="utf-8",
    )
    return path
