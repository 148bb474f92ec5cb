"""Prometheus health metrics, and the alert rules, dashboard and docs that depend on their names."""

import json
import re
import subprocess
from dataclasses import replace
from pathlib import Path
from typing import Any, Final

import msgspec
import pytest
from prometheus_client.parser import text_string_to_metric_families

from helios_desktop.core.model.event_types import Severity
from helios_desktop.core.model.fault import Fault
from helios_desktop.core.model.health import ClusterHealth, Health, MemberHealth, Reachability, Writes
from helios_desktop.core.model.member_report import Role
from helios_desktop.service.recorder.health_metrics import DESCRIPTIONS, collect_health_metrics
from helios_desktop.service.recorder.readiness import Check, ClusterReadiness
from helios_gateway.metrics.counters import Gauges, Metrics
from helios_gateway.metrics.prometheus import Exposition
from tests.support.incidents import incident_of
from tests.support.programs import find_server, missing, skip_unless_ci

ROOT: Final = Path(__file__).parents[3]
SHIPPED: Final = ROOT / "packaging" / "prometheus"
MEMBERS: Final = {
    "a": MemberHealth("a", Role.LEADER, Reachability.REACHABLE),
    "b": MemberHealth("b", Role.UNKNOWN, Reachability.UNREACHABLE),
}
HEALTH: Final = ClusterHealth(
    Health.DEGRADED, writes=Writes.WORKING, has_leader=True, term=7, tolerance=0, members=MEMBERS
)
STOPPED: Final = incident_of(subject="health", cause="stopped", since_ns=1, severity=Severity.WARNING)
ODD_KEY: Final = 'metric:gauge:größe{path="C:\\new"} 1\nup'
DUTIES: Final = ["helios_cluster_watched", "helios_cluster_alerting"]
DEGRADED: Final = ClusterReadiness(
    dict.fromkeys(Check, ""),
    {"webhook": 2},
    HEALTH,
    (STOPPED, STOPPED),
    alert_severities={"health": Severity.WARNING},
    alert_keys=(("threshold", "lag"), ("leader_change", "")),
)


def exposition(readiness: ClusterReadiness, name: str = "orders") -> str:
    gauges = Gauges({"a": 1}, 1, {}, is_ready=True)
    return Exposition(Metrics(), gauges, collect_health_metrics({name: readiness})).text("")[0].decode()


def samples(readiness: ClusterReadiness) -> list[Any]:
    families: Any = text_string_to_metric_families(exposition(readiness))
    return [sample for family in families for sample in family.samples if sample.name in DESCRIPTIONS]


def values(readiness: ClusterReadiness) -> dict[str, float]:
    return {
        " ".join(
            [sample.name, *(value for label, value in sorted(sample.labels.items()) if label != "cluster")]
        ): sample.value
        for sample in samples(readiness)
    }


def promtool(*arguments: str | Path, text: str = "") -> None:
    program = find_server("prometheus", "promtool")
    if not program:
        skip_unless_ci(missing("Prometheus"))
    process = subprocess.run([program, *arguments], input=text, capture_output=True, text=True)
    assert process.returncode == 0, process.stdout + process.stderr


def dashboard_queries() -> list[str]:
    dashboard = json.loads((SHIPPED / "helios-dashboard.json").read_text("utf-8"))
    return [target["expr"] for panel in dashboard["panels"] for target in panel["targets"]]


def test_health_is_exported() -> None:
    metrics = values(DEGRADED)
    assert {name: value for name, value in metrics.items() if value} == {
        **{f"helios_gateway_{check}": 1 for check in Check},
        "helios_gateway_due_notifications webhook": 2,
        "helios_cluster_watched": 1,
        "helios_cluster_alerting": 1,
        "helios_gateway_poll_slowdown": 1,
        "helios_cluster_health degraded": 1,
        "helios_cluster_writes working": 1,
        "helios_cluster_has_leader": 1,
        "helios_cluster_term": 7,
        "helios_cluster_open_incidents stopped warning health": 2,
        "helios_cluster_alert threshold lag": 1,
        "helios_cluster_alert leader_change ": 1,
        "helios_member_role a leader": 1,
        "helios_member_reachability a reachable": 1,
        "helios_member_reachability b unreachable": 1,
    }
    assert metrics["helios_cluster_failure_tolerance"] == metrics["helios_cluster_health healthy"] == 0
    assert not [name for name in metrics if name.startswith("helios_member_role b")]


def test_remote_cluster_has_no_health_metrics() -> None:
    assert values(ClusterReadiness({}, {}, is_watched=False, is_alerting=False)) == dict.fromkeys(DUTIES, 0)


@pytest.mark.parametrize(("alerts", "severity"), [({}, "notice"), ({"health": Severity.CRITICAL}, "critical")])
def test_ongoing_faults_have_alert_severity(alerts: dict[str, Severity], severity: str) -> None:
    extra_faults = (
        Fault(cause="frozen", node="a", since_ns=1, until_ns=2),
        Fault(cause="slow_disk", node="c", since_ns=1),
    )
    incident = msgspec.structs.replace(STOPPED, faults=(*STOPPED.faults, *extra_faults))
    incident_labels = [
        name.split()[1:]
        for name in values(replace(DEGRADED, incidents=(incident,), alert_severities=alerts))
        if "incidents" in name
    ]
    assert incident_labels == [["slow_disk", severity, "health"], ["stopped", severity, "health"]]


@pytest.mark.parametrize(
    "readiness",
    [
        replace(DEGRADED, health=ClusterHealth(), incidents=(), alert_keys=()),
        replace(DEGRADED, checks={Check.OBSERVING: "No data."}),
    ],
    ids=["unknown", "old"],
)
def test_unknown_is_neither_zero_nor_the_last_value(readiness: ClusterReadiness) -> None:
    metrics = values(readiness)
    assert metrics["helios_gateway_observing"] == (not readiness.problems)
    assert [name for name in metrics if not name.startswith("helios_gateway_")] == DUTIES


def test_threshold_key_is_escaped() -> None:
    readiness = replace(DEGRADED, alert_keys=(("threshold", ODD_KEY),))

    (sample,) = (sample for sample in samples(readiness) if sample.name == "helios_cluster_alert")

    assert sample.labels == {"cluster": "orders", "kind": "threshold", "subject": ODD_KEY}


@pytest.mark.real_server
def test_prometheus_accepts_any_threshold_key() -> None:
    promtool("check", "metrics", text=exposition(replace(DEGRADED, alert_keys=(("threshold", ODD_KEY),))))


@pytest.mark.real_server
def test_metrics_follow_the_conventions_of_prometheus() -> None:
    promtool("check", "metrics", text=exposition(DEGRADED, 'a "name"\\ with\n{anything}'))


@pytest.mark.real_server
def test_rules_pass_their_tests() -> None:
    promtool("test", "rules", SHIPPED / "helios-rules.test.yml")


@pytest.mark.real_server
def test_queries_of_the_dashboard_are_valid(tmp_path: Path) -> None:
    rules = [{"record": f"query{number}", "expr": query} for number, query in enumerate(dashboard_queries())]
    (tmp_path / "rules.yml").write_text(json.dumps({"groups": [{"name": "dashboard", "rules": rules}]}))
    promtool("check", "rules", tmp_path / "rules.yml")


def test_rules_and_dashboard_use_only_series_that_exist() -> None:
    rules = re.findall(r"expr: (.*helios_.*)", (SHIPPED / "helios-rules.yml").read_text("utf-8"))
    assert rules
    exported_samples = samples(DEGRADED)
    for query in (*rules, *dashboard_queries()):
        selectors = re.findall(r"(helios_\w+)(\{.*?\})?", query)
        group_labels = set(re.findall(r"\w+", " ".join(re.findall(r"by \((.*?)\)", query)))) - {"instance"}
        assert selectors, query
        for name, matchers in selectors:
            labels = group_labels | set(re.findall(r"(\w+)[=!]", matchers))
            equal = set(re.findall(r'(\w+)="(.*?)"', matchers))
            series = [item.labels for item in exported_samples if item.name == name]
            assert any(labels <= item.keys() and equal <= item.items() for item in series), query


def test_all_health_metrics_are_documented() -> None:
    page = (ROOT / "docs/reference/server.md").read_text("utf-8")
    assert set(re.findall(r"`(helios_\w+)`", page)) == set(DESCRIPTIONS)
