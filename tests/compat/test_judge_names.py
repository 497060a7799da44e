"""The judge's modules of release 0.1.0 lead to those of today."""

import sys
from importlib import import_module

import pytest

from swarmproof import judge as package
from swarmproof.judge.case import Case
from swarmproof.judge.checks import liveness
from swarmproof.judge.counterexamples.proof import Proof
from swarmproof.judge.history import read_history
from tests.judge.build import get, put

#: Every module that the release had, and a name that it defined.
RELEASED = {
    "appends": "resolve",
    "by_version": "explained_by_versions",
    "case": "Case",
    "durability": "check",
    "explain": "counterexample",
    "faulting": "DEADLY",
    "gaps": "softened",
    "history": "read_history",
    "judging": "verdict_of",
    "limits": "read_limit",
    "lineage": "Lineage",
    "linearizability": "Limits",
    "protocol": "check",
    "remaining": "duplicates",
    "search": "search",
    "thresholds": "evaluate",
    "tombstones": "resolve",
    "verdict": "Check",
    "zones": "find_conflicts",
}


@pytest.mark.parametrize("name", RELEASED)
def test_a_released_module_is_the_same_one_as_today(name: str) -> None:
    module = import_module(f"swarmproof.judge.{name}")
    assert hasattr(module, RELEASED[name])
    assert sys.modules[module.__name__] is module


def test_the_checks_that_stood_in_one_file_can_be_called_by_their_names() -> None:
    remaining = import_module("swarmproof.judge.remaining")
    assert remaining.liveness is liveness.check


def test_the_public_face_has_kept_its_names() -> None:
    assert {"judge", "check_history", "Limits", "Verdict", "Check"} <= set(package.__all__)
    with pytest.raises(ModuleNotFoundError):
        import_module("swarmproof.judge.never_there")


def test_what_the_judge_no_longer_uses_still_works():
    case = Case(read_history([put("a", 0, 1), get(None, 2, 3)]), facts={"load": {"users": 3}})
    assert (case.load["users"], case.late_replicas) == (3, ([], []))
    assert [Proof(case.history, 0).contradict(rows) for rows in ([1], [0, 1])] == [False, True]
    assert not import_module("swarmproof.judge.run_events").no_events()
