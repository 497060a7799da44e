"""`swarmproof clean` in a namespace that it shares with live runs and with the user's own objects."""

import shlex
import time

import pytest

from swarmproof.systems.kubernetes.deploys import templates
from swarmproof.systems.kubernetes.leftovers import Cleaner
from swarmproof.targets.kubernetes_api import Cluster, labels, registration
from swarmproof.targets.runtime.errors import TargetError
from swarmproof.targets.stores.run_notes import RunNote
from tests.support.programs import swarmproof
from tests.systems.kubernetes.cluster import CONTEXT, apply, kubectl, objects
from tests.systems.kubernetes.target_manifests import workload

pytestmark = pytest.mark.kubernetes


def job(name, **marks):
    pod = {"restartPolicy": "Never", "containers": [{"name": "idle", "image": "local/busybox:1"}]}
    spec = {"suspend": True, "template": {"spec": pod}}
    return {"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": name, "labels": marks}, "spec": spec}


def test_only_what_a_dead_run_has_left_is_removed(namespace, tmp_path, monkeypatch):
    # Both runs are on another machine, whose clock is an hour behind.
    monkeypatch.setattr(RunNote, "now", lambda process: RunNote("elsewhere", process, time.time() - 3600))
    live, dead = (registration.Registration(Cluster(CONTEXT).namespace(namespace), run) for run in ("11", "dd"))
    dead.end(is_clean=False)
    apply(job("users"), namespace)
    for name, run in {"live": "11", "dead": "dd", "unregistered": "00"}.items():
        apply(job(name, **{labels.RUN: run, labels.ROLE: "worker"}), namespace)

    def clean(*options, code=0):
        done = swarmproof("clean", f"--namespace={namespace}", *options, directory=tmp_path, timeout_s=120)
        print(done.stdout + done.stderr)
        assert done.returncode == code
        return {one["metadata"]["name"] for one in objects("jobs", namespace)}

    try:
        assert len(clean(code=3)) == len(clean(f"--context={CONTEXT}", "--force", code=3)) == 4
        assert clean(f"--context={CONTEXT}") == {"users", "live", "unregistered"}
        assert [one["metadata"]["labels"][labels.RUN] for one in objects("leases", namespace)] == ["11"]
        assert clean(f"--context={CONTEXT}", "--run=00", "--force") == {"users", "live"}
    finally:
        live.end()


def test_a_template_that_keeps_a_runs_settings_is_an_error_until_the_advice_is_followed(namespace):
    cluster = Cluster(CONTEXT)
    api = cluster.namespace(namespace)

    def change(*arguments):
        kubectl(*arguments, namespace=namespace)
        kubectl("rollout", "status", "deployment/web", "--timeout=60s", namespace=namespace)

    def clean():
        lines = []
        Cleaner(cluster, lines.append, only="", force=True, dry_run=False).clean(namespace)
        return lines

    apply(workload("web", 0), namespace)
    change("get", "deployment/web")
    body = api.get("deployments", "web")
    new = templates.with_original(api, "deployments", body, body["spec"]["template"], "a")
    templates.replace_template(api, "deployments", body, new)
    change("set", "env", "deployment/web", "VERSION=2")
    with pytest.raises(TargetError, match="kubectl"):
        clean()
    change("set", "env", "deployment/web", "VERSION-")
    (line,) = clean()
    change(*shlex.split(line.partition(f"--namespace {namespace} ")[2]))
    assert templates.ORIGINAL not in templates.annotations_of(api.get("deployments", "web")["spec"]["template"])
