"""Generate the man pages, shell completions, icons and other supporting files for the distribution packages.

Usage: `python -m helios_packaging FOLDER VERSION DATE`
"""

import gzip
import subprocess
import sys
from importlib.resources import as_file, files
from pathlib import Path

from helios_packaging import documents
from helios_packaging.documents import DESKTOP
from helios_packaging.images import write_icons

LINUX = Path(__file__).parents[1] / "linux"


def main(folder: Path, version: str, date: str) -> None:
    """Write the generated files into `folder`, which must not exist yet."""
    (folder / "man").mkdir(parents=True)
    for name, page in documents.man_pages(version, date).items():
        # No timestamp, so that builds are reproducible.
        (folder / "man" / f"{name}.gz").write_bytes(gzip.compress(page.encode(), mtime=0))
    (folder / "completion").mkdir()
    for name, script in documents.completions().items():
        (folder / "completion" / name).write_text(script, encoding="utf-8")
    (folder / "helios-desktop.metainfo.xml").write_text(metainfo(version, date), encoding="utf-8")
    (folder / "LICENCES.txt").write_text(documents.licences(), encoding="utf-8")
    config = subprocess.run(
        [sys.executable, "-m", "helios_desktop.service", "--print-config"], stdout=subprocess.PIPE, check=True
    )
    (folder / "helios-gateway.toml").write_bytes(config.stdout)
    with as_file(files("helios_resources") / "icons" / "helios.svg") as svg:
        write_icons(svg, DESKTOP, folder / "icons")


def metainfo(version: str, date: str) -> str:
    """Return the AppStream metadata shown by software centres, with the release version and date filled in."""
    text = (LINUX / "helios-desktop.metainfo.xml").read_text(encoding="utf-8")
    return text.replace("@VERSION@", version).replace("@DATE@", date)


if __name__ == "__main__":
    main(Path(sys.argv[1]), *sys.argv[2:])
