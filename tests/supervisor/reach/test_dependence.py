"""Whether all users depended on a fault's victim. The servers' logs show which nodes they used."""

import sys

import pytest

from swarmproof.judge import judge
from swarmproof.judge.kinds import NO_FAILOVER
from swarmproof.judge.traffic.dependence import USE_ALL_NODES, faults_without_failover
from swarmproof.records.run.traffic import Listener, Traffic
from swarmproof.records.run_directory import RunDirectory
from tests.judge.checks.cases.deploys import at
from tests.judge.checks.cases.traffic import APP, FRONT, OUTSIDE, case_of
from tests.supervisor.reach.logged_targets import kill, run, served, target

PEER = "127.0.0.1:3"


@pytest.mark.parametrize(
    ("used", "peer", "depends"),
    [
        pytest.param([APP], PEER, True, id="only the victim"),
        pytest.param([APP, PEER], PEER, False, id="both nodes"),
        pytest.param([PEER], PEER, False, id="only the survivor"),
        pytest.param([APP, FRONT], PEER, False, id="also a proxy"),
        pytest.param([APP, OUTSIDE], PEER, False, id="also a gateway"),
        pytest.param([APP], APP, False, id="a shared port"),
        pytest.param([APP], None, False, id="a single server"),
        pytest.param([], PEER, False, id="unobserved"),
    ],
)
def test_users_depend_on_a_victim_only_if_they_ignored_its_peers(used, peer, depends):
    nodes = [*([Listener("peer", "db", [peer])] if peer else []), Listener("app", "db", [APP])]
    case = case_of(used, (), [{"name": "db", "members": [{"name": node.name} for node in nodes]}])
    case.traffic = Traffic(at(-5), at(11), [Listener("front", "front", [FRONT]), *nodes])
    assert bool(faults_without_failover(case)) == depends


@pytest.mark.extended
@pytest.mark.skipif(sys.platform != "linux", reason="needs sock_diag")
def test_http_users_of_one_node_are_advised_to_use_all(tmp_path):
    cluster = target("db", nodes=2, leader=False)
    verdict = run(tmp_path, [cluster], kill("node 1"), host="http://{db.host}:{db.port}")
    assert (verdict.check("liveness").evidence["depended_on"], served(tmp_path)) == (["db-n1"], {"db-n1"})
    assert [found.next_step for found in verdict.decision.findings if found.kind == NO_FAILOVER] == [USE_ALL_NODES]

    directory = RunDirectory.open(tmp_path / "runs/latest")
    directory.update_json("run.json", {"election_within_s": 5})
    (found,) = (found for found in judge(directory, write=False).decision.problems if found.kind == "election")
    assert found.next_step.startswith(USE_ALL_NODES)
