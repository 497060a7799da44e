"""The remedies that refusals suggest, and what Compose reports of the services that a plan leaves out."""

import pytest

from swarmproof.supervisor.plan.errors import PlanError
from swarmproof.supervisor.plan.schema import parse_plan
from swarmproof.systems.compose.files.isolation import isolate
from swarmproof.systems.compose.routing import routes_of
from tests.systems.compose.engine import docker
from tests.systems.compose.stacks import LOCUSTFILE, PLAN, everything, ours, running, wait_for_load, write

pytestmark = pytest.mark.containers

PORTS = """
services:
  web: {image: app, ports: ["${WEB_PORT:-8001}:8080"]}
  db: {image: app, ports: ["8002:80"]}
  admin: {image: app, profiles: [tools], env_file: absent.env, ports: ["8003:80"]}
"""
LAYERED = """
name: layered
services:
  base: {build: base, scale: 0}
  web:
    build: web
    command: sh -c 'echo ${API_TOKEN}; touch /data/new; exec httpd -f -p 8080 -h /www'
    volumes: ["./data:/data", "./www:/www"]
"""


@pytest.mark.parametrize(
    ("keys", "port"),
    [('exclude = ["db"]', 8002), ('services = ["web"]', 8002), ("", 8003), ('file = "test.yml"', 8003)],
)
def test_a_port_that_the_plan_leaves_out_is_guarded(nothing_left, tmp_path, keys, port):
    write(tmp_path, {"compose.yml": PORTS, "test.yml": "services: {web: {image: app}}"})
    plan = PLAN % keys + 'env = {OTHER = "localhost:%d"}'
    parse_plan(plan % 8004, "plan", tmp_path)
    with pytest.raises(PlanError, match="real stack"):
        parse_plan(plan % port, "plan", tmp_path)


def test_the_port_without_the_plans_variables_leads_to_the_run(nothing_left, tmp_path):
    write(tmp_path, {"compose.yml": PORTS})
    definition = parse_plan(PLAN % 'env = {WEB_PORT = "1"}', "plan", tmp_path).target[0].definition
    assert {one.port: one.instance for one in routes_of(definition)} == {1: "web", 8001: "web", 8002: "db", 8003: ""}


def test_a_run_with_a_prebuilt_base_and_empty_folders(busybox_image, tmp_path, request):
    write(tmp_path, {"compose.yml": LAYERED, ".env": "API_TOKEN=Qm47ttwLLc02\n", "locustfile.py": LOCUSTFILE})
    write(tmp_path, {"base/Dockerfile": f"FROM {busybox_image}\nENV A=1\n", "web/Dockerfile": "FROM layered-base\n"})
    write(tmp_path, {"data/old": "1", "www/index.html": "hello", "www/uploads/old": "1"})
    with pytest.raises(PlanError, match="image: layered-base"):
        parse_plan(PLAN % "", "plan", tmp_path)
    docker("compose", "build", "base", cwd=tmp_path)
    request.addfinalizer(lambda: docker("rmi", "layered-base"))
    write(tmp_path, {"test.yml": "services:\n  base:\n    image: layered-base\n    build: !reset null\n"})
    write(tmp_path, {"plan.toml": PLAN % 'files = ["compose.yml", "test.yml"]\nempty = ["./data", "www/uploads"]'})
    before = everything()
    with running("plan.toml", tmp_path) as run:
        wait_for_load(run, tmp_path)
        found = docker("exec", ours("web"), "find", "/data", "/www", "-mindepth", "1")
        assert sorted(found.split()) == ["/data/new", "/www/index.html", "/www/uploads"]
    assert everything() == before
    assert [path.name for path in (tmp_path / "data").iterdir()] == ["old"]
    assert (tmp_path / "runs/latest/nodes/web/log").read_text().startswith("***\n")


@pytest.mark.parametrize("is_internal", [False, True])
def test_the_copy_of_an_external_network_is_as_closed_as_the_original(tmp_path, request, is_internal):
    option = "com.docker.network.bridge.enable_icc"
    docker("network", "create", f"--internal={is_internal}", f"--opt={option}=false", "backend")
    request.addfinalizer(lambda: docker("network", "rm", "backend"))
    text = "services: {web: {image: app, networks: [default, backend]}}\nnetworks: {backend: {external: true}}"
    write(tmp_path, {"compose.yml": text})
    definition = parse_plan(PLAN % "", "plan", tmp_path).target[0].definition
    copy = isolate(definition, "run", {}, {"web": {8080: 1}})["networks"]["backend"]
    assert (copy["internal"], copy["driver_opts"]) == (is_internal, {option: "false"})
