"""The chaos plan covers every fault that a set-up supports."""

from tests.tools.chaos.plan import MEMBERSHIP_CHANGES, RECORDER_FAULTS, plan_waves


def test_twenty_waves_have_every_fault() -> None:
    faults = [fault for wave in plan_waves(1, range(20), 4, 1) for fault in wave.recorder]
    assert {fault.kind for fault in faults} == set(RECORDER_FAULTS)
    assert {fault.target for fault in faults if fault.kind.startswith("nats")} == {"one", "all"}


def test_single_recorder_stays_single() -> None:
    kinds = {fault.kind for wave in plan_waves(1, range(20), 1, 1) for fault in wave.recorder}
    assert kinds == set(RECORDER_FAULTS) - set(MEMBERSHIP_CHANGES)
