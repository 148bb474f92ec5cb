"""etcd's log files as a source: `parse/` → `timeline/` → `findings/`, in the order of `analysis.py`."""

from collections.abc import Sequence
from pathlib import Path
from typing import Final

from helios_desktop.core.sources.source import FileContents, FileSource, OnProgress, Wording
from helios_desktop.etcd.logs.reader import NAME, READER

_PURPOSE: Final = (
    "Elections, stopped members, slow disks and a full database, but not whether writes worked. "
    "They are read on this machine, and the values of keys are never stored."
)
_COMMANDS: Final = (
    ("kubeadm and RKE2", "(set -C; sudo sh -c 'tar cz \\\n  /var/log/pods/kube-system_etcd-*' > cp1.tgz)"),
    ("k3s", "(set -C; sudo journalctl -u k3s > cp1.log)"),
    ("etcd under systemd", "(set -C; sudo journalctl -u etcd \\\n  -o short-iso-precise > cp1.log)"),
)
"""With `set -C`, the shell does not overwrite a file, which may be the only copy of an earlier log."""


def _read_files(paths: Sequence[Path], on_progress: OnProgress) -> FileContents:
    from helios_desktop.etcd.logs.contents import read_contents  # noqa: PLC0415 - few starts need it

    return read_contents(paths, on_progress)


LOGS: Final = FileSource(
    name=NAME,
    reader=READER,
    wording=Wording(
        address="Host",
        begin="The logs begin.",
        close="Close logs",
        no_graphs="Logs contain no measurements",
        no_incidents="No incidents in the logs",
        no_writes="Logs do not show whether writes worked.",
        origin="Source: logs, which show faults and elections, but neither metrics nor successful writes",
        steady="The logs do not show {} down or cut off.",  # a quiet log does not prove that its member took part
        steady_conjunction="or",
    ),
    read_files=_read_files,
    purpose=_PURPOSE,
    commands=_COMMANDS,
)
