"""All faults by name."""

from typing import Final

from tests.tools.lab import alert_faults, faults, limit_faults, load_faults, more_faults, start_faults
from tests.tools.lab.declaration import Fault

FAULTS: Final = {
    fault.name: fault
    for module in (alert_faults, faults, limit_faults, load_faults, more_faults, start_faults)
    for fault in vars(module).values()
    if isinstance(fault, Fault)
}
