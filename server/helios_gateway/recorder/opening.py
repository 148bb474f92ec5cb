"""Turns the configuration into the clusters that the gateway serves."""

import dataclasses
import random
import time
from collections.abc import Mapping
from importlib.util import find_spec

from helios_desktop.core.config.cluster_config import ClusterConfig
from helios_desktop.core.config.resolve import MissingLoginError, ResolveError, SourceOptions, resolve_cluster
from helios_desktop.core.config.saved_clusters import SavedClusters
from helios_desktop.core.config.secrets import Secrets
from helios_desktop.core.config.settings_file import SettingsFile
from helios_desktop.core.sources.pace import Throttle
from helios_gateway.backend import (
    ClusterBackend,
)
from helios_gateway.config.schema import ClusterSettings
from helios_gateway.recorder.nats.access import NatsAccess, find_access
from helios_gateway.recorder.observed_cluster import ObservedCluster
from helios_gateway.recorder.overview import WatchedSimulation
from helios_gateway.simulation.engine.simulation import Simulation


class SourceError(Exception):
    """A real cluster cannot be watched. The text is a message for the user."""


async def open_clusters(
    settings: ClusterSettings,
    environment: Mapping[str, str],
    access: SourceOptions,
    *,
    address: str = "",
    throttle: Throttle | None = None,
) -> Mapping[str, ClusterBackend]:
    """Return the clusters by name, or the simulated one if there are no sources. Raises `SourceError`.

    `access` says how to connect to each of them. A file that cannot be used yet is not an error.
    `address` is where this recorder listens. With NATS, it is a part of its identity.
    While real clusters are served, they are recorded, and alerts are sent, according to the settings of this user.
    """
    if not settings.sources:
        return {"": _simulated(settings)}
    saved_clusters, secrets = SavedClusters(), Secrets()
    nats = await _find_nats(settings.nats, secrets) if settings.nats else None
    configs: dict[str, ClusterConfig] = {}
    for source in settings.sources:
        try:
            config = await resolve_cluster(
                dataclasses.replace(access, name=source),
                saved_clusters=saved_clusters,
                secrets=secrets,
                environment=environment,
                prompt=None,
                is_unattended=True,
            )
        except MissingLoginError:
            raise SourceError(
                f"the login at {source} is incomplete: save the cluster with its username in profiles.toml, and its "
                "password as the credential ID.password; or add --user NAME, with --password-file or HELIOS_PASSWORD"
            ) from None
        except ResolveError as error:
            raise SourceError(str(error)) from None
        if config.name in configs:
            raise SourceError(f"two clusters are named {config.name}: save one of them under another name")
        configs[config.name] = dataclasses.replace(config, slowdown=settings.status_period_s or 1, throttle=throttle)
    if nats is None:
        return {name: ObservedCluster(config, SettingsFile()) for name, config in configs.items()}
    from helios_gateway.recorder.nats.fleet import Fleet  # noqa: PLC0415 - needs an extra

    fleet = Fleet(nats, list(configs.values()), SettingsFile(), address)
    return dict(zip(configs, fleet.clusters.values(), strict=True))


def _simulated(settings: ClusterSettings) -> WatchedSimulation:
    seed = random.SystemRandom().getrandbits(32) if settings.seed is None else settings.seed
    # The port serves node1, and only a leader has latencies to show.
    simulation = Simulation(seed=seed, nodes=settings.nodes, is_calm=not settings.random_faults, favourite="node1")
    description = f"a simulated cluster of {settings.nodes} nodes, seed {seed}, speed {settings.speed:g}"
    return WatchedSimulation(simulation, now_ns=time.time_ns, speed=settings.speed, description=description)


async def _find_nats(servers: str, secrets: Secrets) -> NatsAccess:
    if find_spec("nats") is None:
        raise SourceError("nats-py is missing: run pip install '.[nats]' in the project's folder, or leave out --nats")
    try:
        return await find_access(servers, secrets)
    except ValueError as error:
        raise SourceError(str(error)) from None
