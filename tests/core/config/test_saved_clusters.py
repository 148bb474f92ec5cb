"""The saved clusters file: users' edits, saving, error reporting and undoing removals."""

import errno
import os
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from unittest import mock

import pytest
from hypothesis import given
from hypothesis import strategies as st
from msgspec.structs import replace

from helios_desktop.core.config.saved_clusters import (
    SavedCluster,
    SavedClusterError,
    SavedClusters,
    Trash,
    read_saved_clusters,
    table_of,
)
from helios_desktop.core.config.secrets import Secrets
from helios_protocol.topics import ALL_TOPICS, Topic
from tests.support.systems import assert_mode, posix_files

USER_FILE = """\
# The ones on call need these.
[profiles.prod]   # the real one
name = "Production"
addresses = [
    "https://a.example.com:8443",  # Ghent
    "https://b.example.com:8443",
]
username = 'ops'  # shared
environment = "PROD"
topics = ["status", "latency"]

[profiles.dev]
name = "Dev"
addresses = ["localhost:8080"]
"""


def write(folder: Path, text: str) -> SavedClusters:
    (folder / "profiles.toml").write_text(text, "utf-8", newline="")
    return SavedClusters(folder)


def files_in(folder: Path) -> list[str]:
    """Return the file names in the folder, excluding the lock file."""
    return sorted(file.name for file in folder.iterdir() if file.suffix != ".lock")


def test_a_missing_file_has_no_saved_clusters(tmp_path: Path) -> None:
    assert SavedClusters(tmp_path / "none").list() == ()


def test_a_file_edited_by_hand_is_read_in_order(tmp_path: Path) -> None:
    prod, dev = write(tmp_path, USER_FILE).list()
    assert prod == SavedCluster(
        id="prod",
        name="Production",
        addresses=("https://a.example.com:8443", "https://b.example.com:8443"),
        username="ops",
        environment="PROD",
        topics=frozenset({Topic.STATUS, Topic.LATENCY}),
    )
    assert dev == SavedCluster(id="dev", name="Dev", addresses=("localhost:8080",))


def test_a_saved_cluster_is_found_by_name_case_or_id(tmp_path: Path) -> None:
    saved_clusters = write(tmp_path, USER_FILE)
    for name in ("Production", "pRODUCTION", "prod"):
        cluster = saved_clusters.get(name)
        assert cluster is not None
        assert cluster.id == "prod"
    assert saved_clusters.get("Prod-u-ction") is None


def test_saving_keeps_comments_order_and_formatting(tmp_path: Path) -> None:
    saved_clusters = write(tmp_path, USER_FILE)
    prod = saved_clusters.list()[0]
    values = {name: getattr(prod, name) for name in prod.__struct_fields__}
    saved_clusters.save(SavedCluster(**{**values, "environment": "STAGE", "allows_plain_text": True}))
    expected = USER_FILE.replace('"PROD"', '"STAGE"').replace(
        'topics = ["status", "latency"]\n', 'topics = ["status", "latency"]\nallows_plain_text = true\n'
    )
    assert saved_clusters.path.read_text("utf-8") == expected


def test_default_values_are_removed_from_the_file(tmp_path: Path) -> None:
    saved_clusters = write(tmp_path, USER_FILE)
    saved_clusters.save(SavedCluster(id="prod", name="Production", addresses=("https://a.example.com:8443",)))
    text = saved_clusters.path.read_text("utf-8")
    assert "username" not in text
    assert "topics" not in text
    assert "# The ones on call need these." in text


def test_a_new_file_is_readable_only_by_its_owner(tmp_path: Path) -> None:
    saved_clusters = SavedClusters(tmp_path / "a" / "b")
    saved_cluster = SavedCluster(
        id=saved_clusters.new_id("Prod EU é"), name="Prod EU é", addresses=("::1",), colour="#C0392b"
    )
    saved_clusters.save(saved_cluster)
    assert saved_cluster.id.startswith("prod-eu-e-")
    assert saved_clusters.list() == (saved_cluster,)
    assert_mode(saved_clusters.path, 0o600)
    assert files_in(saved_clusters.path.parent) == ["profiles.toml"]


@pytest.mark.slow
def test_concurrent_saves_lose_no_cluster(tmp_path: Path) -> None:
    def save(program: str) -> None:
        for number in range(8):
            name = f"{program}{number}"
            SavedClusters(tmp_path).save(SavedCluster(id=name, name=name, addresses=("localhost:1",)))

    with ThreadPoolExecutor() as programs:
        list(programs.map(save, ("a", "b")))
    assert len(SavedClusters(tmp_path).list()) == 16


def test_new_ids_are_unique(tmp_path: Path) -> None:
    saved_clusters = write(tmp_path, USER_FILE)
    assert saved_clusters.new_id("Dev!") != saved_clusters.new_id("Dev!")  # also after one was deleted
    assert saved_clusters.new_id("日本").startswith("profile-")


def test_duplicate_names_are_rejected(tmp_path: Path) -> None:
    saved_clusters = write(tmp_path, USER_FILE)
    with pytest.raises(SavedClusterError, match="already"):
        saved_clusters.save(SavedCluster(id="dev-2", name="dev", addresses=("localhost:1",)))
    assert saved_clusters.path.read_text("utf-8") == USER_FILE


def test_removing_a_cluster_keeps_the_others(tmp_path: Path) -> None:
    saved_clusters = write(tmp_path, USER_FILE)
    saved_clusters.remove(saved_clusters.list()[0].id)
    assert [saved_cluster.name for saved_cluster in saved_clusters.list()] == ["Dev"]
    saved_clusters.remove("dev")
    assert saved_clusters.list() == ()


def test_crlf_line_ends_and_a_byte_order_mark_are_read(tmp_path: Path) -> None:
    saved_clusters = write(tmp_path, "\ufeff" + USER_FILE.replace("\n", "\r\n"))
    assert len(saved_clusters.list()) == 2
    saved_clusters.save(SavedCluster(id="dev", name="Dev", addresses=("localhost:8081",)))
    assert b'addresses = ["localhost:8081"]\r\n' in saved_clusters.path.read_bytes()


@posix_files
def test_saving_keeps_a_symbolic_link(tmp_path: Path) -> None:
    (tmp_path / "dotfiles").mkdir()
    target = tmp_path / "dotfiles" / "mine.toml"
    target.write_text(USER_FILE, "utf-8")
    (tmp_path / "profiles.toml").symlink_to(target)
    SavedClusters(tmp_path).remove("dev")
    assert (tmp_path / "profiles.toml").is_symlink()
    assert "Dev" not in target.read_text("utf-8")


@pytest.mark.parametrize(
    ("old", "new", "line", "reason"),
    [
        ("[profiles.dev]", "[profiles.dev", 12, "Expected ']'"),
        ('name = "Dev"', "name = ", 13, "Invalid value"),
        ("username = 'ops'", "usernane = 'ops'", 8, "did you mean “username”"),
        ("username = 'ops'", "colours = 1", 8, "did you mean “colour”"),
        ("username = 'ops'", "xyzzy = 1", 8, "known keys: name, addresses"),
        ("username = 'ops'", "username = 5", 8, "“username” in .profiles.prod.: Expected `str`, got `int`"),
        ('"latency"]', '"latence"]', 10, "“topics” in .profiles.prod.: Invalid enum value 'latence'"),
        ("username = 'ops'", "opaque_token_life_s = -1", 8, "opaque_token_life_s"),
        ("username = 'ops'", "colour = 'red'", 8, "colour"),
        ("username = 'ops'", "login_path = 'api/auth/login'", 8, "login_path"),
        ("username = 'ops'", "login_path = '/login?a=b'", 8, "login_path"),
        ('name = "Dev"', "", 12, "missing required field `name`"),
        ('addresses = ["localhost:8080"]', "addresses = []", 14, "at least one address"),
        ("# The ones on call need these.", "profile = 1", 1, "did you mean “profiles”"),
        ("[profiles.dev]", "[profile.dev]", 12, "did you mean “profiles”"),
    ],
)
def test_invalid_file_reports_line_and_is_unchanged(tmp_path: Path, old: str, new: str, line: int, reason: str) -> None:
    assert old in USER_FILE
    saved_clusters = write(tmp_path, USER_FILE.replace(old, new))
    before = saved_clusters.path.read_bytes()
    for call in (
        saved_clusters.list,
        lambda: saved_clusters.get("Dev"),
        lambda: saved_clusters.save(SavedCluster(id="x", name="X", addresses=("localhost:1",))),
        lambda: saved_clusters.remove("dev"),
    ):
        with pytest.raises(SavedClusterError, match=reason) as failure:
            call()
        assert str(failure.value).startswith(f"{saved_clusters.path}, line {line}: ")
    assert saved_clusters.path.read_bytes() == before


def test_invalid_utf_8_is_reported_with_its_line(tmp_path: Path) -> None:
    (tmp_path / "profiles.toml").write_bytes(b"# hello\n# caf\xe9\n")
    with pytest.raises(SavedClusterError, match="line 2: this is not UTF-8"):
        SavedClusters(tmp_path).list()


def test_write_error_leaves_no_temp_file(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def replace(_self: Path, _config: Path) -> Path:
        raise PermissionError(13, os.strerror(13))

    saved_clusters = write(tmp_path, USER_FILE)
    monkeypatch.setattr(Path, "replace", replace)
    with pytest.raises(
        SavedClusterError, match=r"Cannot write .*: Permission denied\. The saved clusters were not changed"
    ):
        saved_clusters.remove("dev")
    assert saved_clusters.path.read_text("utf-8") == USER_FILE
    assert files_in(tmp_path) == ["profiles.toml"]


def test_a_file_in_place_of_the_folder_is_reported(tmp_path: Path) -> None:
    (tmp_path / "folder").write_text("")
    with pytest.raises(SavedClusterError, match="Cannot"):
        SavedClusters(tmp_path / "folder").save(SavedCluster(id="x", name="X", addresses=("localhost:1",)))


def test_an_invalid_value_is_not_saved(tmp_path: Path) -> None:
    with pytest.raises(SavedClusterError, match="Cannot save"):
        SavedClusters(tmp_path).save(SavedCluster(id="x", name="X", addresses=("localhost:1",), colour="red"))
    assert not (tmp_path / "profiles.toml").exists()


TEXTS = st.text(st.characters(codec="utf-8", exclude_characters="\r"), max_size=20)
PROFILES = st.builds(
    SavedCluster,
    id=st.text("abcdefghij-0123", min_size=1, max_size=8),
    name=TEXTS,
    addresses=st.lists(TEXTS, min_size=1, max_size=3).map(tuple),
    username=TEXTS,
    environment=TEXTS,
    colour=st.sampled_from(["", "#aaBB01"]),
    ca_file=TEXTS,
    tls_server_name=TEXTS,
    allows_plain_text=st.booleans(),
    topics=st.frozensets(st.sampled_from(Topic)) | st.just(ALL_TOPICS),
    opaque_token_life_s=st.floats(1, 1e6) | st.just(900.0),
    login_path=st.sampled_from(["", "/", "/api/auth/login"]),
)


@pytest.mark.slow
@given(PROFILES, PROFILES)
def test_saved_clusters_are_read_back(
    tmp_path_factory: pytest.TempPathFactory, old: SavedCluster, new: SavedCluster
) -> None:
    saved_clusters = SavedClusters(tmp_path_factory.mktemp("profiles"))
    saved_clusters.save(old)
    assert saved_clusters.list() == (old,)
    replacement = replace(new, id=old.id)
    saved_clusters.save(replacement)
    assert saved_clusters.list() == (replacement,)


def test_default_values_are_not_written() -> None:
    saved_cluster = SavedCluster(id="x", name="X", addresses=("a",), topics=frozenset(Topic), opaque_token_life_s=900.0)
    assert table_of(saved_cluster) == {"name": "X", "addresses": ["a"]}


@pytest.mark.slow
@given(st.text(max_size=80))
def test_any_text_parses_or_reports_error(text: str) -> None:
    try:
        read_saved_clusters(text, Path("x.toml"))
    except SavedClusterError as error:
        assert str(error).startswith("x.toml, line ")  # noqa: PT017 - most texts are not a mistake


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


async def test_undo_restores_text_and_secrets(tmp_path: Path) -> None:
    saved_clusters = write(tmp_path, THREE)
    secrets = Secrets(lambda: None)
    prod, stage, dev = saved_clusters.list()
    await secrets.set("prod", "password", "hush")
    trash = Trash(saved_clusters, secrets)
    await trash.remove(prod)
    await trash.remove(dev)
    assert await secrets.get("prod", "password") is None
    assert "hush" not in repr(vars(trash))
    await trash.undo()
    assert saved_clusters.list() == (stage, dev)
    assert trash.last == prod
    for _attempt in range(2):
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


async def test_undo_withholds_password_from_reused_id(tmp_path: Path) -> None:
    saved_clusters = write(tmp_path, THREE)
    secrets = Secrets(lambda: None)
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


def test_duplicate_names_allow_other_changes(tmp_path: Path) -> None:
    saved_clusters = write(tmp_path, THREE.replace("Staging", "Production"))
    _prod, _stage, dev = saved_clusters.list()
    saved_clusters.save(replace(dev, name="Mine"))
    assert names(saved_clusters) == ["Production", "Production", "Mine"]
    with pytest.raises(SavedClusterError, match="already"):
        saved_clusters.save(replace(dev, name="production"))


@pytest.mark.parametrize(("code", "advice"), [(errno.ENOSPC, "Free some space"), (errno.EACCES, "permissions")])
def test_write_advice_matches_cause(tmp_path: Path, code: int, advice: str) -> None:
    saved_clusters = write(tmp_path, USER_FILE)
    error = OSError(code, os.strerror(code))
    with mock.patch.object(Path, "replace", side_effect=error), pytest.raises(SavedClusterError, match=advice):
        saved_clusters.remove("dev")
