"""Members that fail to start."""

import shutil
from typing import Final

from tests.tools.lab.cluster import Lab, Member
from tests.tools.lab.declaration import Expected, fault
from tests.tools.lab.faults import supervise

_MARK: Final = b"a value to damage"


def _replace_in_wal(member: Member, old: bytes, new: bytes) -> None:
    with next(member.data.glob("member/wal/*.wal")).open("r+b") as wal:
        wal.seek(wal.read(2**20).index(old))
        wal.write(new)


@fault(Expected(("stopped",), ("unreachable",), within_s=15))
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


@fault(Expected(("stopped",), ("unreachable",), within_s=15))
async def emptied_folder(lab: Lab) -> None:
    await lab.build()
    leader, member, _ = await lab.watch()
    lab.begin(f"{member} is killed, and its data folder is emptied", [member])
    await member.kill()
    shutil.rmtree(member.data)
    lab.background(supervise(member))
    await lab.hold(leader)
