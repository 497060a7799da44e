"""A fault on some of a workload's pods counts only as far as they are known to have had load."""

import pytest

from swarmproof.judge.outages.detection import Outage
from swarmproof.judge.outages.impact import Impact
from swarmproof.judge.traffic.idle_pods import doubts
from swarmproof.records.run.faults import FaultRecord
from swarmproof.records.run.run_info import MemberInfo, TargetInfo


def impact(chosen: str, *, has_outage: bool = False) -> Impact:
    fault = FaultRecord(1, "pause", chosen, chosen, requested_ns=1, healed_ns=2, took_effect=True)
    return Impact(fault, 0, 9, 2.0, {"GET /": Outage(periods=[(1.0, 2.0)] if has_outage else [])})


@pytest.mark.parametrize(
    ("setting", "users", "impacts", "gaps"),
    [
        ("", 4, [impact("web1")], [False]),
        ("", 1, [impact("web1")], [True]),
        ("affinity", 4, [impact("web1")], [True]),
        ("affinity", 4, [impact("web1", has_outage=True)], []),
        ("affinity", 4, [impact("db"), impact("web1", has_outage=True)], [True]),
        ("affinity", 4, [impact("web1, web2")], []),
        (None, 1, [impact("web1")], []),
    ],
)
def test_an_unnoticed_fault_on_some_pods_is_in_doubt(setting, users, impacts, gaps) -> None:
    web = TargetInfo(name="web", uneven_load=setting, members=[MemberInfo(name="web1"), MemberInfo(name="web2")])
    assert [one.is_gap for one in doubts([web], impacts, users, {})] == gaps


@pytest.mark.parametrize(("scaled_ns", "is_partial"), [([0, 5], False), ([0, 1], True), ([1], False), ([5], True)])
def test_only_the_replicas_at_the_time_of_the_fault_count(scaled_ns, is_partial) -> None:
    members = [MemberInfo(name="web1"), MemberInfo(name="web2", scaled_ns=scaled_ns)]
    web = TargetInfo(name="web", uneven_load="", members=members)
    assert bool(list(doubts([web], [impact("web1")], 4, {}))) == is_partial
