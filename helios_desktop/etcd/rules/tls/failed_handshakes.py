"""The log of a member shows ten or more failed TLS handshakes in a row, which are no regular check of its port."""

from helios_desktop.core.cluster.rules.rule import Rule, Scope, Step

RULE = Rule(
    name="failed_handshakes",
    condition=lambda _facts: (),
    reads="only recordings that version 0.2.0 made of logs",
    scope=Scope.CONDITION,
    rank=66,
    label="Handshakes fail",
    active="TLS handshakes with {nodes} are failing",
    resolved="TLS handshakes with {nodes} failed{duration}",
    why="a TLS handshake often fails because one side does not accept the certificate of the other",
    advice=(
        Step("Check the dates and names in the server certificate{pl} of {nodes}.", "Check the clocks, too."),
        Step(
            "Read the log of the client at `remote-addr`.",
            "If the client is the one that refuses, only its log shows why.",
        ),
    ),
    review=None,
)
