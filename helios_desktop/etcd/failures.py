"""What the user reads if the connection to a member fails, directly or over SSH."""

from typing import Final

from helios_desktop.core.model.observation import Cause, Diagnosis
from helios_desktop.core.sources.net.failures import MESSAGES, NEXT_STEPS, FailureTexts, Texts

MORE_SESSIONS: Final = "Raise MaxSessions in its sshd_config, then reconnect: this program needs up to 4 sessions."
INSTEAD_OF_SSH: Final = (
    "Run this program in WSL. Or forward one port per member, as with `ssh -N -L 12379:127.0.0.1:2379 HOST`, and "
    "connect to etcd://127.0.0.1:12379,… with --cacert, --cert and --key."
)
_OWN_FILES: Final = (
    "Or set a CA file, a client certificate and its key on this machine: SSH then only forwards the port."
)
_RENEWAL_ON_NODE: Final = "Renew it on the node. The new one is used immediately."
_ROLES: Final = "https://etcd.io/docs/v3.5/op-guide/authentication/rbac/"
_WRITE_SCHEME: Final = "For etcd, write etcd://HOST:PORT."

_MESSAGES: Final = {
    **{
        cause: MESSAGES[cause]._replace(next_step=f"{MESSAGES[cause].next_step} {_WRITE_SCHEME}")
        for cause in (Cause.NOT_FOUND, Cause.NOT_HELIOS)
    },
    Cause.SSH_UNREACHABLE: Texts(
        "SSH connection failed, so the state of the {server} is unknown",
        "Check that the machine is running, and that `ssh` reaches it in a terminal.",
    ),
    Cause.SSH_DENIED: Texts(
        "SSH login failed",
        "Check the user (ssh://USER@HOST) and your key (`ssh-add -l`), then reconnect.",
    ),
    Cause.SSH_HOST_KEY: Texts(
        "SSH host key not trusted",
        "Log in once with `ssh` in a terminal, as the user that runs this program, and check the fingerprint.",
    ),
    Cause.SSH_CANCELLED: Texts("SSH login cancelled", "Reconnect to be asked again."),
    Cause.SSH_UNUSABLE: Texts("SSH cannot be used", "Check that `ssh HOST true` works in a terminal, then reconnect."),
    Cause.SUDO: Texts(
        "SSH works, but sudo failed, and only root can read etcd's key",
        f"Use an account that can run `sudo bash`. {_OWN_FILES}",
    ),
    Cause.NO_ETCD: Texts(
        "SSH works, but no etcd was found on this machine",
        "Name a control plane node. For a non-standard port, use ssh://HOST/127.0.0.1:PORT.",
    ),
}
_MEMBER_MESSAGES: Final = {
    Cause.PROXY: Texts(
        "The proxy did not connect to the member",
        "Check the proxy and its variable, or add the host to NO_PROXY to connect directly.",
    ),
    Cause.NOT_FOUND: Texts("This is not the client port of etcd", "Check the port; it is 2379 by default."),
    Cause.SERVER_ERROR: Texts("The member returned an error", "If it persists, check the member's log."),
    Cause.BAD_CREDENTIALS: Texts("Login failed", "Check the username and the password of the etcd user."),
    Cause.NOT_ADMIN: Texts(
        "Access denied",
        f"Grant it the role root ({_ROLES}). Without --user, the user is the common name of the client certificate.",
        "this etcd user lacks a role",
    ),
}
_NEXT_STEPS: Final = {
    Diagnosis.SSH_NOT_INSTALLED: "Install the OpenSSH client (openssh-client).",
    Diagnosis.SSH_OF_WINDOWS: INSTEAD_OF_SSH,
    Diagnosis.SSH_HOST_KEY_CHANGED: (
        "Someone may be intercepting the connection. If the machine was reinstalled, remove its old key from "
        "known_hosts, and reconnect."
    ),
    Diagnosis.SSH_NEEDS_ANSWER: "Use a key without a passphrase or in ssh-agent, and add each host to known_hosts.",
    Diagnosis.SUDO_NEEDS_PASSWORD: (
        f"Run this in a terminal, or allow the account sudo without a password. {_OWN_FILES}"
    ),
    Diagnosis.SUDO_WRONG_PASSWORD: "Reconnect to enter it again.",
    Diagnosis.SUDO_NEEDS_TERMINAL: f"Add `Defaults:USER !requiretty` to sudoers. {_OWN_FILES}",
    Diagnosis.NODE_WITHOUT_OPENSSL: f"Install openssl there. {_OWN_FILES}",
    Diagnosis.NODE_WITHOUT_BASH: f"Install bash there. {_OWN_FILES}",
    Diagnosis.SSH_CLOSED_EARLY: (
        "It was closed before the login. Check MaxStartups in sshd_config, whether this machine is banned, and any "
        "tunnel or ProxyCommand on the way."
    ),
    Diagnosis.SSH_NO_FORWARDING: "The jump host forbids forwarding: check its AllowTcpForwarding and PermitOpen.",
    Diagnosis.NODE_CERTIFICATE_UNUSABLE: _RENEWAL_ON_NODE,
    Diagnosis.NODE_CERTIFICATE_EXPIRED: _RENEWAL_ON_NODE,
    Diagnosis.NODE_DISTRUSTS_SERVER: (
        "Check that etcd's certificates on the node have not expired, and fit any --tls-server-name."
    ),
    Diagnosis.NODE_PORT_WITHOUT_TLS: "Check the port, or remove the files of the earlier installation.",
    Diagnosis.NODE_WITHOUT_CERTIFICATES: (
        "Set a CA file, a client certificate and its key: SSH then forwards the port."
    ),
    Diagnosis.PORT_WITHOUT_TLS: "Check the port, or use http://; for etcd, use etcd:// without certificates.",
    Diagnosis.PORT_REQUIRES_TLS: (
        "Set the CA file and a client certificate (--cacert, --cert, --key), or use etcds://."
    ),
    Diagnosis.PORT_MAY_REQUIRE_TLS: f"{NEXT_STEPS[Diagnosis.PORT_MAY_REQUIRE_TLS]} {_WRITE_SCHEME}",
}
FAILURE_TEXTS: Final = FailureTexts(
    messages=_MESSAGES,
    member_messages=_MEMBER_MESSAGES,
    diagnosed={Diagnosis.SSH_SESSION_LIMIT: Texts("SSH works, but sshd allows too few sessions", MORE_SESSIONS)},
    next_steps=_NEXT_STEPS,
)
