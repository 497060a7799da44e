"""The three methods of `swarmproof.plugins.Fault`, on a real process."""

import os
import signal
from importlib.metadata import EntryPoint

import pytest

from swarmproof.faults.catalogue import CATALOGUE
from swarmproof.judge.outages.detection import only_slows
from swarmproof.plugins import Fault, Hold, NoEffect, Recipe
from swarmproof.supervisor.plan.schema import load_plan
from swarmproof.supervisor.search.explore.candidates import candidates_of


class Flag(Fault):
    """Creates a file beside each node's log."""

    def inject(self, injection):
        for node in injection.nodes:
            injection.memory[node.name] = node.process.directory / "flag"
            injection.memory[node.name].write_text(str(node.pid))

    def evidence(self, injection):
        return "flagged"

    def heal(self, injection):
        for path in injection.memory.values():
            path.unlink()


@pytest.fixture
def install(monkeypatch):
    def install(**members):
        monkeypatch.setitem(globals(), "Installed", type("Installed", (Flag,), members))
        monkeypatch.setattr(CATALOGUE, "_loaded", {})
        monkeypatch.setitem(
            CATALOGUE._points, "flag", [EntryPoint("flag", f"{__name__}:Installed", "swarmproof.faults")]
        )

    return install


def then_raising(method, error):
    def failing(self, injection):
        method(self, injection)
        raise error

    return failing


@pytest.mark.further(keep=1)
@pytest.mark.parametrize("ending", ["end_load", "abandon"])
def test_it_is_healed_once_however_the_run_ends(install, sleeper, harness, ending):
    install()
    engine, (node,) = harness(sleeper).engine, sleeper.members
    record = engine.inject("flag", "sleeper")
    assert node.pids[0] == node.process.pid == int((node.process.directory / "flag").read_text())
    getattr(engine, ending)()
    assert (record.took_effect, record.observed, record.error) == (True, "flagged", "")
    assert not (node.process.directory / "flag").exists()


@pytest.mark.further
@pytest.mark.parametrize(
    ("members", "took_effect"),
    [
        ({"inject": then_raising(Flag.inject, KeyError(1))}, False),
        ({"inject": then_raising(Flag.inject, SystemExit(0))}, False),
        ({"evidence": then_raising(Flag.evidence, OSError())}, False),
        ({"evidence": lambda self, injection: True}, False),
        ({"heal": then_raising(Flag.heal, SystemExit(0))}, True),
    ],
)
def test_after_a_mistake_it_is_healed_and_the_record_names_the_plugin(install, sleeper, harness, members, took_effect):
    install(**members)
    seen = harness(sleeper)
    number = seen.engine.inject("flag", "sleeper").id
    seen.engine.end_load()
    assert seen.last(number).took_effect == took_effect
    assert seen.last(number).error.startswith(CATALOGUE.plugin("flag") + ": ")
    assert not (sleeper.members[0].process.directory / "flag").exists()


@pytest.mark.further
@pytest.mark.parametrize(
    "members",
    [
        {"inject": then_raising(Flag.inject, NoEffect("not here"))},
        *({"evidence": lambda self, injection, seen=seen: seen} for seen in (None, [], "", ["one", None])),
    ],
)
def test_without_evidence_it_has_not_taken_effect(install, sleeper, harness, members):
    install(effect_within_s=0.05, **members)
    engine = harness(sleeper).engine
    record = engine.inject("flag", "sleeper")
    engine.end_load()
    assert (record.took_effect, bool(record.error), "plugin" in record.error) == (False, True, False)


@pytest.mark.further
def test_the_node_of_a_deadly_fault_is_expected_to_exit_and_is_restarted(install, sleeper, harness):
    install(
        is_deadly=True,
        inject=lambda self, injection: os.kill(injection.nodes[0].pid, signal.SIGKILL),
        evidence=lambda self, injection: None if injection.nodes[0].pid else "gone",
    )
    engine, (node,) = harness(sleeper).engine, sleeper.members
    assert engine.inject("flag", "sleeper").took_effect
    assert (node.pid, node.pids, engine.explains_death(node.process)) == (None, [], True)
    engine.end_load()
    assert node.answers()


@pytest.mark.further
@pytest.mark.parametrize("trait", [True, False])
def test_the_judge_knows_its_traits_from_the_record(install, sleeper, harness, trait):
    install(only_slows=trait, is_deadly=not trait)
    engine = harness(sleeper).engine
    record = engine.inject("flag", "sleeper")
    engine.end_load()
    assert (only_slows(record), record.ends_nodes) == (trait, not trait)


def explored(*, all_faults=False):
    found = candidates_of(load_plan("raft-failover")[1], set(), all_faults=all_faults)
    return [one for one in found if not one.excluded]


def test_explore_ranks_its_recipes_among_the_built_in_ones(install):
    install(recipes=(Recipe(), Recipe("{follower}", Hold.BRIEF, rank=15), Recipe("{majority}", optional="too much")))
    found = [(one.spec.what, one.hold) for one in explored()]
    assert (found[1], found[-1]) == (("flag follower", Hold.BRIEF), ("flag leader", Hold.FAILOVER))
    assert "flag majority" in {one.label for one in explored(all_faults=True)} - {what for what, _ in found}


@pytest.mark.parametrize(("recipes", "labels"), [(None, ["flag leader"]), ((), [])])
def test_without_recipes_it_is_at_most_optional(install, recipes, labels):
    install(recipes=recipes)
    assert [one for one in explored() if one.spec.kind == "flag"] == []
    assert [one.label for one in explored(all_faults=True) if one.spec.kind == "flag"] == labels
