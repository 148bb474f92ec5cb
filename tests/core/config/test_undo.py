"""Undo of changes to the saved clusters, with their deleted secrets."""

from pathlib import Path

import pytest

from helios_desktop.core.config.saved_clusters import Profile, ProfileError, Profiles, SavedClusters
from helios_desktop.core.config.secrets import Secrets

A = Profile(id="a", name="A", addresses=("localhost:1",))
B = Profile(id="b", name="B", addresses=("localhost:2",))


@pytest.fixture
def secrets() -> Secrets:
    """Give secrets without a keyring."""
    return Secrets(lambda: None)


@pytest.fixture
def shelf(tmp_path: Path, secrets: Secrets) -> SavedClusters:
    """Give two saved clusters."""
    profiles = Profiles(tmp_path)
    profiles.bring([A, B])
    return SavedClusters(profiles, secrets)


async def test_undo_restores_a_deleted_cluster_with_its_secrets(shelf: SavedClusters, secrets: Secrets) -> None:
    await secrets.set("a", "password", "hush")
    await shelf.bring([B], "remove “A”", ["a"])
    assert await secrets.get("a", "password") is None
    assert shelf.last == "remove “A”"
    assert "hush" not in repr(vars(shelf))
    await shelf.undo()
    assert shelf.profiles.list() == (A, B)
    assert await secrets.get("a", "password") == "hush"
    assert await secrets.get("a", "token") is None
    assert not shelf.last
    await shelf.undo()
    assert shelf.profiles.list() == (A, B)


async def test_changes_are_undone_one_by_one(shelf: SavedClusters) -> None:
    await shelf.bring([B, A], "move")
    await shelf.bring([B], "remove")
    await shelf.undo()
    assert shelf.profiles.list() == (B, A)
    await shelf.undo()
    assert shelf.profiles.list() == (A, B)


async def test_a_failed_undo_can_be_tried_again(shelf: SavedClusters) -> None:
    await shelf.bring([B], "remove")
    text = shelf.profiles.path.read_text("utf-8")
    shelf.profiles.path.write_text("[", "utf-8")
    with pytest.raises(ProfileError):
        await shelf.undo()
    shelf.profiles.path.write_text(text, "utf-8")
    await shelf.undo()
    assert shelf.profiles.list() == (A, B)
