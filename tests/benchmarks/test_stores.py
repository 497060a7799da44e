"""What the table of docs/guides/stores.md is made of: verdicts are counted as they are, and neighbours compared."""

from typing import Any

import pytest

from benchmarks.stores import PAIRS, Measured, Outcome, Slice, counted, outcome_of, table
from swarmproof import CheckResult
from swarmproof.supervisor.plan.built_in import built_in_plans
from swarmproof.supervisor.plan.schema import Plan, load_plan


def verdict(durability: str, linearizability: str, lost: int = 0, stale: int = 0) -> dict[str, Any]:
    checks = {
        "durability": (durability, {"lost_writes": lost}),
        "linearizability": (linearizability, {"stale_reads": stale} if stale else {}),
    }
    return {
        "verdict": "invalid" if "invalid" in (durability, linearizability) else "valid",
        "checks": {name: CheckResult(name, said, "", found) for name, (said, found) in checks.items()},
    }


def is_about_failover(plan: Plan) -> bool:
    """Power failures and transactions have tables of their own, in docs/reference/faults.md and with PostgreSQL."""
    kinds = {spec.kind for spec in plan.faults()}
    return "power" not in kinds and plan.load.options.get("workload") not in ("list-append", "bank", "long-fork")


def test_every_plan_that_starts_such_a_store_is_in_a_pair() -> None:
    plans = {name: load_plan(name)[1] for name in built_in_plans()}
    starting = {name for name, plan in plans.items() if plan.load.locustfile == "store_kv" and plan.target}
    starting = {name for name in starting if is_about_failover(plans[name])}
    assert {setting.plan for pair in PAIRS for setting in (pair.usual, pair.safe)} == starting


@pytest.mark.parametrize(
    ("given", "expected"),
    [
        (verdict("invalid", "not claimed", lost=7, stale=3), Outcome("invalid", 7)),
        (verdict("valid", "invalid", stale=3), Outcome("invalid", 3)),
        (verdict("valid", "not claimed", stale=3), Outcome("valid", 0)),
        (verdict("valid", "valid"), Outcome("valid", 0)),
    ],
)
def test_only_what_breaks_the_claim_counts(given: dict[str, Any], expected: Outcome) -> None:
    assert outcome_of(**given) == expected


def test_lost_messages_count_too() -> None:
    queue = CheckResult("queue", "invalid", "", {"lost_messages": 9})
    keys = CheckResult("durability", "not applicable", "")
    assert outcome_of("invalid", {"queue": queue, "durability": keys}) == Outcome("invalid", 9)


@pytest.mark.parametrize(
    ("outcomes", "expected"),
    [
        ([], ""),
        ([Outcome("valid", 0)] * 3, "nothing in 3 runs"),
        ([Outcome("invalid", 1200), Outcome("valid", 0), Outcome("invalid", 5)], "5 to 1,200 writes in 2 of 3 runs"),
        ([Outcome("invalid", 5), Outcome("unknown", 0)], "5 writes in 1 of 2 runs, 1 without a verdict"),
    ],
)
def test_runs_are_counted_as_they_ended(outcomes: list[Outcome], expected: str) -> None:
    assert counted(outcomes, "writes") == expected


def test_both_settings_stand_side_by_side_with_the_ratio_of_neighbours() -> None:
    (pair,) = (pair for pair in PAIRS if pair.system == "Redis")
    measured = Measured()
    measured.slices[pair.usual.plan] = [Slice(1.0, 1000.0), Slice(10.0, 100.0), Slice(1.0, 1000.0)]
    measured.slices[pair.safe.plan] = [Slice(2.0, 500.0), Slice(20.0, 50.0), Slice(2.0, 500.0)]
    measured.outcomes[pair.safe.plan] = [Outcome("valid", 0)]
    cells = [[cell.strip() for cell in row.split("|")[3:-1]] for row in table([pair], measured).splitlines()[2:]]
    assert cells == [
        ["as installed", "", "write 1.0 ms", "1,000"],
        ["`WAIT 1` after each write", "nothing in 1 run", "x 2.0", "x 0.50"],
    ]
