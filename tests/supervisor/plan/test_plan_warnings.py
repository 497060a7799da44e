"""What a run cannot reach is said before it begins, and nothing is said of what it can."""

import resource

import pytest

from swarmproof.faults.schedule import build_schedule
from swarmproof.supervisor.plan.overrides import Overrides, override
from swarmproof.supervisor.plan.schema import Plan, load_plan
from swarmproof.supervisor.plan.warnings import warnings


def warnings_of(name: str, remote_workers: int = 0, **given: object) -> list[str]:
    plan = override(load_plan(name)[1], Overrides(**given))  # type: ignore[arg-type]
    return warnings(plan, build_schedule(plan.faults(), plan.seed, plan.load.run_time), remote_workers)


def test_a_kill_that_a_short_run_never_reaches_and_the_limit_that_needs_it_are_named() -> None:
    kill, limit = warnings_of("raft-failover", run_time="15s")
    assert kill.startswith(
        "kill leader every 20 s ± 2 s, restart after 5 s: it is first due at 20 s, and the run ends at 15 s"
    )
    assert "unknown" not in kill
    assert limit.startswith("the threshold recovery cannot be measured, and will count as missed")


def test_a_planned_strike_after_the_end_leaves_the_verdict_open() -> None:
    (late,) = warnings_of("demo", run_time="12s")
    assert all(part in late for part in ("1 of its 2", "13.8 s", "12 s", "unknown"))


def test_a_limit_of_a_phase_needs_a_fault() -> None:
    assert "p99 during faults cannot be measured" in warnings_of("envelope", thresholds=["p99 during faults<1s"])[0]


@pytest.mark.parametrize("name", ["raft-failover", "demo", "envelope", "gauntlet", "hundred-kills"])
def test_built_in_plans_reach_all_that_they_ask_for(name: str) -> None:
    assert warnings_of(name) == []


def test_another_fault_in_time_makes_recovery_measurable() -> None:
    (kill,) = warnings_of("raft-failover", run_time="15s", faults=["kill leader @5s restart 1s"])
    assert "threshold" not in kill


def test_users_without_descriptors_are_counted(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(resource, "getrlimit", lambda _: (64, 64))
    (sentence,) = warnings_of("envelope", users=100)
    assert sentence.startswith(
        "100 users need 132 open files in one process, and the system allows 64: raise `ulimit -n`"
    )
    assert warnings_of("envelope", users=20) == warnings_of("envelope", remote_workers=1, users=100) == []


@pytest.mark.parametrize(
    ("limit", "policy", "count"), [("1400kb", "allkeys-random", 1), ("0", "allkeys-lru", 0), ("1gb", "noeviction", 0)]
)
def test_a_redis_that_evicts_keys_is_named(limit: str, policy: str, count: int) -> None:
    target = {"kind": "redis", "settings": {"maxmemory": limit, "maxmemory-policy": policy}}
    plan = Plan.model_validate({"target": [target], "load": {"locustfile": "store_kv"}})
    assert [policy in sentence for sentence in warnings(plan, [])] == [True] * count
