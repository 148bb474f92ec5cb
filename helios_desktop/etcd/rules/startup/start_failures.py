"""What the rules have in common that say why a member cannot run. Only its log shows that, so its source finds them."""

from itertools import takewhile
from typing import Final

from helios_desktop.core.cluster.rules.rule import ON_HOST, SILENCE, Rule, Step
from helios_desktop.etcd.rules import procedures

READ_LOG: Final = ON_HOST + "{log}"
BACK_UP: Final = Step(
    "Back up the data of a healthy member.", "Use a new file, and keep all earlier backups.", link=procedures.BACK_UP
)
_DISTRIBUTION: Final = "If a distribution such as k3s or kubeadm manages etcd, follow its instructions instead."
ADD_AGAIN: Final = Step(
    "Move the data of {node} aside, and add it as a new member.",
    f"Keep that data until the cluster is healthy. {_DISTRIBUTION}",
    link=procedures.CHANGE_MEMBERS,
)
REPLACE: Final = (
    BACK_UP,
    Step(
        "Replace {node}, but only while the other members have a quorum.",
        f"Keep its data until the cluster is healthy. {_DISTRIBUTION}",
        link=procedures.REPLACE_MEMBER,
    ),
)
_RESTORE: Final = (
    Step("Do not remove any member, and do not delete anything.", "Without a quorum, {node} cannot be replaced."),
    Step(
        "If no quorum can be started with its own data, restore the cluster from a backup.",
        f"Later writes are lost, so keep the old data folders. {_DISTRIBUTION}",
        link=procedures.RESTORE,
    ),
)
CHECK_DISK: Final = Step(
    "Check the disk of {node} for errors.",
    "A power loss damages files if the disk confirms writes that are only in its cache.",
    ON_HOST + "journalctl -k -p warning",
)


def cannot_run(name: str, label: str, reason: str, why: str, advice: tuple[Step, ...], review: Step) -> Rule:
    """Return the rule for one reason. It explains more than a crash loop or a stopped process, which follow from it.

    Args:
        name: The name of the rule's file, and the `cause` of its incidents.
        label: A few words for the tile of a member.
        reason: A noun with its article, such as `a full disk`.
        why: The explanation, without a full stop.
        advice: What to do during the fault. The steps from `BACK_UP` on add the member again, which needs a quorum.
            Without a quorum, a restore is advised instead.
        review: What to do when the fault is over.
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
        advice=advice,
        advice_without_quorum=(*own, *_RESTORE) if BACK_UP in advice else (),
        review=(review,),
        explains=SILENCE | {"stopped", "frozen", "crash_loop", "not_ready"},
    )
