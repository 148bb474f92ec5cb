"""Removing saved clusters and undoing it, in a file with the comments that people wrote."""

from pathlib import Path

import pytest
from msgspec.structs import replace

from helios_desktop.core.config.saved_clusters import (
    SavedCluster,
    SavedClusterError,
    SavedClusters,
    Trash,
)
from helios_desktop.core.config.secrets import Secrets

THREE = """\
# All of them.

# The one that matters.
[profiles.prod]  # since 2021
name = "Production"
addresses = [
    "https://a.example.com:8443",
]
# its user is shared
username = "ops"

[profiles.stage]
name = "Staging"
addresses = ["https://s.example.com"]

# mine
[profiles.dev]
name = "Dev"
addresses = ["localhost:8080"]"""


def write(folder: Path, text: str) -> SavedClusters:
    (folder / "profiles.toml").write_text(text, "utf-8", newline="")
    return SavedClusters(folder)


def names(saved_clusters: SavedClusters) -> list[str]:
    return [saved_cluster.name for saved_cluster in saved_clusters.list()]


def test_a_cluster_is_removed_with_its_comment(tmp_path: Path) -> None:
    saved_clusters = write(tmp_path, THREE)
    saved_clusters.remove("prod")
    text = saved_clusters.path.read_text("utf-8")
    assert text.startswith("# All of them.\n\n[profiles.stage]\n")
    assert "\n\n# mine\n[profiles.dev]\n" in text


def test_a_group_is_ignored_and_stays_in_the_file(tmp_path: Path) -> None:
    saved_clusters = write(tmp_path, THREE.replace('username = "ops"', 'group = "EU"'))
    prod, stage, dev = saved_clusters.list()
    saved_clusters.save(replace(prod, username="me"))
    assert saved_clusters.list() == (replace(prod, username="me"), stage, dev)
    assert 'group = "EU"' in saved_clusters.path.read_text("utf-8")


async def test_undo_restores_the_exact_text_and_the_secrets_one_by_one(tmp_path: Path) -> None:
    saved_clusters, secrets = write(tmp_path, THREE), Secrets(lambda: None)
    prod, stage, dev = saved_clusters.list()
    await secrets.set("prod", "password", "hush")
    trash = Trash(saved_clusters, secrets)
    await trash.remove(prod)
    await trash.remove(dev)
    assert await secrets.get("prod", "password") is None
    assert "hush" not in repr(vars(trash))
    await trash.undo()
    assert (saved_clusters.list(), trash.last) == ((stage, dev), prod)
    for _again in range(2):
        await trash.undo()
        assert saved_clusters.path.read_text("utf-8") == THREE
    assert await secrets.get("prod", "password") == "hush"


async def test_undo_keeps_later_changes(tmp_path: Path) -> None:
    saved_clusters = write(tmp_path, THREE)
    prod, stage, dev = saved_clusters.list()
    trash = Trash(saved_clusters, Secrets(lambda: None))
    await trash.remove(prod)
    saved_clusters.save(replace(dev, username="me"))
    await trash.undo()
    assert saved_clusters.list() == (stage, replace(dev, username="me"), prod)


async def test_undo_gives_no_password_to_a_new_cluster_with_the_same_id(tmp_path: Path) -> None:
    saved_clusters, secrets = write(tmp_path, THREE), Secrets(lambda: None)
    prod, *_others = saved_clusters.list()
    await secrets.set("prod", "password", "hush")
    trash = Trash(saved_clusters, secrets)
    await trash.remove(prod)
    saved_clusters.save(SavedCluster(id="prod", name="Other", addresses=("other:1",)))
    with pytest.raises(SavedClusterError, match="a new cluster has its id"):
        await trash.undo()
    assert await secrets.get("prod", "password") is None
    saved_clusters.remove("prod")
    await trash.undo()
    assert prod in saved_clusters.list()


def test_removing_an_inline_table_fails_and_changes_nothing(tmp_path: Path) -> None:
    text = '[profiles]\na = { name = "A", addresses = ["a"] }\nb = { name = "B", addresses = ["b"] }\n'
    saved_clusters = write(tmp_path, text)
    with pytest.raises(
        SavedClusterError, match=r"Cannot change .*: not every entry has a table .* edit it in an editor"
    ):
        saved_clusters.remove("a")
    assert saved_clusters.path.read_text("utf-8") == text


def test_duplicate_names_in_the_file_do_not_prevent_other_changes(tmp_path: Path) -> None:
    saved_clusters = write(tmp_path, THREE.replace("Staging", "Production"))
    _prod, _stage, dev = saved_clusters.list()
    saved_clusters.save(replace(dev, name="Mine"))
    assert names(saved_clusters) == ["Production", "Production", "Mine"]
    with pytest.raises(SavedClusterError, match="already"):
        saved_clusters.save(replace(dev, name="production"))
