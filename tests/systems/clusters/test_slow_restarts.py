"""The users' service exits when its database is killed, and is slow to return. Its own log is the truth."""

import json
import sys
from pathlib import Path

import pytest

from swarmproof.core.exit_codes import EXIT_INVALID, EXIT_VALID
from tests.support.programs import swarmproof
from tests.support.truth.harness import table
from tests.systems.clusters import worker
from tests.systems.clusters.scenario import SCENARIO
from tests.systems.clusters.worker import EXITS, LOOPS, RETRIES
from tests.systems.compose import images as container_images
from tests.systems.kubernetes import images as pod_images
from tests.systems.kubernetes.cluster import CONTEXT
from tests.systems.kubernetes.target_manifests import listed, service, workload

SLOW = {"START_S": "15"}
KILL = table("[[fault]]", kind="kill", target="db", at=4, for_=1)


def commands(folder, behaviour):
    program = f"{sys.executable} {worker.__file__}"
    loop = f"while true; do {program} {behaviour} 127.0.0.1 {{port}} 127.0.0.1 {{db.port}}; sleep 1; done"
    plan = table("[[target]]", kind="command", name="db", command=f"{program} {RETRIES} 127.0.0.1 {{port}}")
    web = ["env", f"START_S={SLOW['START_S']}", "sh", "-c", loop]
    return plan + table("[[target]]", kind="command", name="web", command=web) + KILL, "http://127.0.0.1:{web.port}"


def containers(folder, behaviour):
    common = {"image": container_images.python(), "volumes": [f"{worker.__file__}:/w.py:ro"], "restart": "always"}
    services = {
        "db": common | {"command": f"python /w.py {RETRIES} 0.0.0.0 8000"},
        "web": common | {"command": f"python /w.py {behaviour} 0.0.0.0 8000 db 8000", "environment": SLOW},
    }
    (folder / "compose.yaml").write_text(json.dumps({"services": services}))
    return table("[[target]]", kind="compose") + KILL, "http://{web:8000}"


def pods(folder, behaviour):
    program, probe = ["python3", "-c", Path(worker.__file__).read_text()], {"tcpSocket": {"port": 8000}}
    web = workload(
        "web",
        pod={"volumes": [{"name": "state", "emptyDir": {}}]},
        command=[*program, behaviour, "0.0.0.0", "8000", "db", "80"],
        env=[{"name": "START_S", "value": "12"}],
        readinessProbe=probe | {"periodSeconds": 1, "initialDelaySeconds": 20},
        volumeMounts=[{"name": "state", "mountPath": "/state"}],
        workingDir="/state",
    )
    db = workload("db", command=[*program, RETRIES, "0.0.0.0", "8000"])
    (folder / "app.json").write_text(json.dumps(listed(db, service("db"), web, service("web"))))
    plan = table(
        "[[target]]", kind="kubernetes", context=CONTEXT, manifests=["app.json"], fault_image=pod_images.python()
    )
    return plan + table("[[fault]]", kind="kill", target="db", at=4), "http://{web:80}"


@pytest.mark.parametrize(("behaviour", "code"), [(EXITS, EXIT_VALID), (LOOPS, EXIT_INVALID)])
@pytest.mark.parametrize(
    "platform",
    [
        pytest.param(commands, marks=pytest.mark.extended),
        pytest.param(containers, marks=pytest.mark.containers),
        pytest.param(pods, marks=pytest.mark.kubernetes),
    ],
)
def test_the_deadline_allows_for_a_restart_but_not_for_a_crash_loop(tmp_path, platform, behaviour, code):
    plan, host = platform(tmp_path, behaviour)
    (tmp_path / "scenario.py").write_text(SCENARIO.replace('"/"', '"/data", timeout=2'))
    (tmp_path / "plan.toml").write_text(plan + table("[load]", locustfile="scenario.py", users=2, host=host))
    done = swarmproof("run", "plan.toml", directory=tmp_path, timeout_s=280)
    print(done.stdout, done.stderr)
    run = tmp_path / "runs/latest"
    _, after_exit = (run / "nodes/web/log").read_text().split('{"event": "exit"}', 1)
    assert ('{"event": "healthy"}' in after_exit) == (behaviour == EXITS)
    verdict = json.loads((run / "verdict.json").read_text())
    assert done.returncode == code
    (fault,) = next(check for check in verdict["checks"] if check["name"] == "faults")["evidence"]["faults"]
    assert fault["deadline_s"] > 15 or behaviour == LOOPS
