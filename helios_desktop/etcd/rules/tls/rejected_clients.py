"""The log of a member says that it rejects connections whose certificate has expired."""

from helios_desktop.core.cluster.rules.rule import Rule, Scope, Step

RULE = Rule(
    name="rejected_clients",
    condition=lambda _facts: (),
    reads="the log of the member, from files",
    scope=Scope.CONDITION,
    rank=65,
    label="Rejects clients",
    active="{nodes} reject{s} an expired certificate from {detail}",
    resolved="{nodes} rejected an expired certificate from {detail}",
    why="a client or a peer cannot connect with a certificate that has expired",
    advice=(
        Step(
            "Renew the certificate of the program that connects from there, and restart it.",
            "With kubeadm, `kubeadm certs check-expiration` lists all certificates.",
        ),
        Step("If the certificate is still valid, check the clock of {nodes}."),
    ),
    review=(Step("Check when the certificates of the other clients expire."),),
    can_see=lambda _facts, _node: True,
)
