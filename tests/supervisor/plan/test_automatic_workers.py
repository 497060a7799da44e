"""`auto` as the number of workers."""

import os

import pytest

from swarmproof.supervisor.api.options import check_options
from swarmproof.supervisor.plan import load_tables
from swarmproof.supervisor.plan.errors import PlanError
from swarmproof.supervisor.plan.overrides import Overrides, override
from swarmproof.supervisor.plan.schema import parse_plan
from tests.support.real_runs import real_run

PLAN = '[load]\nlocustfile = "a.py"\nhost = "http://127.0.0.1:9"\nrun_time = "1s"\n'
PODS = '[load.kubernetes]\nimage = "i"\ncontext = "c"\nnamespace = "n"\n'


@pytest.fixture
def free(monkeypatch):
    load_tables.automatic_workers.cache_clear()
    yield lambda cores: monkeypatch.setattr(load_tables, "free_cores", lambda: cores)
    load_tables.automatic_workers.cache_clear()


@pytest.mark.parametrize(("cores", "workers"), [(1, 0), (2, 2), (12, 12), (384, 256)])
def test_each_free_core_gets_a_worker(free, cores, workers):
    free(cores)
    assert parse_plan(PLAN + 'workers = "auto"\n', "plan").load.workers == workers
    given = Overrides(**check_options({"workers": "auto"}))
    assert override(parse_plan(PLAN + "workers = 7\n", "plan"), given).load.workers == workers


def test_pods_need_a_number(free):
    free(4)
    assert parse_plan(PLAN + "workers = 2\n" + PODS, "plan").load.workers == 2
    with pytest.raises(PlanError):
        parse_plan(PLAN + 'workers = "auto"\n' + PODS, "plan")
    with pytest.raises(PlanError):
        override(parse_plan(PLAN + "workers = 2\n" + PODS, "plan"), Overrides(workers="auto"))


def test_other_words_are_refused():
    with pytest.raises(PlanError):
        parse_plan(PLAN + 'workers = "all"\n', "plan")
    with pytest.raises(PlanError):
        check_options({"workers": "all"})


@pytest.mark.further
@pytest.mark.parametrize("is_pinned", [False, pytest.param(True, marks=pytest.mark.extended)])
def test_the_run_has_the_workers_that_it_records(tmp_path, is_pinned):
    allowed = os.sched_getaffinity(0)
    prefix = ["taskset", "-c", str(min(allowed))] * is_pinned
    result = real_run(tmp_path, "envelope", "--workers=auto", "--run-time=2s", "--tolerate=lag", users=4, prefix=prefix)
    workers = result.directory.read_json("run.json")["plan"]["load"]["workers"]
    assert result.returncode == 0
    assert workers in ({0} if is_pinned else {0, *range(2, len(allowed) + 1)})
    assert len(list(result.directory.nodes_dir.glob("locust-worker-*"))) == workers
