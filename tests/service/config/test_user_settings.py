"""A recorder reports what is wrong with its `settings.toml`."""

from dataclasses import replace
from pathlib import Path

import platformdirs
import pytest

from helios_desktop.core.config.resolve import SourceOptions
from helios_desktop.core.config.settings_file import SettingsFile
from helios_desktop.core.model.threshold import Threshold
from helios_desktop.core.sources.poll_rate import Throttle
from helios_desktop.service.config.loader import ConfigArgument, ConfigError, read_config
from helios_desktop.service.config.schema import ClusterSettings
from helios_desktop.service.config.user_settings import log_unmatched_thresholds
from helios_desktop.service.recorder.factory import open_clusters, workload_of
from helios_desktop.service.recorder.overload import OverloadController
from helios_desktop.service.service import check_sources
from helios_system.tasks import in_background
from tests.support.fakes import FakeCluster
from tests.support.settings import settings_in
from tests.support.systems import DATA_HOME
from tests.support.waiting import until


def test_check_config_reports_settings(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(platformdirs, "user_config_dir", lambda *_args, **_options: str(tmp_path))
    monkeypatch.setenv(DATA_HOME, str(tmp_path))
    SettingsFile().path.write_text("[alerts.thresholds.prod]\nlag = 5\nterm = {}\n", encoding="utf-8")
    loaded = read_config(None, {}, {("cluster", "sources"): ConfigArgument("--cluster", ["localhost:8080"])})

    with pytest.raises(ConfigError, match=r"settings.toml, line 2: .*\n.*settings.toml, line 3: "):
        check_sources(loaded, {}, SourceOptions())


def test_unmatched_table_is_logged(tmp_path: Path, caplog: pytest.LogCaptureFixture) -> None:
    file = SettingsFile(tmp_path)
    file.path.write_text("[alerts.thresholds.emptied]\n", encoding="utf-8")
    for table in ("prod", "porod"):
        file.put_threshold([table], "lag", Threshold(above=5))

    log_unmatched_thresholds(settings_in(tmp_path), [replace(FakeCluster().monitor.config, saved_id="prod")])

    (message,) = caplog.messages
    assert "“porod” have no data" in message
    assert message.endswith("Use one of: prod")


async def test_clusters_share_the_edits_and_survive_a_typo(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    monkeypatch.setattr(platformdirs, "user_config_dir", lambda *_args, **_options: str(tmp_path))
    monkeypatch.setattr("helios_desktop.core.config.settings_follower.POLL_S", 0.001)
    sources = ClusterSettings(sources=("127.0.0.1:1", "127.0.0.1:2"))
    clusters = await open_clusters(sources, {}, SourceOptions(), throttle=Throttle())
    first, second = clusters.values()
    follow = workload_of(clusters, OverloadController()).tasks[-1]

    async with in_background(follow(), "settings"):
        SettingsFile().put(("alerts", "command"), "page")
        await until(lambda: second.settings.alerts().command == "page")
        SettingsFile().path.write_text("[alerts]\ncommand = 7\n[alerts.thresholds.odrers]\nlag = { above = 5 }\n")
        await until(lambda: "“odrers” have no data" in caplog.text)

    assert "line 2: “command” must be" in caplog.text
    assert first.settings.alerts().command == "page"


def test_check_config_warns_of_an_unknown_graph(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    monkeypatch.setattr(platformdirs, "user_config_dir", lambda *_args, **_options: str(tmp_path))
    SettingsFile().put_threshold(["localhost:8080"], "commit-rate", Threshold(below=1))
    loaded = read_config(None, {}, {("cluster", "sources"): ConfigArgument("--cluster", ["localhost:8080"])})

    check_sources(loaded, {}, SourceOptions())

    assert "“commit-rate” cannot fire: no graph has this key. Did you mean “commit_rate”?" in caplog.text
