"""`swarmproof new plan` beside Kubernetes manifests."""

import json
import re
import tomllib
from pathlib import Path

import pytest

from swarmproof.commands.new import commands
from swarmproof.commands.new.protocol import NewFilesError
from swarmproof.supervisor.plan.errors import PlanError
from swarmproof.supervisor.plan.schema import load_plan
from tests.systems.kubernetes.target_manifests import listed, named, service, workload, write_kubeconfig


@pytest.fixture(autouse=True)
def project(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("KUBECONFIG", str(write_kubeconfig(tmp_path / "kubeconfig", "private")))
    Path("package.json").write_text("{}")


def write_manifests(folder: str) -> None:
    Path(folder).mkdir(parents=True, exist_ok=True)
    objects = [workload("db"), service("db", ports=[{"port": 5432}]), workload("web", 2), service("front", "web")]
    Path(folder, "app.json").write_text(json.dumps(listed(*objects)))


@pytest.mark.further(keep=1)
@pytest.mark.parametrize(("folder", "given"), [(".", None), ("deploy/k8s", None), ("k8s", Path("k8s/app.json"))])
def test_the_plan_lacks_only_its_context(folder: str, given: Path | None) -> None:
    write_manifests(folder)
    commands.plan(given)
    with pytest.raises(PlanError, match="context"):
        load_plan("plan.toml")
    Path("plan.toml").write_text(Path("plan.toml").read_text().replace('context = ""', 'context = "private"'))
    plan = load_plan("plan.toml")[1]
    assert (plan.load.host, plan.fault[0].kind, plan.fault[0].target) == ("http://{front:80}", "term", "random of web")


def test_several_folders_are_refused_and_a_command_comes_first() -> None:
    write_manifests("staging")
    write_manifests("production")
    Path("locustfile.py").write_text("")
    with pytest.raises(NewFilesError, match=r"new plan production\n.*new plan staging"):
        commands.plan()
    for given, command, kind in ((Path("staging"), None, "kubernetes"), (None, "serve 8000", "command")):
        commands.plan(given, command, output=Path(kind))
        assert tomllib.loads(Path(kind).read_text())["target"][0]["kind"] == kind


def write(files: dict[str, list[dict]]) -> None:
    for name, objects in files.items():
        Path(name).parent.mkdir(parents=True, exist_ok=True)
        Path(name).write_text(json.dumps(listed(*objects)))


def generated(**options) -> dict:
    commands.plan(context="private", **options)
    load_plan("plan.toml")
    return tomllib.loads(Path("plan.toml").read_text())


def app(name: str, **spec) -> list[dict]:
    return [workload(name, command=["serve"]), service(name, **spec)]


def ingress(paths: dict[str, tuple[str, dict]], **spec) -> dict:
    rules = [{"path": path, "backend": {"service": {"name": to, "port": port}}} for path, (to, port) in paths.items()]
    return named("Ingress", "in", "networking.k8s.io/v1", spec={"rules": [{"http": {"paths": rules}}], **spec})


def route(*rules: dict) -> dict:
    return named("HTTPRoute", "in", "gateway.networking.k8s.io/v1", spec={"rules": list(rules)})


def test_the_plan_has_a_ramp_and_a_warm_up_but_no_run_time_or_limit() -> None:
    write({"k8s/app.json": app("web")})
    plan = generated()
    assert plan["load"].keys() == {"locustfile", "host", "users", "spawn_rate", "warm_up", "login_wait"}
    assert plan["thresholds"] == {}


PORT = [{"port": 81}]
RIVALS = [*app("a", type="LoadBalancer"), *app("b", ports=[{"name": "http", "port": 80}, {"name": "ui", "port": 81}])]
TO_A, TO_B = {"name": "a", "port": 80}, {"name": "b", "port": 81}
DEFAULT = {"service": {"name": "a", "port": {"number": 80}}}


@pytest.mark.further(keep=2)
@pytest.mark.parametrize(
    "objects",
    [
        [*RIVALS, ingress({"/api": ("a", {"number": 80}), "/": ("b", {"name": "ui"})})],
        [*RIVALS, ingress({"/?(.*)": ("b", {"number": 81})}, defaultBackend=DEFAULT)],
        [*RIVALS, ingress({"/": ("absent", {"number": 80}), "/shop\n": ("b", {"number": 81})})],
        [*RIVALS, route({"matches": [{"path": {"value": "/api"}}], "backendRefs": [TO_A]}, {"backendRefs": [TO_B]})],
        [*RIVALS, route({"backendRefs": [TO_A, TO_B | {"weight": 9}]})],
        [*app("a"), *app("b", ports=PORT, type="NodePort")],
        [*app("a", ports=[{"name": "grpc", "port": 8080}]), *app("b", ports=PORT)],
        [*app("a", ports=[{"name": "http-metrics", "port": 8080}]), *app("b", ports=PORT)],
        [*app("a"), *app("b", ports=[{"port": 81, "appProtocol": "http"}])],
        [*app("a"), workload("b", args=["--backend=http://a"]), service("b", ports=PORT)],
    ],
)
def test_routes_decide_the_entry_and_then_types_and_ports(objects: list[dict]) -> None:
    write({"k8s/app.json": objects})
    plan = generated()
    assert (plan["load"]["host"], plan["fault"][0]["target"]) == ("http://{b:81}", "random of b")


def test_the_locustfiles_protocol_decides_and_alternatives_are_listed() -> None:
    ports = [{"name": "grpc", "port": 81}]
    write({"k8s/app.json": [*app("a"), *app("b", ports=ports), *app("c", ports=ports)]})
    Path("locustfile.py").write_text("from swarmproof import GrpcUser\nclass Caller(GrpcUser): ...")
    assert generated()["load"]["host"] == "grpc://{b:81}"
    assert re.findall('# host = "(.*)"', Path("plan.toml").read_text()) == ["grpc://{c:81}", "grpc://{a:80}"]


@pytest.mark.further(keep=1)
@pytest.mark.parametrize(
    ("files", "expected"),
    [
        ({"k/a/x.json": app("a"), "k/b/x.json": app("b"), "k/c/x.json": [named("Secret", "c")]}, ["k/a", "k/b", "k/c"]),
        ({"a/k8s/x.json": app("a"), "b/k8s/x.json": app("b")}, ["a/k8s", "b/k8s"]),
        ({"deployments/x.json": app("a")[:1], "services/x.json": app("a")[1:]}, ["deployments", "services"]),
        ({"k8s/x.json": app("a"), "ci/x.json": [named("Secret", "c")]}, ["k8s"]),
        ({"k8s/x.json": app("a"), "k8s/tool.json": [named("Config", "c", "tool/v1")]}, ["k8s/x.json"]),
    ],
)
def test_the_folders_of_one_application_are_joined(files: dict, expected: list[str]) -> None:
    write(files)
    assert generated()["target"][0]["manifests"] == expected


def test_what_is_left_out_is_named_and_parts_can_be_combined(capsys: pytest.CaptureFixture) -> None:
    shared = named("ServiceAccount", "shared")
    write({"a.json": [*app("a"), shared], "extra/b.json": [*app("b"), shared]})
    commands.plan(output=Path("alone.toml"))
    assert "extra" in capsys.readouterr().err
    assert generated(manifests=[Path(), Path("extra")])["target"][0]["manifests"] == ["a.json", "extra"]
    assert not capsys.readouterr().err
