"""Allowlist of etcd gRPC methods, and their protobuf message types.

A client certificate often grants full access, which in Kubernetes includes every secret. The list is therefore fixed:
none of these calls reads a key or modifies data, and only a login is written to the Raft log.

Field names and numbers match `api/etcdserverpb/rpc.proto` in etcd 3.4 to 3.6.
"""

from collections.abc import Mapping
from enum import Enum
from typing import Any, Final

from google.protobuf import descriptor_pool, message_factory
from google.protobuf.descriptor_pb2 import FieldDescriptorProto, FileDescriptorProto
from google.protobuf.message import Message


class Call(Enum):
    """The path of a gRPC method. Its messages are named after it, such as `StatusRequest` and `StatusResponse`."""

    STATUS = "/etcdserverpb.Maintenance/Status"
    MEMBER_LIST = "/etcdserverpb.Cluster/MemberList"  # not linearizable, so it works without a quorum
    DATA_HASH = "/etcdserverpb.Maintenance/HashKV"  # only on request, since it reads the whole database
    LOGIN = "/etcdserverpb.Auth/Authenticate"

    @property
    def request(self) -> type[Any]:
        """The request message class."""
        return _TYPES[self.value.rpartition("/")[2] + "Request"]

    @property
    def response(self) -> type[Message]:
        """The response message class."""
        return _TYPES[self.value.rpartition("/")[2] + "Response"]


_MESSAGES: Final[Mapping[str, Mapping[int, str]]] = {
    "ResponseHeader": {1: "uint64 cluster_id", 2: "uint64 member_id", 3: "int64 revision", 4: "uint64 raft_term"},
    "StatusRequest": {},
    "StatusResponse": {
        1: "ResponseHeader header",
        2: "string version",
        3: "int64 dbSize",
        4: "uint64 leader",
        5: "uint64 raftIndex",
        6: "uint64 raftTerm",
        7: "uint64 raftAppliedIndex",
        8: "repeated string errors",
        9: "int64 dbSizeInUse",
        10: "bool isLearner",
    },
    "Member": {
        1: "uint64 ID",
        2: "string name",
        3: "repeated string peerURLs",
        4: "repeated string clientURLs",
        5: "bool isLearner",
    },
    "MemberListRequest": {},
    "MemberListResponse": {1: "ResponseHeader header", 2: "repeated Member members"},
    "HashKVRequest": {1: "int64 revision"},
    "HashKVResponse": {1: "ResponseHeader header", 2: "uint32 hash", 3: "int64 compact_revision"},
    "AuthenticateRequest": {1: "string name", 2: "string password"},
    "AuthenticateResponse": {2: "string token"},
}


def _build_types() -> Mapping[str, type[Message]]:
    file = FileDescriptorProto(name="etcd.proto", syntax="proto3")
    for message_name, fields in _MESSAGES.items():
        message = file.message_type.add(name=message_name)
        for number, declaration in fields.items():
            *repeated, kind, name = declaration.split()
            field = message.field.add(name=name, number=number)
            field.label = FieldDescriptorProto.LABEL_REPEATED if repeated else FieldDescriptorProto.LABEL_OPTIONAL
            if kind in _MESSAGES:
                field.type = FieldDescriptorProto.TYPE_MESSAGE
                field.type_name = kind
            else:
                field.type = FieldDescriptorProto.Type.Value(f"TYPE_{kind.upper()}")
    return message_factory.GetMessages([file], descriptor_pool.DescriptorPool())


_TYPES: Final = _build_types()
