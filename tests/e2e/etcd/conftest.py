"""Real etcd clusters for tests, which are skipped if etcd is missing, except in CI."""

import subprocess
from collections.abc import AsyncIterator, Callable
from pathlib import Path

import pytest

from tests.support.etcd.cluster import ETCD, Certificates, Cluster, create_certificates
from tests.support.programs import missing, skip_unless_ci


@pytest.fixture(scope="session")
def etcd_version() -> str:
    """The version of etcd, for example `3.5.16`."""
    if not ETCD:
        skip_unless_ci(missing("etcd"))
    version = subprocess.run([ETCD, "--version"], capture_output=True, check=True, text=True).stdout.split()[2]
    if version.startswith("3.4."):
        skip_unless_ci(missing("etcd"))
    return version


@pytest.fixture
async def create_cluster(tmp_path: Path, etcd_version: str) -> AsyncIterator[Callable[..., Cluster]]:
    """A `Cluster` factory that supplies the folder and stops all processes at teardown."""
    clusters: list[Cluster] = []

    def create(**arguments: object) -> Cluster:
        folder = tmp_path / f"cluster{len(clusters)}"
        folder.mkdir()
        clusters.append(Cluster(folder, **arguments))
        return clusters[-1]

    yield create
    for cluster in clusters:
        await cluster.close()


@pytest.fixture
def certificates(tmp_path: Path) -> Certificates:
    """Certificates of a new CA."""
    return create_certificates(tmp_path)
