"""The recording that comes with the program: a real etcd whose leader has a slow disk.

Only its observations are kept, so it shows what the present rules say about them.
"""

import lzma
from contextlib import closing
from importlib.resources import files
from pathlib import Path

import msgspec

from helios_desktop.core.cluster.checkpoint import FOLD_VERSION
from helios_desktop.core.cluster.projection import blank_projection
from helios_desktop.core.journal.database import open_journal
from helios_desktop.core.journal.writer import Writer
from helios_desktop.core.model.incident import Incident
from helios_desktop.core.model.observation import Observation
from helios_desktop.core.recordings.reprocess import RunWriter
from helios_desktop.core.system.version import program_version


def write_example(path: Path) -> Incident:
    """Write the recording to a new file, and return its incident. Raises OSError and `sqlite3.Error`."""
    data = lzma.decompress((files("helios_resources") / "example.json.xz").read_bytes())
    observations = msgspec.json.decode(data, type=list[Observation])
    projection = blank_projection(observations[0].received_ns, 1)
    with closing(open_journal(path)) as connection:
        writer = Writer(connection)
        writer.describe({"cluster": "Example: etcd with a slow disk"})
        writer.begin_run(observations[0].received_ns, projection.log.start, program_version(), FOLD_VERSION)
        run = RunWriter(writer, projection, lambda _count: None)
        run.add(observations)
        run.finish()
        writer.end_run(observations[-1].received_ns)
    events = projection.log.events(projection.log.first)
    return [event.body for event in events if isinstance(event.body, Incident)][-1]
