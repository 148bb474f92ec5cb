"""Members that do not start."""

import shutil
from asyncio import sleep
from datetime import UTC, datetime
from typing import Final

from tests.tools.lab.cluster import Lab, Member, issue
from tests.tools.lab.declaration import Expected, fault
from tests.tools.lab.faults import GONE, supervise

_MARK: Final = b"a value to damage"


def _replace_in_wal(member: Member, old: bytes, new: bytes) -> None:
    with next(member.data.glob("member/wal/*.wal")).open("r+b") as wal:
        wal.seek(wal.read(2**20).index(old))
        wal.write(new)


@fault(Expected(("damaged_wal",), side_effects=GONE, within_s=15))
async def damaged_wal(lab: Lab) -> None:
    await lab.build()
    await lab.put(lab.members[0], "mark", _MARK)
    _leader, member, _ = await lab.watch()
    lab.begin(f"{member} is killed, and its WAL is damaged", [member])
    await member.kill()
    _replace_in_wal(member, _MARK, _MARK.upper())
    lab.background(supervise(member))
    await lab.hold(member)
    _replace_in_wal(member, _MARK.upper(), _MARK)
    await lab.repaired("its WAL is restored")


@fault(Expected(("stopped",), ("unreachable",)))
async def killed_after_repaired_wal(lab: Lab) -> None:
    """The end of its log still has the fatal error of an earlier start."""
    await lab.build()
    await lab.put(lab.members[0], "mark", _MARK)
    leader = await lab.leader()
    member = next(member for member in lab.members if member is not leader)
    await sleep(1)
    await member.stop()
    _replace_in_wal(member, _MARK, _MARK.upper())
    member.start()
    await sleep(3)
    _replace_in_wal(member, _MARK.upper(), _MARK)
    member.start()
    await lab.wait_for_writes(member)
    await sleep(30)  # until the incident of the damaged WAL has closed, since the logs rightly show it
    await lab.watch()
    lab.begin(f"{member} is killed", [member])
    await member.kill()
    await lab.hold(member)
    member.start()
    await lab.repaired("it starts")


@fault(Expected(("emptied_folder",), side_effects=GONE, within_s=15))
async def emptied_folder(lab: Lab) -> None:
    await lab.build()
    leader, member, _ = await lab.watch()
    lab.begin(f"{member} is killed, and its data folder is emptied", [member])
    await member.kill()
    shutil.rmtree(member.data)
    lab.background(supervise(member))
    await lab.hold(leader)


@fault(Expected(("rejected_certificate",), side_effects=(*GONE, "not_ready"), within_s=30))
async def expired_peer_certificate(lab: Lab) -> None:
    lab.has_tls = True
    await lab.build()
    leader, member, _ = await lab.watch()
    lab.begin(f"{member} is restarted with a peer certificate that has expired", [member])
    await member.stop()
    issue(lab.authority, f"{member}-peer", member.ip, datetime(2020, 1, 1, tzinfo=UTC))
    member.start()
    await lab.hold(leader)
    issue(lab.authority, f"{member}-peer", member.ip)
    await lab.repaired("the certificate is renewed")
