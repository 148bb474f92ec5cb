"""Default ports, certificate paths and log locations of etcd distributions such as kubeadm and k3s.

The values come from each distribution's source code. `docs/how-to/kubernetes.md` lists the tested distributions.
"""

import shlex
from typing import Final, NamedTuple

DEFAULT_PORT: Final = 2379


class MetricsPort(NamedTuple):
    """A port that serves `/metrics`. With TLS, it accepts the same certificates as the client port."""

    port: int
    is_encrypted: bool


class Distribution(NamedTuple):
    """File locations and ports of an etcd distribution.

    Attributes:
        ca_file: The CA certificate. Its presence indicates that the distribution is installed.
        cert_file: The client certificate. A `*` stands for the host name.
        key_file: The certificate's key, with `*` as in `cert_file`.
        metrics: The metrics ports other than the client port, in order of preference.
        unit: The systemd unit that runs etcd and holds its log, or "" if it runs in a container.
        log_files: A glob pattern for the container's log files, including rotated ones.
    """

    name: str
    ca_file: str
    cert_file: str
    key_file: str
    port: int = DEFAULT_PORT
    metrics: tuple[MetricsPort, ...] = ()
    unit: str = ""
    log_files: str = ""


def _files(folder: str, ca: str, client: str) -> tuple[str, str, str]:
    return f"{folder}/{ca}", f"{folder}/{client}.crt", f"{folder}/{client}.key"


_PLAIN: Final = MetricsPort(2381, is_encrypted=False)
_RANCHER: Final = (MetricsPort(2382, is_encrypted=True), _PLAIN)
_KUBESPRAY: Final = "/etc/ssl/etcd/ssl"
_BITNAMI: Final = "/opt/bitnami/etcd/certs/client"
_STATIC_POD: Final = "/var/log/pods/kube-system_etcd-*/etcd/*.log*"

DISTRIBUTIONS: Final = (
    # kubespray comes before kubeadm, which it uses for everything but etcd.
    Distribution(
        "kubespray", f"{_KUBESPRAY}/ca.pem", f"{_KUBESPRAY}/admin-*.pem", f"{_KUBESPRAY}/admin-*-key.pem", unit="etcd"
    ),
    Distribution(
        "kubeadm",
        *_files("/etc/kubernetes/pki/etcd", "ca.crt", "healthcheck-client"),
        metrics=(_PLAIN,),
        log_files=_STATIC_POD,
    ),
    Distribution(
        "k3s",
        *_files("/var/lib/rancher/k3s/server/tls/etcd", "server-ca.crt", "client"),
        metrics=_RANCHER,
        unit="k3s",
    ),
    Distribution(
        "RKE2",
        *_files("/var/lib/rancher/rke2/server/tls/etcd", "server-ca.crt", "client"),
        metrics=_RANCHER,
        log_files=_STATIC_POD,
    ),
    Distribution("k0s", *_files("/var/lib/k0s/pki", "etcd/ca.crt", "apiserver-etcd-client"), unit="k0scontroller"),
    Distribution(
        "OpenShift",
        *_files(
            "/etc/kubernetes/static-pod-resources/etcd-certs",
            "configmaps/etcd-all-bundles/server-ca-bundle.crt",
            "secrets/etcd-all-certs/etcd-peer-*",
        ),
        metrics=(MetricsPort(2381, is_encrypted=True), MetricsPort(9978, is_encrypted=True)),
        log_files="/var/log/pods/openshift-etcd_etcd-*/etcd/*.log*",
    ),
    Distribution(
        "kOps",
        *_files("/srv/kubernetes/kube-apiserver", "etcd-ca.crt", "etcd-client"),
        port=4001,
        log_files="/var/log/etcd.log",
    ),
    Distribution(
        "MicroK8s",
        *_files("/var/snap/microk8s/current/certs", "ca.crt", "server"),
        port=12379,
        unit="snap.microk8s.daemon-etcd",
    ),
    Distribution(
        "Talos", *_files("/system/secrets/etcd", "ca.crt", "admin"), metrics=(MetricsPort(2383, is_encrypted=True),)
    ),
    Distribution(
        "Bitnami",
        f"{_BITNAMI}/ca.crt",
        f"{_BITNAMI}/cert.pem",
        f"{_BITNAMI}/key.pem",
        metrics=(MetricsPort(9090, is_encrypted=False),),
    ),
)
"""Known distributions.

Other installations, such as the Debian package, are assumed to listen on `DEFAULT_PORT` without TLS.
"""

METRICS_PORTS: Final = tuple(dict.fromkeys(port for distribution in DISTRIBUTIONS for port in distribution.metrics))
"""Metrics ports to try if the distribution is unknown."""

_PACKAGE: Final = Distribution("", "", "", "", unit="etcd")
_LAST_LINES: Final = 500


def log_placeholders(ca_file: str, period: str) -> dict[str, str]:
    """Return the values for the `{log}`, `{whole_log}` and `{unit}` command placeholders.

    `{log}` is a command that prints etcd's log for `period`, or the last lines of a container's log. `{whole_log}`
    prints the log without that limit, and `{unit}` is the systemd unit's name. Unavailable values are omitted. For
    example, there is no `unit` if etcd runs in a container.

    Args:
        ca_file: The CA path, which identifies the distribution. If the path is unknown, etcd is assumed to run as the
            systemd unit `etcd`.
        period: Shell-quoted journalctl options that select the time range for `{log}`.
    """
    found = next((distribution for distribution in DISTRIBUTIONS if distribution.ca_file == ca_file), _PACKAGE)
    programs: dict[str, str] = {}
    if found.unit:
        journal = f"journalctl -u {found.unit}"
        programs |= {"unit": found.unit, "log": f"{journal} {period}", "whole_log": journal}
    elif files := found.log_files.removesuffix("*"):
        # Only root can list these directories, so the glob must be expanded by a root shell.
        readers = {"log": f"tail -n {_LAST_LINES}", "whole_log": "cat"}
        programs |= {name: shlex.join(["sudo", "sh", "-c", f"{reader} {files}"]) for name, reader in readers.items()}
    return programs
