"""Every workload, claim and behaviour, offline: the judge's verdict and counts against the store's log."""

import json
from collections.abc import Iterator
from functools import cache
from itertools import product
from pathlib import Path
from typing import Any

import pytest

from swarmproof.judge import judge
from tests.support.truth import store
from tests.support.truth.entries import CLAIMS, NO_LOST_WRITES, TARGET_KINDS, WORKLOADS
from tests.support.truth.expected import (
    EXIT_CODES,
    INVALID,
    UNKNOWN,
    VALID,
    allowed_verdicts,
    assert_losses,
    assert_outages,
)
from tests.support.truth.simulation import HEAL_NS, RECOVERY_WITHIN_S, S, Simulation, write_run

SEEDS = [0, *(pytest.param(seed, marks=pytest.mark.extended) for seed in (1, 2))]
COUNTING = [name for name, entry in WORKLOADS.items() if NO_LOST_WRITES in entry.decides]

simulated = cache(Simulation)


def verdict_of(path: Path, simulation: Simulation, **options: Any) -> dict[str, Any]:
    return judge(write_run(path, simulation, **options), write=False).to_json()


def cells() -> Iterator[Any]:
    """Yield every behaviour for the claims that a workload decides, and three behaviours for the other claims."""
    undecided = {
        store.HEALTHY: pytest.mark.further,
        store.LOSES: pytest.mark.further,
        store.STALE: pytest.mark.extended,
    }
    for workload, behaviour, claim in product(WORKLOADS, store.BEHAVIOURS, [None, *CLAIMS]):
        if claim in (None, *WORKLOADS[workload].decides):
            yield pytest.param(0, workload, behaviour, claim)
        elif behaviour in undecided:
            yield pytest.param(0, workload, behaviour, claim, marks=undecided[behaviour])
        if claim is None:
            yield pytest.param(1, workload, behaviour, claim, marks=pytest.mark.extended)


@pytest.mark.further(keep=28)
@pytest.mark.parametrize(("seed", "workload", "behaviour", "claim"), list(cells()))
def test_verdict_and_counts(tmp_path: Path, seed: int, workload: str, behaviour: str, claim: str | None) -> None:
    simulation = simulated(workload, behaviour, seed)
    truth = simulation.truth
    verdict = verdict_of(tmp_path, simulation, claim=claim, kind="command" if seed % 2 else "raft")
    assert verdict["verdict"] in allowed_verdicts(truth, workload, claim), verdict["summary"]
    assert verdict["exit_code"] == EXIT_CODES[verdict["verdict"]]
    assert_outages(verdict, truth)
    if workload in COUNTING and all(one.status == "ok" for one in simulation.done if one.final):
        assert_losses(verdict, truth, workload)
    elif "losses" in verdict:
        assert (verdict["losses"]["lost"], verdict["losses"]["at_least"]) == (0, True)


@pytest.mark.further(keep=6)
@pytest.mark.parametrize("behaviour", [store.HEALTHY, *store.UNAVAILABLE])
@pytest.mark.parametrize("kind", TARGET_KINDS)
def test_users_without_a_history_decide_recovery(tmp_path: Path, kind: str, behaviour: str) -> None:
    simulation = simulated("requests", behaviour)
    verdict = verdict_of(tmp_path, simulation, kind=kind)
    assert verdict["verdict"] == (INVALID if simulation.truth.unrecovered else VALID), verdict["summary"]
    assert_outages(verdict, simulation.truth)
    assert "losses" not in verdict


@pytest.mark.further(keep=7)
@pytest.mark.parametrize("claim", CLAIMS)
def test_probes_confirm_no_claim(tmp_path: Path, claim: str) -> None:
    verdict = verdict_of(tmp_path, simulated("requests", store.LOSES), claim=claim, kind="postgres")
    assert verdict["verdict"] == UNKNOWN, verdict["summary"]


@pytest.mark.further(keep=3)
@pytest.mark.parametrize("behaviour", store.UNAVAILABLE)
@pytest.mark.parametrize("workload", [*WORKLOADS, "requests"])
def test_a_run_that_ends_before_the_deadline_is_unknown(tmp_path: Path, workload: str, behaviour: str) -> None:
    verdict = verdict_of(tmp_path, Simulation(workload, behaviour, end_ns=HEAL_NS + 2 * S))
    assert verdict["verdict"] == UNKNOWN, verdict["summary"]


@pytest.mark.further(keep=2)
@pytest.mark.parametrize("behaviour", store.UNAVAILABLE)
@pytest.mark.parametrize("workload", WORKLOADS)
def test_a_store_that_never_took_a_write_is_unknown(tmp_path: Path, workload: str, behaviour: str) -> None:
    simulation = Simulation(workload, behaviour, from_the_start=True)
    assert not simulation.truth.writes
    verdict = verdict_of(tmp_path, simulation, kind="raft")
    assert verdict["verdict"] == UNKNOWN, verdict["summary"]


@pytest.mark.further(keep=2)
@pytest.mark.parametrize(
    ("behaviour", "claim"), [(store.HEALTHY, None), (store.HEALTHY, NO_LOST_WRITES), (store.LOSES, NO_LOST_WRITES)]
)
@pytest.mark.parametrize("workload", COUNTING)
def test_a_run_needs_final_reads(tmp_path: Path, workload: str, behaviour: str, claim: str | None) -> None:
    simulation = Simulation(workload, behaviour, final_reads_after_ns=None)
    verdict = verdict_of(tmp_path, simulation, claim=claim, kind="raft")
    assert verdict["verdict"] in ({UNKNOWN, INVALID} if simulation.truth.lost else {UNKNOWN}), verdict["summary"]


@pytest.mark.further(keep=1)
@pytest.mark.parametrize("workload", [name for name in COUNTING if name != "queue"])  # a queue has no replica reads
def test_a_replica_that_is_still_behind_has_lost_nothing(tmp_path: Path, workload: str) -> None:
    run = write_run(tmp_path, Simulation(workload, store.LAGS, final_reads_after_ns=S // 10), claim=NO_LOST_WRITES)
    facts = json.loads((run / "run.json").read_text())
    facts["final_reads"] = {"store": {"late": ["n2"], "outdated_nodes": [2]}}
    (run / "run.json").write_text(json.dumps(facts))
    verdict = judge(run, write=False).to_json()
    assert verdict["verdict"] == UNKNOWN, verdict["summary"]
    assert not verdict.get("losses", {}).get("lost")
    assert any("n2" in omission for omission in verdict["not_checked"])


@pytest.mark.parametrize("workload", ["keys", "long-fork"])
def test_a_leader_that_lacks_writes_is_no_lagging_replica(tmp_path: Path, workload: str) -> None:
    claim = NO_LOST_WRITES if workload == "keys" else None
    run = write_run(tmp_path, Simulation(workload, store.LAGS, final_reads_after_ns=S // 10), claim=claim)
    facts = json.loads((run / "run.json").read_text())
    facts["final_reads"] = {"store": {"late": ["n2"], "outdated_nodes": [2], "leaders": ["n2", "n1"]}}
    (run / "run.json").write_text(json.dumps(facts))
    verdict = judge(run, write=False)
    assert verdict.verdict == verdict.check("durability").verdict == UNKNOWN
    assert "n1 also claimed to lead" in verdict.check("durability").reason
    assert "caught up" not in json.dumps(verdict.to_json())


@pytest.mark.further(keep=3)
@pytest.mark.parametrize(("after_s", "expected"), [(RECOVERY_WITHIN_S - 1, VALID), (RECOVERY_WITHIN_S + 2, INVALID)])
@pytest.mark.parametrize("behaviour", [store.FAILS_WRITES, store.NEVER_RECOVERS])
@pytest.mark.parametrize("workload", [*WORKLOADS, "requests"])
def test_the_deadline_decides_a_slow_recovery(
    tmp_path: Path, workload: str, behaviour: str, after_s: int, expected: str
) -> None:
    verdict = verdict_of(tmp_path, Simulation(workload, behaviour, repair_ns=HEAL_NS + after_s * S))
    assert verdict["verdict"] == expected, verdict["summary"]


@pytest.mark.further(keep=3)
@pytest.mark.parametrize("claim", [None, NO_LOST_WRITES])
@pytest.mark.parametrize("behaviour", [store.HEALTHY, store.LOSES, store.DUPLICATES])
@pytest.mark.parametrize("workload", COUNTING)
@pytest.mark.parametrize("seed", SEEDS)
def test_lost_replies_are_not_lost_writes(
    tmp_path: Path, seed: int, workload: str, behaviour: str, claim: str | None
) -> None:
    simulation = simulated(workload, behaviour, seed, lost_replies=0.1)
    truth, verdict = simulation.truth, verdict_of(tmp_path, simulation, claim=claim)
    answered = {request for request, one in enumerate(simulation.done, 1) if one.status == "ok"}
    wrong = truth.lost if WORKLOADS[workload].counts_exactly else truth.lost | truth.duplicated
    lost, losses = len({request for request, _ in wrong} & answered), verdict["losses"]
    assert losses["lost"] == lost or (losses["at_least"] and losses["lost"] < lost), (lost, losses)
    assert truth.anomalies or verdict["verdict"] != INVALID, verdict["summary"]
    assert not lost or verdict["verdict"] != VALID or verdict["not_checked"], verdict["summary"]
