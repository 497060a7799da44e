"""No check passes, and no run, if the evidence of that check is absent or stops early."""

import sys
from collections import defaultdict
from pathlib import Path

import msgpack
import pytest

from swarmproof.judge import judge, judging
from swarmproof.judge.kinds.table import KINDS
from swarmproof.judge.limit_language import limits
from swarmproof.judge.limit_language.statistics import STATISTICS
from swarmproof.judge.verdict import Verdict
from swarmproof.records.workloads import installed
from tests.judge.damage import checked_runs, gaps, runs
from tests.judge.damage.damaged_copies import copies
from tests.judge.damage.damages import as_stored
from tests.judge.damage.gaps import DELAYS, END, FAULTS, FINAL_READS, HEALS, HISTORY, INVARIANTS, LATENCIES

#: The simulated runs: a workload and its claim.
SIMULATED = {name: (name, None) for name in runs.SIMULATED if name != runs.REQUESTS}
SIMULATED |= {"sessions": ("keys", "sequential"), "durable keys": ("keys", "no lost writes")}
_WITH_DURABILITY = ("keys", "list-append", "rw-register", "long-fork", "bank", "election")

#: By check: the runs in which it passes, each with the gaps in which it must not. A new check needs a row.
EVIDENCE: dict[str, dict[str, list[gaps.Gap]]] = {
    "protocol": dict.fromkeys(("kill", "locust", "election"), LATENCIES),
    "durability": dict.fromkeys(_WITH_DURABILITY, HISTORY + FINAL_READS),
    "linearizability": dict.fromkeys(("keys", "election"), HISTORY),
    "sequential": {"sessions": HISTORY},
    "values": {"durable keys": HISTORY},
    "duplicates": {"keys": HISTORY},
    "isolation": dict.fromkeys(("list-append", "rw-register"), HISTORY),
    "long fork": {"long-fork": HISTORY},
    "bank": {"bank": HISTORY},
    "lock": {"lock": HISTORY},
    **{name: {name: HISTORY + FINAL_READS} for name in ("queue", "set", "counter")},
    "ledger": dict.fromkeys(("kill", "resource"), HISTORY + FINAL_READS),
    "race": {"resource": FINAL_READS},
    "backlog": {"kill": DELAYS + FINAL_READS + FAULTS},
    "invariant": dict.fromkeys(("kill", "locust"), INVARIANTS),
    "targets": {"kill": gaps.TRAFFIC},
    "faults": {"kill": FAULTS + LATENCIES, "deploy": FAULTS + HEALS + LATENCIES},
    "election": {"election": FAULTS + HEALS + HISTORY},
    "liveness": dict.fromkeys(("kill", "deploy", "election"), LATENCIES),
    "user code": {"kill": LATENCIES},
    "load": dict.fromkeys(("kill", "locust"), LATENCIES),
    "generator": dict.fromkeys(("kill", "locust"), LATENCIES),
    "thresholds": {"kill": LATENCIES + gaps.MEMORY + FAULTS + HEALS, "locust": LATENCIES},
    "services": {"kill": END},
    "observations": {"kill": LATENCIES},
    "final state": {"keys": FINAL_READS},
}
#: These appear only if something abnormal was recorded.
SILENT = {"services", "observations", "final state"}
#: The user has not asked where the load went, and many systems do not show it.
NOT_NEEDED_BY_THE_RUN = gaps.TRAFFIC
#: The other rows of `KINDS` that are no observations: they never pass, or only reword the pass of a check above.
WITHOUT_A_PASS = {
    *("records", "claim", "harness error", "failed checker", "nothing examined", "unread data", "shared keys"),
    *("lost writes", "injected status", "unreached files", "recovery limit", "tolerated", "rejected replies"),
    *("default limit", "other check"),
}


def passed_checks(verdict: Verdict) -> set[str]:
    """Return the rows of `EVIDENCE` of which all checks passed. A name such as "ledger orders" begins with its row."""
    passes = defaultdict(list)
    for check in verdict.checks:
        passes[check.name if check.name in EVIDENCE else check.name.split()[0]].append(check.verdict == "valid")
    return {name for name, results in passes.items() if all(results)}


def met_limits(verdict: Verdict) -> set[str]:
    rows = (row for check in verdict.checks if check.name == "thresholds" for row in check.evidence.get("results", ()))
    return {row["limit"] for row in rows if row["holds"]}


def limits_that_need(gap: gaps.Gap, met: set[str]) -> set[str]:
    of_memory = {limit for limit in met if limit.startswith("memory")}
    if gap in LATENCIES:
        return met - of_memory
    if gap in FAULTS + HEALS:
        return {limit for limit in met if (" faults " if gap in FAULTS else " after faults ") in limit}
    return of_memory if gap in gaps.MEMORY else set()


def assert_no_gap_passes(name: str, run: Path) -> None:
    rows = {check: by_run[name] for check, by_run in EVIDENCE.items() if name in by_run}
    healthy = judge(run, write=False)
    assert healthy.exit_code == 0, healthy.summary
    assert rows.keys() - SILENT <= passed_checks(healthy) <= EVIDENCE.keys()
    false_passes = {}
    for gap, copy in zip(dict.fromkeys(gap for row in rows.values() for gap in row), copies(run), strict=False):
        gap.make(copy)
        runs.list_files(copy)
        verdict = judge(copy, write=False)
        found = {check for check in passed_checks(verdict) if gap in rows.get(check, ())}
        found |= met_limits(verdict) & limits_that_need(gap, met_limits(healthy))
        # Exit code 1 would accuse a healthy system.
        if verdict.exit_code in (0, 1) and gap not in NOT_NEEDED_BY_THE_RUN:
            found.add(f"exit code {verdict.exit_code}")
        false_passes |= {gap.name: found} if found else {}
    assert not false_passes


def with_final_counts(run: Path) -> Path:
    """Let the simulated worker end its records as a real one does."""
    path = run / "latency/worker-0.msgpack"
    sizes = {file.parent.name: file.stat().st_size for file in run.glob(f"*/{path.name}") if file != path}
    counts = {"recordings_begun": 1, "recordings_ended": 1, "control": {}, "recorded": {}, "history_bytes": sizes}
    delta = {"clock": as_stored(path)[0]["clock"], "operations": {}, "evidence": {"counts": {path.stem: counts}}}
    with path.open("ab") as file:
        file.write(msgpack.packb(delta))
    runs.list_files(run)
    return run


def test_every_check_and_statistic_has_a_row() -> None:
    checks = {name for name, kind in KINDS.items() if not kind.is_observation}
    checks |= {sys.modules[assess.__module__].NAME for assess in judging.CHECKS}
    checks |= {name for spec in installed().values() for names in spec.claims.values() for name in names}
    assert checks - WITHOUT_A_PASS == EVIDENCE.keys() - {"backlog"}
    assert {name for row in EVIDENCE.values() for name in row} == {*SIMULATED, *checked_runs.RUNS}
    written = [limit.rsplit(" ", 2) for limit in (*checked_runs.LIMITS, *checked_runs.LIMITS_OF_PLAN)]
    assert STATISTICS.keys() <= {limits.parse(left, f"{sign} {bound}").statistic.name for left, sign, bound in written}


@pytest.mark.further
@pytest.mark.parametrize("name", SIMULATED)
def test_simulated_run(tmp_path: Path, name: str) -> None:
    workload, claim = SIMULATED[name]
    assert_no_gap_passes(name, with_final_counts(runs.simulated_run(tmp_path / "run", workload, "command", 0, claim)))


@pytest.mark.extended
@pytest.mark.parametrize("name", checked_runs.RUNS)
def test_real_run(tmp_path: Path, name: str) -> None:
    assert_no_gap_passes(name, checked_runs.RUNS[name](tmp_path))
