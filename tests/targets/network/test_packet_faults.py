"""Each fault's routes and recorded counts, against datagrams sent between all endpoints."""

import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

from swarmproof.supervisor.plan.errors import PlanError
from swarmproof.supervisor.plan.networks import choose_network
from swarmproof.supervisor.plan.overrides import Overrides, override
from swarmproof.supervisor.plan.schema import parse_plan
from tests.support.components import require_namespaces
from tests.targets.network import fault_scenarios
from tests.targets.network.fault_scenarios import IDLE, PLAN

AROUND_N1 = "n1>n2 n1>n3 n2>n1 n3>n1"
#: `{x}` is the chosen node, `{a}` and `{b}` are the others.
EXPECTED = {
    "partition n1": ("dropped", AROUND_N1),
    "partition halves": ("dropped", "{x}>{a} {x}>{b} {a}>{x} {b}>{x}"),
    "partition bridge": ("dropped", "{a}>{b} {b}>{a}"),
    "partition-out n1": ("dropped", "n1>n2 n1>n3"),
    "partition-in n1": ("dropped", "n2>n1 n3>n1"),
    "partition-in db from=app": ("dropped", "app>n1 app>n2 app>n3"),
    "reject n1": ("rejected", AROUND_N1),
    "reject n2 from=app": ("rejected", "app>n2 n2>app"),
    "link n1 latency=10m": ("delayed", AROUND_N1),
    "link n1 latency=10m clients": ("delayed", "n1>clients n1>app"),
    "link n1 up:loss=100%": ("dropped", "n2>n1 n3>n1"),
    "link n1 drop clients": ("dropped", "n1>clients clients>n1 n1>app app>n1"),
    "kill n1 cut_links=2s": ("dropped", AROUND_N1),
}


@pytest.mark.further
def test_faults_affect_exactly_their_routes_and_count_every_packet(tmp_path):
    require_namespaces()
    command = [sys.executable, "-m", fault_scenarios.__name__, str(tmp_path), IDLE, *EXPECTED]
    env = {**os.environ, "OPENBLAS_NUM_THREADS": "1"}  # a process with threads cannot enter a user namespace
    output = subprocess.check_output(command, env=env, cwd=Path(__file__).parents[3], text=True, timeout=150)
    print(output)
    seen = json.loads(output.splitlines()[-1].replace("db-", ""))
    assert (seen[IDLE]["took_effect"], seen[IDLE]["is_withdrawn"], seen[IDLE]["after"]) == (False, True, [])
    for text, (fate, routes) in EXPECTED.items():
        one = seen[text]
        assert "cut_links" in text or not one["leaked_after_effect"], text
        a, b, *_ = {"n1", "n2", "n3"} - {one["chosen"]}
        assert set(one["lost"]) == set(routes.format(x=one["chosen"], a=a, b=b).split()), text
        assert (one["took_effect"], one[f"packets_{fate}"], one["after"]) == (True, len(one["lost"]), []), text


RAFT = 'load = {locustfile = "raft_kv", run_time = "9s"}\ntarget = [{kind = "raft"}]'


@pytest.mark.parametrize(
    ("plan", "refused", "accepted"),
    [
        (RAFT, "reject n1", "partition n1"),
        (RAFT, "link n1 loss=5%", "link n1 drop=5%"),
        (PLAN, "link n1 drop=5%", "link n1 loss=5%"),
        (PLAN, "link n1 bandwidth=1KB/s", "link n1 jitter=1ms"),
        (PLAN, "link n1 loss=5% stall clients", "link n1 stall clients"),
        (PLAN, "link n1 loss=101%", "link n1 loss=100%"),
        (PLAN, "reject app", "reject db from=app"),
    ],
    ids=lambda value: "" if "\n" in value else value,
)
def test_what_the_network_does_not_support_is_refused_before_the_run(plan, refused, accepted):
    def choose(fault):
        choose_network(override(parse_plan(plan, "plan"), Overrides(faults=[f"{fault} @1s"])), probe=lambda: None)

    choose(accepted)
    with pytest.raises(PlanError):
        choose(refused)
