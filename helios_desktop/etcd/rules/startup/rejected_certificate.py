"""The log of a member says that it has not joined since its start, and that TLS with its peers fails."""

from helios_desktop.core.cluster.rules.rule import ON_HOST, Step
from helios_desktop.etcd.rules.startup.start_failures import cannot_run

_SHOW = ON_HOST + "openssl x509 -noout -dates -issuer -ext subjectAltName -in PEER_CERT_FILE"

RULE = cannot_run(
    "rejected_certificate",
    "Certificate rejected",
    "a rejected peer certificate",
    why="members exchange no messages unless each accepts the certificate of the other",
    advice=(
        Step(
            "Check the dates and addresses in the peer certificate of {node}, and its clock.",
            "Do the same on {peers}: the rejected certificate may be theirs.",
            _SHOW,
        ),
        Step(
            "Check that all members trust the CA that issued it.",
            "Its options --peer-trusted-ca-file and --peer-cert-file name the files.",
            ON_HOST + "openssl verify -CAfile PEER_CA_FILE PEER_CERT_FILE",
        ),
        Step(
            "Keep a copy of the old files, and renew the certificate that is wrong.", "Leave the data folder as it is."
        ),
        Step("Restart the member whose files you changed."),
    ),
    review=Step("Check when the peer certificates of the other members expire.", command=_SHOW),
)
