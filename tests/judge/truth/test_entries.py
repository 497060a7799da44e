"""The suite is complete and independent, and its store really misbehaves."""

import ast
import sys

import pytest

from swarmproof.judge.claims import known_claims
from swarmproof.supervisor.plan.schema import TARGET_KINDS
from swarmproof.users.store.base import KEYS
from swarmproof.users.store.workloads import WORKLOADS
from tests.support.processes import ROOT
from tests.support.truth import cases, entries, store, truth
from tests.support.truth.simulation import Simulation
from tests.systems.clusters.live import CASES as CLUSTER_CASES

INDEPENDENT = (
    *(f"tests.support.truth.{name}" for name in ("store", "server", "truth", "entries", "expected", "renaming")),
    *(f"tests.workloads.ledger.truth.{name}" for name in ("cases", "application", "truth")),
    "tests.systems.clusters.node",
)


def test_every_workload_has_an_entry_and_a_real_run() -> None:
    assert {KEYS, *WORKLOADS} == set(entries.WORKLOADS) == {case.workload for case in cases.CASES}


def test_every_claim_has_an_entry_and_a_workload_that_decides_it() -> None:
    decided = {claim for entry in entries.WORKLOADS.values() for claim in entry.decides}
    assert set(known_claims()) == set(entries.CLAIMS) == decided


def test_every_target_kind_has_an_entry_and_a_real_run() -> None:
    # The runs of the kind `external` are in tests/end_to_end/test_http_faults.py.
    assert set(TARGET_KINDS) - {"external"} == {*entries.TARGET_KINDS, *(case.target for case in CLUSTER_CASES)}
    assert set(entries.TARGET_KINDS) == {case.target for case in cases.CASES} - {cases.EXTERNAL}


def test_real_runs_cover_every_possible_pair() -> None:
    assert cases.pairs(*(case.factors for case in cases.CASES)) == cases.pairs(*cases.POSSIBLE)


@pytest.mark.parametrize("module", INDEPENDENT)
def test_the_truth_shares_no_code_with_the_product(module: str) -> None:
    source = ROOT.joinpath(*module.split(".")).with_suffix(".py")
    nodes = list(ast.walk(ast.parse(source.read_text())))
    imported = {alias.name for node in nodes if isinstance(node, ast.Import) for alias in node.names}
    imported |= {str(node.module) for node in nodes if isinstance(node, ast.ImportFrom)}
    imported -= set(INDEPENDENT)
    assert {name.partition(".")[0] for name in imported} <= sys.stdlib_module_names


@pytest.mark.parametrize("behaviour", store.BEHAVIOURS)
def test_the_log_shows_each_behaviour_and_nothing_else(behaviour: str) -> None:
    found = Simulation("set", behaviour).truth
    assert (found.anomalies, found.unrecovered) == {
        store.HEALTHY: (set(), set()),
        store.LOSES: ({truth.LOST}, set()),
        store.DUPLICATES: ({truth.DUPLICATED}, set()),
        store.STALE: ({truth.STALE_READ, truth.OWN_WRITE_MISSED}, set()),
        store.LAGS: ({truth.STALE_READ}, set()),
        store.HANGS: (set(), {"set add", "set read"}),
        store.FAILS_WRITES: (set(), {"set add"}),
        store.NEVER_RECOVERS: (set(), {"set add", "set read"}),
    }[behaviour]
