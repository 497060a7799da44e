"""Plans with manifests, without a cluster: what is read, refused and rewritten."""

import base64
import json
import random
from pathlib import Path
from types import SimpleNamespace

import pytest
from hypothesis import given, seed, settings
from hypothesis import strategies as st

from swarmproof.core.redaction import redact
from swarmproof.core.redaction.known import forget
from swarmproof.faults.schedule import FaultMistake, parse_fault
from swarmproof.supervisor.plan.errors import PlanError
from swarmproof.supervisor.plan.fault_table import FaultTable
from swarmproof.supervisor.plan.schema import load_plan
from swarmproof.supervisor.search.explore.candidates import candidates_of
from swarmproof.systems.kubernetes.agent import needs
from swarmproof.systems.kubernetes.copying import neighbours
from swarmproof.systems.kubernetes.relay.manifest import enlarged
from swarmproof.systems.kubernetes.sources.manifests import tables_in
from swarmproof.targets.base import FaultUse
from swarmproof.targets.kubernetes_api import ApiError
from swarmproof.targets.runtime.errors import TargetError
from tests.systems.kubernetes.cases.plans import BACKEND, PASSWORD, created, in_namespace, kubeconfig, plan_with  # noqa: F401
from tests.systems.kubernetes.target_manifests import named, service, workload
from tests.systems.kubernetes.target_runs import write_plan


def settings_of(**data: str) -> dict:
    return named("ConfigMap", "settings", data=data)


def test_workloads_become_targets_with_stable_member_names(tmp_path: Path) -> None:
    more = [workload("db", 2, "StatefulSet"), workload("s3", 2), workload("cron"), workload("idle", 0)]
    plan = plan_with(tmp_path, *more, service("front", "web"), host="http://{front:80}")
    members = {table.name: table.member_names for table in plan.target[1:]}
    assert members == {"web": ["web1", "web2"], "db": ["db-0", "db-1"], "s3": ["s3.1", "s3.2"], "cron": ["cron"]}
    assert plan.target[0].definition.used_ports == {("front", 80)}


def test_folders_documents_anchors_and_lists_are_read(tmp_path: Path) -> None:
    write_plan(tmp_path, target='manifests = ["k8s"]')
    (tmp_path / "k8s").mkdir()
    (tmp_path / "k8s/a.yaml").write_text(
        f"---\n# empty\n---\n{json.dumps(workload('web'))}\n---\n"
        "{apiVersion: v1, kind: ConfigMap, metadata: {name: c, labels: &a {day: 2020-01-01}}, data: {<<: *a, 80: x}}"
    )
    (tmp_path / "k8s/b.json").write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": [service("web")]}))
    objects = created(load_plan(str(tmp_path / "plan.toml"))[1])
    assert list(objects) == ["ConfigMap/c", "Service/web", "Deployment/web"]
    assert objects["ConfigMap/c"]["data"] == {"day": "2020-01-01", "80": "x"}


@pytest.mark.further(keep=2)
@pytest.mark.parametrize(
    "body",
    [
        named("ClusterRoleBinding", "x", "rbac.authorization.k8s.io/v1"),
        named("Bucket", "x", "s3.example.test/v1"),
        named("Service", "x", "serving.example.test/v1", spec={}),
        named("Endpoints", "x"),
        workload("x", kind="DaemonSet"),
        workload("x", pod={"hostNetwork": True}),
        workload("x", pod={"volumes": [{"name": "data", "hostPath": {"path": "/data"}}]}),
        workload("x", pod={"volumes": [{"name": "data", "nfs": {"server": "files", "path": "/"}}]}),
        workload("x", securityContext={"privileged": True}),
        named("PersistentVolumeClaim", "x", spec={"accessModes": ["ReadWriteOnce"], "volumeName": "real"}),
        named("Service", "x", spec={"type": "ExternalName", "externalName": "db.example.test"}),
        workload("x", env=[{"name": "DB", "value": "postgres://db.prod.svc.cluster.local/shop"}]),
        workload("x", args=["--peer=web.prod:80"]),
        named("Secret", "x", data={"url": base64.b64encode(b"redis://cache.prod.svc").decode()}),
    ],
)
def test_what_reaches_beyond_the_namespace_is_refused_unless_excluded(body: dict, tmp_path: Path) -> None:
    with pytest.raises(PlanError, match=f"{body['kind']}/x"):
        plan_with(tmp_path, body)
    assert f"{body['kind']}/x" not in created(plan_with(tmp_path, body, target=f'exclude = ["{body["kind"]}/x"]'))


def test_only_the_applications_own_names_are_rewritten(tmp_path: Path) -> None:
    texts = {
        "long": "http://web.shop.svc.cluster.local:80/",
        "short": "web.shop:80",
        "pod": "$(POD).web.shop.svc",
        "allowed": "mail.tools.svc:25",
        "file": "run web.py with web.timeout=5",
        "api": "https://kubernetes.default.svc",
    }
    secret = named("Secret", "login", stringData={"url": f"db://me:{PASSWORD}@web.shop.svc/"})
    plan = plan_with(
        tmp_path, in_namespace("shop", settings_of(**texts)), secret, target='external = ["mail.tools.svc"]'
    )
    objects = created(plan)
    assert objects["ConfigMap/settings"]["data"] == {key: one.replace(".shop", ".fresh") for key, one in texts.items()}
    assert base64.b64decode(objects["Secret/login"]["data"]["url"]).endswith(b"@web.fresh.svc/")
    assert not any("namespace" in one["metadata"] for one in objects.values())
    assert PASSWORD not in redact(f"no such password {PASSWORD}")
    with pytest.raises(PlanError, match="prod, shop"):
        plan_with(tmp_path, in_namespace("shop", settings_of()), in_namespace("prod", workload("db")))


class Namespaces:
    """A cluster that has only the namespaces prod and shop."""

    context = "private"

    def __init__(self, *, may_list: bool) -> None:
        self.may_list, self.asked = may_list, []

    def read(self, _: str) -> dict:
        if not self.may_list:
            raise ApiError("forbidden", 403, "")
        return {"items": [{"metadata": {"name": name}} for name in ("prod", "shop")]}

    def namespace(self, name: str) -> SimpleNamespace:
        def describe() -> None:
            self.asked.append(name)
            if name not in ("prod", "shop"):
                raise ApiError("not found", 404, "")

        return SimpleNamespace(describe=describe)


@pytest.mark.extended
@pytest.mark.parametrize("may_list", [True, False])
def test_a_word_that_ends_in_an_existing_namespace_is_refused(may_list: bool, tmp_path: Path) -> None:
    def check(body: dict, target: str = "") -> None:
        neighbours.check(cluster, plan_with(tmp_path, in_namespace("shop", body), target=target).target[0]._names)

    cluster = Namespaces(may_list=may_list)
    for text in ("db.prod", "host=db.prod port=1", "a.b,db-0.db.prod", "${DB:-db.prod}", "DB.Prod.", "$(DB).prod"):
        for body in (
            settings_of(x=text),
            workload("x", args=["-x", text]),
            named("Secret", "x", stringData={"x": text}),
        ):
            with pytest.raises(TargetError, match=body["kind"]):
                check(body)
    check(settings_of(own="web.shop", file="main.py", other="db.production", domain="db.prod.example.test"))
    check(settings_of(x="db.prod"), 'external = ["db.prod"]')
    check(named("Secret", "x", stringData={"x": "left.right"}), "" if may_list else 'external = ["Secret/x"]')
    assert "right" not in cluster.asked
    forget()


def test_words_and_numbers_in_a_secret_are_hidden_unless_short_or_names(tmp_path: Path) -> None:
    values = {"pin": "4815162342", "word": "sesame", "port": "5432", "user": "postgres"}
    plan_with(tmp_path, named("Secret", "x", stringData=values), workload("postgres"))
    shown = redact(" ".join(values.values()))
    forget()
    assert shown == "*** *** 5432 postgres"


def test_hosts_outside_the_cluster_cause_a_warning(tmp_path: Path) -> None:
    assert plan_with(tmp_path, settings_of(file="main.py")).target[0].warnings({}) == []
    (warning,) = plan_with(tmp_path, settings_of(DB_HOST="db.example.test")).target[0].warnings({})
    assert "db.example.test" in warning


def test_nothing_claims_an_address_or_a_host_of_the_real_stack(tmp_path: Path) -> None:
    ports = [{"port": 80, "nodePort": 30080}]
    exposed = service(
        "front", "web", type="LoadBalancer", ports=ports, clusterIP="10.0.0.9", loadBalancerIP="192.0.2.1"
    )
    exposed["metadata"]["annotations"] = {"external-dns.alpha.kubernetes.io/hostname": "shop.example.test"}
    spec = {"defaultBackend": BACKEND, "rules": [{"host": "shop.example.test"}, {}], "tls": [{"secretName": "real"}]}
    specs = {"used": spec, "unused": spec | {"rules": [{"host": "other.example.test"}]}}
    ingresses = [named("Ingress", name, "networking.k8s.io/v1", spec=specs[name]) for name in specs]
    host_port = workload("db", ports=[{"containerPort": 1, "hostPort": 5432}], pod={"priorityClassName": "high"})
    objects = created(plan_with(tmp_path, exposed, host_port, *ingresses, target='ingress = "used"', host=None))
    keys = {key for table in tables_in(list(objects.values())) for key in table}
    assert not keys & {
        "nodePort",
        "clusterIP",
        "loadBalancerIP",
        "hostPort",
        "priorityClassName",
        "defaultBackend",
    }
    assert objects["Service/front"]["spec"]["type"] == "ClusterIP"
    assert objects["Service/front"]["metadata"]["annotations"] == {}
    assert "Ingress/unused" not in objects
    hosts = [rule["host"] for rule in objects["Ingress/used"]["spec"]["rules"]]
    assert hosts == ["shop.example.test.fresh.test", "fresh.test"]
    assert objects["Ingress/used"]["spec"]["tls"][0]["hosts"] == hosts


@pytest.mark.further(keep=2)
@pytest.mark.parametrize("host", ["http://{web:81}", "http://{db:80}", "http://{wbe:80}", "http://{lost:80}"])
def test_a_reference_must_name_a_port_of_a_service_with_a_workload(host: str, tmp_path: Path) -> None:
    with pytest.raises(PlanError):
        plan_with(tmp_path, workload("db"), service("lost"), host=host)


def test_faults_and_options_that_cannot_hold_are_refused(tmp_path: Path) -> None:
    plan = plan_with(tmp_path)
    for text in ("term web restart 3s", "evict web for 3s", "term web signal=HUP", "power web", "cpu-limit web cpus=1"):
        with pytest.raises(FaultMistake):
            plan.services.aims.check(FaultTable.from_spec(parse_fault(f"{text} @1s")))
    tried = {one.spec.what for one in candidates_of(plan, set(), all_faults=False) if not one.excluded}
    assert "term web1" in tried
    assert not tried & {"term all of web", "evict web1"}


def test_agents_are_announced_only_for_the_pods_that_a_fault_selects(tmp_path: Path) -> None:
    plan = plan_with(tmp_path, workload("db", 1, command=["serve"]))
    pause = FaultUse("pause", "pause web1", ["web"], "", {}, "web1", False)
    (line,) = needs.describe(plan.target[0].definition, [pause])
    assert line.endswith(" pods of web1")


def test_a_syntax_error_does_not_quote_the_file(tmp_path: Path) -> None:
    write_plan(tmp_path, target='manifests = ["app.yaml"]')
    (tmp_path / "app.yaml").write_text("kind: Secret\nstringData:\n  word: [plainword: }\n")
    with pytest.raises(PlanError, match="line 3") as error:
        load_plan(str(tmp_path / "plan.toml"))
    assert "plainword" not in str(error.value)


@pytest.mark.further
def test_a_damaged_manifest_is_refused_or_isolated(tmp_path: Path) -> None:
    @seed(1)
    @settings(max_examples=30, deadline=None, database=None)
    @given(st.integers(), st.sampled_from([None, 1, "x", [], [1], [{}], {}, {"x": None}, True]))
    def check(place: int, value: object) -> None:
        ingress = named("Ingress", "in", "networking.k8s.io/v1", spec={"defaultBackend": BACKEND, "rules": [{}]})
        objects = json.loads(json.dumps([workload("db", command=["db"]), service("db"), ingress, settings_of(a="b")]))
        table, key = random.Random(place).choice([(table, key) for table in tables_in(objects) for key in table])
        table[key] = value
        try:
            plan = plan_with(tmp_path, *objects, target='ingress = "in"', host="http://{db:80}")
        except PlanError:
            return
        assert created(plan)
        plan.target[0].warnings({})

    check()


def test_a_quota_grows_by_the_relays_share_in_any_unit() -> None:
    size = {"requests": {"cpu": "250m"}, "limits": {"memory": "2Ki"}}
    quota = {"cpu": "1", "limits.memory": "1M", "pods": 3, "secrets": "1"}
    assert enlarged(quota, size) == {"cpu": "1250m", "limits.memory": "1002048000m", "pods": "4000m", "secrets": "1"}


def variables(**values: str | dict) -> list[dict]:
    return [{"name": name, "value" if isinstance(one, str) else "valueFrom": one} for name, one in values.items()]


URL = "http://web.$(NS).svc.cluster.local"
SOURCES = [settings_of(NS="prod", HOST="web.shop.svc"), named("Secret", "login", stringData={"NS": "hidden"})]


@pytest.mark.further(keep=3)
@pytest.mark.parametrize("home", ["", "shop"])
@pytest.mark.parametrize(
    ("container", "is_refused"),
    [
        ({"env": variables(NS="shop", DB=URL)}, True),
        ({"env": variables(A="sh", NS="$(A)op"), "args": [URL]}, True),
        ({"env": variables(NS={"configMapKeyRef": {"name": "settings", "key": "NS"}}, DB=URL)}, True),
        ({"env": variables(NS={"secretKeyRef": {"name": "login", "key": "NS"}}, DB=URL)}, True),
        ({"env": variables(NS={"fieldRef": {"fieldPath": "metadata.labels['app']"}}, DB=URL)}, True),
        ({"envFrom": [{"configMapRef": {"name": "settings"}}], "command": [URL]}, True),
        ({"envFrom": [{"secretRef": {"name": "login"}, "prefix": "X"}], "args": ["web.$(XNS):80"]}, True),
        ({"env": variables(NS={"fieldRef": {"fieldPath": "metadata.namespace"}}, DB=URL)}, False),
        ({"env": variables(DB=URL, NS="shop")}, False),
        ({"env": variables(NS="shop", DB="web.$$(NS).svc")}, False),
        ({"envFrom": [{"configMapRef": {"name": "settings"}}], "args": ["http://$(HOST)/"]}, False),
    ],
)
def test_variables_are_expanded_before_the_search(home: str, container: dict, is_refused: bool, tmp_path: Path) -> None:
    objects = [in_namespace(home, workload("x", **container)), *SOURCES]
    if is_refused:
        with pytest.raises(PlanError, match="Deployment/x") as error:
            plan_with(tmp_path, *objects)
        assert "hidden" not in str(error.value)
    else:
        neighbours.check(Namespaces(may_list=True), plan_with(tmp_path, *objects).target[0]._names)
    forget()


def test_an_expanded_word_is_looked_up_and_its_size_is_limited(tmp_path: Path) -> None:
    plan = plan_with(tmp_path, workload("x", env=variables(NS="prod", DB="db.$(NS)")))
    with pytest.raises(TargetError, match=r"db\.prod"):
        neighbours.check(Namespaces(may_list=True), plan.target[0]._names)
    with pytest.raises(PlanError, match="expands"):
        plan_with(tmp_path, workload("x", env=variables(A="-" * 99) + variables(A="$(A)" * 99) * 9))


def test_a_replica_set_is_created_and_checked_like_other_pods(tmp_path: Path) -> None:
    assert "ReplicaSet/x" in created(plan_with(tmp_path, workload("x", kind="ReplicaSet")))
    with pytest.raises(PlanError, match="hostNetwork"):
        plan_with(tmp_path, workload("x", kind="ReplicaSet", pod={"hostNetwork": True}))
