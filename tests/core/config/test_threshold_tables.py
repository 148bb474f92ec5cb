"""Thresholds in `settings.toml`: what users type is read, explained and edited without harming other lines."""

from pathlib import Path

import pytest

from helios_desktop.core.config.cluster_names import cluster_keys
from helios_desktop.core.config.settings_file import SettingsError, SettingsFile, beyond_thresholds
from helios_desktop.core.model.threshold import Threshold
from helios_desktop.core.sources.address_parser import parse_addresses

PROD = ("localhost:8080", "prod")
LAG = Threshold(above=1000)
START = "[recording]\nkeep_days = 30\n[alerts.thresholds.prod]\nlag = { above = 1000 }  # agreed with ops\n"
MALFORMED = {
    "latency:append_entries:avg = { above = 50 }": '"latency:append_entries:avg" = {',
    "queue.depth = { above = 50 }": "in quotes",
    "term = { above = 50ms }": "without units",
    'term = { above = "50ms" }': "“above” must be a finite number",
    "term = { below = nan }": "“below” must be a finite number",
    "term = { above = inf }": "“above” must be a finite number",
    "term = { above = 5, below = 1 }": "exactly one of",
    "term = {}": "exactly one of",
    "term = { above = 5, for_s = -1 }": "“for_s” must be a whole number",
    "term = { above = 5, for = 1 }": "did you mean “for_s”",
    "term = 5": "Write it like",
    "term = { above = 5": "on one line",
    "[alerts.thresholds.localhost:8080]\nterm = { above = 5 }": '[alerts.thresholds."localhost:8080"]',
    "[alerts.thresholds.raft.example.com]\nterm = { above = 5 }": "in quotes",
}
LAYOUTS = [
    START,
    START.replace("\n", "\r\n"),
    "[alerts.thresholds.prod.lag]\nabove = 1000  # agreed with ops\n",
    "[alerts.thresholds.prod]\nlag.above = 1000  # agreed with ops\nlag.for_s = 0\n",
    "# agreed with ops\n[alerts.thresholds]\nprod.lag = { above = 1000 }\nb.x = { above = 1 }\nprod.x.above = 1\n",
    "[alerts.thresholds]\nprod = { lag = { above = 1000 } }  # agreed with ops\n",
    "[alerts]\ntray = true\n[window]\n[alerts.thresholds.prod]\nlag = { above = 1000 }  # agreed with ops\n",
    "[alerts.thresholds.prod]\nlag = { above = 1000 }  # agreed with ops\n[window]\n[alerts]\ntray = true\n",
    '[alerts.thresholds."http://127.0.0.1:8080"]\nlag = { above = 1000 }  # agreed with ops\n',
]


@pytest.fixture
def file(tmp_path: Path) -> SettingsFile:
    return SettingsFile(tmp_path)


def thresholds(file: SettingsFile, keys: tuple[str, ...] = PROD) -> dict[str, Threshold]:
    return file.read()[0].alerts.thresholds_of(keys)


@pytest.mark.parametrize(("entry", "advice"), MALFORMED.items())
def test_malformed_entry_drops_only_itself(file: SettingsFile, entry: str, advice: str) -> None:
    file.path.write_text(f"{START}{entry}\n", encoding="utf-8")

    settings, (problem,) = file.read()

    assert problem.line == 5
    assert advice in problem.reason
    assert not beyond_thresholds([problem])
    assert thresholds(file) == {"lag": LAG}
    assert settings.recording.keep_days == 30


@pytest.mark.slow
@pytest.mark.parametrize("entry", MALFORMED)
def test_edits_keep_malformed_entry(file: SettingsFile, entry: str) -> None:
    file.path.write_text(f"{START}{entry}\n", encoding="utf-8")

    file.put_threshold(PROD, "commit_rate", Threshold(below=1))
    file.put_threshold(PROD, "lag", None)
    file.put(("alerts", "sound"), True)

    assert f"\n{entry}\n" in file.path.read_text(encoding="utf-8")
    assert thresholds(file) == {"commit_rate": Threshold(below=1)}
    assert len(file.read()[1]) == 1


def test_invalid_line_drops_whole_sub_table(file: SettingsFile) -> None:
    file.path.write_text(f"{START}[alerts.thresholds.prod.term]\nabove = 5\nfor_s = 60s\n", encoding="utf-8")

    assert [problem.line for problem in file.read()[1]] == [7]
    assert thresholds(file) == {"lag": LAG}


@pytest.mark.parametrize(
    "lines",
    [
        "largest_gb = 50",
        "largest_gb = 50GB",
        "[alerts.thresholds.prod.term]\nabove = 5\nlargest_gb = 50",
        "[window]\ntheme = dark",
        "a:b = 1\n" * 30,
    ],
)
def test_lost_setting_is_no_threshold_problem(file: SettingsFile, lines: str) -> None:
    file.path.write_text(f"{START}{lines}\n", encoding="utf-8")

    assert beyond_thresholds(file.read()[1])


def test_other_syntax_error_blocks_edits(file: SettingsFile) -> None:
    file.path.write_text(f"{START}[window]\ntheme = dark\n", encoding="utf-8")

    with pytest.raises(SettingsError, match="line 6"):
        file.put_threshold(PROD, "lag", None)


@pytest.mark.slow
@pytest.mark.parametrize("text", LAYOUTS)
def test_any_layout_can_be_edited(file: SettingsFile, text: str) -> None:
    file.path.write_bytes(text.encode())
    expected = thresholds(file)
    assert expected["lag"] == LAG

    for graph, threshold in (("lag", Threshold(above=0.5, for_s=5)), ("metric:gauge:a.b", Threshold(below=0))):
        file.put_threshold(PROD, graph, threshold)
        expected[graph] = threshold
        assert thresholds(file) == expected
    file.put(("alerts", "sound"), True)
    assert "agreed with ops" in file.path.read_text(encoding="utf-8")

    for graph in expected:
        file.put_threshold(PROD, graph, None)
    assert thresholds(file) == {}
    assert file.read()[0].alerts.sound
    assert file.read()[1] == ()


@pytest.mark.parametrize("text", ["alerts = { sound = true }\n", "[alerts]\nsound = true\nthresholds = {}\n"])
def test_first_threshold_in_inline_table(file: SettingsFile, text: str) -> None:
    file.path.write_text(text, encoding="utf-8")

    file.add_threshold(PROD, "lag", LAG)

    assert thresholds(file) == {"lag": LAG}
    assert file.read()[0].alerts.sound


def test_stored_format(file: SettingsFile) -> None:
    file.put_threshold(PROD, "latency:append_entries:avg", Threshold(above=50.0, for_s=5))
    file.put(("alerts", "sound"), True)

    text = file.path.read_text(encoding="utf-8")
    assert '[alerts.thresholds.prod]\n"latency:append_entries:avg" = {above = 50, for_s = 5}\n' in text
    assert file.read()[0].alerts.sound


@pytest.mark.parametrize(
    ("name", "applies"),
    [
        ("raft1:8443", True),
        ("https://RAFT1:8443/", True),
        ("wss://raft2:8443", True),
        ("raft1:8443, raft2:8443", True),
        ("raft1:8444", False),
        ("raft1", False),
    ],
)
def test_table_may_name_any_address(file: SettingsFile, name: str, applies: bool) -> None:
    file.path.write_text(f'[alerts.thresholds."{name}"]\nlag = {{ above = 1000 }}\n', encoding="utf-8")

    assert bool(thresholds(file, cluster_keys(parse_addresses("raft1:8443 raft2:8443"), ""))) is applies


def test_id_wins_and_removal_clears_both(file: SettingsFile) -> None:
    file.path.write_text(f'{START}[alerts.thresholds."localhost:8080"]\nlag = {{ above = 1 }}\n', encoding="utf-8")
    assert thresholds(file) == {"lag": LAG}

    file.put_threshold(PROD, "lag", None)

    assert thresholds(file) == {}


@pytest.mark.parametrize("is_shared", [False, True])
def test_thresholds_follow_new_address(file: SettingsFile, is_shared: bool) -> None:
    old_address = PROD[:1]
    file.put_threshold(old_address, "lag", LAG)

    file.carry_thresholds(PROD, ("raft1:8443", "prod"), old_address if is_shared else ())

    assert thresholds(file, ("prod",)) == {"lag": LAG}
    assert bool(thresholds(file, old_address)) is is_shared
