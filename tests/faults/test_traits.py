"""A fault is judged by the traits in its record, whatever its name."""

import json
import shlex
import subprocess
import sys
from dataclasses import replace
from importlib.metadata import EntryPoint
from pathlib import Path

import pytest

from swarmproof.core.registry import PluginError
from swarmproof.faults.catalogue import CATALOGUE
from swarmproof.faults.fault import traits_of
from swarmproof.faults.kinds.outside import OutsideKill
from swarmproof.faults.plugin import prepare
from swarmproof.faults.variants import variants_of
from swarmproof.judge.checks.availability.fault_words import fault_title
from swarmproof.judge.outages.recovery import RecoveryTime
from swarmproof.records.run.fault_traits import BUILT_IN, MARK, UNPLANNED, FaultTraits, FaultWording, kind_named
from swarmproof.records.run.faults import FaultRecord, append_fault, read_faults
from swarmproof.records.run_directory import FAULTS_JSONL
from swarmproof.report.wording import what_happened
from swarmproof.targets.stores.systems import SYSTEMS
from tests.faults.stutter_fault import GAP_S, PAUSE_S, Stutter
from tests.judge.outages.simulator.play import play
from tests.judge.outages.simulator.scenario import Effect, Fault, Harm, Load, Scenario
from tests.support.real_runs import real_run

PLUGINS = {"stutter": "tests.faults.stutter_fault:Stutter", "undeclared": "tests.faults.stutter_fault:Undeclared"}
#: Their records have always had the field `is_deadly`, so the table does not have to say it.
ALWAYS_RECORDED_AS_DEADLY = {"evict", "kill-child", "restart", "rolling-restart"}


def built_in_faults():
    """Yield each implementation with its kind: the catalogue's, and those that a system puts in their place."""
    yield from ((name, CATALOGUE[name]) for name in CATALOGUE if not CATALOGUE.plugin(name))
    for system in SYSTEMS:
        yield from ((name, variant.fault) for name, variant in (variants_of(system) or {}).items() if variant.fault)
    yield OutsideKill.name, OutsideKill()


def test_the_table_for_older_records_equals_the_declarations():
    faults = list(built_in_faults())
    assert BUILT_IN.keys() - {name for name, _ in faults} == {MARK, UNPLANNED}
    for name, fault in faults:
        by_name = kind_named(name).traits
        if name in ALWAYS_RECORDED_AS_DEADLY:
            by_name = replace(by_name, is_deadly=True)
        assert (traits_of(fault), fault.wording) == (by_name, None), type(fault)


def stored(run, **values):
    run.file(FAULTS_JSONL).write_text(json.dumps({"id": 1, "kind": "rolling-kill", "target": "all", **values}) + "\n")
    return read_faults(run)


@pytest.mark.parametrize(
    ("values", "acts_in_turn"),
    [
        ({}, True),
        ({"kind": "of-a-plugin"}, False),
        ({"declared_traits": {"acts_in_turn": False}}, False),
        ({"declared_traits": {"is_crash": False, "of_a_later_release": 3}}, True),
    ],
)
def test_the_name_answers_for_what_a_record_lacks(run, values, acts_in_turn):
    assert [record.traits.acts_in_turn for record in stored(run, **values)] == [acts_in_turn]


@pytest.mark.parametrize(
    "values", [{"declared_traits": []}, {"declared_traits": {"is_crash": "no"}}, {"declared_wording": {"title": 1}}]
)
def test_a_line_with_damaged_traits_is_skipped(run, values):
    assert stored(run, **values) == []


@pytest.mark.parametrize("wording", ["the stutter", FaultWording(title=None)])
def test_wording_of_the_wrong_type_is_refused(wording):
    with pytest.raises(PluginError, match="wording"):
        prepare("stutter", type("Wrong", (Stutter,), {"wording": wording}))


@pytest.fixture
def recorded(monkeypatch, sleeper, harness, run):
    """Register the plugins, let the engine inject one of them, and read its record back from the file."""
    monkeypatch.setattr(CATALOGUE, "_loaded", {})
    for name, reference in PLUGINS.items():
        monkeypatch.setitem(CATALOGUE._points, name, [EntryPoint(name, reference, "swarmproof.faults")])

    def recorded(kind: str) -> FaultRecord:
        seen = harness(sleeper)
        number = seen.engine.inject(kind, "sleeper").id
        seen.engine.end_load()
        append_fault(run, seen.last(number))
        return read_faults(run)[-1]

    return recorded


def recovery_of_three_outages(kind: str, traits: FaultTraits | None):
    """Each lasts 1 s, and the last one ends 11 s after the fault began."""
    harms = tuple(Harm(Effect.REFUSE, at_s, at_s + 1) for at_s in (12, 17, 22))
    faults, limits = (Fault(12, 23, kind),), ("recovery<3s",)
    played = play(Scenario((Load(6, (0.05, 0.15)),), faults=faults, harms=harms, run_time_s=40, limits=limits))
    played.case.faults[0].declared_traits = traits
    return played.result


def test_a_plugins_rolling_fault_gets_the_recovery_time_of_the_built_in_one(recorded):
    record = recorded("stutter")
    result = recovery_of_three_outages(record.kind, record.declared_traits)
    assert result == recovery_of_three_outages("rolling-kill", None)
    assert (result.after_s, result.limits) == (pytest.approx(1, abs=0.2), (True,))
    assert (fault_title(record), what_happened(record, 12)) == (
        "the stutter of sleeper",
        "sleeper paused in turn at 12.0 s",
    )


def test_without_the_trait_its_recovery_time_counts_from_its_start(recorded):
    record = recorded("undeclared")
    result = recovery_of_three_outages(record.kind, record.declared_traits)
    assert (result.after_s, result.limits) == (pytest.approx(11, abs=0.2), (False,))


SCRIPT = """
from locust import FastHttpUser, task

class Reader(FastHttpUser):
    @task
    def read(self):
        self.client.get("/")
"""


def recovery_s(verdict) -> float:
    (liveness,) = (check for check in verdict["checks"] if check["name"] == "liveness")
    return RecoveryTime.of(liveness["evidence"]).after_s


@pytest.mark.extended
@pytest.mark.parametrize(("kind", "workers", "exit_code"), [("stutter", 0, 0), ("stutter", 2, 0), ("undeclared", 0, 4)])
def test_a_real_run_is_judged_by_the_trait_even_without_the_plugin(tmp_path, kind, workers, exit_code):
    info = tmp_path / "site" / "stutter-1.dist-info"
    info.mkdir(parents=True)
    (info / "METADATA").write_text("Name: stutter\nVersion: 1\n")
    (info / "entry_points.txt").write_text(f"[swarmproof.faults]\n{kind} = {PLUGINS[kind]}\n")
    (tmp_path / "reader.py").write_text(SCRIPT)
    three_pauses_s, limit_s = 3 * PAUSE_S + 2 * GAP_S, 2 * PAUSE_S + GAP_S
    server = f"{shlex.quote(sys.executable)} -m http.server --bind 127.0.0.1 {{port}}"
    plan = {
        "target": [{"kind": "command", "name": "app", "command": server}],
        "load": {"locustfile": "reader.py"},
        "fault": [{"kind": kind, "target": "app", "at": "5s", "for": f"{three_pauses_s}s"}],
        "thresholds": {"recovery": f"< {limit_s}s"},
    }
    env = {"PYTHONPATH": f"{Path(__file__).parents[2]}:{info.parent}"}
    result = real_run(tmp_path, plan, users=4, workers=workers, env=env)
    assert result.returncode == exit_code
    least_s = PAUSE_S if kind == "stutter" else three_pauses_s
    assert recovery_s(result.verdict) > least_s - 0.5

    check = [sys.executable, "-m", "swarmproof", "check", str(result.directory.path), "--json"]
    again = subprocess.run(check, capture_output=True, text=True, check=False, timeout=120)
    assert (again.returncode, recovery_s(json.loads(again.stdout))) == (exit_code, recovery_s(result.verdict))
