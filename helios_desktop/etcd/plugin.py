"""Plugin definition that registers the etcd source, rules, advice and error messages with the core."""

from typing import Final

from helios_desktop.core.plugin import Plugin
from helios_desktop.etcd import connection_types, rules
from helios_desktop.etcd.advice.adviser import EtcdAdviser
from helios_desktop.etcd.failures import FAILURE_TEXTS
from helios_desktop.etcd.live import MEMBERS

ETCD: Final = Plugin(
    source=MEMBERS,
    rules=rules,
    adviser=EtcdAdviser(),
    failures=FAILURE_TEXTS,
    choice=connection_types.ETCD,
)
