"""Asserts that a counterexample contradicts itself."""

from collections.abc import Iterable
from dataclasses import replace

from swarmproof.judge import INVALID, check_history
from swarmproof.records.histories.operations import Operation
from tests.judge.agreement import show
from tests.judge.reference import is_linearizable


def explained(history: list[Operation], shown: set[int], left_out: Iterable[int] = ()) -> bool:
    """Whether some order explains the operations `shown`, when all other writes may have been at any time or never.

    Of the refused ones only those count so that were shown and are `left_out` now.
    """
    rest = []
    for op in history:
        refused = op.status == "fail" or op.ok is False
        if op.id in shown:
            rest.append(op)
        elif op.op != "get" and (not refused or op.id in left_out):
            unknown = replace(op, status="info", return_ns=None, ok=None, out=None, version=None, untold=False)
            rest.append(replace(unknown, call_ns=-1))
    return is_linearizable(rest)


def assert_proven(history: list[Operation]) -> int:
    """How many operations the counterexample has; 0 for a history that is right."""
    verdict = check_history(history)
    if verdict.check("linearizability").verdict != INVALID:
        return 0
    for check in verdict.checks:
        if check.counterexample is None:
            continue
        example = check.counterexample
        shown = {operation["id"] for operation in example["operations"]}
        of_key = [op for op in history if op.key == example["key"]]
        assert shown, f"{example}\n{show(history)}"
        assert not explained(of_key, shown), f"{example}\n{show(history)}"
        for one in shown:
            assert explained(of_key, shown - {one}, [one]), f"{one} in {example}\n{show(history)}"
    return len(shown)
