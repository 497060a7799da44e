"""Which end of a route impairs which addresses. These tests need no cluster."""

import json

from swarmproof.supervisor.plan.schema import load_plan
from swarmproof.supervisor.search.explore.candidates import candidates_of
from swarmproof.systems.kubernetes.agent.routes import OTHER_POD, Place, backends_of, paths_at, routes_for_added
from swarmproof.targets.network.packets import Impairment, Route
from tests.systems.kubernetes import peers

CUT, SLOW = Impairment(loss=1.0), Impairment(delay_s=0.1)
SERVICE = "10.96.0.1"
UNUSED_KUBECONFIG = {
    "clusters": [{"name": "none", "cluster": {"server": "https://127.0.0.1:1"}}],
    "contexts": [{"name": "none", "context": {"cluster": "none"}}],
}


def place(address, *endpoints, app="db"):
    status = {"podIP": address, "conditions": [{"type": "Ready", "status": "True"}]}
    return Place(frozenset(endpoints), {"metadata": {"uid": address, "labels": {"app": app}}, "status": status})


WEB, DB1, DB2 = place("10.0.0.1", "web", app="web"), place("10.0.0.2", "db1"), place("10.0.0.3", "db2")
SURGE = place("10.0.0.4", "db1", "db2")


def to(impairment, *names):
    return {Route("web", name): impairment for name in names}


def paths(here, *faults, behind=("db1", "db2")):
    found = paths_at(here, dict(enumerate(faults)), [WEB, DB1, DB2, SURGE], {SERVICE: set(behind)})
    return {(owner, path.source, path.destination) for owner, path in found}


def test_a_fault_on_a_whole_workload_covers_its_service_and_a_surge_pod():
    fault = to(CUT, "db1", "db2")
    assert paths(WEB, fault) == {(0, WEB.address, one) for one in (DB1.address, DB2.address, SURGE.address, SERVICE)}
    assert paths(SURGE, fault) == {(0, WEB.address, SURGE.address)}


def test_a_fault_on_one_pod_leaves_the_service_to_that_pod():
    assert paths(WEB, to(CUT, "db1")) == paths(DB1, to(CUT, "db1")) == {(0, WEB.address, DB1.address)}
    assert paths(DB2, to(CUT, "db1")) == paths(SURGE, to(CUT, "db1")) == set()


def test_a_delay_at_the_service_does_not_let_packets_through_the_cut_of_one_pod():
    faults = to(SLOW, "db1", "db2"), to(CUT, "db1")
    assert SERVICE not in {destination for _, _, destination in paths(WEB, *faults)}
    assert paths(DB1, *faults) == {(0, WEB.address, DB1.address), (1, WEB.address, DB1.address)}


def test_a_service_that_also_leads_to_other_pods_is_not_cut():
    service = {"spec": {"clusterIP": SERVICE, "selector": {"app": "db"}}}
    pods = [one.pod for one in (WEB, DB1, DB2, place("10.0.0.9"))]
    behind = backends_of([service], pods, [WEB, DB1, DB2])[SERVICE]
    assert behind == {"db1", "db2", OTHER_POD}
    assert (0, WEB.address, SERVICE) not in paths(WEB, to(CUT, "db1", "db2"), behind=behind)


def test_an_added_replica_joins_only_a_fault_on_its_whole_workload():
    assert routes_for_added("db3", {"db1", "db2"}, to(CUT, "db1", "db2")) == to(CUT, "db3")
    assert routes_for_added("db3", {"db1", "db2"}, to(CUT, "db1")) == {}


def test_explore_tries_pod_faults_and_cuts_only_the_ways_that_a_workload_names(tmp_path):
    (tmp_path / "config").write_text(json.dumps(UNUSED_KUBECONFIG))
    web = peers.container("image", env=[{"name": "DATABASE", "value": "postgres://app@db:5432/orders"}])
    workloads = [peers.deployment("web", 2, web), peers.deployment("db", 1, peers.container("image"))]
    (tmp_path / "app.json").write_text(json.dumps(peers.listed(*workloads, peers.service("web"), peers.service("db"))))
    (tmp_path / "plan.toml").write_text(
        '[[target]]\nkind = "kubernetes"\ncontext = "none"\nkubeconfig = "config"\nmanifests = ["app.json"]\n'
        '[load]\nlocustfile = "locustfile.py"\nhost = "http://{web:8000}"\nrun_time = "10s"\n'
    )
    tried = {
        one.label
        for one in candidates_of(load_plan(tmp_path / "plan.toml")[1], set(), all_faults=False)
        if not one.excluded
    }
    assert {"kill web1", "pause db", "partition db", "link db latency=200ms", "partition-out db from=web"} <= tried
    assert not [label for label in tried if "from=db" in label], tried
