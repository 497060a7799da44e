"""`[load.kubernetes]`, its flags and the Role, without a cluster."""

from pathlib import Path

import pytest
import yaml

from swarmproof.supervisor.api.execution import run_in_process
from swarmproof.supervisor.launcher.pods.manifest import PERMISSIONS, job_manifest
from swarmproof.supervisor.plan.errors import PlanError
from swarmproof.supervisor.plan.load_tables import KubernetesTable
from swarmproof.supervisor.plan.overrides import Overrides, override
from swarmproof.supervisor.plan.schema import parse_plan
from swarmproof.supervisor.plan.toml import dump_toml
from swarmproof.supervisor.search.variants import BasePlan
from swarmproof.targets.kubernetes_api import registration
from swarmproof.targets.runtime.errors import TargetError

LOAD = '[load]\nlocustfile = "envelope"\nrun_time = "1s"\n'
ROLE = Path(__file__).parents[3] / "deploy/kubernetes/fleet-role.yaml"


def test_the_role_has_exactly_the_permissions_that_the_preflight_asks_for():
    rules = yaml.safe_load(ROLE.read_text())["rules"]
    granted = {f"{verb} {resource}" for rule in rules for verb in rule["verbs"] for resource in rule["resources"]}
    assert granted == set(map(str, (*PERMISSIONS, *registration.PERMISSIONS)))


def test_flags_equal_the_table_and_reach_the_pods():
    keys = (
        'image = "a"\ncpu = 2\ncpu_limit = "3"\nmemory = "1Gi"\nfiles = ["x", "y"]\nnode_selector = { pool = "load" }'
    )
    written = parse_plan(f"{LOAD}[load.kubernetes]\n{keys}\npull_with = 'login'", "plan").load.kubernetes
    flags = ["image=a", "cpu=2", "cpu-limit=3", "memory=1Gi", "files=x", "files=y", "node_selector=pool=load"]
    typed = override(parse_plan(LOAD, "plan"), Overrides(kubernetes=[*flags, "pull_with=login"])).load.kubernetes
    assert typed == written
    pod = job_manifest("name", "run", written, 2, 60)["spec"]["template"]["spec"]
    assert (pod["nodeSelector"], pod["imagePullSecrets"]) == ({"pool": "load"}, [{"name": "login"}])
    resources = {"requests": {"cpu": "2", "memory": "1Gi"}, "limits": {"cpu": "3", "memory": "1Gi"}}
    assert pod["containers"][0]["resources"] == resources


@pytest.mark.parametrize(
    "flag",
    [
        "image",
        "imag=a",
        "cpu=0",
        "cpu=fast",
        "memory=512",
        "memory=512m",
        "context=",
        "tolerations=a:Never",
        "tolerations=",
        "labels=swarmproof/run=1",
    ],
)
def test_a_wrong_flag_is_refused(flag):
    with pytest.raises(PlanError, match="--kubernetes"):
        override(parse_plan(LOAD, "plan"), Overrides(kubernetes=["image=a", flag]))


def test_a_misspelt_key_gets_the_keys_of_this_table():
    with pytest.raises(PlanError, match=", ".join(sorted(KubernetesTable.model_fields))):
        parse_plan(f'{LOAD}[load.kubernetes]\nimage = "a"\nimag = "b"', "plan")


@pytest.mark.parametrize(
    ("load", "table", "words"),
    [
        ({"host": "tcp://127.0.0.1:9"}, {}, "on this machine"),
        ({"host": "tcp://localhost:9"}, {}, "on this machine"),
        ({"host": "tcp://[::1]:9"}, {}, "on this machine"),
        ({"host": "tcp://0.0.0.0:9"}, {}, "on this machine"),
        ({"host": "{envelope.url}"}, {}, "on this machine"),
        ({"env": {"DB": "{envelope.url}"}}, {}, "on this machine"),
        ({"workers": 0}, {}, "number of workers"),
        ({}, {"context": None}, "never assumed"),
        ({}, {"variables": ["NOT_SET_ANYWHERE"]}, "NOT_SET_ANYWHERE"),
        ({}, {}, "no kubeconfig"),
    ],
)
def test_a_fleet_is_refused_before_the_kubeconfig_is_read(load, table, words, tmp_path):
    table = {"image": "a", "context": "c", "namespace": "n", "kubeconfig": str(tmp_path / "absent")} | table
    load = {"locustfile": "envelope", "run_time": 1, "workers": 1, "host": "tcp://web.n.svc:9"} | load
    plan = {"target": [{"kind": "envelope"}], "load": load | {"kubernetes": {k: v for k, v in table.items() if v}}}
    with pytest.raises(TargetError, match=words):
        run_in_process(plan, {"out": tmp_path}, {}, quiet=True)


def test_the_variants_of_a_search_keep_the_fleet_of_the_flags(tmp_path):
    (tmp_path / "plan.toml").write_text(LOAD)
    base = BasePlan.open(str(tmp_path / "plan.toml"), Overrides(workers=3, kubernetes=["image=a", "files=x"]))
    load = parse_plan(dump_toml(base.variant("step", [], 5)), "variant").load
    assert (load.workers, load.kubernetes) == (3, KubernetesTable(image="a", files=["x"]))
