"""Turns the configuration into a recorder: real clusters for the gateway, and what watches over them."""

import asyncio
import dataclasses
from collections.abc import Mapping
from functools import partial
from importlib.util import find_spec

from helios_desktop.core.config.cluster_config import ClusterConfig
from helios_desktop.core.config.resolve import MissingLoginError, ResolveError, SourceOptions, resolve_cluster
from helios_desktop.core.config.saved_clusters import SavedClusters
from helios_desktop.core.config.secrets import Secrets
from helios_desktop.core.config.settings_file import SettingsFile
from helios_desktop.core.sources.poll_rate import Throttle
from helios_desktop.service.config.schema import ClusterSettings, Config
from helios_desktop.service.recorder.health import RecorderHealth
from helios_desktop.service.recorder.heartbeat import send_heartbeats
from helios_desktop.service.recorder.isolation import isolate_blocking_calls
from helios_desktop.service.recorder.nats.connection_config import NatsConfig, find_access
from helios_desktop.service.recorder.observed_cluster import ObservedCluster, reload_alert_settings
from helios_desktop.service.recorder.overload import Overload
from helios_gateway.gateway import SourceError, Workload


async def open_recorder(config: Config, environment: Mapping[str, str], access: SourceOptions) -> Workload | None:
    """Return the recorder for a configuration with sources, otherwise None.

    Args:
        config: The gateway's configuration.
        environment: The environment variables with passwords and tokens.
        access: The options for the connection to each cluster.

    Raises:
        SourceError: `open_clusters` cannot use a source or NATS.
    """
    if not config.cluster.sources:
        return None
    isolate_blocking_calls(asyncio.get_running_loop())
    overload = Overload()
    address = f"{config.server.host}:{config.server.port}"
    clusters = await open_clusters(config.cluster, environment, access, address=address, throttle=overload.throttle)
    return workload_of(clusters, overload)


def workload_of(clusters: Mapping[str, ObservedCluster], overload: Overload) -> Workload:
    """Return the `Workload` of a recorder: its clusters, health checks, heartbeat and reload of alert settings.

    Args:
        clusters: At least one cluster, by name. The alert settings of the first have the heartbeat URL.
        overload: Adjusts the throttle of these clusters. Its `run` becomes a task of the workload.
    """
    health = RecorderHealth(clusters, overload)
    first = next(iter(clusters.values()))
    # From the settings in use: a webhook that is only in the file yet must not keep the dead man's switch quiet.
    heartbeats = partial(send_heartbeats, lambda: first.alert_settings.heartbeat, health.is_ready)
    return Workload(
        clusters, health, (heartbeats, overload.run), lambda: reload_alert_settings(clusters.values(), SettingsFile())
    )


async def open_clusters(
    settings: ClusterSettings,
    environment: Mapping[str, str],
    access: SourceOptions,
    *,
    address: str = "",
    throttle: Throttle | None = None,
) -> Mapping[str, ObservedCluster]:
    """Return the configured real clusters by name. They are not watched until their `run` is called.

    They are then recorded, and alerts are sent, according to the settings of this user.

    Args:
        settings: The section [cluster], with the sources and the address of NATS.
        environment: The environment variables with passwords and tokens.
        access: The options for the connection to each cluster. A file that cannot be used yet is not an error.
        address: The `HOST:PORT` on which this recorder listens. With NATS, it is a part of the recorder's identity.
        throttle: Slows down polling during overload; None for no throttling.

    Raises:
        SourceError: A source or the address of NATS is invalid, a login is incomplete, two clusters have the same name,
            or nats-py is missing.
    """
    saved_clusters = SavedClusters()
    secrets = Secrets()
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
    from helios_desktop.service.recorder.nats.coordinator import Coordinator  # noqa: PLC0415 - needs an extra

    coordinator = Coordinator(nats, list(configs.values()), SettingsFile(), address)
    return dict(zip(configs, coordinator.clusters.values(), strict=True))


async def _find_nats(servers: str, secrets: Secrets) -> NatsConfig:
    if find_spec("nats") is None:
        raise SourceError("nats-py is missing: run pip install '.[nats]' in the project's folder, or leave out --nats")
    try:
        return await find_access(servers, secrets)
    except ValueError as error:
        raise SourceError(str(error)) from None
