"""What the report of a period without incidents says was checked."""

import json
from datetime import UTC, datetime
from pathlib import Path

from msgspec.structs import replace

from helios_desktop.core.cluster.rules.catalog import GRAPHS
from helios_desktop.core.model.observation import Observation
from helios_desktop.core.recordings.given_files import as_recording
from helios_desktop.etcd.live.metrics import FIELDS
from tests.support.etcd.real_logs import real_lines
from tests.support.fold_driver import NS, START_S, FoldDriver, three_live
from tests.support.reports import Element, record, report, section
from tests.tools.lab.replay import RECORDINGS, SUFFIX, read_run


def findings(page: Element) -> dict[str, str]:
    return {topic.text: text.text for topic, text in zip(page.all("dt"), page.all("dd"), strict=True)}


def beat(driver: FoldDriver, seconds: int, *, writes: bool) -> FoldDriver:
    for _second in range(seconds):
        driver.beat("node1", 1, 100 + writes * (driver.now_ns // NS - START_S))
        driver.wait(1)
    return driver


def test_calm_etcd_has_the_worst_value_of_each_measurement_beside_its_limit(tmp_path: Path) -> None:
    page = report(record(tmp_path / "calm.helios", read_run(RECORDINGS / f"calm{SUFFIX}").product))
    found = findings(page)
    assert found["Period"].endswith(", without gaps.")
    assert found["Members"] == "n1, n2 and n3 took part throughout."
    assert found["Leader"].endswith(", and there was no election.")
    assert found["Writes"] == "Writes were applied, and no outage was seen."
    rows = {row.all("th")[0].text: row.all("td") for row in page.one("table", class_="measured").all("tr")}
    assert rows["WAL fsync p99"][1].text == "128 ms"
    unchecked = section(page, "What could not be checked").text
    assert all((graph.title in rows) != (graph.title in unchecked) for graph in GRAPHS.values())
    assert "“Certificate expires”" in unchecked


def test_cluster_without_metrics_and_writes_is_not_cleared(tmp_path: Path) -> None:
    page = report(record(tmp_path / "idle.helios", beat(three_live(), 20, writes=False).observations))
    assert findings(page)["Writes"] == "No write was seen, so it is unknown whether writes worked."
    assert "Measurements" not in findings(page)
    assert "Disks, database and load were not measured." in section(page, "What could not be checked").text


def test_time_without_any_status_is_a_gap(tmp_path: Path) -> None:
    driver = beat(three_live(), 20, writes=True)
    for _second in range(40):
        driver.wait(1)
    page = report(record(tmp_path / "gap.helios", beat(driver, 20, writes=True).observations))
    assert "Nothing is known about another 41 s, in 1 gap." in findings(page)["Period"]


def test_logs_without_incidents_say_what_they_cannot_show(tmp_path: Path) -> None:
    name, lines = min(real_lines("stops").items())
    (tmp_path / name).write_bytes(b"".join(line for line in lines if b'"ts":"2026-12-25T18:32:' in line[:60]))
    path = as_recording([tmp_path / name], tmp_path, lambda _done: None, lambda: False)
    page = report(path, until_ns=int(datetime(2026, 12, 25, 18, 32, 22, tzinfo=UTC).timestamp()) * NS)
    assert page.one("h1").text == "No incidents in the logs"
    assert findings(page)["Writes"] == "Logs do not show whether writes worked."
    assert "no election" not in findings(page)["Leader"]
    assert "There is no log of cp2 and cp3." in section(page, "About the logs").text


def test_traffic_to_clients_is_not_measured_if_the_recording_lacks_the_metric(tmp_path: Path) -> None:
    def without_fields(observation: Observation) -> Observation:
        if '"values":' not in observation.text:
            return observation
        scrape = json.loads(observation.text)
        scrape["values"] = {name: value for name, value in scrape["values"].items() if name not in FIELDS}
        return replace(observation, text=json.dumps(scrape))

    observations = [without_fields(item) for item in read_run(RECORDINGS / f"calm{SUFFIX}").product]
    page = report(record(tmp_path / "calm.helios", observations))
    assert GRAPHS["client_bytes"].title in section(page, "What could not be checked").text
