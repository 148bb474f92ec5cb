"""Render the demo's leader failure report in a real browser, at several screen sizes and in print."""

import asyncio
import re
import struct
import subprocess
from datetime import UTC
from pathlib import Path

import pytest

from helios_desktop.core.export.report import write_report
from helios_desktop.demo.embedded_gateway import embedded_gateway
from tests.support.browser import find_chromium
from tests.support.monitors import demo_client, demo_config, recording_to
from tests.support.reports import Element, read_page

pytestmark = pytest.mark.real_server

MEASURE = """<!DOCTYPE html><title>measuring</title>
<iframe src="{url}" style="width:{width}px;height:800px;border:0"></iframe>
<script>
onload = () => {{
  const page = document.querySelector("iframe").contentDocument.documentElement;
  document.title = "measured " + page.scrollWidth + " of " + page.clientWidth;
}};
</script>"""


async def record_an_election(path: Path) -> str:
    """Record the demo while its leader is stopped, replaced and restarted. Return the stopped node's name."""
    metadata = {"cluster": "Demo", "environment": "DEMO"}
    async with (
        embedded_gateway(seed=11, speed=10) as gateway,
        recording_to(path, demo_config(gateway), metadata) as demo,
    ):
        access = demo_client(gateway)
        await demo.until(lambda: demo.count("leader_change") == 1 and demo.count("latency") > 3)
        stopped_node = str(demo.monitor.state.health.leader)
        await access.fault({"fault": "stop", "node": stopped_node})
        # The report describes the incident, which gets its new leader only at the tick after the election.
        await demo.until(lambda: any(incident.new_leader for incident in demo.monitor.state.open_incidents))
        await access.fault({"fault": "start", "node": stopped_node})
        await demo.until(lambda: demo.count("node_reachable") > 0)
    return stopped_node


@pytest.fixture(scope="module")
def recorded(tmp_path_factory: pytest.TempPathFactory) -> tuple[Path, str]:
    """Return the path of the report, and the stopped node."""
    path = tmp_path_factory.mktemp("demo") / "demo.helios"
    stopped_node = asyncio.run(record_an_election(path))
    report = path.with_suffix(".html")
    write_report(report, path, zone=UTC, progress=lambda _share: None)
    return report, stopped_node


def chromium(folder: Path, *arguments: str) -> str:
    """Run headless Chromium and return its output."""
    process = subprocess.run(
        [
            find_chromium(), "--headless", "--no-sandbox", "--disable-gpu", "--hide-scrollbars",
            "--disable-dev-shm-usage",
            f"--user-data-dir={folder / 'profile'}", *arguments,
        ],
        capture_output=True, text=True, timeout=180, check=True,
    )  # fmt: skip
    return process.stdout


def test_report_of_the_demo_has_the_election(recorded: tuple[Path, str]) -> None:
    report, stopped_node = recorded
    page = read_page(report.read_text(encoding="utf-8"))
    assert re.search(rf"{stopped_node} (is|was) (probably )?(down|unreachable)", page.one("div", class_="first").text)
    assert re.search(r"node\d became leader", page.one("div", class_="first").text)
    assert page.one("span", class_="environment").text == "DEMO"
    assert [name.text for name in page.all("div", class_="member")][:3] == ["node1", "node2", "node3"]


def test_browser_finds_the_same_elements(recorded: tuple[Path, str], tmp_path: Path) -> None:
    report, _stopped_node = recorded
    browser_page = read_page(chromium(tmp_path, "--dump-dom", report.as_uri()))
    source_page = read_page(report.read_text(encoding="utf-8"))
    assert _tags(browser_page) == _tags(source_page)


def _tags(page: Element) -> list[str]:
    return [element.tag for element in page.all()]


@pytest.mark.parametrize("width", [320, 375, 768, 1280])
def test_page_fits_every_screen_width(recorded: tuple[Path, str], tmp_path: Path, width: int) -> None:
    report, _stopped_node = recorded
    frame = tmp_path / "frame.html"
    frame.write_text(MEASURE.format(url=report.as_uri(), width=width))
    arguments = ("--allow-file-access-from-files", "--window-size=1400,900", "--dump-dom")
    widths = re.search(r"measured (\d+) of (\d+)", chromium(tmp_path, *arguments, frame.as_uri()))
    assert widths is not None
    assert widths.groups() == (str(width), str(width))


def test_page_is_drawn_and_printed_on_few_pages(recorded: tuple[Path, str], tmp_path: Path) -> None:
    report, _stopped_node = recorded
    picture = tmp_path / "report.png"
    paper = tmp_path / "report.pdf"
    chromium(tmp_path, f"--screenshot={picture}", "--window-size=1280,1600", report.as_uri())
    assert struct.unpack(">II", picture.read_bytes()[16:24]) == (1280, 1600)
    assert picture.stat().st_size > 50_000
    chromium(tmp_path, f"--print-to-pdf={paper}", "--no-pdf-header-footer", report.as_uri())
    pages = len(re.findall(rb"/Type\s*/Page\b", paper.read_bytes()))
    assert 1 <= pages <= 8
