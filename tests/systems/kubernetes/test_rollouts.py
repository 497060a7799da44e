"""Rollouts of workloads under load, compared with what the pods answered and with kubectl's view."""

import json
from concurrent.futures import ThreadPoolExecutor

import pytest

from swarmproof.core.exit_codes import EXIT_HARNESS, EXIT_INVALID, EXIT_UNKNOWN, EXIT_VALID
from swarmproof.records.run.faults import read_faults
from swarmproof.records.run.service_kinds import BROKEN_VERSION
from swarmproof.records.run_directory import RunDirectory
from swarmproof.systems.kubernetes.deploys import templates
from swarmproof.systems.kubernetes.leftovers import Cleaner
from swarmproof.targets.kubernetes_api import Cluster
from swarmproof.targets.runtime.errors import TargetError
from tests.faults.kinds.deploy_runs import APP, UNTIL_HEALED, Run, assert_versions_match, parse_served
from tests.support.processes import ROOT, wait_until
from tests.support.programs import swarmproof
from tests.support.real_runs import RealRun
from tests.systems.kubernetes.cluster import CONTEXT, SLOWLY, apply, kubectl, objects, restricted_kubeconfig
from tests.systems.kubernetes.target_manifests import listed, named, service, workload

pytestmark = [pytest.mark.kubernetes, pytest.mark.usefixtures("python_image")]

ROLES = ROOT / "deploy" / "kubernetes"
SECRET = "zQ8-vault-Xk29fLw"
LOCUSTFILE = """\
import time
from locust import HttpUser, constant, task

class Buyer(HttpUser):
    wait_time = constant(0.1)

    @task
    def buy(self):
        # A request for a pod that has just gone must fail soon enough for the recovery to show. The relay accepts
        # every connection, so a timeout for connecting would not end it.
        response = self.client.post("/orders", headers={"Connection": "close"}, timeout=1)
        if response.status_code:
            with open("served", "a") as log:
                print(time.monotonic_ns(), "pod", response.headers["Version"], response.status_code, file=log)
"""


def install(namespace, kind="Deployment", replicas=2, **spec):
    web = workload(
        "web",
        replicas,
        kind,
        pod={"volumes": [{"name": "code", "configMap": {"name": "code"}}, {"name": "data", "emptyDir": {}}]},
        imagePullPolicy="Never",
        command=["python3", "-S", "/code/app.py", "serve", "8000", "/data"],
        env=[{"name": "BIND", "value": "0.0.0.0"}, {"name": "DB_PASSWORD", "value": SECRET}],
        volumeMounts=[{"name": "code", "mountPath": "/code"}, {"name": "data", "mountPath": "/data"}],
    )
    web["spec"] |= spec
    apply(listed(named("ConfigMap", "code", data={"app.py": APP.read_text()}), web, service("web")), namespace)
    kubectl(
        "wait",
        f"--for=jsonpath={{.status.readyReplicas}}={replicas}",
        f"{kind}/web",
        "--timeout=90s",
        namespace=namespace,
    )
    return spec_of(namespace, kind)


def spec_of(namespace, kind="Deployment"):
    return objects(kind, namespace)[0]["spec"]


def plan(namespace, fault, run_time, target="web"):
    return f"""
[[target]]
kind = "kubernetes"
context = "{CONTEXT}"
namespace = "{namespace}"
[load]
locustfile = "buyer.py"
host = "http://{{web:80}}"
users = 2
run_time = "{run_time}"
[[fault]]
kind = "rollout"
target = "{target}"
at = "2s"
{fault}
"""


@pytest.fixture
def folder(tmp_path):
    (tmp_path / "buyer.py").write_text(LOCUSTFILE + UNTIL_HEALED)
    return tmp_path


def traces(namespace):
    """The objects that still have something of a run."""
    found = objects("deployments,statefulsets,replicasets,controllerrevisions,jobs,leases", namespace)
    return [one["metadata"]["name"] for one in found if "swarmproof/" in json.dumps(one)]


def test_a_new_version_is_migrated_rolled_out_and_restored(namespace, folder):
    before = install(namespace, revisionHistoryLimit=0, minReadySeconds=2)
    fault = """env = { VERSION = "3", PEER = "{web:80}" }
migrate = ["sh", "-c", "echo $VERSION $PEER $DB_PASSWORD"]"""
    config = restricted_kubeconfig(
        folder / "config", namespace, *(ROLES / f"{name}-role.yaml" for name in ("target", "rollout", "relay"))
    )
    run = Run(folder, plan(namespace, fault, "150s").replace("[load]", f'kubeconfig = "{config}"\n[load]'))
    assert run.code == EXIT_VALID, run.output
    (record,) = run.faults
    served = parse_served((folder / "served").read_text())
    assert_versions_match(record.deploy, served)
    assert record.deploy.side_by_side(served[-1].at_ns)
    assert sorted(one.is_new for one in record.deploy.instances) == [False, False, True, True]
    log = run.directory.file("nodes/fault-1-migrate/log").read_text()
    assert log.split() == ["3", f"web.{namespace}.svc:80", "***"]
    assert (spec_of(namespace), traces(namespace)) == (before, []), run.output
    assert not run.files_with(SECRET)


def test_failed_deploys_to_a_stateful_set_are_rolled_back(namespace, folder):
    before = install(namespace, "StatefulSet", serviceName="web")
    again = '\n[[fault]]\nkind = "rollout"\ntarget = "web"\nat = "3s"\n'
    faults = ['migrate = "python3 -S /code/app.py migrate /data fail"', 'image = "local/absent:9"']
    faults.append('image = "docker.io/local/python:1"')
    run = Run(folder, plan(namespace, again.join(faults), "150s"))
    assert run.code == EXIT_UNKNOWN, run.output
    migration, image, same = run.faults
    assert "changed nothing" in same.error
    assert "relation orders is locked" in migration.error
    assert all(words in image.error for words in ("rolled back", "local/absent:9", "Warning"))
    assert {one.version for one in parse_served((folder / "served").read_text())} == {"1"}
    assert (spec_of(namespace, "StatefulSet"), traces(namespace)) == (before, []), run.output


def test_a_pod_that_exits_after_it_was_ready_is_rolled_back_at_once(namespace, folder):
    install(namespace, replicas=1)
    run = Run(folder, plan(namespace, 'env = { VERSION = "crashing" }\nrollback_after = "100s"', "90s"))
    assert run.code == EXIT_UNKNOWN, run.output
    (record,) = run.faults
    assert all(words in record.error for words in ("was rolled back", "code 3")), run.output
    assert run.check("services")["verdict"] == "unknown", run.output
    assert parse_served((folder / "served").read_text())[-1].version == "1"


@pytest.mark.parametrize(("version", "status", "code"), [("no-orders", 500, EXIT_INVALID), ("3", 201, EXIT_VALID)])
def test_a_rollback_does_not_hide_a_version_that_only_fails(namespace, folder, version, status, code):
    install(namespace, replicas=1)
    run = Run(folder, plan(namespace, f'env = {{ VERSION = "{version}" }}\nrollback_after = "8s"', "150s"))
    served = parse_served((folder / "served").read_text())
    assert {(one.version, one.status) for one in served} == {("1", 201), (version, status)}
    assert (run.code, run.main_finding == BROKEN_VERSION) == (code, code == EXIT_INVALID), run.output


COLLEAGUES_LABEL = ["--patch", json.dumps({"spec": {"template": {"metadata": {"labels": {"team": "pay"}}}}})]


def test_a_change_by_somebody_else_is_not_explained_by_the_rollout_and_is_kept(namespace, folder):
    install(namespace, replicas=1)
    directory = RunDirectory(folder / "runs" / "latest")
    with ThreadPoolExecutor() as pool:
        running = pool.submit(Run, folder, plan(namespace, 'env = { VERSION = "3" }', "90s"))
        wait_until(lambda: any(one.healed_ns for one in read_faults(directory)), "the rollout", **SLOWLY)
        kubectl("patch", "deployment/web", *COLLEAGUES_LABEL, namespace=namespace)
        theirs = spec_of(namespace)
    run = running.result()
    assert (run.code, run.check("services")["verdict"]) == (EXIT_HARNESS, "unknown"), run.output
    assert spec_of(namespace) == theirs | {"revisionHistoryLimit": 10}
    assert len(objects("replicasets", namespace)) == 2, "the original and theirs"


@pytest.mark.parametrize("kind", ["Deployment", "StatefulSet"])
def test_the_history_limit_is_restored_whatever_others_do(namespace, kind):
    web = workload("web", 0, kind, command=["sh", "-c", "a && b <é >c"])
    apply(web | {"spec": web["spec"] | {"revisionHistoryLimit": 7}}, namespace)
    cluster, resource, before = Cluster(CONTEXT, None), f"{kind.lower()}s", spec_of(namespace, kind)
    api = cluster.namespace(namespace)

    def current():
        def is_seen():
            body = api.get(resource, "web")
            return body["status"].get("observedGeneration") == body["metadata"]["generation"]

        wait_until(is_seen, "the controller", **SLOWLY)
        return api.get(resource, "web")

    def deploy(run):
        body = current()
        new = templates.with_original(api, resource, body, templates.annotated(body["spec"]["template"], "v", run), run)
        templates.replace_template(api, resource, body, new, run=run)
        assert current()["spec"]["revisionHistoryLimit"] == 10_007

    deploy("a")
    kubectl("rollout", "undo", f"{resource}/web", namespace=namespace)
    Cleaner(cluster, print, only="", force=True, dry_run=False).clean(namespace)
    assert (spec_of(namespace, kind), traces(namespace)) == (before, [])

    deploy("b")
    kubectl("patch", f"{resource}/web", *COLLEAGUES_LABEL, namespace=namespace)
    theirs = spec_of(namespace, kind) | {"revisionHistoryLimit": 7}
    with pytest.raises(TargetError, match="somebody else"):
        templates.undo_run(api, "b", [(resource, "web")])
    assert spec_of(namespace, kind) == theirs

    deploy("c")
    templates.undo_run(api, "c", [(resource, "web")])
    assert spec_of(namespace, kind) == theirs
    assert "swarmproof/" not in json.dumps(current()["metadata"].get("labels"))


@pytest.mark.parametrize("who", ["guard", "clean"])
def test_the_template_is_restored_after_a_sigkill(namespace, folder, who):
    before = install(namespace, replicas=1)
    (folder / "plan.toml").write_text(plan(namespace, 'env = { VERSION = "broken", DB_PASSWORD = "" }', "200s"))
    config = folder / "config"
    config.write_text(kubectl("config", "view", "--raw"))
    (folder / "plan.toml").write_text(
        (folder / "plan.toml").read_text().replace("[load]", 'kubeconfig = "config"\n[load]')
    )
    directory = RunDirectory(folder / "runs" / "latest")
    with RealRun(folder) as run:
        run.start("plan.toml", rate=None)
        run.wait_for(lambda: any(one.took_effect for one in read_faults(directory)), "the rollout")
        assert SECRET not in json.dumps(spec_of(namespace)), "the record has no copy of the original"
        if who == "clean":
            config.unlink()  # so the guard cannot reach the cluster
        run.main.kill()
        if who == "guard":
            wait_until(lambda: not traces(namespace), "the guard's cleanup", **SLOWLY)
    if who == "clean":
        assert spec_of(namespace) != before
        done = swarmproof("clean", f"--context={CONTEXT}", f"--namespace={namespace}", directory=folder)
        assert done.returncode == 0, done.stdout + done.stderr
    wait_until(lambda: not traces(namespace), "the end of the cleanup", **SLOWLY)
    assert spec_of(namespace) == before


def test_what_cannot_be_rolled_out_is_refused_unchanged(namespace, folder):
    install(namespace)

    def refusal(fault, target="web"):
        run = Run(folder, plan(namespace, fault, "9s", target))
        assert run.code == EXIT_HARNESS, run.output
        return run.output

    assert "change nothing" in refusal('image = "local/python:1"')
    assert "all pods" in refusal("", "web1")
    assert "one of app" in refusal('image = "x"\ncontainer = "other"')
    kubectl("rollout", "pause", "deployment/web", namespace=namespace)
    assert "paused" in refusal("")
    assert not traces(namespace)
