"""The documentation, which also works without a network, and *About*."""

import platform
from importlib.resources import files
from pathlib import Path
from typing import Final

from PySide6.QtCore import QSignalBlocker, Qt, QUrl, qVersion
from PySide6.QtGui import QImage, QTextDocument
from PySide6.QtWidgets import QDialog, QHBoxLayout, QListWidget, QMessageBox, QTextBrowser, QWidget

from helios_desktop.core.system.version import program_version
from helios_desktop.qt.widgets.dialogs import resize_to_screen

_PAGES: Final = ("window.md", "tutorial.md", "how-to/*.md", "explanation/*.md", "rules.md", "reference/*.md")
_PICTURE_PX: Final = 720


def about_box(parent: QWidget) -> QMessageBox:
    """Return a box with the versions and the licence. It is deleted when it closes."""
    box = QMessageBox(
        QMessageBox.Icon.NoIcon, "About Helios Desktop", f"Helios Desktop {program_version()}", parent=parent
    )
    box.setInformativeText(
        f"A monitor for Raft clusters, under the MIT licence.\nPython {platform.python_version()}, Qt {qVersion()}"
    )
    box.setAttribute(Qt.WidgetAttribute.WA_DeleteOnClose)
    return box


class DocsDialog(QDialog):
    """Shows the program's documentation. The dialog is deleted when it closes.

    Attributes:
        pages: The list of page titles.
        text: Shows the selected page.
    """

    def __init__(self, parent: QWidget) -> None:
        super().__init__(parent)
        self.setWindowTitle("Documentation")
        self.setAttribute(Qt.WidgetAttribute.WA_DeleteOnClose)
        paths = [path for pattern in _PAGES for path in sorted(_docs_folder().glob(pattern))]
        self._urls = [QUrl.fromLocalFile(path) for path in paths]

        self.pages = QListWidget()
        self.text = _Page(openExternalLinks=True)
        self.pages.setWordWrap(True)
        self.pages.setSpacing(2)
        self.pages.setAccessibleName("Pages")
        self.text.setAccessibleName("Page")
        self.text.setProperty("kind", "docs")
        self.pages.addItems([_title(path) for path in paths])

        row = QHBoxLayout(self)
        row.addWidget(self.pages, 1)
        row.addWidget(self.text, 3)

        self.pages.currentRowChanged.connect(self._show_page)
        self.text.sourceChanged.connect(self._select_page)
        self.text.ensurePolished()
        self.pages.setCurrentRow(0)
        resize_to_screen(self, 1080, 720)

    def _show_page(self, row: int) -> None:
        self.text.setSource(self._urls[row])

    def _select_page(self, url: QUrl) -> None:
        page = QUrl.fromLocalFile(url.toLocalFile())
        if page in self._urls:
            with QSignalBlocker(self.pages):  # otherwise a link to a section would end at the top of its page
                self.pages.setCurrentRow(self._urls.index(page))


class _Page(QTextBrowser):
    def loadResource(self, kind: int, name: QUrl | str) -> object:
        resource = super().loadResource(kind, name)
        if kind != QTextDocument.ResourceType.ImageResource or resource is None:
            return resource
        # WORKAROUND(PySide6 6.12): Qt does not fit a picture to the page. Remove it when Qt does that for Markdown.
        return QImage.fromData(resource).scaledToWidth(_PICTURE_PX, Qt.TransformationMode.SmoothTransformation)


def _docs_folder() -> Path:
    """Return the copy in the wheel, or else the folder of the checkout."""
    resources = Path(str(files("helios_resources")))
    return resources / "docs" if (resources / "docs").is_dir() else resources.parents[1] / "docs"


def _title(page: Path) -> str:
    headings = (line.removeprefix("# ") for line in page.read_text("utf-8").splitlines() if line.startswith("# "))
    return next(headings, page.stem).replace("`", "")
