"""The manager of the saved clusters: groups, order, copies, removing without a question, import and export."""

import asyncio
from collections.abc import AsyncIterator
from pathlib import Path

import pytest
from msgspec.structs import replace
from PySide6.QtCore import QMimeData, QModelIndex, Qt
from PySide6.QtTest import QAbstractItemModelTester, QTest
from PySide6.QtWidgets import QApplication

from helios_desktop.core.config.saved_clusters import Profile, Row, SavedClusters
from helios_desktop.core.monitor.profile_export import exported
from helios_desktop.core.system.tasks import Tasks
from helios_desktop.qt.manage.profiles_dialog import ImportDialog, ProfilesDialog
from helios_desktop.qt.manage.profiles_model import ProfileColumn
from helios_desktop.qt.style.theme import DARK, LIGHT
from tests.qt.recordings import Until
from tests.qt.scene import FakeHost

pytestmark = pytest.mark.qt_log_ignore("propagateSizeHints", extend=True)

PROD = Profile(id="prod", name="Production", addresses=("https://a:1", "https://b:1"), environment="PROD", group="EU")
STAGE = Profile(id="stage", name="Staging", addresses=("https://s:1",), group="EU")
DEV = Profile(id="dev", name="Dev", addresses=("localhost:1",), username="me")


@pytest.fixture
async def dialog(qapp: QApplication, host: FakeHost) -> AsyncIterator[ProfilesDialog]:
    """Give the dialog with three clusters, open."""
    host.profiles.bring([DEV, PROD, STAGE])
    failures: list[BaseException] = []
    tasks = Tasks(failures.append)
    made = ProfilesDialog(SavedClusters(host.profiles, host.secrets), tasks, DARK)
    QAbstractItemModelTester(made.model, QAbstractItemModelTester.FailureReportingMode.Fatal)
    made.show()
    yield made
    made.close()
    await tasks.close()
    assert not failures


def shown(dialog: ProfilesDialog) -> list[str]:
    return [_name(row) for row in dialog.model.rows]


def _name(row: Row) -> str:
    return f"[{row}]" if isinstance(row, str) else row.name


def choose(dialog: ProfilesDialog, name: str) -> None:
    dialog.table.setCurrentIndex(dialog.model.index(shown(dialog).index(name), 0))


async def test_clusters_stand_in_their_groups_and_in_the_order_of_the_file(dialog: ProfilesDialog) -> None:
    assert shown(dialog) == ["Dev", "[EU]", "Production", "Staging"]
    row = [dialog.model.index(2, column).data() for column in ProfileColumn]
    assert row == ["Production", "PROD", "a:1 + 1", ""]


async def test_keys_move_a_cluster_into_and_out_of_groups_and_it_stays_chosen(
    dialog: ProfilesDialog, host: FakeHost
) -> None:
    choose(dialog, "Staging")
    for wanted in (["Dev", "[EU]", "Staging", "Production"], ["Dev", "Staging", "[EU]", "Production"]):
        QTest.keyClick(dialog.table, Qt.Key.Key_Up, Qt.KeyboardModifier.AltModifier)
        assert shown(dialog) == wanted
    assert host.profiles.list() == (DEV, replace(STAGE, group=""), PROD)
    QTest.keyClick(dialog.table, Qt.Key.Key_Down, Qt.KeyboardModifier.AltModifier)
    assert shown(dialog) == ["Dev", "[EU]", "Staging", "Production"]


async def test_a_row_is_dragged_between_others(dialog: ProfilesDialog, host: FakeHost) -> None:
    data = dialog.model.mimeData([dialog.model.index(0, 0)])
    assert not dialog.model.dropMimeData(data, Qt.DropAction.MoveAction, 3, 0, QModelIndex())
    assert shown(dialog) == ["[EU]", "Production", "Dev", "Staging"]
    assert host.profiles.list()[1].group == "EU"
    dialog.model.dropMimeData(QMimeData(), Qt.DropAction.MoveAction, 0, 0, QModelIndex())
    assert shown(dialog) == ["[EU]", "Production", "Dev", "Staging"]


async def test_a_group_is_renamed_for_all_its_clusters(dialog: ProfilesDialog, host: FakeHost) -> None:
    dialog.model.setData(dialog.model.index(1, 0), "Europe")
    assert [profile.group for profile in host.profiles.list()] == ["", "Europe", "Europe"]
    assert not dialog.model.flags(dialog.model.index(0, 0)) & Qt.ItemFlag.ItemIsEditable


async def test_a_cluster_is_removed_without_a_question_and_comes_back_with_its_password(
    dialog: ProfilesDialog, host: FakeHost, until: Until
) -> None:
    await host.secrets.set("prod", "password", "hush")
    choose(dialog, "Production")
    QTest.keyClick(dialog.table, Qt.Key.Key_Delete)
    assert shown(dialog) == ["Dev", "[EU]", "Staging"]
    assert dialog.undo.text() == "Undo: remove “Production”"
    dialog.undo.click()
    await until(lambda: shown(dialog) == ["Dev", "[EU]", "Production", "Staging"])
    await until(lambda: not dialog.undo.isEnabled())
    assert await host.secrets.get("prod", "password") == "hush"


async def test_a_copy_stands_behind_its_original_under_a_name_of_its_own(dialog: ProfilesDialog) -> None:
    choose(dialog, "Production")
    dialog.copy.click()
    choose(dialog, "Production")
    dialog.copy.click()
    assert shown(dialog) == ["Dev", "[EU]", "Production", "Production (3)", "Production (2)", "Staging"]


async def test_enter_opens_and_a_heading_cannot_be_opened(dialog: ProfilesDialog) -> None:
    opened: list[Profile] = []
    dialog.open_asked.connect(opened.append)
    choose(dialog, "[EU]")
    assert not dialog.open_.isEnabled()
    choose(dialog, "Dev")
    dialog.open_.click()
    assert opened == [DEV]


async def test_an_import_is_shown_before_it_is_done_and_gets_no_password_of_ours(
    dialog: ProfilesDialog, host: FakeHost, tmp_path: Path, until: Until
) -> None:
    await host.secrets.set("prod", "password", "hush")
    await host.secrets.set("new", "password", "left over")
    evil = replace(PROD, addresses=("https://evil:1",))
    new = Profile(id="x", name="New", addresses=("https://n:1",))
    file = tmp_path / "clusters.toml"
    file.write_text(exported((evil, STAGE, new)), "utf-8")
    dialog.import_file(file)
    await until(lambda: bool(dialog.findChildren(ImportDialog)))
    (asked,) = dialog.findChildren(ImportDialog)
    texts = [asked.list.item(row).text() for row in range(asked.list.count())]
    replaces = "Replaces Production. Different: addresses."
    assert texts == [
        f"{replaces} Its address changes to https://evil:1, so the saved password is deleted.",
        "New: New (https://n:1)",
    ]
    assert host.profiles.list() == (DEV, PROD, STAGE)
    await until(asked.isVisible)
    asked.accept()
    await until(lambda: "New" in shown(dialog))
    async with asyncio.timeout(60):
        for profile_id in ("prod", "new"):
            while await host.secrets.get(profile_id, "password") is not None:  # noqa: ASYNC110 - a keyring has no event
                await asyncio.sleep(0)


async def test_a_broken_import_is_shown_by_line(dialog: ProfilesDialog, tmp_path: Path, until: Until) -> None:
    file = tmp_path / "clusters.toml"
    file.write_text("[profiles.x]\nname = 3\n", "utf-8")
    dialog.import_file(file)
    await until(lambda: "line 2" in dialog.problem.text())
    assert shown(dialog) == ["Dev", "[EU]", "Production", "Staging"]


async def test_an_export_has_all_clusters_and_no_secret(dialog: ProfilesDialog, host: FakeHost, tmp_path: Path) -> None:
    await host.secrets.set("prod", "password", "hush")
    dialog.export_file(tmp_path / "out.toml")
    text = (tmp_path / "out.toml").read_text("utf-8")
    assert all(profile.name in text for profile in (DEV, PROD, STAGE))
    assert "hush" not in text
    dialog.export_file(tmp_path)
    assert "Cannot write" in dialog.problem.text()


async def test_environment_label_has_the_colour_of_the_user_in_both_themes(
    dialog: ProfilesDialog, host: FakeHost
) -> None:
    host.profiles.bring([DEV, replace(PROD, colour="#8e24aa"), STAGE])
    dialog.refresh()
    for theme in (DARK, LIGHT):
        dialog.set_theme(theme)
        image = dialog.table.viewport().grab().toImage()
        cell = dialog.table.visualRect(dialog.model.index(2, ProfileColumn.ENVIRONMENT))
        colours = {image.pixelColor(x, cell.center().y()).name() for x in range(cell.left(), cell.right())}
        assert "#8e24aa" in colours


async def test_a_broken_file_is_shown_and_an_empty_one_says_the_next_thing(
    dialog: ProfilesDialog, host: FakeHost
) -> None:
    host.profiles.path.write_text("[", "utf-8")
    dialog.refresh()
    assert "line 1" in dialog.problem.text()
    host.profiles.path.unlink()
    dialog.refresh()
    assert not dialog.problem.isVisible()
    assert dialog.empty.isVisible()
