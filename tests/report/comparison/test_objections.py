"""What keeps a pair from passing is in its records, so a later `compare` finds it too."""

import pytest

from swarmproof.records.run import phases
from swarmproof.records.run.load_info import LoadInfo
from swarmproof.records.run.phases import Ending
from swarmproof.records.run.run_info import Pairing, RunInfo, update_load_info, update_run_info
from swarmproof.report.comparison.gate import KEPT, judge_runs, read_change
from swarmproof.report.reading import read_contents
from tests.report.comparison.paired_runs import FIRST_S, Pair, S

LIMITS = [read_change("p50{*} > +100%")]
LENGTH_S = 30


def ended(cause):
    return RunInfo(ending=Ending(cause=cause))


def in_turns(first_s):
    turns_ns = [((FIRST_S + at_s) * S, (FIRST_S + at_s + 1) * S) for at_s in range(first_s, LENGTH_S, 2)]
    return RunInfo(pairing=Pairing(id="1", in_turns=True, turns_ns=turns_ns))


@pytest.fixture
def runs(tmp_path):
    pair = Pair(tmp_path, 1, {"GET /": 10})
    pair.finish(LENGTH_S)
    return pair.runs


def objections(*contents):
    (_, *found), code = judge_runs(LIMITS, *contents)
    return [one.limit for one in found], code


@pytest.mark.parametrize(
    ("base", "new", "expected"),
    [
        (ended(phases.COMPARED), ended(phases.COMPARED), ([], 0)),
        (ended(phases.SCRIPT), ended(phases.SCRIPT), ([], 0)),
        (ended(phases.COMPARED), ended(phases.SCRIPT), (["new run"], 2)),
        (ended(phases.BY_HAND), ended(phases.COMPARED), (["base run"], 2)),
        (RunInfo(arguments=["run"]), RunInfo(), (["base run"], 2)),  # supervised, and without a verdict
        (RunInfo(harness_problems=["a worker died"]), RunInfo(), (["base run"], 3)),
        (RunInfo(), RunInfo(pairing=Pairing(id="1", turns_prevented_by="stages")), (["shared cores"], 2)),
        (in_turns(0), in_turns(1), (["turns"], 2)),
        (RunInfo(pairing=Pairing(id="other")), ended(phases.BY_HAND), ([], 0)),
    ],
)
def test_the_records_decide(runs, base, new, expected):
    for run, changes in zip(runs, (base, new), strict=True):
        update_run_info(run, changes)
    contents = list(map(read_contents, runs))
    assert objections(*contents) == expected
    assert judge_runs([], *contents) == ([], 0)


@pytest.mark.parametrize(
    ("reached", "expected"), [("127.0.0.1:1", ["new host"]), ("127.0.0.1:2", []), ("127.0.0.1:3128", [])]
)
def test_a_side_must_not_load_the_other_build_instead_of_its_own(runs, reached, expected):
    for port, run in enumerate(runs, 1):
        update_load_info(run, LoadInfo(host=f"http://127.0.0.1:{port}"))
    base, new = map(read_contents, runs)
    new.latency.evidence.destinations[reached] += 1
    assert judge_runs(LIMITS, base, new)[0][0].outcome == KEPT
    assert objections(base, new)[0] == expected
