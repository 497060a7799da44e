"""Whole runs with network faults and a CPU limit, from the plan that `swarmproof new plan` writes."""

import json

import pytest

from swarmproof.supervisor.plan.errors import PlanError
from swarmproof.supervisor.plan.schema import load_plan
from tests.support.processes import wait_until
from tests.support.programs import SWARMPROOF, swarmproof
from tests.systems.compose.engine import SLOWLY, docker, inventory

pytestmark = pytest.mark.containers
COMPOSE = """\
services:
  web:
    image: local/python
    ports: ["18080:8080"]
    depends_on: [db]
    command:
      - python
      - -c
      - |
        import http.server, socketserver, urllib.request
        class H(http.server.BaseHTTPRequestHandler):
            def do_GET(self):
                try: code = urllib.request.urlopen("http://db:9000/passwd", timeout=1).status
                except OSError: code = 503
                self.send_response(code); self.end_headers()
        socketserver.ThreadingTCPServer(("", 8080), H).serve_forever()
  db:
    image: local/python
    command: httpd -f -p 9000 -h /etc
  apart: {image: local/python, command: sleep 999, network_mode: none}
"""


@pytest.fixture
def folder(tmp_path, python_image):
    (tmp_path / "compose.yaml").write_text(COMPOSE)
    assert swarmproof("new", "plan", directory=tmp_path).returncode == 0
    return tmp_path


def everything():
    return inventory(), sorted(docker("images", "--quiet", "--all").split())


def faults_in(folder):
    lines = [line for path in folder.glob("runs/*/faults.jsonl") for line in path.read_text().split("\n")[:-1]]
    return {record["kind"]: record for record in map(json.loads, lines)}


def test_each_fault_takes_effect(folder):
    before = everything()
    faults = [
        "partition db from=web at 1s for 2s",
        "link db latency=50ms from=web at 4s for 2s",
        "reject web at 7s for 2s",
        "cpu-limit web cpus=1% at 20s for 3s",
    ]
    done = swarmproof("run", "plan.toml", *(f"--fault={one}" for one in faults), directory=folder, timeout_s=200)
    records = faults_in(folder)
    assert [record["took_effect"] for record in records.values()] == [True] * 5, done.stdout + done.stderr
    for kind, fate in ("partition", "dropped"), ("link", "delayed"), ("reject", "rejected"):
        assert records[kind]["figures"][f"packets_{fate}"] > 0
    assert everything() == before


def test_nothing_remains_after_sigkill_during_a_partition(folder):
    before = everything()
    arguments = ["run", "plan.toml", "--fault=partition db at 1s for 25s"]
    with SWARMPROOF.popen(*arguments, cwd=folder) as run:
        try:
            wait_until(lambda: faults_in(folder).get("partition", {}).get("took_effect"), "the partition", **SLOWLY)
            assert everything()[1] != before[1]
        finally:
            run.kill()
    wait_until(lambda: everything() == before, "the cleanup", **SLOWLY)


def test_impossible_faults_are_refused_with_the_plan(folder):
    plan = folder / "plan.toml"
    start = plan.read_text() + '[[fault]]\nkind = "partition"\nat = "1s"\nfor = "1s"\n'
    plan.write_text(start + 'target = "db"\nfrom = "web"')
    load_plan(str(plan))
    for rest in 'target = "apart"', *(f'target = "db"\nfrom = "{name}"' for name in ("apart", "db", "nobody")):
        plan.write_text(start + rest)
        with pytest.raises(PlanError):
            load_plan(str(plan))
