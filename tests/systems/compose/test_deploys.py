"""Deploys to a compose service, compared with the application's own log of what each version served."""

import shutil

import pytest

from swarmproof.core.exit_codes import EXIT_HARNESS, EXIT_INVALID, EXIT_UNKNOWN, EXIT_VALID
from swarmproof.records.run.service_kinds import BROKEN_VERSION
from tests.faults.kinds.deploy_runs import APP, LOCUSTFILE, Run, assert_versions_match, parse_served
from tests.support.processes import wait_until
from tests.systems.compose.engine import SLOWLY, docker, inventory
from tests.systems.compose.stacks import running

pytestmark = [pytest.mark.containers, pytest.mark.usefixtures("nothing_left")]

SECRET = "zQ8$vault-Xk29fLw"
COMPOSE = """
name: real
services:
  app:
    image: local/python
    command: [sh, -c, 'test -s /run/secrets/token && exec python -S /app.py serve 8000 /data']
    environment: {BIND: 0.0.0.0}
    deploy: {replicas: 2}
    restart: always
    secrets: [token]
    volumes: ["./versioned_app.py:/app.py:ro", "data:/data"]
  watcher:
    image: local/python
    command:
      - python
      - -Sc
      - |
        import contextlib, os, socket, time
        os.system("touch /data/served; tail -f /data/served &")
        while not time.sleep(0.2):
            for name in ("real-app-1", "real-app-2"):
                with contextlib.suppress(OSError): socket.create_connection((name, 8000), 0.2).close()
    stop_grace_period: 1s
    volumes: ["data:/data"]
volumes: {data: {}}
secrets: {token: {environment: TOKEN}}
"""
PLAN = """
[[target]]
kind = "compose"
env = {{ TOKEN = "t0ken-of-the-file" }}
[load]
locustfile = "locustfile.py"
host = "http://{{app1:8000}}"
env = {{ URLS = "http://{{app1:8000}},http://{{app2:8000}}" }}
users = 2
run_time = "{run_time}"
[[fault]]
kind = "rolling-restart"
target = "app"
at = "2s"
{fault}
"""


@pytest.fixture
def folder(tmp_path, python_image):
    (tmp_path / "compose.yaml").write_text(COMPOSE)
    return tmp_path


@pytest.fixture
def second_image(python_image):
    container = docker("create", python_image, "true")
    docker("commit", "--change=ENV VERSION=2", "--change=VOLUME /cache", container, "local/deploy:2")
    docker("rm", container)
    yield "local/deploy:2"
    docker("rmi", "--no-prune", "local/deploy:2")


def served_in(run):
    lines = run.directory.file("nodes/watcher/log").read_text().splitlines()
    return parse_served("\n".join(line for line in lines if line[:1].isdigit()))


def test_a_version_that_only_fails_is_invalid_although_it_was_rolled_back(folder):
    run = Run(folder, PLAN.format(run_time="200s", fault='env = { VERSION = "failing" }\nrollback_after = "3s"'))
    assert {(one.version, one.status) for one in served_in(run)} == {("1", 201), ("failing", 500)}
    assert (run.code, run.main_finding) == (EXIT_INVALID, BROKEN_VERSION), run.output


def test_a_new_image_with_a_migration_then_other_faults_and_a_rollback(second_image, folder):
    faults = f"""image = "{second_image}"
env = {{ API_TOKEN = "{SECRET}", PEER = "{{app1:8000}}" }}
migrate = ["sh", "-c", "echo $API_TOKEN $PEER $VERSION; python -S /app.py migrate /data add"]
interval = "1.5s"
[[fault]]
kind = "partition"
target = "app"
from = "watcher"
at = "3s"
for = "5s"
[[fault]]
kind = "kill"
target = "app1"
at = "4s"
restart_after = "2s"  # the next deploy waits, so that the first is certain to get a whole second of load
[[fault]]
kind = "rolling-restart"
target = "app1"
at = "5s"
image = "local/python"
rollback_after = "2s"
"""
    run = Run(folder, PLAN.format(run_time="200s", fault=faults), timeout_s=280)
    assert run.code == EXIT_VALID, run.output
    first, partition, kill, second = sorted(run.faults, key=lambda one: one.id)
    served = served_in(run)
    assert {one.status for one in served} == {201}
    assert_versions_match(first.deploy, [one for one in served if one.at_ns < second.requested_ns])
    assert partition.figures["packets_dropped"] > 0, "the aliases and the sidecars of the new containers work"
    begin_ns, end_ns = second.deploy.rolled_out(served[-1].at_ns)
    assert {one.version for one in served if begin_ns < one.at_ns < end_ns} == {"1", "2"}
    assert {one.version for one in served if kill.requested_ns < one.at_ns < second.requested_ns} <= {"2"}
    assert {one.version for one in served if one.at_ns > second.healed_ns} == {"2"}
    hidden, peer, version = run.directory.file("nodes/fault-1-migrate/log").read_text().split()
    assert (hidden, peer.partition(":")[0], version) == ("***", "127.0.0.1", "2")
    assert SECRET not in run.output
    assert not run.files_with(SECRET)


@pytest.mark.parametrize(
    ("fault", "words"),
    [
        ('env = { VERSION = "broken" }\nready_within = "4s"', "no setting PAYMENTS_URL"),
        ('env = { VERSION = "2" }\nmigrate = "python -S /app.py migrate /data fail"', "relation orders is locked"),
    ],
)
def test_a_failed_deploy_is_unknown_and_the_old_version_goes_on(folder, fault, words):
    run = Run(folder, PLAN.format(run_time="120s", fault=fault))
    assert run.code == EXIT_UNKNOWN, run.output
    assert words in run.check("faults")["reason"]
    late = [one for one in served_in(run) if one.at_ns > run.faults[0].healed_ns]
    assert ({one.version for one in late}, len({one.instance for one in late})) == ({"1"}, 2)


@pytest.mark.parametrize(("image", "words"), [("local/absent:9", "missing"), ("local/python:latest", "change nothing")])
def test_a_missing_or_identical_image_is_found_before_the_load(folder, image, words):
    (folder / "compose.yaml").write_text(COMPOSE.replace("    restart:", "    pull_policy: never\n    restart:"))
    run = Run(folder, PLAN.format(run_time="20s", fault=f'image = "{image}"'))
    assert (run.code, run.faults) == (EXIT_HARNESS, []), run.output
    assert words in run.output


ANONYMOUS = """
name: real
services:
  app:
    image: local/deploy:2
    command: [sh, -c, 'echo start >> /data/starts; cat /data/starts; exec python -S /app.py serve 8000 /data']
    environment: {BIND: 0.0.0.0, VERSION: "1"}
    ports: ["18474:8000"]
    volumes: ["./versioned_app.py:/app.py:ro", /data]
"""
TO_PUBLISHED_PORT = """
[[target]]
kind = "compose"
[[target]]
kind = "command"
name = "side"
command = "sleep 300"
[load]
locustfile = "locustfile.py"
host = "http://127.0.0.1:18474"
env = { URLS = "http://127.0.0.1:18474" }
users = 2
run_time = "100s"
[[fault]]
kind = "restart"
target = "app"
at = "2s"
env = { VERSION = "3" }
"""


def test_a_deploy_keeps_anonymous_volumes_until_the_end_and_knows_the_published_port(second_image, folder):
    (folder / "compose.yaml").write_text(ANONYMOUS)
    run = Run(folder, TO_PUBLISHED_PORT, timeout_s=200)
    assert run.code == EXIT_VALID, run.output
    assert run.directory.file("nodes/app/log").read_text().splitlines().count("start") == 1 + 2
    assert run.check("targets")["evidence"]["reached"] == ["app"]
    assert not run.check("faults").get("not_checked")
    assert not run.check("targets").get("not_checked")


def test_no_volume_of_a_deploy_remains_after_sigkill(second_image, folder):
    users_volume = docker("volume", "create")
    before = inventory()
    shutil.copy(APP, folder)
    for name, text in {"compose.yaml": ANONYMOUS, "plan.toml": TO_PUBLISHED_PORT, "locustfile.py": LOCUSTFILE}.items():
        (folder / name).write_text(text)
    log = folder / "runs/latest/nodes/app/log"
    with running("plan.toml", folder) as run:
        wait_until(lambda: log.exists() and log.read_text().splitlines().count("start") > 1, "the deploy", **SLOWLY)
        run.kill()
    wait_until(lambda: inventory() == before, "the cleanup", **SLOWLY)
    docker("volume", "rm", users_volume)
