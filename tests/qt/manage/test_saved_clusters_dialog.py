"""The manager of the saved clusters: copies, and removing without a question."""

from collections.abc import AsyncIterator

import pytest
from msgspec.structs import replace
from PySide6.QtCore import Qt
from PySide6.QtTest import QAbstractItemModelTester, QTest
from PySide6.QtWidgets import QApplication

from helios_desktop.core.config.saved_clusters import SavedCluster
from helios_desktop.core.system.tasks import Tasks
from helios_desktop.qt.manage.saved_clusters_dialog import SavedClusterColumn, SavedClustersDialog
from helios_desktop.qt.style.theme import DARK, LIGHT
from tests.qt.recordings import Until
from tests.qt.scene import FakeHost

pytestmark = pytest.mark.qt_log_ignore("propagateSizeHints", extend=True)

PROD = SavedCluster(id="prod", name="Production", addresses=("https://a:1", "https://b:1"), environment="PROD")
STAGE = SavedCluster(id="stage", name="Staging", addresses=("https://s:1",))
DEV = SavedCluster(id="dev", name="Dev", addresses=("localhost:1",), username="me")


@pytest.fixture
async def dialog(qapp: QApplication, host: FakeHost) -> AsyncIterator[SavedClustersDialog]:
    """Give the dialog with three clusters, open."""
    for saved_cluster in (DEV, PROD, STAGE):
        host.saved_clusters.save(saved_cluster)
    failures: list[BaseException] = []
    tasks = Tasks(failures.append)
    made = SavedClustersDialog(host.saved_clusters, host.secrets, tasks, DARK)
    QAbstractItemModelTester(made.model, QAbstractItemModelTester.FailureReportingMode.Fatal)
    made.show()
    yield made
    made.close()
    await tasks.close()
    assert not failures


def shown(dialog: SavedClustersDialog) -> list[str]:
    return [row.name for row in dialog.model.rows]


def choose(dialog: SavedClustersDialog, name: str) -> None:
    dialog.table.setCurrentIndex(dialog.model.index(shown(dialog).index(name), 0))


async def test_clusters_are_listed_in_the_order_of_the_file(dialog: SavedClustersDialog) -> None:
    assert shown(dialog) == ["Dev", "Production", "Staging"]
    row = [dialog.model.index(1, column).data() for column in SavedClusterColumn]
    assert row == ["Production", "PROD", "a:1 + 1", ""]


async def test_a_cluster_is_removed_without_a_question_and_comes_back_with_its_password(
    dialog: SavedClustersDialog, host: FakeHost, until: Until
) -> None:
    await host.secrets.set("prod", "password", "hush")
    choose(dialog, "Production")
    QTest.keyClick(dialog.table, Qt.Key.Key_Delete)
    await until(lambda: shown(dialog) == ["Dev", "Staging"])
    assert dialog.undo.text() == "Undo: remove “Production”"
    dialog.undo.click()
    await until(lambda: shown(dialog) == ["Dev", "Production", "Staging"])
    await until(lambda: not dialog.undo.isEnabled())
    assert await host.secrets.get("prod", "password") == "hush"


async def test_a_copy_gets_a_name_of_its_own(dialog: SavedClustersDialog, until: Until) -> None:
    choose(dialog, "Production")
    dialog.copy.click()
    choose(dialog, "Production")
    dialog.copy.click()
    await until(lambda: shown(dialog)[3:] == ["Production (2)", "Production (3)"])


async def test_connect_opens_the_selected_cluster(dialog: SavedClustersDialog) -> None:
    opened: list[SavedCluster] = []
    dialog.open_requested.connect(opened.append)
    choose(dialog, "Dev")
    dialog.open_.click()
    assert opened == [DEV]


async def test_environment_label_has_the_colour_of_the_user_in_both_themes(
    dialog: SavedClustersDialog, host: FakeHost
) -> None:
    host.saved_clusters.save(replace(PROD, colour="#8e24aa"))
    dialog.refresh()
    for theme in (DARK, LIGHT):
        dialog.set_theme(theme)
        image = dialog.table.viewport().grab().toImage()
        cell = dialog.table.visualRect(dialog.model.index(1, SavedClusterColumn.ENVIRONMENT))
        colours = {image.pixelColor(x, cell.center().y()).name() for x in range(cell.left(), cell.right())}
        assert "#8e24aa" in colours


async def test_broken_file_is_reported_and_an_empty_list_shows_a_hint(
    dialog: SavedClustersDialog, host: FakeHost
) -> None:
    host.saved_clusters.path.write_text("[", "utf-8")
    dialog.refresh()
    assert "line 1" in dialog.problem.text()
    host.saved_clusters.path.unlink()
    dialog.refresh()
    assert not dialog.problem.isVisible()
    assert dialog.empty.isVisible()
