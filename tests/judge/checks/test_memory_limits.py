"""Thresholds on the memory of a service."""

import json
import sys
from xml.etree import ElementTree

import pytest

from swarmproof.judge.case import Case
from swarmproof.judge.checks.performance import thresholds
from swarmproof.judge.history import read_history
from swarmproof.records.run.resources import Reading, Sample, append_samples
from swarmproof.records.run_directory import RunDirectory
from swarmproof.supervisor.plan.errors import PlanError
from swarmproof.supervisor.plan.overrides import Overrides, override
from swarmproof.supervisor.plan.schema import parse_plan
from tests.support.programs import swarmproof

S = 10**9
PLAN = f"""
[[target]]
kind = "command"
name = "app"
command = "{sys.executable} server.py {{port}}"
[load]
locustfile = "envelope"
users = 2
rate = "100/s"
run_time = "3s"
"""
# The child holds 100 MB. The two interpreters need far less than 60 MB.
SERVER = """
import os, subprocess, sys
child = "import time; held = b'x' * 100_000_000; print(flush=True); time.sleep(90)"
subprocess.Popen([sys.executable, "-c", child], stdout=subprocess.PIPE).stdout.readline()
os.execv(sys.executable, [sys.executable, "-m", "swarmproof.servers.envelope", "--port", sys.argv[1]])
"""


@pytest.mark.parametrize(
    ("name", "bound", "sizes_mb", "verdict"),
    [
        ("app", "< 50MB", [40] * 20, "valid"),
        ("app", "< 50MB", [40] * 9 + [51] + [40] * 10, "missed"),
        ("app", "< 50MiB", [51] * 20, "valid"),
        ("app1", "< 50MB", [51] * 20, "valid"),
        ("app", "< 50MB", [40] * 20 + [90], "valid"),  # after the load
        ("app", "< 50MB", [40] + [0] * 18 + [40], "valid"),  # killed
        ("app", "< 50MB", [0] * 20, "unknown"),
        ("app", "< 50MB", [], "unknown"),
        ("app", "< 50MB", [40] * 10, "unknown"),
        ("app", "< 50MB", [None] * 10 + [40] * 10, "unknown"),
        ("app", "< 50MB", [51], "missed"),
        ("app2", "> 50MB", [40], "unknown"),
        ("app2", ">= 0MB", [], "unknown"),
        ("app2", "> 50MB", [40] * 20, "missed"),
        ("other", "< 50MB", [40] * 20, "missed"),
    ],
)
def test_each_instance_is_checked_and_missing_samples_never_pass(tmp_path, name, bound, sizes_mb, verdict):
    run = RunDirectory.create(tmp_path, "run")
    for second, size in enumerate(sizes_mb, 1):
        reading = Reading(None) if size is None else Reading(0.0, size * 10**6, int(size > 0))
        services = {"app1": Reading(0.0, 30 * 10**6, 1), "app2": reading}
        append_samples(run, [Sample(second * S, (second + 1) * S, services)])
    facts = {
        "load": {"start_ns": S, "end_ns": 21 * S},
        "targets": [{"name": "app", "members": [{"name": "app1"}, {"name": "app2"}]}],
        "thresholds": {f"memory{{{name}}}": bound},
    }
    assert thresholds.assess(Case(read_history([]), facts=facts, run=run)).verdict == verdict


@pytest.mark.parametrize(("added_s", "verdict"), [(15, "valid"), (2, "unknown")])
def test_an_added_replica_needs_samples_only_from_then_on(tmp_path, added_s, verdict):
    run, services = RunDirectory.create(tmp_path, "run"), {"app2": Reading(0.0, 10**6, 1)}
    append_samples(run, [Sample(at * S, (at + 1) * S, services if at >= 15 else {}) for at in range(1, 21)])
    facts = {
        "load": {"start_ns": S, "end_ns": 21 * S},
        "targets": [{"name": "app", "members": [{"name": "app2", "scaled_ns": [0, added_s * S]}]}],
        "thresholds": {"memory{app}": "< 50MB"},
    }
    assert thresholds.assess(Case(read_history([]), facts=facts, run=run)).verdict == verdict


@pytest.mark.parametrize(
    "limit",
    [
        *(f"memory{{app}} < {size}" for size in ("50", "50Mb", "50ms", "5%", "-1MB", "50MB abort")),
        *(f"memory{name} < 50MB" for name in ("", "{ap}", "{bank}", "{app} over 5s", "{app} after faults")),
        "p99 < 50MB",
    ],
)
def test_a_wrong_service_or_unit_is_refused_with_the_plan(limit):
    text = PLAN + '[[target]]\nkind = "external"\nname = "bank"\nurl = "tcp://127.0.0.1:7000"'
    plan = parse_plan(f'thresholds = ["memory{{app}} < 1.5 GiB"]{text}', "plan")
    with pytest.raises(PlanError):
        parse_plan(f'thresholds = ["{limit}"]{text}', "plan")
    with pytest.raises(PlanError):
        override(plan, Overrides(thresholds=[limit]))


@pytest.mark.extended
def test_a_server_of_known_size_passes_one_limit_and_misses_the_other(tmp_path):
    (tmp_path / "server.py").write_text(SERVER)
    (tmp_path / "plan.toml").write_text(PLAN + '[thresholds]\n"memory{app}" = ["< 160MB", "< 100MB"]')
    run = tmp_path / "runs/latest"

    def outcomes(*command):
        done = swarmproof(*command, directory=tmp_path)
        checks = {check["name"]: check for check in json.loads((run / "verdict.json").read_text())["checks"]}
        return done.returncode, [result["holds"] for result in checks["thresholds"]["evidence"]["results"]]

    assert outcomes("run", "plan.toml") == outcomes("check", str(run)) == (4, [True, False])
    failed = ElementTree.parse(run / "junit.xml").findall(".//testcase[failure]")
    assert [case.get("name") for case in failed] == ["threshold memory{app} < 100MB"]
    assert "memory{app}" in (run / "report.html").read_text()
    (run / "resources.jsonl").unlink()
    assert outcomes("check", str(run)) == (2, [None, None])
