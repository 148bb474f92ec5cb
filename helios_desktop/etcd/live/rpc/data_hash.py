"""Request a member's data hash (HashKV), which is used to check consistency between members."""

from typing import Final

from helios_desktop.core.model.observation import Diagnosis
from helios_desktop.core.sources.net.failures import CallError
from helios_desktop.etcd.live.rpc.calls import Call
from helios_desktop.etcd.live.rpc.client import EtcdClient

DATA_HASH_TIMEOUT_S: Final = 600.0


async def hash_data(shared: EtcdClient, revision: int, comparison: int) -> str:
    """Request the data hash at `revision`, and return it as the JSON form of a `DataHashResponse`.

    If `revision` has been compacted, the latest revision is hashed instead. Hashing reads the member's whole database,
    so this slow call gets its own connection. `comparison` identifies the consistency check and is copied into the
    result. Raises `CallError` on failure.
    """
    client = shared.with_own_connection()
    try:
        text = await client.read(Call.DATA_HASH, DATA_HASH_TIMEOUT_S, revision=revision)
    except CallError as error:
        if not revision or error.failure.diagnosis is not Diagnosis.REVISION_COMPACTED:
            raise
        # Before etcd 3.6, this is the only way to hash a database that was compacted at its latest revision.
        revision = 0
        text = await client.read(Call.DATA_HASH, DATA_HASH_TIMEOUT_S)
    finally:
        await client.close()
    return f'{{"revision":{revision},"comparison":{comparison},"response":{text}}}'
