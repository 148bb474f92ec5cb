"""Offline documentation viewer and *About* dialog."""

import platform
import re
from importlib.resources import files
from pathlib import Path
from typing import Final

from PySide6.QtCore import QSignalBlocker, QSize, Qt, QUrl, qVersion
from PySide6.QtGui import QImage, QTextDocument
from PySide6.QtWidgets import QDialog, QHBoxLayout, QListWidget, QListWidgetItem, QMessageBox, QTextBrowser, QWidget

from helios_desktop.core.system.version import program_version
from helios_desktop.qt.style.dimensions import scaled
from helios_desktop.qt.style.style_sheet import SMALL
from helios_desktop.qt.style.theme import ui_font
from helios_desktop.qt.widgets.dialogs import bring_up, resize_to_screen
from helios_desktop.qt.widgets.painting import SEMIBOLD

GUIDE: Final = "window.md"
TUTORIAL: Final = "tutorial.md"
_GROUP: Final = re.compile(r"^:caption: (.+)\n(?::.*\n)*([^`]*)", re.MULTILINE)
"""Pattern that captures the caption and entries of a `toctree` in the index, skipping its other options."""
_HEADING_PX: Final = 28
_IMAGE_WIDTH_PX: Final = 720


def about_box(parent: QWidget) -> QMessageBox:
    """Return the *About* message box with version and licence information. It is deleted when closed."""
    box = QMessageBox(
        QMessageBox.Icon.NoIcon, "About Helios Desktop", f"Helios Desktop {program_version()}", parent=parent
    )
    box.setInformativeText(
        f"A monitor for Raft clusters, under the MIT licence.\nPython {platform.python_version()}, Qt {qVersion()}"
    )
    box.setAttribute(Qt.WidgetAttribute.WA_DeleteOnClose)
    return box


class DocsDialog(QDialog):
    """Viewer for the bundled documentation. The dialog is deleted when closed.

    Attributes:
        pages: The list of page titles, grouped as in the index.
        text: The browser that displays the selected page.
    """

    def __init__(self, parent: QWidget) -> None:
        super().__init__(parent)
        self.setWindowTitle("Documentation")
        self.setAttribute(Qt.WidgetAttribute.WA_DeleteOnClose)
        self._items: dict[Path, QListWidgetItem] = {}

        self.pages = QListWidget()
        self.text = _Page(openExternalLinks=True)
        self.pages.setWordWrap(True)
        self.pages.setSpacing(2)
        self.pages.setAccessibleName("Pages")
        self.text.setAccessibleName("Page")
        self.text.setProperty("kind", "docs")
        for caption, paths in _read_index().items():
            self._add_group(caption, paths)

        row = QHBoxLayout(self)
        row.addWidget(self.pages, 1)
        row.addWidget(self.text, 3)

        self.pages.currentItemChanged.connect(self._load_page)
        self.text.sourceChanged.connect(self._select_page)
        self.text.ensurePolished()
        self.show_page(GUIDE)
        resize_to_screen(self, 1080, 720)

    def show_page(self, name: str) -> None:
        """Show a page, given its path relative to the docs directory, such as `tutorial.md`."""
        self.pages.setCurrentItem(self._items[_docs_folder() / name])

    def _add_group(self, caption: str, paths: list[Path]) -> None:
        heading = QListWidgetItem(caption, self.pages)
        heading.setFlags(Qt.ItemFlag.NoItemFlags)
        heading.setFont(ui_font(SMALL, SEMIBOLD))
        heading.setTextAlignment(Qt.AlignmentFlag.AlignBottom)
        heading.setSizeHint(QSize(0, scaled(_HEADING_PX)))

        for path in paths:
            item = QListWidgetItem(_title(path), self.pages)
            item.setData(Qt.ItemDataRole.UserRole, QUrl.fromLocalFile(path))
            self._items[path] = item

    def _load_page(self, item: QListWidgetItem) -> None:
        self.text.setSource(item.data(Qt.ItemDataRole.UserRole))

    def _select_page(self, url: QUrl) -> None:
        item = self._items.get(Path(url.toLocalFile()))
        if item is not None:
            with QSignalBlocker(self.pages):  # otherwise a section link would jump to the top of the page
                self.pages.setCurrentItem(item)


def open_docs(window: QWidget) -> DocsDialog:
    """Open the documentation dialog, or raise it if it is already open, and return it."""
    dialog = window.findChild(DocsDialog) or DocsDialog(window)
    bring_up(dialog)
    return dialog


class _Page(QTextBrowser):
    def loadResource(self, kind: int, name: QUrl | str) -> object:
        resource = super().loadResource(kind, name)
        if kind != QTextDocument.ResourceType.ImageResource or resource is None:
            return resource
        # WORKAROUND(PySide6 6.12): Qt does not fit images to the page. Remove it when Qt does that for Markdown.
        return QImage.fromData(resource).scaledToWidth(_IMAGE_WIDTH_PX, Qt.TransformationMode.SmoothTransformation)


def _docs_folder() -> Path:
    """Return the docs directory bundled in the wheel, falling back to the source checkout."""
    resources = Path(str(files("helios_resources")))
    return resources / "docs" if (resources / "docs").is_dir() else resources.parents[1] / "docs"


def _read_index() -> dict[str, list[Path]]:
    """Return the page paths grouped by `toctree` caption, in index order."""
    folder = _docs_folder()
    index = (folder / "index.md").read_text("utf-8")
    groups = {}
    for caption, entries in _GROUP.findall(index):
        groups[caption] = [path for entry in entries.split() for path in sorted(folder.glob(f"{entry}.md"))]
    return groups


def _title(page: Path) -> str:
    headings = (line.removeprefix("# ") for line in page.read_text("utf-8").splitlines() if line.startswith("# "))
    return next(headings, page.stem).replace("`", "")
