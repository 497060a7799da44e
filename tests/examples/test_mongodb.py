"""The MongoDB example: its verdicts, and its count of lost writes against mongod's own account of the rollback."""

import json
import os
import shutil
from collections import Counter
from pathlib import Path

import pytest

from swarmproof import RunResult
from tests.examples.cluster_runs import EXAMPLES, log_of, losses_of, run_example
from tests.support.components import require, require_namespaces

pytestmark = pytest.mark.stores

RUNS = int(os.environ.get("RUNS", "1"))


def run(plan: str, out: Path) -> RunResult:
    require("mongod")
    require_namespaces()
    result = run_example(EXAMPLES / "mongodb" / f"{plan}.toml", out)
    for data in result.directory.glob("nodes/*/data"):
        shutil.rmtree(data)  # hundreds of megabytes of preallocated journal
    return result


def rolled_back(result: RunResult) -> int:
    """The writes that the nodes undid. Some may never have been acknowledged."""
    lines = [line for node in ("n1", "n2", "n3") for line in log_of(result, node).splitlines()]
    by_term: Counter[int] = Counter()
    for summary in (json.loads(line)["attr"] for line in lines if '"rollbackCommandCounts"' in line):
        counts, term = Counter(summary["rollbackCommandCounts"]), summary["lastOptimeRolledBack"]["t"]
        # After the heal a secondary may copy the same writes, and then undo them too.
        by_term[term] = max(by_term[term], counts["insert"] + counts["update"])
    return by_term.total()


def agrees_with_mongod(result: RunResult) -> bool:
    return 0 <= rolled_back(result) - losses_of(result)["lost"] <= result.total.unknown


@pytest.fixture(scope="module")
def misses() -> Counter[str]:
    return Counter()


@pytest.mark.stores
@pytest.mark.parametrize(("plan", "code", "may_miss"), [("w1", 1, RUNS // 10), ("majority", 0, 0)])
@pytest.mark.parametrize("number", range(1, RUNS + 1))
def test_only_w1_loses_what_the_old_primary_rolls_back(
    tmp_path: Path, misses: Counter[str], *, number: int, plan: str, code: int, may_miss: int
) -> None:
    result = run(plan, tmp_path)
    losses = losses_of(result)
    print(f"{plan} {number}: lost {losses['lost']}, rolled back {rolled_back(result)};", result)
    is_expected = (result.exit_code, losses["lost"] > 0) == (code, plan == "w1")
    misses[plan] += not is_expected
    assert is_expected or misses[plan] <= may_miss, result.output
    assert (result.verdict == "invalid") == (result.exit_code == 1)
    assert losses["acknowledged"] > 0
    assert agrees_with_mongod(result)
