"""Workers as a Job. The user has only the shipped Role, and the workers' namespace enforces `restricted`."""

import hashlib
import json
import os
import random
import signal
import sys
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from dataclasses import dataclass
from pathlib import Path

import pytest

from tests.support.console import assert_exit
from tests.support.processes import wait_until
from tests.support.programs import Command, swarmproof
from tests.support.real_runs import RealRun
from tests.systems.kubernetes import images
from tests.systems.kubernetes.cases.order_service import PLAIN, SERVER, manifests
from tests.systems.kubernetes.cluster import (
    CONTEXT,
    NODE,
    SLOWLY,
    apply,
    kubectl,
    new_namespace,
    objects,
    restricted_kubeconfig,
)

pytestmark = pytest.mark.kubernetes

ROLE = images.REPOSITORY / "deploy/kubernetes/fleet-role.yaml"
TOKEN = "tok-8f3a9c1d7e5b2a64"
LOCUSTFILE = """
import hashlib, os
from pathlib import Path
from locust import HttpUser, task
from swarmproof import Feed, Ledger, invariant
from shop import paths

BLOB = hashlib.sha256((Path(__file__).parent / "data" / "blob.bin").read_bytes()).hexdigest()
# Neither the shell's secrets nor the cluster's login may reach a pod, not even as values to redact.
if "SWARMPROOF_WORKER_POD" in os.environ:
    assert not any(start in Path("/proc/self/environ").read_text() for start in ("shell-5d1c", "eyJhbGci"))
orders = Ledger("orders", read=lambda client: client.get("/orders").json())

@invariant("it answers")
def answers(client):
    assert client.get("/health").json() == {}

class Customer(HttpUser):
    accounts = Feed("accounts.csv")

    @task
    def buy(self):
        import lazy
        order = {"account": self.accounts.next()["name"], "blob": BLOB, "note": lazy.note()}
        order["token"] = os.environ["API_TOKEN"][::-1] + os.environ["REGION"]
        with orders.write() as ref:
            self.client.post(paths.ORDERS, json=order | {"ref": ref})
"""


@dataclass
class Shop:
    namespace: str
    host: str

    def log(self, path: str) -> list[dict]:
        lines = kubectl("logs", "deployment/web", namespace=self.namespace).splitlines()
        entries = (json.loads(line) for line in lines if line.startswith("{"))  # a reset connection leaves a traceback
        return [entry for entry in entries if entry["path"].startswith(path)]


@dataclass
class Fleet:
    namespace: str
    table: dict

    def plan(self, folder: Path, script: str, host: str, load: str = "", **table) -> Path:
        folder.mkdir(exist_ok=True)
        (folder / "locustfile.py").write_text(script)
        keys = "".join(f"{key} = {json.dumps(value)}\n" for key, value in (self.table | table).items())
        text = f'[load]\nlocustfile = "locustfile.py"\nhost = "{host}"\nusers = 4\n{load}\n[load.kubernetes]\n{keys}'
        (folder / "plan.toml").write_text(text)
        return folder

    def pods(self) -> list[dict]:
        return objects("pods", self.namespace)

    def await_empty(self) -> None:
        wait_until(lambda: not objects("jobs,pods", self.namespace), "the removal of the Job", **SLOWLY)


@pytest.fixture(scope="module")
def shop(python_image) -> Iterator[Shop]:
    with new_namespace() as name:
        apply(manifests(python_image), name)
        kubectl("rollout", "status", "deployment/web", "--timeout=120s", namespace=name)
        yield Shop(name, f"http://web.{name}.svc")


@pytest.fixture
def fleet(image, tmp_path) -> Iterator[Fleet]:
    with new_namespace(**{"pod-security.kubernetes.io/enforce": "restricted"}) as name:
        kubeconfig = restricted_kubeconfig(tmp_path / "kubeconfig", name, ROLE)
        table = {"context": CONTEXT, "namespace": name, "image": image, "kubeconfig": str(kubeconfig)}
        # A larger request would let busy workers starve the pods of other tests, which request nothing.
        yield Fleet(name, table | {"cpu": "2m", "memory": "256Mi"})


def stored(folder: Path, name: str) -> dict:
    return json.loads((folder / "runs/latest" / name).read_text())


def checks(folder: Path) -> dict[str, dict]:
    return {check["name"]: check for check in stored(folder, "verdict.json")["checks"]}


def write_project(fleet: Fleet, folder: Path, host: str, path: str) -> str:
    """Returns the digest of a data file that no ConfigMap could hold."""
    load = f'rate = "20/s"\nrun_time = "4s"\nenv = {{ API_TOKEN = "{TOKEN}" }}'
    fleet.plan(folder, LOCUSTFILE, host, load, variables=["REGION"])
    blob = random.Random(1).randbytes(3 << 20)
    files = {
        "shop/__init__.py": b"",
        "shop/paths.py": f"ORDERS = {path!r}".encode(),
        "lazy.py": b"def note():\n    return open('note.txt').read()",
        "note.txt": b"fragile",
        "data/blob.bin": blob,
        "accounts.csv": "\n".join(["name", *(f"account{number}" for number in range(150_000))]).encode(),
    }
    for name, content in files.items():
        (folder / name).parent.mkdir(exist_ok=True)
        (folder / name).write_bytes(content)
    return hashlib.sha256(blob).hexdigest()


def test_two_pods_run_a_project_and_the_counts_equal_the_servers_log(fleet, shop, tmp_path, monkeypatch):
    monkeypatch.setenv("REGION", "north")
    monkeypatch.setenv("CLOUD_SECRET_KEY", "shell-5d1c7a9e3b8f")
    digest = write_project(fleet, tmp_path, shop.host, "/sound/orders")
    with RealRun(tmp_path) as run:
        run.start("plan.toml", workers=2, rate=None, until_stopped=True)
        wait_until(lambda: len(shop.log("/sound")) >= 80, "the orders", **SLOWLY)
        pods, in_cluster = fleet.pods(), objects("jobs,pods,configmaps,secrets,leases,events", fleet.namespace)
        done = run.stop()
    assert_exit(done, 0)

    posts, load = shop.log("/sound"), stored(tmp_path, "run.json")["load"]
    assert abs(load["issued"] + load["unissued"] - load["due"]) <= load["due_tolerance"]
    assert load["issued"] - 4 <= len(posts) <= load["issued"], "each of the users may be stopped within a task"
    ledger = next(one["evidence"] for one in checks(tmp_path).values() if "acknowledged_writes" in one["evidence"])
    assert 0 <= len(posts) - ledger["acknowledged_writes"] <= load["unanswered"]["count"]
    assert {post["from"] for post in posts} == {pod["status"]["podIP"] for pod in pods}
    assert len({post["account"] for post in posts}) == len(posts)
    assert {(post["blob"], post["note"], post["token"]) for post in posts} == {
        (digest, "fragile", f"{TOKEN[::-1]}north")
    }
    assert TOKEN not in json.dumps(in_cluster) + done.stdout + done.stderr
    assert [[volume["name"] for volume in pod["spec"]["volumes"]] for pod in pods] == [["scratch"]] * 2
    assert all((tmp_path / f"runs/latest/nodes/locust-worker-{number}/log").stat().st_size for number in (1, 2))
    fleet.await_empty()
    assert not objects("leases", fleet.namespace)


def test_the_written_role_suffices_and_the_pods_get_their_settings(fleet, shop, tmp_path):
    assert swarmproof("new", "workers", directory=tmp_path).returncode == 0
    config = restricted_kubeconfig(tmp_path / "written", fleet.namespace, tmp_path / "workers/roles/fleet-role.yaml")
    apply(manifests("")["items"][1], fleet.namespace)  # a Service that selects the label
    taints = ["pool=load:NoSchedule", "spot"]
    fleet.plan(tmp_path, PLAIN, shop.host, "", kubeconfig=str(config), tolerations=taints, pull_with="x")
    flags = ("--workers=1", "--kubernetes=labels=app=web", "--kubernetes=annotations=example.test/note=a=b")
    before = len(shop.log("/page"))
    with RealRun(tmp_path) as run:
        run.start("plan.toml", *flags, rate=None, until_stopped=True)
        wait_until(lambda: len(shop.log("/page")) >= before + 60, "the load", **SLOWLY)
        seen = objects("pods,endpointslices", fleet.namespace)
        done = run.stop()
    assert_exit(done, 0)
    pod, *slices = seen
    assert (pod["metadata"]["labels"]["app"], pod["metadata"]["annotations"]["example.test/note"]) == ("web", "a=b")
    assert pod["spec"]["imagePullSecrets"] == [{"name": "x"}]
    assert pod["spec"]["tolerations"][:2] == [
        {"key": "pool", "operator": "Equal", "value": "load", "effect": "NoSchedule"},
        {"key": "spot", "operator": "Exists"},
    ]
    assert [endpoint["conditions"]["ready"] for one in slices for endpoint in one["endpoints"] or ()] == [False]


def test_lost_writes_are_found_and_repeat_uses_the_fleet(fleet, shop, tmp_path, monkeypatch):
    monkeypatch.setenv("REGION", "north")
    write_project(fleet, tmp_path, shop.host, "/lossy/orders")
    arguments = ("--workers", "1", "--repeat", "1", "--kubernetes", "cpu=3m")
    done = swarmproof("run", "plan.toml", *arguments, directory=tmp_path, timeout_s=200)
    assert done.returncode == 1, done.stdout + done.stderr
    (verdict,) = (json.loads(file.read_text()) for file in tmp_path.glob("runs/2*/001-*/verdict.json"))
    (lost,) = {one["evidence"]["lost_writes"] for one in verdict["checks"] if "lost_writes" in one["evidence"]}
    assert len(shop.log("/lossy")) // 5 - lost in (0, 1)  # the last reply may have come too late


def test_files_that_are_not_sent_or_not_fetched_make_the_run_unknown(fleet, shop, tmp_path):
    script = f"""import os, swarmproof{PLAIN}
        if not os.path.exists("FLAG".lower()):
            open("seen.txt", "a").close()

swarmproof.invariant("unseen")(lambda: not os.path.exists("seen.txt"))
"""
    fleet.plan(tmp_path, script, shop.host, 'run_time = "3s"')
    (tmp_path / "flag").touch()
    done = swarmproof("run", "plan.toml", "--workers", "1", directory=tmp_path, timeout_s=200)
    assert done.returncode == 2, done.stdout + done.stderr
    info = stored(tmp_path, "run.json")
    assert (info["load"]["unsent_files"], info["load"]["unfetched_files"]) == (["flag"], ["seen.txt"])
    assert [one["outcome"] for one in info["invariants"]] == ["blind"]


def test_a_deleted_or_evicted_pod_leaves_in_order_and_a_killed_one_is_lost(fleet, shop, tmp_path):
    hungry = f"import os\n{PLAIN}        if os.path.exists('/tmp/eat'):\n            self.meal = b'x' * (1 << 30)\n"
    fleet.plan(tmp_path, hungry, shop.host)
    before = len(shop.log("/page"))
    with ThreadPoolExecutor() as pool:
        arguments = ("run", "plan.toml", "--workers", "4", "-t", "30s")
        running = pool.submit(swarmproof, *arguments, directory=tmp_path, timeout_s=200)
        wait_until(lambda: running.done() or len(shop.log("/page")) > before, "the load", **SLOWLY)
        deleted, evicted, starved, _ = names = [pod["metadata"]["name"] for pod in fleet.pods()]
        kubectl("exec", starved, "--", "touch", "/tmp/eat", namespace=fleet.namespace)
        kubectl("delete", "pod", deleted, "--wait=false", namespace=fleet.namespace)
        eviction = json.dumps({"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": evicted}})
        path = f"/api/v1/namespaces/{fleet.namespace}/pods/{evicted}/eviction"
        kubectl("create", f"--raw={path}", "--filename=-", input=eviction)
    done = running.result()
    assert done.returncode == 3, done.stdout + done.stderr
    info = stored(tmp_path, "run.json")
    assert (len(info["load"]["unsalvaged_workers"]), len(info["load"]["left_workers"])) == (1, 2)
    (problem,) = info["harness_problems"]
    assert f"{starved} ran out of memory" in problem
    created = [one for one in objects("events", fleet.namespace) if one["reason"] == "SuccessfulCreate"]
    assert len(created) == len(names)


@pytest.mark.parametrize("number", [signal.SIGKILL, signal.SIGSTOP], ids=["killed", "frozen"])
def test_without_its_supervisor_the_load_stops_and_the_job_removes_itself(fleet, shop, tmp_path, number):
    fleet.plan(tmp_path, PLAIN.replace("/page", f"/{number.name}"), shop.host)
    with closing(Command("run", "plan.toml", "--workers", "1", "-t", "5m", directory=tmp_path)) as command:
        wait_until(lambda: shop.log(f"/{number.name}"), "the load", **SLOWLY)
        os.kill(command.pid, number)
        began, before = time.monotonic(), len(shop.log(f"/{number.name}"))
        fleet.await_empty()
        command.kill()
    assert len(shop.log(f"/{number.name}")) - before <= 20 * 11, "more than 10 s of load"
    assert time.monotonic() - began < 60


def test_a_throttled_worker_is_not_taken_for_a_slow_server(fleet, shop, tmp_path):
    busy = PLAIN.replace("constant(0.2)", "constant(0.01)") + "        sum(range(100_000))\n"
    fleet.plan(tmp_path, busy, shop.host, cpu="50m", cpu_limit="250m")
    done = swarmproof("run", "plan.toml", "--workers", "1", "-t", "4s", directory=tmp_path, timeout_s=200)
    assert done.returncode == 2, done.stdout + done.stderr
    generator = checks(tmp_path)["generator"]
    assert generator["verdict"] == "unknown"
    assert generator["evidence"]["generator_throttled_share"] > 0.03


def test_a_fleet_that_cannot_start_is_refused_with_the_reason(fleet, shop, image, python_image, tmp_path):
    other = tmp_path / "other.py"
    other.write_text("")
    layers = [images.python_layer(), images.packages_layer("*")]
    stale = images.copy_layer({f"{images.PYTHONPATH.partition('=')[2]}/swarmproof/__init__.py": other})
    with new_namespace() as full:
        kubectl("create", "quota", "none", "--hard=pods=0,limits.cpu=1", namespace=full)
        cases = {
            "ErrImage|ImagePullBackOff": (PLAIN, {"image": "localhost:1/absent:1"}),
            "Insufficient cpu": (PLAIN, {"cpu": 500, "start_within": "20s"}),
            "exceeded quota": (PLAIN, {"namespace": full, "kubeconfig": "/run/k/config", "cpu_limit": 1}),
            "set `cpu_limit`": (PLAIN, {"namespace": full, "kubeconfig": "/run/k/config"}),
            "may not create jobs": (PLAIN, {"namespace": full}),
            "has no swarmproof": (PLAIN, {"image": python_image}),
            "another build": (
                PLAIN,
                {"image": images.make_image("local/stale:1", [*layers, stale], [images.PYTHONPATH])},
            ),
            "'mypy_extensions', which the image": (f"import mypy_extensions\n{PLAIN}", {}),
        }

        def run(number: int):
            script, table = list(cases.values())[number]
            folder = fleet.plan(tmp_path / str(number), script, shop.host, **table)
            return swarmproof("run", "plan.toml", "--workers", "1", "-t", "3s", directory=folder, timeout_s=200)

        with ThreadPoolExecutor(len(cases)) as pool:
            for expected, done in zip(cases, pool.map(run, range(len(cases))), strict=True):
                assert done.returncode == 3, done.stdout + done.stderr
                assert any(words in " ".join(done.stderr.split()) for words in expected.split("|")), done.stderr
        assert not objects("jobs", full)
    fleet.await_empty()


def test_the_workers_load_a_targets_service_by_its_name_and_no_fault_hits_them(
    image, python_image, namespace, tmp_path
):
    login = ("--docker-server=localhost:1", "--docker-username=me", f"--docker-password={TOKEN}")
    kubectl("create", "secret", "docker-registry", namespace, *login, namespace=namespace)
    (tmp_path / "locustfile.py").write_text(PLAIN)
    (tmp_path / "web.json").write_text(json.dumps(manifests(python_image)))
    (tmp_path / "plan.toml").write_text(
        f'[[target]]\nkind = "kubernetes"\ncontext = "{CONTEXT}"\nmanifests = ["web.json"]\n'
        f'pull_with = ["{namespace}/{namespace}"]\n'
        '[load]\nlocustfile = "locustfile.py"\nhost = "http://{web:80}"\nusers = 2\n'
    )
    options = (
        "--workers=1",
        f"--kubernetes=image={image}",
        "--kubernetes=cpu=2m",
        "--fault=term web after 20 operations",
    )

    def has_pull_secret() -> bool:
        pods = objects("pods", "", "--all-namespaces", "--selector=swarmproof/role=worker")
        return any(pod["spec"].get("imagePullSecrets") == [{"name": namespace}] for pod in pods)

    with RealRun(tmp_path) as run:
        run.start("plan.toml", *options, rate=None)
        wait_until(has_pull_secret, "a worker with the target's pull Secret", **SLOWLY)
        done = run.finish()
    assert_exit(done, 0)
    load = stored(tmp_path, "run.json")["load"]
    assert load["host"].startswith("http://web.swarmproof-")
    # The replacement may be ready before the old pod exits, so no request has to fail.
    faults = next(check for check in stored(tmp_path, "verdict.json")["checks"] if check["name"] == "faults")
    assert (faults["evidence"]["took_effect"], faults["examined"]["nodes"]) == (1, ["web"])
    assert not load["lost_workers"]


@pytest.mark.parametrize("is_loaded", [True, False])
@pytest.mark.usefixtures("on_node")
def test_the_traffic_watch_sees_whether_pods_load_a_local_target(fleet, shop, tmp_path, is_loaded):
    fleet.plan(tmp_path, PLAIN, f"http://{NODE}:{{app.port}}" if is_loaded else shop.host)
    with (tmp_path / "plan.toml").open("a") as plan:
        plan.write(f'[[target]]\nkind = "command"\nname = "app"\ncommand = "{sys.executable} {SERVER}"\n')
        plan.write('env = { PORT = "{port}" }\n')
    done = swarmproof("run", "plan.toml", "--workers", "1", "-t", "4s", directory=tmp_path, timeout_s=200)
    assert done.returncode == (0 if is_loaded else 2), done.stdout + done.stderr
    assert checks(tmp_path)["targets"]["evidence"]["reached"] == (["app"] if is_loaded else [])
