"""Where the distributions of etcd put its ports and certificates. Pure.

All of this is from the source code of each distribution. `docs/how-to/kubernetes.md` says what was tested.
"""

from typing import Final, NamedTuple

DEFAULT_PORT: Final = 2379
PROGRAMS: Final = {"etcdctl": "etcdctl", "etcdutl": "etcdutl", "unit": "etcd"}
"""See `Capabilities.programs`."""


class MetricsPort(NamedTuple):
    """A port with `/metrics`. With TLS, it accepts the same certificates as the client port."""

    port: int
    is_encrypted: bool


class Distribution(NamedTuple):
    """One way to run etcd on a machine.

    ca_file:   a machine has this distribution if this file exists
    cert_file: the client certificate; key_file: its key. A `*` stands for the name of the machine
    metrics:   the ports with metrics apart from the client port, the preferred one first
    """

    name: str
    ca_file: str
    cert_file: str
    key_file: str
    port: int = DEFAULT_PORT
    metrics: tuple[MetricsPort, ...] = ()


def _in_folder(
    name: str, folder: str, ca: str, client: str, port: int = DEFAULT_PORT, metrics: tuple[MetricsPort, ...] = ()
) -> Distribution:
    return Distribution(name, f"{folder}/{ca}", f"{folder}/{client}.crt", f"{folder}/{client}.key", port, metrics)


_PLAIN: Final = MetricsPort(2381, is_encrypted=False)
_RANCHER: Final = (MetricsPort(2382, is_encrypted=True), _PLAIN)
_KUBESPRAY: Final = "/etc/ssl/etcd/ssl"
_BITNAMI: Final = "/opt/bitnami/etcd/certs/client"

DISTRIBUTIONS: Final = (
    # kubespray comes before kubeadm, which it uses for everything but etcd.
    Distribution("kubespray", f"{_KUBESPRAY}/ca.pem", f"{_KUBESPRAY}/admin-*.pem", f"{_KUBESPRAY}/admin-*-key.pem"),
    _in_folder("kubeadm", "/etc/kubernetes/pki/etcd", "ca.crt", "healthcheck-client", metrics=(_PLAIN,)),
    _in_folder("k3s", "/var/lib/rancher/k3s/server/tls/etcd", "server-ca.crt", "client", metrics=_RANCHER),
    _in_folder("RKE2", "/var/lib/rancher/rke2/server/tls/etcd", "server-ca.crt", "client", metrics=_RANCHER),
    _in_folder("k0s", "/var/lib/k0s/pki", "etcd/ca.crt", "apiserver-etcd-client"),
    _in_folder(
        "OpenShift",
        "/etc/kubernetes/static-pod-resources/etcd-certs",
        "configmaps/etcd-all-bundles/server-ca-bundle.crt",
        "secrets/etcd-all-certs/etcd-peer-*",
        metrics=(MetricsPort(2381, is_encrypted=True), MetricsPort(9978, is_encrypted=True)),
    ),
    _in_folder("kOps", "/srv/kubernetes/kube-apiserver", "etcd-ca.crt", "etcd-client", port=4001),
    _in_folder("MicroK8s", "/var/snap/microk8s/current/certs", "ca.crt", "server", port=12379),
    _in_folder("Talos", "/system/secrets/etcd", "ca.crt", "admin", metrics=(MetricsPort(2383, is_encrypted=True),)),
    Distribution(
        "Bitnami",
        f"{_BITNAMI}/ca.crt",
        f"{_BITNAMI}/cert.pem",
        f"{_BITNAMI}/key.pem",
        metrics=(MetricsPort(9090, is_encrypted=False),),
    ),
)
"""A machine with none of these files, such as one with Debian's package, has `DEFAULT_PORT` without TLS."""

METRICS_PORTS: Final = tuple(dict.fromkeys(port for one in DISTRIBUTIONS for port in one.metrics))
"""To try if the distribution is unknown."""

LOG_UNITS: Final = ("etcd", "k3s", "k0scontroller", "snap.microk8s.daemon-etcd")
LOG_FILES: Final = (
    "/var/log/pods/kube-system_etcd-*/etcd/*.log*",
    "/var/log/pods/openshift-etcd_etcd-*/etcd/*.log*",
    "/var/log/etcd.log",
)
"""The units in the journal and the files that have the log of a member on one of `CLIENT_PORTS`."""
CLIENT_PORTS: Final = frozenset(one.port for one in DISTRIBUTIONS)
