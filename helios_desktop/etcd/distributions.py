"""Where the distributions of etcd put its ports and certificates. Pure.

All of this is from the source code of each distribution. `docs/how-to/kubernetes.md` says what was tested.
"""

import shlex
from typing import Final, NamedTuple

DEFAULT_PORT: Final = 2379


class MetricsPort(NamedTuple):
    """A port with `/metrics`. With TLS, it accepts the same certificates as the client port."""

    port: int
    is_encrypted: bool


class Distribution(NamedTuple):
    """One way to run etcd on a machine.

    Attributes:
        ca_file: A machine has this distribution if this file exists.
        cert_file: The client certificate. A `*` stands for the name of the machine.
        key_file: The certificate's key, with `*` as in `cert_file`.
        metrics: The ports with metrics apart from the client port, the preferred one first.
        unit: The systemd unit that runs etcd and has its log; "" if it runs in a container.
        log_files: The pattern of the container's log, including the rotated files.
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
"""A machine with none of these files, such as one with Debian's package, has `DEFAULT_PORT` without TLS."""

METRICS_PORTS: Final = tuple(dict.fromkeys(port for distribution in DISTRIBUTIONS for port in distribution.metrics))
"""These ports are tried if the distribution is unknown."""

_PACKAGE: Final = Distribution("", "", "", "", unit="etcd")
_LAST_LINES: Final = 500


def programs_of(ca_file: str, period: str) -> dict[str, str]:
    """Return the placeholders of advice for the distribution that has this CA file, or else for etcd under systemd."""
    found = next((distribution for distribution in DISTRIBUTIONS if distribution.ca_file == ca_file), _PACKAGE)
    programs: dict[str, str] = {}
    if found.unit:
        journal = f"journalctl -u {found.unit}"
        programs |= {"unit": found.unit, "log": f"{journal} {period}", "whole_log": journal}
    elif files := found.log_files.removesuffix("*"):
        # Only root can list these folders, so its shell has to expand the pattern.
        readers = {"log": f"tail -n {_LAST_LINES}", "whole_log": "cat"}
        programs |= {name: shlex.join(["sudo", "sh", "-c", f"{reader} {files}"]) for name, reader in readers.items()}
    return programs
