"""Logs are read from whatever contains them, and nothing that is given as a log does harm."""

import bz2
import gzip
import io
import lzma
import os
import random
import sys
import tarfile
import zipfile
from collections.abc import Callable
from pathlib import Path
from unittest.mock import Mock

import pytest

from helios_desktop.core.journal.files import CancelledError
from helios_desktop.core.sources.source import FilesError
from helios_desktop.etcd.logs.parse import files
from helios_desktop.etcd.logs.parse.files import read_files
from helios_desktop.etcd.logs.parse.line import LogFile
from helios_system.portable import IS_WINDOWS
from tests.support.etcd.log_format import LEADER, written
from tests.support.systems import posix_files

COUNT = 300
LOG = "".join(f"{written(LEADER, second)}\n" for second in range(COUNT)).encode()


def read(*paths: Path) -> list[LogFile]:
    return read_files(paths, lambda _done, _total: None)


def saved(path: Path, data: bytes) -> Path:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(data)
    return path


def tar(data: bytes, name: str = "./a/etcd.log") -> bytes:
    out = io.BytesIO()
    with tarfile.open(fileobj=out, mode="w") as archive:
        for kind in (tarfile.SYMTYPE, tarfile.LNKTYPE, tarfile.CHRTYPE, tarfile.FIFOTYPE, tarfile.DIRTYPE):
            special = tarfile.TarInfo("../special")
            special.type = kind
            special.linkname = "/etc/passwd"
            archive.addfile(special)
        entry = tarfile.TarInfo(name)
        entry.size = len(data)
        archive.addfile(entry, io.BytesIO(data))
    return out.getvalue()


def zipped(data: bytes) -> bytes:
    out = io.BytesIO()
    with zipfile.ZipFile(out, "w", zipfile.ZIP_DEFLATED) as archive:
        archive.writestr("b.log", data)
    return out.getvalue()


PACKED: dict[str, tuple[Callable[[bytes], bytes], str]] = {
    "plain": (bytes, ""),
    "after a table": (lambda data: f"{'─' * 2000}\n".encode() + data, ""),
    "UTF-16": (lambda data: f"{'─' * 2000}\n{data.decode()}".encode("utf-16"), ""),
    "gz": (gzip.compress, ""),
    "xz": (lzma.compress, ""),
    "bz2": (bz2.compress, ""),
    "tgz": (lambda data: gzip.compress(tar(data)), "/a/etcd.log"),
    "gz in tgz": (lambda data: gzip.compress(tar(gzip.compress(data))), "/a/etcd.log"),
    "tar in zip": (lambda data: zipped(tar(data)), "/b.log/a/etcd.log"),
    "zip in tar": (lambda data: tar(zipped(data)), "/a/etcd.log/b.log"),
}


@pytest.mark.parametrize(("pack", "inner"), PACKED.values(), ids=PACKED)
def test_format_is_recognised_by_content(
    pack: Callable[[bytes], bytes], inner: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    path = saved(tmp_path / "log.txt", pack(LOG))
    assert [(file.name, file.total, file.remark) for file in read(path)] == [(f"{path}{inner}", COUNT, "")]
    monkeypatch.setattr(sys, "stdin", io.TextIOWrapper(io.BytesIO(pack(LOG))))
    assert [(file.name, file.total) for file in read(Path("-"))] == [(f"standard input{inner}", COUNT)]


@pytest.mark.parametrize("packing", ["gz", "tgz"])
def test_cut_off_file_is_read_up_to_there(packing: str, tmp_path: Path) -> None:
    found = read(saved(tmp_path / "cut", PACKED[packing][0](LOG * 4)[:-300]))
    assert 0 < found[0].total < 4 * COUNT
    assert "cut off" in found[0].remark


@pytest.mark.slow
@pytest.mark.parametrize("packing", PACKED)
def test_damage_raises_only_the_error_for_the_user(packing: str, tmp_path: Path) -> None:
    rng = random.Random(1)
    whole = PACKED[packing][0](LOG[:1000])
    good = saved(tmp_path / "good", LOG[:1000])
    for _ in range(60):
        data = bytearray(whole)
        data[rng.randrange(len(data))] = rng.randrange(256)
        assert read(good, saved(tmp_path / "damaged", bytes(data[: rng.randrange(2 * len(data))])))


@posix_files
def test_folder_is_read_once_without_pipes_devices_and_loops(tmp_path: Path) -> None:
    log = saved(tmp_path / "pods/etcd/0.log", LOG)
    saved(tmp_path / "db", random.Random(1).randbytes(5000) + LOG)
    os.mkfifo(tmp_path / "pipe")
    (tmp_path / "z").mkdir()
    for target in (log, tmp_path, Path("/dev/zero"), Path("missing")):
        (tmp_path / "z" / f"to-{target.name}").symlink_to(target)
    assert [(Path(file.name).name, file.total) for file in read(tmp_path, log)] == [("db", 0), ("0.log", COUNT)]


@posix_files
def test_waiting_for_a_silent_pipe_can_be_cancelled() -> None:
    reader, writer = os.pipe()
    on_progress = Mock(side_effect=[None, None, CancelledError])
    with pytest.raises(CancelledError):
        read_files([Path(f"/dev/fd/{reader}")], on_progress)
    os.close(reader)
    os.close(writer)


@posix_files
def test_pipe_is_read_with_an_unknown_total() -> None:
    reader, writer = os.pipe()
    os.write(writer, LOG[:4000])
    os.close(writer)
    progress: list[tuple[int, int]] = []
    (file,) = read_files([Path(f"/dev/fd/{reader}")], lambda done, total: progress.append((done, total)))
    os.close(reader)
    assert file.total
    assert progress[-1] == (4000, 0)


@pytest.mark.slow
def test_progress_rises_to_the_total_and_can_cancel(tmp_path: Path) -> None:
    paths = [saved(tmp_path / "a", LOG + b"other output\n" * 50_000), saved(tmp_path / "b", zipped(LOG))]
    progress: list[tuple[int, int]] = []
    read_files(paths, lambda done, total: progress.append((done, total)))
    total = sum(path.stat().st_size for path in paths)
    assert progress == sorted(progress)
    assert progress[0] < progress[-1] == (total, total)

    def cancel(_done: int, _total: int) -> None:
        raise CancelledError

    with pytest.raises(CancelledError):
        read_files([saved(tmp_path / "c", gzip.compress(tar(LOG * 20)))], cancel)


@pytest.mark.parametrize(
    ("data", "reason"),
    [
        (b"", "It is empty."),
        (b"hello\n", "journalctl -u etcd"),
        (b"x" * 2_000_000, "journalctl -u etcd"),
        (LOG[:60] + b">\n", "--no-pager"),
        (b"LPKSHHRH\0\0", "journalctl --file"),
        (zipped(LOG)[:-30], "zip file that is damaged"),
        (gzip.compress(tar(LOG, "x" * 3_000_000)), "cut off or damaged"),
        (b"Jan 01 00:00:01 cp1 sshd[1]: hello\n", "text from sshd.*journalctl -u etcd"),
        (b"time,message\n1,hello\n", "JSON or CSV.*field"),
        (bytes(range(256)), "binary data"),
    ],
    ids=["empty", "text", "endless line", "pager", "journal", "zip", "huge header", "syslog", "export", "binary"],
)
def test_file_that_is_no_log_has_a_reason(data: bytes, reason: str, tmp_path: Path) -> None:
    with pytest.raises(FilesError, match=f"is not an etcd log.*{reason}"):
        read(saved(tmp_path / "file", data))


def test_missing_path_device_and_empty_folder_are_errors(tmp_path: Path) -> None:
    device = Path(os.devnull if IS_WINDOWS else "/dev/zero")
    for path, reason in {tmp_path / "x": "Cannot read", device: "device", tmp_path: "No etcd log"}.items():
        with pytest.raises(FilesError, match=reason):
            read(path)


def test_bomb_is_refused(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(files, "FREE_BYTES", 1000)
    with pytest.raises(FilesError, match="far more than a log"):
        read(saved(tmp_path / "bomb", gzip.compress(gzip.compress(bytes(5_000_000)))))


def test_floods_of_all_files_are_merged_before_the_events_of_one(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(files, "MAX_KEPT", 1000)
    flood = LOG.replace(LEADER.encode(), b"slow fdatasync")
    events, *floods = read(*(saved(tmp_path / f"{index}", flood if index else LOG) for index in range(10)))
    kept = [line for file in floods for line in file.lines]
    assert len(events.lines) == COUNT
    assert len(kept) < 1000
    assert sum(line.count for line in kept) == 9 * COUNT
