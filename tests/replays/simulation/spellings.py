"""Message encodings that the Helios protocol leaves unspecified. Each variant modifies a message's `data` in place."""

from collections.abc import Callable
from typing import Any, Final

Data = dict[str, Any]


def _leader_null(data: Data) -> None:
    if data.get("leader") == "":
        data["leader"] = None


def _leader_left_out(data: Data) -> None:
    if not data.get("leader"):
        data.pop("leader", None)


def _own_id_in_peers(data: Data) -> None:
    if "node_id" in data:
        data["peers"] = [*data["peers"], data["node_id"]]


def _other_role(data: Data) -> None:
    data |= {key: "PreCandidate" for key, value in data.items() if value == "Candidate"}


def _numbers_as_strings(data: Data) -> None:
    data |= {key: str(value) for key, value in data.items() if type(value) in (int, float)}


SPELLINGS: Final[dict[str, Callable[[Data], None]]] = {
    "leader null": _leader_null,
    "leader left out": _leader_left_out,
    "own id in peers": _own_id_in_peers,
    "other role": _other_role,
    "numbers as strings": _numbers_as_strings,
}
