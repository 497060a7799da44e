"""locustfiles/main.toml is the base of the main job and the demo, and the options adjust it."""

from pathlib import Path

import pytest

from swarmproof.commands.main_job import MainJob, adjusted_plan
from swarmproof.supervisor.api.execution import open_plan
from swarmproof.supervisor.plan import built_in, schema
from swarmproof.supervisor.plan.built_in import MAIN_PLAN
from swarmproof.supervisor.plan.errors import PlanError
from swarmproof.supervisor.plan.overrides import Overrides, override
from swarmproof.supervisor.plan.schema import load_plan, parse_plan
from swarmproof.supervisor.resolved import ResolvedPlan

HOSTS = dict.fromkeys(("envelope_host", "f00d_host", "echo_host", "rpc_host", "kv_host"))
LINES = '\n[[target]]\nkind = "command"\nname = "lines"\ncommand = "python lines.py {port}"\n'
FIXED_KILLS = {'at = "40%"': 'at = "5s"', "# every": "every", "# count": "count"}


@pytest.fixture
def edited(tmp_path):
    def write(changes=(), added=""):
        text = MAIN_PLAN.read_text()
        for old, new in dict(changes).items():
            assert old in text
            text = text.replace(old, new)
        (tmp_path / "main.toml").write_text(text + added)
        return str(tmp_path / "main.toml")

    return write


def plan_of(hosts=HOSTS, **options):
    return parse_plan(adjusted_plan(MainJob(dict(hosts), **options)).text, "job")


def kills_of(plan):
    return [(fault.due_s, fault.spec.heal_after_s) for fault in ResolvedPlan(plan).schedule]


@pytest.mark.parametrize(
    ("run_time_s", "kills"),
    [(None, [(10, 2)]), (4, []), (5, [(2, 0.4)]), (10, [(4, 0.8)]), (60, [(24, 2)]), (86_400, [(34_560, 2)])],
)
def test_the_run_time_moves_the_kill(run_time_s, kills):
    assert kills_of(plan_of(run_time_s=run_time_s)) == kills
    assert len(adjusted_plan(MainJob(HOSTS, run_time_s=run_time_s)).warnings) == (not kills)


def test_the_run_time_of_swarmproof_run_moves_it_from_the_written_values():
    short = override(load_plan(str(MAIN_PLAN))[1], Overrides(run_time="10s"))
    assert (kills_of(short), kills_of(override(short, Overrides(run_time="1m")))) == ([(4, 0.8)], [(24, 2)])


@pytest.mark.parametrize("at", ["100%", "-5%", "%", "4 0%"])
def test_a_share_outside_the_run_is_refused_with_its_line(edited, at):
    with pytest.raises(PlanError, match=r"main\.toml, line \d+"):
        plan_of(plan_file=edited({'"40%"': f'"{at}"'}))


def test_the_file_sets_nodes_kills_and_load(edited):
    changes = FIXED_KILLS | {"nodes = 3": "nodes = 5", "users = 20": 'users = 7\nrun_time = "50s"\nrate = 80'}
    plan = plan_of(plan_file=edited(changes))
    assert (plan.target[-1].nodes, plan.load.users, plan.load.run_time, plan.load.rate) == (5, 7, 50, "80")
    assert kills_of(plan) == [(5, 2), (15, 2), (25, 2)]
    typed = plan_of(plan_file=edited(changes), users=3, run_time_s=90, typed=["rate"])
    assert (typed.load.users, typed.load.run_time, typed.load.rate, kills_of(typed)) == (3, 90, None, kills_of(plan))


def test_a_typed_option_replaces_that_of_the_file(edited):
    file = edited({"users = 20": "options = { payload-bytes = 9, keys = 4 }"})
    assert plan_of(plan_file=file, typed=["payload_bytes"]).load.options == {"keys": 4}


def test_a_cluster_of_the_users_own_is_neither_started_nor_killed():
    plan = plan_of({"kv_host": "kv://db:1", "f00d_host": None}, run_time_s=60)
    assert ([target.kind for target in plan.target], plan.fault) == (["f00d"], [])


def test_only_the_faults_of_a_server_that_is_left_out_go_with_it(edited):
    file = edited(added='\n[[fault]]\nkind = "pause"\ntarget = "f00d"\nat = "3s"\nfor = "1s"\n')
    assert [fault.kind for fault in plan_of({"f00d_host": None}, plan_file=file).fault] == ["pause"]
    assert [fault.kind for fault in plan_of({"kv_host": None}, plan_file=file).fault] == ["kill"]


@pytest.mark.parametrize(("web", "links"), [(False, set()), (True, {"peers"})])
def test_only_the_web_ui_pays_for_a_proxy(web, links):
    assert {kind for table in plan_of(web=web).targets_to_start() for kind in table.link_kinds} == links


@pytest.mark.parametrize(
    ("hosts", "is_started"),
    [(HOSTS | {"lines_host": None}, True), (HOSTS | {"lines_host": "tcp://elsewhere:1"}, False), (HOSTS, False)],
)
def test_a_further_server_is_started_only_for_its_class(edited, hosts, is_started):
    job = MainJob(hosts, plan_file=edited(added=LINES), host_options=[*HOSTS, "lines_host"])
    adjusted = adjusted_plan(job)
    names = [table.name for table in parse_plan(adjusted.text, "job").target]
    assert (("lines" in names), adjusted.warnings) == (is_started, [])


def test_a_class_without_a_server_is_refused_and_a_server_without_a_class_is_named(edited):
    with pytest.raises(PlanError, match="--lines-host"):
        plan_of(HOSTS | {"lines_host": None})
    (warning,) = adjusted_plan(MainJob(HOSTS, plan_file=edited(added=LINES))).warnings
    assert "lines_host" in warning


def test_another_locustfile_is_refused(edited):
    with pytest.raises(PlanError, match="swarmproof run"):
        plan_of(plan_file=edited({'"mixed"': '"envelope"'}))


@pytest.mark.parametrize(("changes", "kills"), [({}, [(12, 2), (21, 2)]), (FIXED_KILLS, [(5, 2), (15, 2), (25, 2)])])
def test_the_demo_follows_the_file(edited, monkeypatch, changes, kills):
    file = Path(edited(changes | {"nodes = 3": "nodes = 5"}))
    for module in (built_in, schema):
        monkeypatch.setattr(module, "MAIN_PLAN", file)
    plan = load_plan("demo")[1]
    assert (plan.target[-1].nodes, plan.load.run_time, kills_of(plan)) == (5, 30, kills)
    assert [limit.is_without_faults for limit in plan.limits] == [True, True, False]


@pytest.mark.parametrize("name", ["main", "demo"])
def test_relative_paths_start_beside_the_file(name):
    assert open_plan(name)[3] == MAIN_PLAN.parent
