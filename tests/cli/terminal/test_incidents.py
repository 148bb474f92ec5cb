"""Commands in *Why?*."""

import shlex

from helios_desktop.cli.terminal.incidents import _command_rows


def test_command_on_several_lines_means_the_same_to_a_shell() -> None:
    command = "journalctl -u etcd --no-pager | grep -E 'took too long|request stats' | tail -n 50"
    rows = [row.plain for row in _command_rows(command, 40)]
    assert len(rows) > 2
    assert shlex.split("\n".join(rows).replace("\\\n", "")) == shlex.split(command)


def test_comment_on_several_lines_does_not_become_a_command() -> None:
    rows = [row.plain for row in _command_rows("ssh cp1 uptime # runs on cp2, with the SSH settings of cp1", 30)]
    assert shlex.split("\n".join(rows), comments=True) == ["ssh", "cp1", "uptime"]
    assert "runs on cp2" in rows[0]
