"""The bundled example recording, captured from a real etcd cluster whose leader has a slow disk.

Only the observations are bundled, so its events and incidents always reflect the current rules.
"""

import lzma
from contextlib import closing
from importlib.resources import files
from pathlib import Path

import msgspec

from helios_desktop.core.journal.database import open_journal
from helios_desktop.core.journal.writer import Writer
from helios_desktop.core.model.incident import Incident
from helios_desktop.core.model.observation import Observation
from helios_desktop.core.recordings.reprocess import write_run


def write_example(path: Path) -> Incident:
    """Write the bundled example recording (etcd with a slow disk) to a new file, and return its incident.

    Raises:
        OSError: The file cannot be created.
        sqlite3.Error: The file cannot be written.
    """
    data = lzma.decompress((files("helios_resources") / "example.json.xz").read_bytes())
    observations = msgspec.json.decode(data, type=list[Observation])
    meta = {"cluster": "Example: etcd with a slow disk"}
    with closing(open_journal(path)) as connection:
        projection = write_run(Writer(connection), meta, observations)
    events = projection.log.events(projection.log.first)
    return [event.body for event in events if isinstance(event.body, Incident)][-1]
