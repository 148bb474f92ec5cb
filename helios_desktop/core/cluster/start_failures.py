"""What the rules have in common that say why a member cannot run. Only its log shows that, so its source finds them."""

from typing import Final

from helios_desktop.core.cluster.rule import ON_HOST, Rule, Step

READ_LOG: Final = ON_HOST + "journalctl -u {unit} {period}"
BACK_UP: Final = Step(
    "Back up the data of a member that works.",
    "If fewer than a quorum work, remove nothing: copy the data folders of all, and restore the newest backup.",
    "{etcdctl} --endpoints=HEALTHY_MEMBER snapshot save backup.db",
)
REMOVE: Final = Step(
    "Remove {node} from the cluster.",
    "Replace one member at a time.",
    "{etcdctl} --endpoints=HEALTHY_MEMBER member remove {member_id}",
)
ADD_AGAIN: Final = (
    Step(
        "Stop {node}, and move its data folder aside.",
        "Keep it until the cluster is healthy.",
        ON_HOST + "mv DATA_DIR/member DATA_DIR.old",
    ),
    Step(
        "Add it again, and start it with the settings that this prints.",
        "It then gets all data from the leader.",
        "{etcdctl} --endpoints=HEALTHY_MEMBER member add {node} --peer-urls=PEER_URL",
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
    """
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
        ends="{nodes} ran again",
        advice=advice,
        review=(review,),
    )
