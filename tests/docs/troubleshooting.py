"""Generates docs/how-to/troubleshooting.md: the error messages of the program, grouped by symptom."""

from typing import Final

from helios_desktop.core.model.observation import Cause
from helios_desktop.core.sources.net.failures import explain

HEAD: Final = """\
# Troubleshooting

`helios-desktop check SOURCE` tests a connection step by step, and suggests what to do about the step that fails. *Test
connection* in the window does the same. `helios-desktop doctor` checks this machine.

Search this page for the message that you see. These problems are common:

| you see | what to do |
|---|---|
| only one Helios node reports, or the leader is unknown | [enter the gateways of all nodes](helios.md) |
| `helios-desktop etcd` finds no certificates on a node | use `sudo`: usually only root can read them |
| a TLS error | run `check`: it says which certificate has expired, who issued it, or which names it is for |
| no graphs of etcd's disk and database | no metrics: [record on a node](kubernetes.md), or use `--metrics-port` |
| only one etcd member reports through a tunnel | [forward one port per member](etcd.md) |
"""
GROUPS: Final[dict[str, tuple[str, tuple[Cause, ...]]]] = {
    "Connection refused": (
        "",
        (
            Cause.REFUSED,
            Cause.UNKNOWN_HOST,
            Cause.UNREACHABLE,
            Cause.TIMEOUT,
            Cause.NO_RESPONSE,
            Cause.TLS,
            Cause.PROXY,
            Cause.INTERCEPTED,
            Cause.NOT_FOUND,
            Cause.NOT_HELIOS,
            Cause.OTHER_CLUSTER,
            Cause.UNSUPPORTED,
        ),
    ),
    "Authentication failed": (
        (
            "A refused password is not sent again, because that would lock the account. A command continues with the "
            "other gateways, and exits with code 4 if none is left."
        ),
        (
            Cause.BAD_CREDENTIALS,
            Cause.TOO_MANY_LOGINS,
            Cause.NOT_ADMIN,
            Cause.LOGIN_EXPIRED,
            Cause.REVOKED,
            Cause.PLAIN_TEXT,
            Cause.UNAPPROVED,
        ),
    ),
    "No messages received": (
        "The connection is open. First check that the topic is turned on under *Subscriptions*, in the top bar.",
        (
            Cause.REST_REFUSED,
            Cause.HUB_NOT_RUNNING,
            Cause.RAFT_NOT_ENABLED,
            Cause.NO_STATUS,
            Cause.STATUS_TIMED_OUT,
            Cause.STATUS_BY_REST,
            Cause.SOCKET_BLOCKED,
        ),
    ),
    "Connection drops": (
        (
            "Helios Desktop reconnects automatically: after one second at first, later after half a minute at most. "
            "The missing time shows as a gap."
        ),
        (
            Cause.SERVER_CLOSED,
            Cause.SILENT,
            Cause.UPDATE_NEEDED,
            Cause.SLOW_LINK,
            Cause.TOO_SLOW,
            Cause.TOO_MANY,
            Cause.MESSAGE_TOO_BIG,
            Cause.TOO_MUCH_DATA,
            Cause.SERVER_ERROR,
            Cause.SLEPT,
            Cause.ADDRESS_REMOVED,
            Cause.INTERNAL_ERROR,
        ),
    ),
}
REST: Final = """\
## The window does not open

```sh
helios-desktop doctor
```

| message | what to do |
|---|---|
| The window needs system libraries | run the command that the message names: it installs what is missing |
| There is no display | specify a cluster to get a plain-text overview, or use `--screenshot FILE` |
| No keyring found | install and unlock one, or log in again at each start |
| less than 1 GB free | free some space: until then, nothing is recorded |

## A bug report

Attach the output of `helios-desktop doctor` and the log, on Linux `~/.local/state/helios-desktop/helios-desktop.log`.
`--log-level debug` adds details. The log contains no passwords or tokens, but it does contain host names and paths.
"""


def troubleshooting_page() -> str:
    """Return the page."""
    parts = [HEAD]
    for title, (text, causes) in GROUPS.items():
        rows = "\n".join(f"| {each.summary} | {each.next_step} |" for each in (explain(cause, "") for cause in causes))
        parts.append(
            f"## {title}\n\n{text}\n\n".replace("\n\n\n\n", "\n\n") + f"| message | what to do |\n|---|---|\n{rows}\n"
        )
    parts.append(REST)
    return "\n".join(parts)
