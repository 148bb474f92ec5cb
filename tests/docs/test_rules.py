"""Each rule declares what docs/rules.md says about it."""

from dataclasses import replace

import pytest

from helios_desktop.core.cluster.rules.catalog import RULES
from tests.docs.rules import COUNTERPARTS, MIXIN_ALERTS, counterparts, fires

pytestmark = pytest.mark.slow


def test_each_rule_says_when_it_fires() -> None:
    assert [rule.name for rule in RULES.values() if not fires(rule)] == []


def test_rule_cannot_be_declared_without_what_it_reads_or_without_advice() -> None:
    with pytest.raises(ValueError, match="what it reads"):
        replace(RULES["stopped"], reads="")
    with pytest.raises(ValueError, match="what to do"):
        replace(RULES["stopped"], advice=())


def test_counterparts_name_only_alerts_and_rules_that_exist() -> None:
    assert COUNTERPARTS.keys() <= MIXIN_ALERTS.keys()
    assert {name for names in COUNTERPARTS.values() for name in names} <= RULES.keys()


def test_each_alert_of_the_mixin_has_a_counterpart_or_a_reason() -> None:
    assert [alert for alert, remark in MIXIN_ALERTS.items() if not (counterparts(alert) or remark)] == []
