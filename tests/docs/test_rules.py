"""Each rule declares what docs/rules.md says about it."""

from dataclasses import replace

import pytest

from helios_desktop.core.cluster.rules.catalog import RULES
from tests.docs.rules import MIXIN_ALERTS, counterparts, fires

pytestmark = pytest.mark.slow


def test_each_rule_says_when_it_fires() -> None:
    assert [rule.name for rule in RULES.values() if not fires(rule)] == []


def test_rule_cannot_be_declared_without_what_it_reads_or_without_advice() -> None:
    with pytest.raises(ValueError, match="what it reads"):
        replace(RULES["stopped"], reads="")
    with pytest.raises(ValueError, match="what to do"):
        replace(RULES["stopped"], advice=())


def test_rules_name_only_alerts_that_the_mixin_has() -> None:
    assert {alert for rule in RULES.values() for alert in rule.mixin_alerts} <= MIXIN_ALERTS.keys()


def test_each_alert_of_the_mixin_has_a_counterpart_or_a_reason() -> None:
    assert [alert for alert, remark in MIXIN_ALERTS.items() if not (counterparts(alert) or remark)] == []
