"""`swarmproof clean` in a namespace that it shares with live runs and with the user's own objects."""

import time

import pytest

from swarmproof._kubernetes import Cluster, labels, registration
from swarmproof.stores.run_notes import RunNote
from tests.kubernetes.cluster import CONTEXT, apply, objects
from tests.leftovers import swarmproof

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
