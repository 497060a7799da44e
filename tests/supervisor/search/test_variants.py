"""Variants of a plan mean what their original means, wherever they are stored."""

import tomllib

import pytest
from hypothesis import given
from hypothesis import strategies as st

from swarmproof import PlanError
from swarmproof.faults.schedule import parse_fault
from swarmproof.supervisor.api.execution import open_plan
from swarmproof.supervisor.plan.built_in import plan_files
from swarmproof.supervisor.plan.fault_table import FaultTable
from swarmproof.supervisor.plan.overrides import Overrides
from swarmproof.supervisor.plan.toml import dump_toml
from swarmproof.supervisor.search.variants import BasePlan, table_of

TEXT = st.text(st.characters(codec="utf-8"), max_size=8)
TABLE = st.dictionaries(TEXT, st.integers(-9, 9) | st.booleans() | TEXT | st.lists(TEXT, max_size=2), max_size=3)


@pytest.mark.further
@given(
    st.dictionaries(st.sampled_from(["title", "load", "target", "fault"]), TEXT | TABLE | st.lists(TABLE, max_size=2))
)
def test_a_written_plan_reads_back(values):
    assert tomllib.loads(dump_toml(values)) == values


def test_a_fault_can_be_appended_to_a_written_plan():
    values = {"target": [{"env": {"A": "1"}}, {"kind": "raft"}], "fault": [{"kind": "kill"}], "seed": 1}
    appended = tomllib.loads(dump_toml(values) + "[[fault]]\nkind = 'pause'")
    assert appended == values | {"fault": [{"kind": "kill"}, {"kind": "pause"}]}


@pytest.mark.further(keep=4)
@pytest.mark.parametrize("name", plan_files())
def test_a_variant_of_each_built_in_plan_keeps_its_targets_and_load(name):
    base = BasePlan.open(name, Overrides())
    plan = open_plan(base.variant("title", [], 7))[1]
    assert (plan.target, plan.stated_claims, plan.fault) == (base.plan.target, base.plan.stated_claims, [])
    assert plan.load == base.plan.load.model_copy(update={"run_time": 7})


@pytest.mark.parametrize(
    "text",
    [
        "kill leader of db cut_links=300ms @2.5s restart 0.7s",
        "link n2 peers latency=50ms±10ms slicer=64 @1s for 3s",
        "partition redis from=app @1s",
        "kill leader when 10 in flight @1s",
    ],
)
def test_a_fault_survives_as_a_table(text):
    assert FaultTable.model_validate(table_of(parse_fault(text))).spec() == parse_fault(text)


def test_options_are_applied_and_variables_stay_references(tmp_path, monkeypatch):
    monkeypatch.setenv("DB_PASSWORD", "correct horse")
    (tmp_path / "plan.toml").write_text(
        '[load]\nlocustfile = "store_kv"\nhost = "redis://:{env.DB_PASSWORD}@127.0.0.1:1"\nstage = [{ rate = 5 }]\n'
        'options = { keys = 3, store_password = "{env.DB_PASSWORD}" }\n[thresholds]\nrecovery = "< 1s"\np99 = "< 1s"\n'
    )
    given = Overrides(users=7, rate="30/s", options=["keys=9"], claims="linearizable", thresholds=["max < 2s"])
    values = BasePlan.open(str(tmp_path / "plan.toml"), given).variant("title", [], 5)
    assert "horse" not in repr(values)
    plan = open_plan(values)[1]
    assert (plan.load.users, plan.load.schedule(), plan.load.options["keys"]) == (7, "30", "9")
    assert (plan.stated_claims, list(plan.thresholds)) == ("linearizable", ["p99", "max"])


def test_folder_moves_the_start_of_relative_paths(tmp_path):
    for name in ("app", "plans"):
        (tmp_path / name).mkdir()
    (tmp_path / "app/app.conf").write_text("port {port}")
    text = 'folder = "%s"\n[[target]]\nkind = "command"\ncommand = "app {files}"\nfiles = ["app.conf"]\n'
    file = tmp_path / "plans/plan.toml"
    file.write_text(text % "../app" + '[load]\nlocustfile = "x.py"\n')
    _, plan, _, folder = open_plan(str(file))
    assert (folder.resolve(), plan.target[0].file_templates()[0][1]) == (tmp_path / "app", "port {port}")
    file.write_text(text % "../gone" + '[load]\nlocustfile = "x.py"\n')
    with pytest.raises(PlanError, match="line 1"):
        open_plan(str(file))
