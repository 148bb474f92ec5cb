"""Commands in *Why?*."""

import shlex

from helios_desktop.cli.terminal.incidents import _command_rows


def test_command_on_several_lines_means_the_same_to_a_shell() -> None:
    command = "journalctl -u etcd --no-pager | grep -E 'took too long|request stats' | tail -n 50"
    rows = [row.plain for row in _command_rows(command, 40)]
    assert len(rows) > 2
    assert shlex.split("\n".join(rows).replace("\\\n", "")) == shlex.split(command)
