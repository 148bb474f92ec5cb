"""All faults by name."""

from typing import Final

from tests.tools.lab import faults, limit_faults, load_faults, more_faults, start_faults
from tests.tools.lab.declaration import Fault

FAULTS: Final = {
    one.name: one
    for module in (faults, limit_faults, load_faults, more_faults, start_faults)
    for one in vars(module).values()
    if isinstance(one, Fault)
}
