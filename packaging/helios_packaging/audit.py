"""Check the environment that runs this module, without using the network.

`python -m helios_packaging.audit REQUIREMENT...` prints the names of the packages that are missing, have another
version, have lost a file, or were installed before the folder was moved.
"""

import csv
import json
import sys
from importlib.metadata import Distribution, PackageNotFoundError, distribution
from pathlib import Path
from urllib.parse import unquote

from packaging.requirements import Requirement

from helios_packaging.lock import PROJECT, PYPROJECT, ROOT


def is_satisfied(requirement: Requirement) -> bool:
    """Return whether a requirement is installed and usable, or does not apply to this platform."""
    if requirement.marker is not None and not requirement.marker.evaluate():
        return True
    try:
        package = distribution(requirement.name)
    except PackageNotFoundError:
        return False
    if requirement.name == PROJECT and not _is_this_checkout(package):
        return False
    return _has_all_files(package) and package.version in requirement.specifier and _has_working_scripts(package)


def _is_this_checkout(package: Distribution) -> bool:
    scripts = {entry.name: entry.value for entry in package.entry_points.select(group="console_scripts")}
    if scripts != PYPROJECT["project"]["scripts"]:
        return False
    origin = json.loads(package.read_text("direct_url.json") or "{}")
    return origin.get("dir_info") == {"editable": True} and unquote(origin["url"]) == unquote(ROOT.as_uri())


def _has_all_files(package: Distribution) -> bool:
    # `Distribution.files` omits missing files.
    rows = csv.reader((package.read_text("RECORD") or "").splitlines())
    names = [row[0] for row in rows if row and not row[0].endswith(".pyc")]
    return bool(names) and all(Path(str(package.locate_file(name))).exists() for name in names)


def _has_working_scripts(package: Distribution) -> bool:
    """Return whether the package's scripts name this environment's interpreter."""
    folder = Path(sys.executable).parent
    scripts = (folder / entry.name for entry in package.entry_points.select(group="console_scripts"))
    return all(script.exists() and bytes(folder) in script.read_bytes() for script in scripts)


if __name__ == "__main__":
    requirements = map(Requirement, sys.argv[1:])
    sys.stdout.writelines(f"{requirement.name}\n" for requirement in requirements if not is_satisfied(requirement))
