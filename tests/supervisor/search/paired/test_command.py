"""What `swarmproof compare` makes of its command line and plans, before any load."""

import itertools
from pathlib import Path

import pytest
from typer.testing import CliRunner

from swarmproof.commands import comparison
from swarmproof.commands.cli import app
from swarmproof.supervisor.plan import load_tables
from swarmproof.supervisor.plan.errors import PlanError
from swarmproof.supervisor.plan.toml import dump_toml
from swarmproof.supervisor.search.paired import outcome
from swarmproof.supervisor.search.paired.conflicts import STORED_RUNS

HOSTS = ("--base", "tcp://127.0.0.1:1", "--host", "tcp://127.0.0.1:2")
SERVER = {"kind": "command", "command": "python server.py {port}"}


class Accepted(Exception):
    pass


@pytest.fixture(autouse=True)
def without_load(tmp_path, monkeypatch):
    def accept(builds, _folder, changes, *_, in_turns):
        raise Accepted([build.base.plan for build in builds], [change.text for change in changes], in_turns)

    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(outcome, "Pair", accept)


def write_plan(path: str, *targets: dict, faults: tuple[dict, ...] = (), seed: int = 1, **load: object) -> str:
    Path(path).parent.mkdir(exist_ok=True)
    values = {"seed": seed, "target": list(targets), "fault": list(faults), "load": {"locustfile": "envelope", **load}}
    Path(path).write_text(dump_toml({key: value for key, value in values.items() if value}))
    return path


def ending_of(*words: str) -> BaseException | None:
    return CliRunner().invoke(app, ["compare", *words]).exception


def accepted(*words: str) -> tuple:
    ending = ending_of(*words)
    assert isinstance(ending, Accepted), ending
    return ending.args


def test_both_hosts_get_the_same_load_with_a_default_limit_and_time():
    (base, new), limits, in_turns = accepted(write_plan("plan.toml"), *HOSTS, "-u", "7", "--rate=30", "--seed", "5")
    assert (base.load.host, new.load.host) == HOSTS[1::2]
    assert {(one.load.users, one.load.rate, one.seed, one.load.run_time) for one in (base, new)} == {(7, "30", 5, 120)}
    assert (limits, in_turns) == ([comparison.DEFAULT_LIMIT], False)


def test_options_may_precede_the_plan():
    words = "--json", "--html", "page.html", "--fail-if=p99 > +5%", "--in-turns", "-t9s", *HOSTS, write_plan("p.toml")
    (base, _), limits, in_turns = accepted(*words)
    assert (base.load.run_time, limits, in_turns) == (9, ["p99 > +5%"], True)


def test_the_new_plan_sets_the_seed_and_the_load_of_both():
    first = write_plan("base/plan.toml", SERVER, users=3, run_time="10s", seed=2)
    plans, _, _ = accepted(first, write_plan("plan.toml", SERVER, users=9, rate="20", run_time="40s", seed=4))
    assert {(one.load.users, one.load.rate, one.seed, one.load.run_time) for one in plans} == {(9, "20", 4, 40)}


def test_a_difference_that_no_option_removes_is_refused():
    ending = ending_of(write_plan("base/plan.toml", SERVER, rate="5"), write_plan("plan.toml", SERVER))
    assert isinstance(ending, PlanError)
    assert "`rate`" in str(ending)


@pytest.mark.parametrize(
    "more", [{"fast_requests": True}, {"faults": ({"kind": "kill", "target": "all", "at": "1s"},)}], ids=str
)
def test_a_base_with_another_test_is_refused(more):
    ending = ending_of(write_plan("base/plan.toml", SERVER, **more), write_plan("plan.toml", SERVER))
    assert isinstance(ending, PlanError)
    assert "the plans differ" in str(ending)


@pytest.mark.parametrize("hosts", [("--base=", *HOSTS[2:]), (*HOSTS[:3], "")])
def test_an_empty_address_is_refused(hosts):
    assert isinstance(ending_of(write_plan("plan.toml", host=HOSTS[1]), *hosts), PlanError)


def test_the_free_cores_are_counted_once(monkeypatch):
    counts = itertools.count(1)
    monkeypatch.setattr(load_tables, "automatic_workers", lambda **_: next(counts))
    (base, new), _, _ = accepted(write_plan("plan.toml"), *HOSTS, "--workers=auto")
    assert base.load.workers == new.load.workers


@pytest.mark.parametrize(
    ("target", "more", "named"),
    [
        (SERVER | {"port": 8123}, {}, "port 8123; remove the key `port` from"),
        (SERVER | {"ready": "http:8123"}, {}, "port 8123; use {port}"),
        (SERVER | {"ready": "tcp:127.0.0.1:8123"}, {}, "port 8123"),
        (SERVER, {"host": "tcp://localhost:8123"}, "port 8123"),
        ({"kind": "raft", "nodes": 1, "ports": [8123]}, {}, "port 8123; remove the key `ports` from"),
        (SERVER | {"data": "../shared"}, {}, "shared"),
        (SERVER, {"faults": ({"kind": "command", "command": "true", "at": "1s"},)}, "`command`"),
    ],
)
def test_plans_that_would_disturb_each_other_are_refused(target, more, named):
    ending = ending_of(*(write_plan(f"{side}/plan.toml", target, **more) for side in ("base", "new")))
    assert isinstance(ending, PlanError)
    assert named in str(ending)
    assert STORED_RUNS in str(ending)
    assert not Path("runs").exists()


def test_own_folders_and_a_shared_database_are_accepted():
    target = SERVER | {"data": "data", "env": {"DATABASE": "postgres://127.0.0.1:5432/shop"}}
    accepted(write_plan("base/plan.toml", target), write_plan("new/plan.toml", target))


def test_a_load_with_stages_cannot_take_turns():
    words = write_plan("plan.toml", rate="10 for 5s, 20 for 5s"), *HOSTS
    (base, _), _, _ = accepted(*words)
    assert base.load.run_time is None
    assert isinstance(ending_of(*words, "--in-turns"), PlanError)


def test_one_plan_needs_a_base():
    assert isinstance(ending_of(write_plan("plan.toml")), PlanError)


@pytest.mark.parametrize("words", [["before"], ["before", "after", "-u", "5"], ["before", "after", "--in-turns"]])
def test_stored_runs_are_two_and_have_no_load(words):
    assert CliRunner().invoke(app, ["compare", *words]).exit_code == 2
