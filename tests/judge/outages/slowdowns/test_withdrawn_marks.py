"""A mark that was taken back leaves the verdict of a run without it, unless the run fails only with it."""

from dataclasses import replace

import pytest

from swarmproof.judge import judge
from swarmproof.judge.files import judge_file
from swarmproof.judge.kinds import WITHDRAWN_FAILURE, WITHDRAWN_MARK
from swarmproof.judge.outages.costs import write_outages
from swarmproof.records.histories.operations import Operation
from swarmproof.records.run.fault_traits import MARK
from swarmproof.records.run.faults import FaultRecord
from swarmproof.report.outcome import export
from tests.judge.synthetic import write_run

START_NS, MS = 1000 * 10**9, 10**6


def operations(*, slow_ms=20, slow_s=40, down_s=0):
    """Nine reads and a write a second. From 8 s on, they fail for `down_s`, and take `slow_ms` for `slow_s`."""
    for number in range(401):
        at_ns, took_ms = START_NS + 100 * MS * number, slow_ms if 80 <= number < 80 + 10 * slow_s else 20
        status = "fail" if 80 <= number < 80 + 10 * down_s else "ok"
        what = {"op": "get", "key": "k"} if number % 10 else {"op": "put", "key": "w", "value": str(number)}
        if number == 400:
            what = {"op": "get", "key": "w", "out": "390", "final": True}
        yield Operation(
            id=number, client=number % 10, status=status, call_ns=at_ns, return_ns=at_ns + took_ms * MS, **what
        )


def mark(at_s, *, is_withdrawn=False):
    at_ns = START_NS + int(at_s * 1000) * MS
    record = FaultRecord(int(at_s * 10), MARK, "failover", chosen="failover", elapsed_s=at_s, is_mark=True)
    times = {"requested_ns": at_ns, "effect_ns": at_ns, "healed_ns": at_ns}
    return replace(record, took_effect=True, was_checked=False, is_withdrawn=is_withdrawn, **times)


def judged(folder, marks, limits, **behaviour):
    """Return the exit code, and the kinds of observations about marks. The export must have the same code."""
    run = write_run(
        folder, list(operations(**behaviour)), start_ns=START_NS, faults=marks, facts={"thresholds": limits}
    )
    write_outages(run)
    verdict = judge(run)
    assert judge_file(export(run.path, None)[1]).exit_code == verdict.exit_code
    kinds = {ruling.kind for check in verdict.assessments for ruling in check.rulings}
    return verdict.exit_code, kinds & {WITHDRAWN_MARK, WITHDRAWN_FAILURE}


@pytest.mark.parametrize(
    ("at_s", "others", "behaviour"),
    [
        pytest.param(39.5, [], {}, id="too late to be judged"),
        pytest.param(3, [7.9], {"down_s": 2}, id="too early, and made again"),
        pytest.param(8.1, [7.9], {"down_s": 2}, id="made twice"),
    ],
)
def test_a_wrong_mark_leaves_only_a_note(tmp_path, at_s, others, behaviour):
    limits = {"recovery": "< 5s"} if others else {}
    marks = [mark(at_s, is_withdrawn=True), *map(mark, others)]
    assert judged(tmp_path / "without", marks[1:], limits, **behaviour) == (0, set())
    assert judged(tmp_path / "withdrawn", marks, limits, **behaviour) == (0, {WITHDRAWN_MARK})


@pytest.mark.parametrize(
    ("limits", "behaviour", "code"),
    [({}, {"slow_ms": 800}, 1), ({"p99 during faults": "< 100ms"}, {"slow_ms": 150, "slow_s": 2}, 4)],
    ids=["recovery", "limit"],
)
def test_taking_a_mark_back_makes_no_pass_of_a_failure(tmp_path, limits, behaviour, code):
    others = [mark(3)] if limits else []
    at_s = 9 if limits else 7.5
    assert judged(tmp_path / "with", [*others, mark(at_s)], limits, **behaviour) == (code, set())
    assert judged(tmp_path / "without", others, limits, **behaviour) == (0, set())
    marks = [*others, mark(at_s, is_withdrawn=True)]
    assert judged(tmp_path / "withdrawn", marks, limits, **behaviour) == (2, {WITHDRAWN_MARK, WITHDRAWN_FAILURE})
