"""Inspect recorder metrics to check how clusters are distributed among recorders."""

from collections import Counter
from collections.abc import Collection, Sequence
from pathlib import Path
from typing import Final, NamedTuple

import aiohttp
from prometheus_client.parser import text_string_to_metric_families

_TOKEN: Final = "0123456789abcdef" * 2


class Share(NamedTuple):
    """A recorder's monitored clusters, the clusters whose lease it holds, and its longest poll interval."""

    watched: Collection[str]
    alerting: Collection[str]
    period_s: float = 1


def open_metrics(folder: Path) -> str:
    """Write the metrics token for `read_share` to `folder`, and return the config section that enables it."""
    path = folder / "metrics-token"
    path.write_text(_TOKEN, "utf-8")
    path.chmod(0o600)
    return f'[access]\nmetrics_token_file = "{path}"\n'


async def read_share(port: int) -> Share | None:
    """Fetch the share of the recorder on `port`, or return None if it does not respond."""
    url = f"http://127.0.0.1:{port}/metrics"
    headers = {"Authorization": f"Bearer {_TOKEN}"}
    try:
        async with aiohttp.request("GET", url, headers=headers, raise_for_status=True) as response:
            lines = (await response.text()).splitlines()
    except aiohttp.ClientError, OSError:
        return None

    def clusters(metric: str) -> dict[str, float]:
        families = text_string_to_metric_families("\n".join(line for line in lines if line.startswith(metric + "{")))
        samples = (sample for family in families for sample in family.samples)
        return {sample.labels["cluster"]: sample.value for sample in samples if sample.value}

    period_s = max(clusters("helios_gateway_poll_slowdown").values(), default=1)
    return Share(set(clusters("helios_cluster_watched")), set(clusters("helios_cluster_alerting")), period_s)


def distribution_errors(clusters: Collection[str], shares: Sequence[Share | None]) -> list[str]:
    """Return an error for each cluster without exactly one lease holder and two recorders (one, if only one exists)."""
    if None in shares:
        return ["a recorder does not serve its metrics"]
    watchers = Counter(cluster for share in shares if share for cluster in share.watched)
    holders = Counter(cluster for share in shares if share for cluster in share.alerting)
    return [
        f"{cluster} has {watchers[cluster]} watchers and {holders[cluster]} lease holders"
        for cluster in clusters
        if (watchers[cluster], holders[cluster]) != (min(2, len(shares)), 1)
    ]
