"""Where etcdctl works, `helios-desktop etcd` finds all members. `HELIOS_FUZZ=1` runs all layouts."""

import subprocess

import pytest

from tests.e2e.etcd.layouts import ETCDCTL, LAYOUTS, UNSHARE, Layout, run
from tests.support.examples import IS_FUZZING
from tests.support.programs import missing, needs, skip_unless_ci

pytestmark = pytest.mark.real_server


@pytest.fixture(scope="module")
def _can_build(etcd_version: str) -> None:
    if not ETCDCTL:
        skip_unless_ci(missing("etcd"))
    trial = " ".join((*UNSHARE, "sh -c 'ip link set lo up && mount -t tmpfs trial /tmp'"))
    if subprocess.run(["sh", "-c", trial], capture_output=True, check=False).returncode:
        skip_unless_ci("this needs Linux with user namespaces")


@pytest.mark.fuzz
@needs("ip", "unshare")
@pytest.mark.usefixtures("_can_build")
@pytest.mark.parametrize(
    "layout", [layout for layout in LAYOUTS if layout.is_quick or IS_FUZZING], ids=lambda item: item.name
)
def test_local_cluster_is_found(layout: Layout) -> None:
    process = run(layout)
    assert process.returncode == 0, process.stdout + process.stderr
