"""What the rules have in common that say why a member cannot run. Only its log shows that, so its source finds them."""

from itertools import takewhile
from typing import Final

from helios_desktop.core.cluster.rule import ON_HOST, Rule, Step

READ_LOG: Final = ON_HOST + "{log}"
BACK_UP: Final = Step("Back up the data.", "Run etcdctl against a healthy member.", "{etcdctl} snapshot save backup.db")
_REMOVE: Final = Step(
    "Copy the next steps, and remove {node} from the cluster.",
    "If that fails, no quorum may be left. Then stop here, and bring back other members first.",
    "{etcdctl} member remove {member_id}",
)
ADD_AGAIN: Final = (
    Step(
        "On the machine of {node} only: stop it, and move its data aside, including a separate --wal-dir.",
        "For a static pod, move its manifest away, and run only `mv`. Keep the data until the cluster is healthy.",
        ON_HOST + "systemctl stop {unit} && mv -T {data_dir}/member {data_dir}/member.old",
    ),
    Step(
        "Add it as a learner, and start it with the --initial-cluster and --initial-cluster-state that this prints.",
        "A learner does not count towards the quorum, so a failed start does no harm.",
        "{etcdctl} member add {node} --learner --peer-urls={peer_urls}",
    ),
    Step(
        "Promote it to a voting member, with the ID that was printed.",
        "This is refused until it has caught up.",
        "{etcdctl} member promote NEW_ID",
    ),
)
REPLACE: Final = (BACK_UP, _REMOVE, *ADD_AGAIN)
_RESTORE: Final = (
    Step(
        "Do not remove any member, and do not delete anything.",
        "Without a quorum, {node} cannot be replaced. Continue only if no quorum can be started with its own data.",
    ),
    Step(
        "Save the data of a member that is still running.",
        "If none is, use an intact member/snap/db with --skip-hash-check, or a backup. Later writes are lost.",
        "{etcdctl} snapshot save backup.db",
    ),
    Step(
        "Stop all members, and restore that file on each one, into a new folder.",
        "The old folders stay as they are. Each member gets its own name and URL, and the same member list.",
        "{etcdutl} snapshot restore backup.db --data-dir={data_dir}.restored --name={node}"
        " --initial-advertise-peer-urls={peer_urls} --initial-cluster=NAME=URL,NAME=URL,…",
    ),
    Step(
        "Give the new folders the owner of the old ones, and start all members with them as --data-dir.",
        "Then restart clients that watch or cache keys, such as Kubernetes' API servers.",
    ),
)
CHECK_DISK: Final = Step(
    "Check the disk of {node} for errors.",
    "A power loss damages files if the disk confirms writes that are only in its cache.",
    ON_HOST + "journalctl -k -p warning",
)


def cannot_run(name: str, label: str, reason: str, why: str, advice: tuple[Step, ...], review: Step) -> Rule:
    """Return the rule for one reason. It explains more than a crash loop or a stopped process, which follow from it.

    reason: a noun with its article, such as `a full disk`
    advice: if it adds the member again, that needs a quorum, and a restore is advised without one
    """
    own = takewhile(lambda step: step != BACK_UP, advice)
    return Rule(
        name=name,
        condition=lambda _facts: (),
        reads="the log of the member: from files, over SSH, or on its machine",
        rank=8,
        label=label,
        active=f"{{nodes}} {{probably}}cannot run because of {reason}",
        resolved=f"{{nodes}} {{probably}}could not run{{duration}} because of {reason}",
        why=why,
        begins="{nodes} failed",
        ends="{nodes} {was} running again",
        advice=advice,
        advice_without_quorum=(*own, *_RESTORE) if BACK_UP in advice else (),
        review=(review,),
    )
