"""Every plan key and every option changes what a run acts on, or is refused.

The keys and options are taken from the schema and the commands. A new one fails here until it has a sample value, and
something reads that value. Stored copies of the plan are not part of what is compared.
"""

import ast
import contextlib
import inspect
import sys
import tomllib
from dataclasses import replace
from pathlib import Path
from typing import Any
from unittest.mock import Mock

import pytest

import swarmproof
from swarmproof.commands import plans, search
from swarmproof.core.details import wants_details
from swarmproof.faults.catalogue import CATALOGUE
from swarmproof.load.startup.arguments import LocustfileInfo
from swarmproof.records.run.run_info import EvidenceBounds
from swarmproof.records.run_directory import RunDirectory
from swarmproof.supervisor import building
from swarmproof.supervisor.api import execution
from swarmproof.supervisor.launcher.locust_process import LocustFleet
from swarmproof.supervisor.load import describe_load
from swarmproof.supervisor.plan.fault_table import FaultTable
from swarmproof.supervisor.plan.load_tables import LoadTable, StageTable
from swarmproof.supervisor.plan.schema import Plan
from swarmproof.supervisor.plan.toml import dump_toml
from swarmproof.supervisor.resolved import ResolvedPlan
from swarmproof.supervisor.run_facts import facts_at_start
from swarmproof.supervisor.search.capacity.goal import read_goal
from swarmproof.targets.base import Context, Target
from swarmproof.targets.tables import TABLES
from tests.support.certificates import make_certificates

pytestmark = pytest.mark.slow

PACKAGE = Path(swarmproof.__file__).parent
LOAD = {"locustfile": "raft_kv", "host": "kv://127.0.0.1:1", "run_time": 30, "rate": "10"}
STAGES = [{"rate": 5, "duration": 3}, {"rate": 9}]
FAULT = {"kind": "command", "command": "true", "at": 1}
PROMETHEUS = {"url": "https://127.0.0.1:9", "queries": {"up": "up"}}

TOP = {
    "title": "other",
    "seed": 7,
    "claims": "sequential",
    "folder": "sub",
    "network": "namespaces",
    "target": [{"kind": "envelope"}],
    "load": LOAD | {"users": 3},
    "fault": [FAULT],
    "thresholds": {"rate": ["> 1", "< 5"]},
    "tolerate": ["overload"],
    "labels": {"build": "1"},
    "prometheus": PROMETHEUS,
    "evidence": {"recovery_within_s": 3},
}
#: Keys that a started run reads, and the file that does.
READ_LATER = {"forward_ports": "supervisor/private_network.py", "private_logs": "supervisor/run.py"}
OF_LOAD = {
    "locustfile": "store_kv",
    "users": 3,
    "spawn_rate": 2,
    "rate": "20",
    "rate_counts": "tasks",
    "arrivals": "poisson",
    "max_lateness": 2,
    "iterations": 7,
    "classes": {"Buyer": {"users": 2}},
    "run_time": 9,
    "warm_up": 2,
    "workers": 1,
    "files": ["a.txt"],
    "kubernetes": {"image": "a"},
    "host": "kv://127.0.0.1:2",
    "env": {"A": "b"},
    "engine": True,
    "fast_requests": True,
    "split_by": "X-Zone",
    "options": {"depth": 2},
}
OF_FAULT = {
    "kind": "pause",
    "target": "follower",
    "at": 2,
    "every": "7s",
    "restart_after": 3,
    "for": 3,
    "count": 1,
    "after_operations": 9,
    "in_flight": 2,
    "toxics": ["latency=9ms"],
    "links": "peers",
}
OF_TARGET = {
    "name": "other",
    "depends_on": ["last"],
    "links": True,
    "clock": True,
    "disk": True,
    "nodes": 5,
    "ports": [7001, 7002, 7003],
    "arguments": ["--x"],
    "settings": {"a": "b"},
    "ack": "framed",
    "port": 7001,
    "attach": "tcp://127.0.0.1:7",
    "command": "sleep 2",
    "ready": "log:up",
    "host": "tcp://127.0.0.1:7",
    "env": {"A": "b"},
    "cwd": "sub",
    "ready_within": 7,
    "data": "sub",
    "instances": 2,
    "before": "true",
    "before_within": 7,
    "files": ["a.conf"],
    "init": "true",
    "init_within": 7,
    "leader": False,
    "leader_within": 7,
    "url": "https://127.0.0.1:8",
}
#: By the name of the command's parameter.
OPTIONS = {
    "users": 3,
    "spawn_rate": 2.0,
    "run_time": "9s",
    "iterations": 7,
    "host": "kv://127.0.0.1:2",
    "rate": "20",
    "arrivals": "poisson",
    "workers": 1,
    "kubernetes": ["image=a"],
    "expect_workers": 1,
    "master_bind_host": "127.0.0.2",
    "master_bind_port": 7001,
    "seed": 7,
    "faults": ["kill leader @1s"],
    "thresholds": ["p99 < 9ms"],
    "tolerate": ["overload"],
    "labels": ["build=1"],
    "prometheus": "https://127.0.0.1:10",
    "prometheus_query": ["busy=sum(busy)"],
    "prometheus_header": ["X-Scope-OrgID: a"],
    "prometheus_ca": Path("ca.pem"),
    "split_by": "X-Zone",
    "claims": "sequential",
    "options": ["depth=2"],
    "repeat": 2,
    "budget": "7s",
    "max_disk": "7MB",
    "out": Path("other"),
    "markdown": Path("a.md"),
    "max_rate": "7",
    "max_users": 7,
    "by": "users",
    "warm_up": "7s",
    "hold": "7s",
    "services": ["raft"],
    "kinds": ["kill"],
    "max_runs": 7,
    "write": Path("short.toml"),
    "plan": Path("moved.toml"),
    **dict.fromkeys(("web", "dry_run", "keep_data", "only_summary", "private_logs", "quiet", "details"), True),
    **dict.fromkeys(("as_json", "all_faults", "fail_fast"), True),
}


class Reached(BaseException):
    """Ends a command where it would start something, with what it would act on."""


def stop_with(*found: Any, **named: Any) -> None:
    raise Reached(repr((found, named)))


@pytest.fixture(autouse=True)
def nothing_starts(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "sub").mkdir()
    (tmp_path / "a.conf").write_text("a")
    monkeypatch.setattr("swarmproof.supervisor.launcher.locust_process.free_ports", lambda count: [7000])
    monkeypatch.setattr(ResolvedPlan, "checked_defines", LocustfileInfo(follows_rate=True))
    for name in ("refuse_without_disks", "refuse_without_clocks"):  # they ask about this machine
        monkeypatch.setattr(building, name, lambda *_: None)
    monkeypatch.setattr("swarmproof.commands.plans.supervise", lambda request: stop_with(acted_on(request)))
    monkeypatch.setattr(
        "swarmproof.commands.search.find_capacity",
        lambda base, wishes, settings: stop_with(base.values, read_goal(base, wishes), settings),
    )
    monkeypatch.setattr(
        "swarmproof.commands.search.Explorer",
        lambda series, scope: stop_with(series.base.variant("", [], 1), series.settings, scope),
    )
    monkeypatch.setattr("swarmproof.commands.search.repeat", lambda base, *others: stop_with(base.values, others))
    monkeypatch.setattr("swarmproof.commands.search.shrink_run", stop_with)


def acted_on(request) -> list[Any]:
    """The schedule, the targets' arguments, Locust's job, what the judge reads, the settings and the queries."""
    resolved, plan = request.resolved, request.plan
    facts = facts_at_start("plan", plan, "", resolved.schedule, [])
    for copied in ("plan", "start_ns", "start_time"):
        del facts[copied]
    load = describe_load(request, resolved.scenario, [])
    fleet = LocustFleet(RunDirectory(Path("run")), load, Mock(), print)
    job = [(one.command, one.env) for one in fleet.processes]
    targets = [arguments_of(table) for table in resolved.tables]
    pods = plan.load.kubernetes, load.worker_files  # tests/supervisor/launcher/test_pod_manifest.py has its keys
    session = replace(request, plan=None, text="")
    started = resolved.start_order, resolved.network.isolated, targets
    return [resolved.schedule, started, job, facts, session, pods, plan.prometheus and plan.prometheus.model_dump()]


def arguments_of(table) -> str:
    """What the table passes to the constructor of its target, which is not run: the program may not be installed."""

    def at_constructor(frame, event, _):
        if event == "call" and frame.f_code.co_name == "__init__" and isinstance(frame.f_locals.get("self"), Target):
            stop_with({name: one for name, one in frame.f_locals.items() if name not in ("self", "__class__")})

    previous = sys.getprofile()
    sys.setprofile(at_constructor)
    try:
        with pytest.raises(Reached) as reached:
            building.build(table, Context(None, Path("nodes")))
    finally:
        sys.setprofile(previous)
    return str(reached.value)


def outcome(values: dict[str, Any], command=plans.run, **options: Any) -> str | None:
    """What the command would act on, or None if it refuses."""
    Path("plan.toml").write_text(dump_toml({"load": LOAD} | values))
    try:
        command("plan.toml", **options)
    except Reached as reached:
        return str(reached)
    except (*execution.PLAN_ERRORS, building.TargetError):
        return None
    raise AssertionError("the command returned")


def assert_matters(before: dict[str, Any], after: dict[str, Any], *, may_be_refused: bool = False) -> None:
    base, changed = outcome(before), outcome(after)
    assert base is not None
    assert base == outcome(before), "the comparison must not depend on chance"
    assert changed != base, after
    assert changed is not None or may_be_refused, after


def keys_of(model) -> list[str]:
    return [field.alias or name for name, field in model.model_fields.items()]


def attributes_read_in(*files: Path) -> set[str]:
    nodes = (node for file in files for node in ast.walk(ast.parse(file.read_text())))
    return {node.attr for node in nodes if isinstance(node, ast.Attribute) and isinstance(node.ctx, ast.Load)}


@pytest.mark.further(keep=3)
@pytest.mark.parametrize("key", keys_of(Plan))
def test_a_top_level_key_matters(key):
    if key in READ_LATER:
        assert key in attributes_read_in(PACKAGE / READ_LATER[key])
        return
    base = {"target": [{"kind": "command", "command": "sleep 1"}]}
    assert_matters(base, base | {key: TOP[key]}, may_be_refused=key == "network")


@pytest.mark.further(keep=4)
@pytest.mark.parametrize("key", keys_of(LoadTable))
def test_a_key_of_the_load_matters(key):
    if key == "login_wait":  # read during the load
        assert key in attributes_read_in(PACKAGE / "supervisor/phases/watch.py")
        return
    without_rate = {name: value for name, value in LOAD.items() if name != "rate"}
    assert_matters({}, {"load": without_rate | {key: STAGES} if key == "stage" else LOAD | {key: OF_LOAD[key]}})


@pytest.mark.parametrize("key", keys_of(StageTable))
def test_a_key_of_a_stage_matters(key):
    load = {name: value for name, value in LOAD.items() if name != "rate"}
    assert_matters({"load": load | {"stage": STAGES}}, {"load": load | {"stage": [STAGES[0] | {key: 7}, STAGES[1]]}})


@pytest.mark.further(keep=1)
@pytest.mark.parametrize("key", EvidenceBounds.__annotations__)
def test_a_key_of_the_evidence_reaches_a_check(key):
    assert_matters({}, {"evidence": {key: 7}})
    sources = (file.read_text() for file in (PACKAGE / "judge").rglob("*.py"))
    assert any(f'required("{key}"' in text or f".evidence.{key}" in text for text in sources)


@pytest.mark.extended
@pytest.mark.parametrize("kind", [kind for kind in TABLES if kind not in ("compose", "kubernetes")])
def test_every_key_of_a_target_matters(kind, tmp_path):
    always = {"links"} if kind == "external" else set()
    for key in set(keys_of(TABLES[kind])) - {"kind", *always}:
        table: dict[str, Any] = {"kind": kind}
        if kind == "command":
            table["command"] = "sleep {files}" if key == "files" else "sleep {port} {data}"
            table |= {"nodes": 3} if key.startswith(("init", "leader")) else {}
        if kind == "external":
            table["url"] = "https://127.0.0.1:7"
        if key == "files":
            table[key] = ["plan.toml"]
        last = {"kind": "envelope", "name": "last"}
        changed = table | {key: str(make_certificates(tmp_path).ca) if key == "ca_file" else OF_TARGET[key]}
        is_limited = key in ("attach", "clock", "links", "nodes", "ports", "settings")  # by some kinds
        assert_matters({"target": [table, last]}, {"target": [changed, last]}, may_be_refused=is_limited)


@pytest.mark.parametrize("kind", ["compose", "kubernetes"])
def test_every_key_of_a_container_target_is_read(kind):
    """Only in the source, because such a plan needs more to load; tests/systems shows the effects."""
    read = attributes_read_in(PACKAGE / f"systems/{kind}/config.py", PACKAGE / "supervisor/plan/graph.py")
    assert set(keys_of(TABLES[kind])) <= read


@pytest.mark.further(keep=4)
@pytest.mark.parametrize("key", keys_of(FaultTable))
def test_a_key_of_a_fault_matters(key):
    fault: dict[str, Any] = {"kind": "kill", "target": "leader"}
    if key in ("toxics", "links"):
        fault |= {"kind": "link", "toxics": ["latency=5ms"], "links": "clients"}
    base = fault | ({"every": "5s"} if key == "count" else {"at": 1})
    changed = (fault if key in ("after_operations", "in_flight") else base) | {key: OF_FAULT[key]}
    cluster = {"target": [{"kind": "raft"}]}
    assert_matters(cluster | {"fault": [base]}, cluster | {"fault": [changed]})


@pytest.mark.parametrize("kind", CATALOGUE)
def test_an_option_of_a_fault_reaches_its_own_kind_only(kind):
    accepted = {option.name for option in CATALOGUE[kind].accepts}
    required = {option.name: option.example.strip("'") for option in CATALOGUE[kind].accepts if option.required}
    fault = {"kind": kind, "at": 1, **required, **({"toxics": ["drop"]} if kind == "link" else {})}
    fault |= {"for": 1} if kind == "spike" else {}
    for target in ("follower", "leader", "all"):
        with contextlib.suppress(ValueError):
            fault = FaultTable.model_validate(fault | {"target": target}) and fault | {"target": target}
    for option in CATALOGUE[kind].accepts:
        is_table = option.example.startswith("{")
        value = tomllib.loads(f"table = {option.example}")["table"] if is_table else option.example.strip("'")
        companion = {"migrate": "true", "command": "true"} if "migrate" in accepted else {}  # as deploys require
        spec = FaultTable.model_validate(fault | companion | {option.name: value}).spec()
        assert option.name in dict(spec.options) or option.example == option.default
    for name in {option.name for other in CATALOGUE.values() for option in other.accepts} - accepted:
        with pytest.raises(ValueError, match=name):
            FaultTable.model_validate(fault | {name: "1"})


def parameters_of(command) -> list[str]:
    return [name for name in list(inspect.signature(command).parameters)[1:] if name != "context"]


@pytest.mark.further
@pytest.mark.parametrize(
    ("command", "given"),
    [(plans.run, {}), (plans.run, {"repeat": 3}), (search.capacity, {}), (search.explore, {}), (search.shrink, {})],
    ids=["run", "repeat", "capacity", "explore", "shrink"],
)
@pytest.mark.usefixtures("without_details")
def test_every_option_of_a_command_matters(command, given, tmp_path):
    values = {"target": [{"kind": "raft"}], "thresholds": {"p99": "< 1s"}}
    if command is plans.run:
        values["prometheus"] = PROMETHEUS
        Path("ca.pem").write_bytes(make_certificates(tmp_path / "sub").ca.read_bytes())
    base = outcome(values, command, **given)
    assert base is not None
    assert base == outcome(values, command, **given)
    for name in parameters_of(command):
        value = ["kill follower"] if (command, name) == (search.capacity, "faults") else OPTIONS[name]
        if (command, name, given) == (plans.run, "private_logs", {}):
            assert execution.override(Plan(load=LOAD), execution.Overrides(private_logs=True)).private_logs
            continue
        changed = outcome(values, command, **given | {name: value})
        assert changed != base or (name == "details" and wants_details()), name
        needs_another = ("master_bind_host", "master_bind_port", "budget", "max_disk", "web", "dry_run")
        assert changed is not None or name in (*needs_another, "expect_workers"), name


@pytest.mark.parametrize(
    "values",
    [
        {"evidence": {"recovery_within": 3}},
        {"evidence": {"recovery_within_s": -3}},
        {"evidence": {"slowdown_factor": 1}},
        {"load": LOAD | {"options": {"users": 3}}},
        {"load": LOAD | {"options": {"run-time": "3s"}}},
        {"load": LOAD | {"options": {"arrivals": "poisson"}}},
        {"thresholds": {"p99": []}},
    ],
)
def test_a_setting_that_would_be_ignored_is_refused(values):
    assert outcome(values) is None


def test_an_option_that_the_plan_would_override_is_refused():
    assert outcome({}, options=["spawn-rate=3"]) is None
