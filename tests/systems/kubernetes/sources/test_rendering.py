"""Charts and kustomizations, with the real Helm, Kustomize and kubectl."""

import base64
import json
import shlex
import shutil
import subprocess
import threading
from collections.abc import Iterator
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

import pytest

from swarmproof.commands.new import commands
from swarmproof.commands.new.protocol import NewFilesError
from swarmproof.core.redaction import redact
from swarmproof.core.redaction.known import forget
from swarmproof.supervisor.plan.errors import PlanError
from swarmproof.supervisor.plan.schema import load_plan
from swarmproof.systems.kubernetes.sources.manifests import read_manifests
from swarmproof.systems.kubernetes.sources.rendering import FRESH_NAMESPACE
from tests.support.console import assert_exit
from tests.support.programs import swarmproof
from tests.support.real_runs import real_run
from tests.systems.kubernetes.cases.plans import PASSWORD, created
from tests.systems.kubernetes.cluster import CONTEXT
from tests.systems.kubernetes.target_manifests import listed, named, service, workload, write_kubeconfig
from tests.systems.kubernetes.target_runs import write_plan

APP = listed(workload("web", 2), service("web"))
CHART = {"apiVersion": "v2", "name": "shop", "version": "1.0.0"}
NAMESPACE = "{{ .Release.Namespace }}"


@pytest.fixture(autouse=True)
def project(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    monkeypatch.chdir(tmp_path)
    yield
    forget()


@pytest.fixture
def no_cluster(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("KUBECONFIG", str(write_kubeconfig(tmp_path / "kubeconfig", CONTEXT)))


@pytest.fixture
def discovery(no_cluster) -> Iterator[None]:
    """An API server that only lists its APIs, one of which is down."""
    replies = {
        "/version": {"gitVersion": "v1.29.3-eks-1"},
        "/apis": {"groups": [{"versions": [{"groupVersion": api}]} for api in ("down.test/v1", "shop.test/v1")]},
        "/api/v1": {"resources": [{"name": "pods", "kind": "Pod"}]},
        "/apis/shop.test/v1": {"resources": [{"name": "carts", "kind": "Cart"}]},
    }

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            reply = replies.get(self.path.partition("?")[0], {})
            self.send_response(200 if reply else 503)
            self.end_headers()
            self.wfile.write(json.dumps(reply).encode())

    with HTTPServer(("127.0.0.1", 0), Handler) as server:
        url = f"http://127.0.0.1:{server.server_port}"
        write({"kubeconfig": Path("kubeconfig").read_text().replace("https://127.0.0.1:0", url)})
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield
        server.shutdown()


def write(files: dict[str, str | dict]) -> None:
    for name, content in files.items():
        Path(name).parent.mkdir(parents=True, exist_ok=True)
        Path(name).write_text(content if isinstance(content, str) else json.dumps(content))


def planned() -> dict[str, dict]:
    return created(load_plan("plan.toml")[1])


@pytest.mark.parametrize(
    ("recipe", "command"), [("Kustomization", "kubectl kustomize ./app"), ("Chart.yaml", "helm template shop ./app")]
)
def test_without_the_tool_its_command_is_printed(recipe: str, command: str, monkeypatch) -> None:
    write({"app/web.yaml": APP, f"app/{recipe}": "name: shop"})
    monkeypatch.setenv("PATH", "")
    with pytest.raises(NewFilesError, match=command):
        commands.plan()
    with pytest.raises(ValueError, match=command):
        read_manifests(Path(), ["app"])


def test_a_plan_that_bypasses_a_kustomization_warns_and_values_need_a_chart(no_cluster, tmp_path: Path) -> None:
    write({"app/web.yaml": APP, "app/kustomization.yml": "resources: [web.yaml]"})
    write_plan(tmp_path, target='manifests = ["app/web.yaml"]')
    (warning,) = load_plan("plan.toml")[1].target[0].warnings({})
    assert "kustomization.yml" in warning
    write_plan(tmp_path, target='manifests = ["app"]\nhelm_values = ["x.yaml"]')
    with pytest.raises(PlanError, match="need a chart"):
        planned()


def test_a_secret_does_not_hide_a_name_from_a_later_file() -> None:
    values = {"host": "orders-db", "hosts": "orders-db,other-db", "url": f"db://me:{PASSWORD}@orders-db/"}
    write({"a.json": named("Secret", "login", stringData=values), "b.json": workload("orders-db")})
    read_manifests(Path(), ["."])
    assert redact(f"kill orders-db-0 other-db {PASSWORD}") == "kill orders-db-0 *** ***"


@pytest.mark.kubernetes
@pytest.mark.parametrize("tool", ["kustomize", "kubectl"])
def test_a_plan_follows_its_overlay(tool: str, no_cluster, tmp_path: Path, monkeypatch) -> None:
    Path(tool).symlink_to(shutil.which(tool))
    monkeypatch.setenv("PATH", str(tmp_path))
    overlay = {"resources": ["../../base"], "images": [{"name": "local/python", "newTag": "2"}]}
    write({"k8s/base/web.yaml": APP, "k8s/base/kustomization.yml": "resources: [web.yaml]"})
    write({"k8s/overlays/test/kustomization.yaml": overlay})
    commands.plan(context=CONTEXT)
    for count in (4, 1):
        write({"k8s/overlays/test/kustomization.yaml": overlay | {"replicas": [{"name": "web", "count": count}]}})
        spec = planned()["Deployment/web"]["spec"]
        assert (spec["replicas"], spec["template"]["spec"]["containers"][0]["image"]) == (count, "local/python:2")


@pytest.mark.kubernetes
@pytest.mark.parametrize("source", ["shop", "shop-0.1.0.tgz"])
def test_a_chart_gets_its_values_and_the_runs_namespace(source: str, no_cluster) -> None:
    subprocess.run(["helm", "create", "shop"], check=True)
    peers = [{"namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": NAMESPACE}}}]
    objects = [
        named("ConfigMap", "{{ .Release.Name }}", data={"ns": NAMESPACE, "url": f"http://shop.{NAMESPACE}.svc"}),
        named("Secret", "login", data={"ns": "{{ .Release.Namespace | b64enc }}"}),
        named("NetworkPolicy", "inner", "networking.k8s.io/v1", spec={"ingress": [{"from": peers}]}),
    ]
    write({"shop/templates/more.yaml": listed(*objects), "a.yaml": "replicaCount: 2", "b,c.yaml": "replicaCount: 3"})
    subprocess.run(["helm", "package", "shop"], check=True)
    commands.plan(Path(source), values=[Path("a.yaml"), Path("b,c.yaml")], context=CONTEXT)
    found = planned()
    assert found["Deployment/shop"]["spec"]["replicas"] == 3
    assert found["ConfigMap/shop"]["data"] == {"ns": "fresh", "url": "http://shop.fresh.svc"}
    assert base64.b64decode(found["Secret/login"]["data"]["ns"]) == b"fresh"
    assert FRESH_NAMESPACE not in json.dumps(found)
    write_plan(Path(), target=f'manifests = ["{source}"]\nhelm_release = "my"', host="http://{my-shop:80}")
    assert "ConfigMap/my" in planned()


@pytest.mark.kubernetes
@pytest.mark.parametrize(
    ("files", "reason"),
    [
        ({"Chart.yaml": CHART, "templates/a.yaml": '{{ required "set a licence" .Values.x }}'}, "set a licence"),
        ({"Chart.yaml": CHART, "templates/a.yaml": "a: *plainword"}, "unknown anchor"),
        ({"kustomization.yaml": "resources: [absent.yaml]"}, "absent.yaml"),
        ({"kustomization.yaml": "secretGenerator: [{name: a, literals: [a=plainword, plainword]}]"}, "literal"),
        ({"kustomization.yaml": "resources: [a.yaml]", "a.yaml": "stringData: {a: plainword}"}, "a.yaml"),
        ({"kustomization.yaml": {"patches": [{"patch": "stringData:\n  a: plainword"}]}}, "patch"),
    ],
)
def test_a_tools_error_has_its_reason_but_no_value(files: dict, reason: str) -> None:
    write(files)
    with pytest.raises(NewFilesError, match=f"(?i){reason}") as error:
        commands.plan()
    assert "plainword" not in str(error.value)


@pytest.mark.kubernetes
@pytest.mark.parametrize("source", ["app/charts/shop", "app"])
def test_a_chart_is_rendered_for_the_cluster(source: str, discovery) -> None:
    apis = " ".join(
        f"{{{{ .Capabilities.APIVersions.Has `{api}` }}}}" for api in ("v1/Pod", "shop.test/v1/Cart", "a/v1")
    )
    facts = named("ConfigMap", "facts", data={"minor": "{{ .Capabilities.KubeVersion.Minor }}", "apis": apis})
    objects = {"web": workload("web", command=["serve"]), "service": service("web"), "facts": facts}
    write({f"app/charts/shop/templates/{name}.yaml": body for name, body in objects.items()})
    write({"app/charts/shop/Chart.yaml": CHART, "app/charts/shop/values.yaml": {}})
    write({"app/kustomization.yaml": {"helmCharts": [{"name": "shop", "releaseName": "shop"}]}})
    with pytest.raises(ValueError, match="enable_helm"):
        read_manifests(Path(), ["app"])
    commands.plan(Path(source), context=CONTEXT, enable_helm=source == "app")
    assert planned()["ConfigMap/facts"]["data"] == {"minor": "29", "apis": "true false false"}


@pytest.mark.kubernetes
def test_definitions_are_never_created_and_missing_ones_are_named(discovery) -> None:
    carts, tills = (
        named("CustomResourceDefinition", f"{name}.shop.test", "apiextensions.k8s.io/v1") for name in ("carts", "tills")
    )
    write({"shop/Chart.yaml": CHART, "shop/crds/a.yaml": carts, "shop/crds/b.yaml": tills})
    write({"shop/templates/a.yaml": listed(workload("web", command=["serve"]), service("web"))})
    write_plan(Path(), target='manifests = ["shop"]')
    (warning,) = load_plan("plan.toml")[1].target[0].warnings({})
    assert ("tills.shop.test" in warning, "carts" in warning) == (True, False)
    assert set(planned()) == {"Deployment/web", "Service/web"}
    write({"shop/templates/b.yaml": tills})
    with pytest.raises(PlanError, match="CustomResourceDefinition/tills"):
        planned()


@pytest.mark.kubernetes
def test_the_printed_command_provides_missing_dependencies(no_cluster, tmp_path: Path, monkeypatch) -> None:
    monkeypatch.setenv("HOME", str(tmp_path))
    dependencies = [{"name": "web", "version": "1.0.0", "repository": "file://../web"}]
    write({"shop/Chart.yaml": CHART | {"dependencies": dependencies}, "web/Chart.yaml": CHART | {"name": "web"}})
    write({"web/templates/a.yaml": listed(workload("web", command=["serve"]), service("web"))})
    with pytest.raises(NewFilesError) as error:
        commands.plan()
    subprocess.run(shlex.split(str(error.value).split("`")[1]), check=True)
    commands.plan(context=CONTEXT)
    assert "Deployment/web" in planned()


@pytest.mark.kubernetes
def test_the_generated_plan_of_a_chart_runs_unedited_and_keeps_its_secret(python_image, tmp_path: Path) -> None:
    server = 'echo "said $WORD in $NS"; trap exit TERM; python3 -m http.server 8000 & wait'
    settings = {"envFrom": [{"secretRef": {"name": "login"}}], "env": [{"name": "NS", "value": NAMESPACE}]}
    probe = {"tcpSocket": {"port": 8000}, "periodSeconds": 1}
    objects = [
        workload("web", 2, command=["sh", "-c", server], readinessProbe=probe, **settings),
        service("web"),
        named("Secret", "login", stringData={"WORD": "{{ .Values.word }}"}),
    ]
    write({"shop/Chart.yaml": CHART, "shop/templates/a.yaml": listed(*objects), "test.yaml": {"word": PASSWORD}})
    assert swarmproof("new", "plan", "--values=test.yaml", f"--context={CONTEXT}", directory=tmp_path).returncode == 0
    done = real_run(tmp_path, "plan.toml", rate=None, cap_s=250)
    assert_exit(done, 0)
    log = Path("runs/latest/nodes/web1/log").read_text()
    assert "said *** in swarmproof-" in log
    assert FRESH_NAMESPACE not in log
    assert PASSWORD not in done.stdout + done.stderr
    files = filter(Path.is_file, Path().rglob("*"))
    assert [file.name for file in files if PASSWORD.encode() in file.read_bytes()] == ["test.yaml"]
