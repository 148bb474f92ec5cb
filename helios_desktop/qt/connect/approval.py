"""Confirmation prompts for sending a stored secret, opening many clusters, and saving one-off TLS options."""

from collections.abc import Iterable
from typing import Final

from PySide6.QtCore import Qt
from PySide6.QtWidgets import QMessageBox, QWidget

from helios_desktop.core.config.cluster_config import ClusterConfig
from helios_desktop.core.config.saved_clusters import SavedCluster, absolute_path

YES: Final = QMessageBox.StandardButton.Yes
NO: Final = QMessageBox.StandardButton.No
_TLS_OPTIONS: Final = {
    "insecure_skip_tls_verify": "Accept any certificate (insecure)",
    "allows_plain_text": "Allow an unencrypted connection",
    "tls_server_name": "TLS server name: {}",
    "ca_file": "CA file: {}",
    "cert_file": "Client certificate: {}",
    "key_file": "Private key: {}",
}
"""Labels of the `SavedCluster` fields that command-line TLS options override."""


def send_secret_box(config: ClusterConfig, parent: QWidget) -> QMessageBox:
    """Return a message box that asks whether to send the stored password or token to unapproved hosts.

    The box's result is `YES` if the user clicks *Send*.
    """
    secret = "password" if config.credentials.password else "token"
    hosts = dict.fromkeys(destination.host for destination in config.unapproved)
    box = _question_box(config.name, f"Send the stored {secret} to {', '.join(hosts)}?", config.scope_changes, parent)
    box.addButton(YES).setText("Send")
    return box


def open_many_box(count: int, parent: QWidget) -> QMessageBox:
    """Return a message box that asks whether to open `count` clusters. Its result is `YES` for *Open*."""
    cost = "Each has its own connection, history and alerts, and must be closed separately."
    box = _question_box("Open clusters", f"Open {count} clusters?", [cost], parent)
    box.addButton(YES).setText("Open")
    return box


def one_off_options(saved: SavedCluster, in_use: SavedCluster, entered: SavedCluster) -> list[str]:
    """Return the names of the TLS fields that were overridden for this run only.

    These fields differ from the saved cluster although the user did not edit them in the form.

    Args:
        saved: The cluster as saved on disk.
        in_use: The settings of the open cluster, used to prefill the form.
        entered: The current form values.
    """
    unedited = (name for name in _TLS_OPTIONS if _value(entered, name) == _value(in_use, name))
    return [name for name in unedited if _value(entered, name) != _value(saved, name)]


def save_options_box(cluster: SavedCluster, options: Iterable[str], parent: QWidget) -> QMessageBox:
    """Return a message box that asks whether to save TLS options that were given only for this run.

    `options` names the overridden fields of `cluster`. The box's result is `YES`, `NO` or *Cancel*.
    """
    values = {name: getattr(cluster, name) for name in options}
    lines = [_TLS_OPTIONS[name].format(value) for name, value in values.items() if value]
    box = _question_box(cluster.name, "Also save these TLS settings from the current run?", lines, parent)
    box.addButton(YES).setText("Save them")
    box.addButton(NO).setText("Save without them")
    box.setDefaultButton(NO)
    return box


def _value(cluster: SavedCluster, name: str) -> object:
    value = getattr(cluster, name)
    return absolute_path(value) if name.endswith("_file") else value


def _question_box(title: str, question: str, lines: Iterable[str], parent: QWidget) -> QMessageBox:
    # The informative text would interpret markup in a file name, so the details are part of the plain main text.
    text = "\n".join([question, "", *lines])
    box = QMessageBox(QMessageBox.Icon.NoIcon, title, text, parent=parent)
    box.setTextFormat(Qt.TextFormat.PlainText)
    box.setDefaultButton(box.addButton(QMessageBox.StandardButton.Cancel))
    return box
