"""What `docker compose up -d` starts, a run starts too."""

import json

import pytest

from tests.support.programs import SWARMPROOF
from tests.systems.compose.engine import docker
from tests.systems.compose.stacks import LOCUSTFILE, PLAN, everything, write

pytestmark = pytest.mark.containers

SERVE = "echo hello > /tmp/index.html; exec httpd -f -p 8080 -h /tmp"
WEB = {"command": f"sh -c '{SERVE}'"}


def stack(folder, services, keys="", **files):
    services = {name: {"image": "local/busybox", "init": True, **entry} for name, entry in services.items()}
    services = {name: {key: one for key, one in entry.items() if one} for name, entry in services.items()}
    model = json.dumps({"name": "shop", "services": services})
    write(folder, {"compose.yml": model, "locustfile.py": LOCUSTFILE, "plan.toml": PLAN % keys, **files})


def run(folder, *words):
    return SWARMPROOF.run(*(words or ("run", "plan.toml", "-t", "2s")), cwd=folder, capture_output=False).returncode


def facts(folder):
    return json.loads((folder / "runs/latest/run.json").read_text())


def log(folder, name):
    return (folder / "runs/latest/nodes" / name / "log").read_text()


def optional(name, condition):
    return {name: {"condition": condition, "required": False}}


def test_jobs_optional_dependencies_names_and_unused_ports(busybox_image, nothing_left, tmp_path):
    greet = "until wget -qO- $${0}:8080; do sleep 0.2; done; exec sleep 600"
    services = {
        "web": WEB
        | {"depends_on": optional("fails", "service_completed_successfully") | optional("ill", "service_healthy")},
        "fails": {"command": "false"},
        "ill": {"command": "sleep 600", "healthcheck": {"test": "false", "interval": "1s", "retries": 1}},
        "late": {"command": ["sh", "-c", "until wget -qO- web:8080; do sleep 0.2; done; sleep 22"]},
        "checked": {"command": "true", "healthcheck": {"test": "true", "interval": "1s"}},
        "named": {"command": "sleep 600", "container_name": "${COMPOSE_PROJECT_NAME}_x", "ports": ["5678:5678"]},
        "peer": {"command": ["sh", "-c", f"ping -c1 shop_x || exit 1; {greet}", "shop-web-1"], "depends_on": ["named"]},
        "silent": {"command": "sleep 600", "ports": ["7777:7777"], "depends_on": ["tool"]},
        "tool": {"command": "sleep 600", "privileged": True},
    }
    stack(tmp_path, services, 'exclude = ["tool"]')
    assert run(tmp_path, "run", "plan.toml", "-t", "25s") == 0
    assert "hello" in log(tmp_path, "peer")
    limits = " ".join(facts(tmp_path)["limits"]).replace(",", " ").split()
    assert set(limits) & set(services) == {"fails", "ill", "late", "checked"}


@pytest.mark.parametrize(("name", "is_job"), [("worker", False), ("seed", True)])
def test_a_worker_that_exits_after_a_fault_is_no_job(busybox_image, nothing_left, tmp_path, name, is_job):
    ask = "timeout 1 wget -qO- db:8080"
    follower = {"command": ["sh", "-c", f"until {ask}; do sleep 0.2; done; while {ask}; do sleep 0.2; done; exit 0"]}
    stack(tmp_path, {"web": WEB, "db": WEB, name: follower})
    code = run(tmp_path, "run", "plan.toml", "-t", "10s", "--fault", "kill db @2s restart 2s")
    assert (code == 0, len(facts(tmp_path)["unexpected_deaths"])) == (is_job, 0 if is_job else 1)


@pytest.mark.parametrize(
    ("keys", "image", "source", "expected"),
    [
        ("build_images = false", "shop/web", "new", "old"),
        ("", None, None, "old"),
        ("", None, "new", "new"),
        ("build_images = false", "127.0.0.1:1/absent", "new", "new"),
    ],
)
def test_which_image_a_service_with_build_gets(busybox_image, tmp_path, request, *, keys, image, source, expected):
    web = {"image": image, "build": "web", "command": f"sh -c 'cat /built; {SERVE}'"}
    stack(tmp_path, {"web": web}, keys, **{"web/Dockerfile": f"FROM {busybox_image}\nRUN echo old > /built\n"})
    docker("build", "-t", "shop/web", "-t", "shop-web", tmp_path / "web")
    request.addfinalizer(lambda: docker("rmi", "shop/web", "shop-web"))
    (tmp_path / "web/Dockerfile").unlink()
    if source:
        write(tmp_path, {"web/Dockerfile": f"FROM {busybox_image}\nRUN echo {source} > /built\n"})
    before = everything()
    assert run(tmp_path, "run", "plan.toml", "-t", "1s") == 0
    assert (log(tmp_path, "web").split(), everything()) == ([expected], before)


def test_a_series_builds_once_and_removes_the_image(busybox_image, tmp_path):
    web = {"image": None, "build": "web", "command": f"sh -c 'cat /built; {SERVE}'"}
    dockerfile = f"FROM {busybox_image}\nRUN cat /proc/sys/kernel/random/uuid > /built\n"
    stack(tmp_path, {"web": web}, **{"web/Dockerfile": dockerfile})
    before = everything()
    assert run(tmp_path, "run", "plan.toml", "-t", "1s", "--repeat", "2") == 0
    first, second = (path.read_text() for path in (tmp_path / "runs").glob("*repeat*/0*/nodes/web/log"))
    assert (first, everything()) == (second, before)
    assert first
