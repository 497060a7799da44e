"""Which faults `explore` chooses for which plan, and for how long."""

import itertools
from pathlib import Path
from types import SimpleNamespace

import pytest

from swarmproof.faults.catalogue import CATALOGUE
from swarmproof.supervisor.api.result import Outage
from swarmproof.supervisor.plan.overrides import Overrides
from swarmproof.supervisor.plan.schema import load_plan, parse_plan
from swarmproof.supervisor.search.explore import candidates
from swarmproof.supervisor.search.explore.experiments import Experiment, PairTiming, combinations_of, further_rounds
from swarmproof.supervisor.search.explore.recipes import ranked_recipes
from swarmproof.supervisor.search.explore.timing import FaultTiming
from swarmproof.supervisor.search.trial import SeriesTrial
from swarmproof.supervisor.search.variants import BasePlan
from tests.support.components import require_namespaces
from tests.support.processes import ROOT

LOAD = '[load]\nlocustfile = "store_kv"\n'


@pytest.fixture(autouse=True)
def disks_are_available(monkeypatch):
    monkeypatch.setattr(candidates, "_why_no_disks", str)


def found_in(plan, *parents, all_faults=False):
    return candidates.candidates_of(plan, set(parents), all_faults=all_faults)


def tried(found):
    return [(one.service, one.label) for one in found if not one.excluded]


def test_by_default_one_node_of_a_cluster_is_affected_at_a_time():
    found = found_in(load_plan("raft-failover")[1])
    assert [label for _, label in tried(found)[:3]] == ["kill leader", "pause leader", "partition leader"]
    for one in found:
        is_harsh = one.spec.kind in ("kill-election", "clock", "disk-full", "io-error", "log-truncate", "bit-flip")
        takes_quorum = one.spec.kind in ("kill", "power") and one.spec.target.split()[0] in ("all", "majority")
        assert bool(one.excluded) == (is_harsh or takes_quorum)
    assert len(tried(found_in(load_plan("raft-failover")[1], all_faults=True))) == len(found)


def test_every_service_of_an_application_has_its_turn_before_any_has_a_second():
    found = tried(found_in(load_plan(str(ROOT / "examples/shop/plans/missing-jobs.toml"))[1], "app"))
    assert [service for service, _ in found[:5]] == ["postgres", "redis", "app", "worker", "nginx"]
    assert {("redis", "partition redis from=worker"), ("app", "partition-out app from=nginx")} <= set(found)
    assert [label for _, label in found if label.startswith("kill-child")] == ["kill-child app"]
    assert not any("leader" in label or "from=worker" in label for service, label in found if service == "app")


@pytest.mark.parametrize("all_faults", [False, True])
def test_an_existing_data_folder_is_never_put_under_a_disk_fault(tmp_path, all_faults):
    text = f'[[target]]\nkind = "command"\ncommand = "db {{port}} {{data}}"\n%s\n{LOAD}'
    own, new = (found_in(parse_plan(text % key, "plan", tmp_path), all_faults=all_faults) for key in ('data = "."', ""))
    on_disk = [one for one in own if "data" in CATALOGUE[one.spec.kind].requires]
    assert on_disk
    assert all(one.excluded for one in on_disk)
    assert ("command", "power command") in tried(new)


def test_a_fault_that_the_plan_rules_out_is_listed_with_the_reason():
    text = 'network = "proxy"\n[[target]]\nkind = "command"\nnodes = 3\ncommand = "db {host} {port} {nodes}"\n'
    (partition,) = [one for one in found_in(parse_plan(text + LOAD, "plan")) if one.label == "partition leader"]
    assert partition.excluded


def test_a_program_on_loopback_is_not_moved_into_a_namespace():
    found = found_in(load_plan(str(ROOT / "examples/shop/plans/lost-orders.toml"))[1])
    assert [bool(one.excluded) for one in found if one.label == "link app loss=10%"] == [True]


def test_nodes_that_the_plans_own_faults_isolate_stay_isolated_without_them():
    require_namespaces()
    for name, network in (("examples/etcd/plan.toml", "namespaces"), ("examples/shop/plans/lost-orders.toml", None)):
        assert BasePlan.open(str(ROOT / name), Overrides()).variant("", [], 5).get("network") == network


def test_each_kind_of_fault_has_a_recipe_or_a_reason_to_have_none():
    # These need options that only the user knows, or are covered by another kind.
    without = {"command", "signal", "mode", "rpc-errors", "kill-compacting", "rolling-kill", "restart"}
    without.add("spike")  # it belongs to no service, and `with_triggers` adds it
    assert {kind for kind, _ in ranked_recipes()} == set(CATALOGUE) - without


def test_no_two_recipes_have_one_rank():
    ranks = [recipe.rank for _, recipe in ranked_recipes()]
    assert len(set(ranks)) == len(ranks)


def raft_faults():
    return {one.label: one for one in found_in(load_plan("raft-failover")[1]) if not one.excluded}


def ran(**figures):
    return SeriesTrial(1, "", 1, Path(), SimpleNamespace(outages=[Outage("kill", **figures)]))


def holds_tried(failover_s):
    timing, kill, holds = FaultTiming(0), raft_faults()["kill leader"], []
    while True:
        (spec,) = timing.faults(Experiment((kill,)))
        holds.append(spec.heal_after_s)
        elected_s = failover_s if failover_s and failover_s < spec.heal_after_s else None
        if not timing.learn_failover(kill, spec.heal_after_s, ran(new_leader_s=elected_s)):
            return holds, timing.faults(Experiment((kill,)))[0].heal_after_s


@pytest.mark.parametrize(
    ("failover_s", "holds", "later_s"),
    [(0.4, [5], 2.1), (11, [5, 15], 18), (31, [5, 15, 45], 45), (None, [5, 15, 45], 5)],
)
def test_a_fault_is_lengthened_until_it_causes_a_failover(failover_s, holds, later_s):
    assert holds_tried(failover_s) == (holds, later_s)


def test_combinations_overlap_only_if_they_are_meant_to():
    timing = FaultTiming(2)
    for experiment in combinations_of(list(raft_faults().values())):
        first, second = timing.faults(experiment)
        assert (second.at_s < first.at_s + first.heal_after_s) == (experiment.order is PairTiming.DURING)
        assert 2 < first.at_s < second.at_s


@pytest.mark.parametrize(("rate", "ends_by_itself"), [(None, True), ("0..50 in 2s", True), ("50 for 2s", False)])
def test_a_variant_has_a_run_time_only_if_something_else_would_end_it(rate, ends_by_itself):
    specs = FaultTiming(0).faults(Experiment((raft_faults()["kill leader"],)))
    values = BasePlan.open("raft-failover", Overrides(rate=rate)).variant("", specs, None)
    assert ("run_time" not in values["load"]) == ends_by_itself


def test_a_power_cut_is_listed_if_the_service_has_no_data_folder():
    found = found_in(parse_plan(f'[[target]]\nkind = "command"\ncommand = "db {{port}}"\n{LOAD}', "plan"))
    assert ["{data}" in one.excluded for one in found if one.spec.kind == "power"] == [True]


def test_further_rounds_prefer_the_revealing_faults_and_reach_all():
    experiments = [Experiment((one,)) for one in raft_faults().values()]
    order = [experiment for experiment, _ in itertools.islice(further_rounds(experiments), 100)]
    assert set(order) == set(experiments)
    assert order.count(experiments[0]) > 3 * order.count(experiments[-1])
