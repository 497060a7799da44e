"""Runs of a compose file beside the user's own stack from the same file, which must stay untouched."""

import json
import os
import signal
import subprocess
import sys

import pytest

from swarmproof.systems.compose.cleanup import labels_for, remove_abandoned
from swarmproof.systems.compose.engine import find_engine
from tests.support.processes import wait_until
from tests.support.programs import SWARMPROOF
from tests.systems.compose.engine import SLOWLY, docker, inventory
from tests.systems.compose.stacks import LOCUSTFILE, PLAN, everything, ours, running, wait_for_load, write

pytestmark = pytest.mark.containers

SECRETS = ("hunter2$Xy9", "Zx81kkqPPa77")
COMPOSE = """
name: real
include: [store.yml]
services:
  web:
    build: {context: image, tags: ["real/web:v1"]}
    image: real/web
    container_name: real-web
    init: true
    command: >
      sh -c 'echo $$DB_PASSWORD; cat /run/secrets/token; echo; hostname | tee -a /www/visits /data/visits /bound/visits;
      hostname >> /single; exec httpd -f -p 8080 -h /www'
    environment: {DB_PASSWORD: "${DB_PASSWORD}"}
    ports: ["127.0.0.1:8080:8080"]
    secrets: [token]
    volumes: ["./www:/www", "./single:/single", "data:/data", "bound:/bound", /anonymous]
    restart: always
    depends_on: {migrate: {condition: service_completed_successfully}, db: {condition: service_healthy}}
  migrate: {image: real/web, pull_policy: never, command: cat /built}
volumes:
  data: {name: real-data}
  bound: {driver_opts: {type: none, o: bind, device: "${BOUND}"}}
networks:
  default: {name: real-net, ipam: {config: [{subnet: 172.30.0.0/24}]}}
secrets: {token: {environment: TOKEN}}
"""
STORE = """
services:
  db:
    image: local/busybox
    command: sleep 3600
    stop_grace_period: 1s
    healthcheck: {test: "true", interval: 2s}
"""


def state(service):
    return json.loads(docker("inspect", "--format={{json .State}}", ours(service)))


@pytest.fixture(scope="module")
def real_stack(tmp_path_factory, busybox_image):
    folder = tmp_path_factory.mktemp("real")
    variables = f"COMPOSE_PROJECT_NAME=real\nDB_PASSWORD='{SECRETS[0]}'\nTOKEN={SECRETS[1]}\nBOUND={folder}/bound\n"
    write(folder, {"compose.yml": COMPOSE, "store.yml": STORE, ".env": variables, "locustfile.py": LOCUSTFILE})
    write(
        folder, {"www/index.html": "hello", "bound/visits": "", "single": "", "plan.toml": PLAN % "build_images = true"}
    )
    write(folder, {"image/Dockerfile": f"FROM {busybox_image}\nRUN echo old > /built\n"})
    docker("compose", "build", cwd=folder)
    docker("compose", "up", "-d", cwd=folder)
    wait_until((folder / "single").read_text, "the real stack", **SLOWLY)
    write(folder, {"image/Dockerfile": f"FROM {busybox_image}\nRUN echo new > /built\n"})
    write(folder, {"compose.override.yml": "services: {web: {environment: {OVERRIDDEN: 'yes'}}}"})
    write(folder, {"store.yml": STORE + "    scale: 2\n"})
    yield folder
    docker("compose", "down", "-v", "-t", "0", cwd=folder)
    docker("rmi", "real/web", "real/web:v1")


@pytest.fixture
def real(real_stack):
    def snapshot():
        data = docker("exec", "real-web", "cat", "/www/visits", "/data/visits", "/bound/visits", "/single")
        return everything(), data, docker("inspect", "-f", "{{.State.Pid}} {{.State.Status}}", "real-web", "real-db-1")

    before = snapshot()
    yield real_stack
    assert snapshot() == before


def command(folder, *words):
    SWARMPROOF.run(*words, cwd=folder, check=True, capture_output=False)


def faults(folder):
    records = map(json.loads, (folder / "runs/latest/faults.jsonl").read_text().splitlines())
    return list({record["id"]: record for record in records}.values())


def heal(folder):
    command(folder, "heal")
    wait_until(lambda: faults(folder)[-1]["healed_ns"], "the heal", **SLOWLY)


@pytest.mark.timeout(600)
def test_faults_and_a_crash_agree_with_the_engine(real, tmp_path):
    with running(real / "plan.toml", tmp_path) as run:
        wait_for_load(run, tmp_path)
        assert (
            docker("exec", ours("web"), "sh", "-c", "cat /built /www/index.html; echo $OVERRIDDEN") == "new\nhelloyes"
        )
        port = docker("port", ours("web"))
        assert "127.0.0.1" in port
        for kind, expected in (("kill", ("exited", 137)), ("pause", ("paused", 0)), ("stop", ("exited", 143))):
            command(tmp_path, "fault", kind, "web")
            assert (state("web")["Status"], state("web")["ExitCode"]) == expected
            heal(tmp_path)
            assert (state("web")["Status"], docker("port", ours("web"))) == ("running", port)
        command(tmp_path, "fault", "rolling-restart", "db")  # its process 1 ignores SIGTERM
        wait_until(lambda: faults(tmp_path)[-1]["healed_ns"], "the rolling restart", **SLOWLY)
        first, second = state("db"), state("db-replica-2")
        assert "2000" < first["FinishedAt"] < first["StartedAt"] < second["FinishedAt"] < second["StartedAt"]
        os.kill(pid := state("web")["Pid"], signal.SIGKILL)
        wait_until(lambda: state("web")["Pid"] not in (0, pid), "the restart", **SLOWLY)
        os.killpg(run.pid, signal.SIGINT)
        run.wait()
    records = tmp_path / "runs/latest"
    facts = json.loads((records / "run.json").read_text())
    assert (len(facts["unexpected_deaths"]), facts["harness_problems"]) == (1, [])
    assert [(one["took_effect"], bool(one["error"])) for one in faults(tmp_path)] == [(True, False)] * 4
    assert (records / "nodes/web/log").read_text().splitlines().count("***") >= 2
    for path in filter(os.path.isfile, tmp_path.rglob("*")):
        assert not any(secret.encode() in path.read_bytes() for secret in SECRETS), path


@pytest.mark.parametrize(("number", "moment"), [("SIGINT", "up"), ("SIGKILL", "up"), ("SIGKILL", "paused")])
def test_nothing_remains_after_a_signal(real, tmp_path, number, moment):
    before = everything()
    with running(real / "plan.toml", tmp_path) as run:
        wait_until(lambda: ours("db"), "a container", **SLOWLY)
        if moment == "paused":
            wait_for_load(run, tmp_path)
            command(tmp_path, "fault", "pause", "web")
        os.killpg(run.pid, signal.Signals[number])
        run.wait()
    if number == "SIGKILL":
        wait_until(lambda: everything() == before, "the cleanup", **SLOWLY)


def one_service(folder, service, keys=""):
    model = {"services": {"web": {"image": "local/busybox", **service}}}
    write(folder, {"compose.yml": json.dumps(model), "plan.toml": PLAN % keys, "locustfile.py": LOCUSTFILE})


def test_nothing_remains_of_a_killed_build(busybox_image, tmp_path):
    before = everything()
    one_service(tmp_path, {"build": "image", "pull_policy": "build"})
    write(tmp_path, {"image/Dockerfile": f"FROM {busybox_image}\nENV A=1\nRUN sleep 600\n"})
    with running("plan.toml", tmp_path) as run:
        wait_until(lambda: "sleep 600" in docker("ps", "--no-trunc"), "the build", **SLOWLY)
        run.kill()
    wait_until(lambda: everything() == before, "the cleanup", **SLOWLY)


@pytest.mark.parametrize(
    ("service", "within_s", "expected"),
    [
        ({"image": "127.0.0.1:1/absent"}, 60, "127.0.0.1:1/absent of web is missing"),
        ({"build": "image", "pull_policy": "build"}, 60, "compiler error"),
        ({"command": "sh -c 'echo bad setting; exit 7'"}, 60, "code 7; its log ends with: bad setting"),
        ({"command": "absent-program"}, 60, "absent-program"),
        ({"command": "sleep 99", "healthcheck": {"test": "echo no table; false", "interval": "1s"}}, 8, "no table"),
        ({"command": "httpd -f -p 127.0.0.1:8080"}, 3, "0.0.0.0"),
    ],
)
def test_a_failed_start_gives_one_message(busybox_image, tmp_path, service, within_s, expected):
    before = everything()
    one_service(tmp_path, service, f"ready_within = {within_s}")
    write(tmp_path, {"image/Dockerfile": f"FROM {busybox_image}\nENV A=1\nRUN echo compiler error; false\n"})
    with running("plan.toml", tmp_path) as run:
        assert run.wait() not in (0, 1)
    [message] = ("\n" + (tmp_path / "output").read_text()).split("\nerror:")[1:]
    assert expected in message
    assert everything() == before


def test_the_leader_of_a_cluster_of_services_is_killed(busybox_image, nothing_left, tmp_path):
    node = {"image": busybox_image, "command": "httpd -f -p 8080 -h /tmp"}
    keys = """
        nodes = ["web", "other"]
        port = 8080
        init = "docker compose exec -T other touch /tmp/leads"
        leader = "curl -fs --noproxy '*' http://{host}:{port}/leads"
    """
    one_service(tmp_path, {}, keys)
    write(tmp_path, {"compose.yml": json.dumps({"name": "real", "services": {"web": node, "other": node}})})
    with running("plan.toml", tmp_path) as run:
        wait_for_load(run, tmp_path)
        command(tmp_path, "fault", "kill", "leader")
        assert [state(name)["Running"] for name in ("web", "other")] == [True, False]
        heal(tmp_path)
        assert state("other")["Running"]


def test_only_the_leftovers_of_dead_runs_are_removed(nothing_left):
    script = "import json; from swarmproof.systems.compose.cleanup import *; print(json.dumps(labels_for('dead')))"
    dead = json.loads(subprocess.check_output([sys.executable, "-c", script]))
    for name, labels in (("dead", dead), ("alive", labels_for("alive"))):
        find_engine().call("POST", "/volumes/create", {"Name": name, "Labels": labels})
    remove_abandoned(find_engine())
    assert {"dead", "alive"} & set(inventory()["volumes"]) == {"alive"}
    docker("volume", "rm", "alive")
