"""Finds out how to connect to the etcd of this machine: from etcdctl's variables, or the files of kubeadm and k3s."""

import os.path
from collections.abc import Mapping
from dataclasses import replace
from typing import Final

from helios_desktop.core.sources.address import etcd_endpoints
from helios_desktop.core.sources.etcd.distributions import DEFAULT_PORT
from helios_desktop.core.sources.source import LocalAccess

_ENDPOINT: Final = f"127.0.0.1:{DEFAULT_PORT}"
_KUBEADM: Final = "/etc/kubernetes/pki/etcd"
_K3S: Final = "/var/lib/rancher/k3s/server/tls/etcd"
_CERTIFICATES: Final = (
    (f"{_KUBEADM}/ca.crt", f"{_KUBEADM}/healthcheck-client.crt", f"{_KUBEADM}/healthcheck-client.key"),
    (f"{_K3S}/server-ca.crt", f"{_K3S}/client.crt", f"{_K3S}/client.key"),
)
"""CA, client certificate and key, as their documentation passes them to etcdctl."""


def local_access(environment: Mapping[str, str], searches_files: bool) -> LocalAccess:
    """Return how `etcdctl` would connect. With `searches_files`, try the files of kubeadm and k3s as well.

    These are used only if no variable names a certificate or an endpoint.
    """
    username, has_password, password = environment.get("ETCDCTL_USER", "").partition(":")
    access = LocalAccess(
        etcd_endpoints(environment.get("ETCDCTL_ENDPOINTS", _ENDPOINT)),
        environment.get("ETCDCTL_CACERT", ""),
        environment.get("ETCDCTL_CERT", ""),
        environment.get("ETCDCTL_KEY", ""),
        username,
        password if has_password else environment.get("ETCDCTL_PASSWORD", ""),
        environment.get("ETCDCTL_INSECURE_SKIP_TLS_VERIFY", "").lower() in {"1", "t", "true"},
    )
    if not searches_files or access.ca_file or access.cert_file or "ETCDCTL_ENDPOINTS" in environment:
        return access
    for ca_file, cert_file, key_file in _CERTIFICATES:
        if os.path.exists(ca_file):  # noqa: PTH110 - `Path.exists` raises an error for a folder without permission
            return replace(access, ca_file=ca_file, cert_file=cert_file, key_file=key_file)
    return access
