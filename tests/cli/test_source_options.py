"""Tests for the etcdctl-compatible command-line options."""

import click
import pytest

from helios_desktop.cli.source_options import ResolvedSource, cluster_argument, open_cluster_config


def given(*arguments: str) -> ResolvedSource:
    command = click.command()(cluster_argument(lambda source: source))
    source: ResolvedSource = command.main(arguments, standalone_mode=False, obj={})
    return source


async def test_skipped_verification_is_a_warning(capsys: pytest.CaptureFixture[str]) -> None:
    source = given("--endpoints", "one:1,https://two:2", "--insecure-skip-tls-verify", "--metrics-port", "9090")
    async with open_cluster_config(source) as config:
        assert [str(address) for address in config.addresses] == ["etcds://one:1", "etcds://two:2"]
        assert config.metrics_port == 9090
    assert "Warning: Certificates are not verified" in capsys.readouterr().err


def test_endpoints_exclude_another_source() -> None:
    with pytest.raises(click.UsageError, match="not both"):
        given("Production", "--endpoints", "one:2379")
