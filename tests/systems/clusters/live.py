"""Runs three nodes as a command cluster, from a compose file or on Kubernetes, with one fault."""

import json
import sys
from typing import Any, NamedTuple

from tests.support.processes import ROOT
from tests.support.real_runs import RealRun
from tests.support.truth.entries import COMMAND, COMPOSE, KUBERNETES, OWN_NODES
from tests.support.truth.harness import json_lines, table
from tests.support.truth.live import USERS
from tests.support.truth.store import HEALTHY, LOSES
from tests.support.truth.truth import Truth
from tests.systems.clusters import pods
from tests.systems.compose import images
from tests.systems.kubernetes import images as pod_images
from tests.systems.kubernetes.cluster import CONTEXT, new_namespace

NODES = ("n1", "n2", "n3")
MODULE = "tests.systems.clusters.node"
CONTAINER_PORT = 7000

#: Name -> the fault, and the directions (sender, receiver) in which it must interrupt the heartbeats.
FAULTS = {
    "partition": ({"kind": "partition", "target": "n1"}, {(1, 2), (2, 1), (1, 3), (3, 1)}),
    "pair": ({"kind": "partition", "target": "n1", "from": "n3"}, {(1, 3), (3, 1)}),
    "one-way": ({"kind": "partition-out", "target": "n2"}, {(2, 1), (2, 3)}),
    "kill": ({"kind": "kill", "target": "n3"}, {(1, 3), (3, 1), (2, 3), (3, 2)}),
}


class Case(NamedTuple):
    target: str
    fault: str
    behaviour: str


CASES = [
    Case(target, fault, behaviour)
    for target in OWN_NODES
    for fault, behaviour in [
        ("partition", LOSES),
        ("partition", HEALTHY),
        ("pair", HEALTHY),
        ("one-way", LOSES),
        ("kill", LOSES),
    ]
    if (target, fault) != (COMMAND, "pair")  # only containers and pods take a node of the same target as `from`
]


class Outcome(NamedTuple):
    truth: Truth
    heartbeats: list[dict[str, Any]]
    fault: dict[str, Any]
    verdict: dict[str, Any]
    exit_code: int


class ClusterRun(RealRun):
    def outcome(self, case: Case) -> Outcome:
        (self.folder / "scenario.py").write_text(
            "from tests.support.truth import users\n\nclass Client(users.Store):\n    pass\n"
        )
        target, host = {COMMAND: self._commands, COMPOSE: self._containers, KUBERNETES: self._pods}[case.target](case)
        is_pod = case.target == KUBERNETES
        duration = None if is_pod and case.fault == "kill" else 2  # the kubelet decides when a container returns
        (self.folder / "plan.toml").write_text(
            table("[[target]]", kind=case.target, **target)
            + table("[load]", locustfile="scenario.py", users=USERS, run_time=16 if is_pod else 10, host=host)
            + table("[load.options]", keys=4, **{"catch-up": 2})
            + table("[[fault]]", **FAULTS[case.fault][0], at=2, for_=duration)
        )
        self.start("plan.toml", rate=None)
        code = self.finish().returncode
        if is_pod:
            lines = pods.log_lines(target["namespace"])
        else:
            lines = [
                line
                for name in NODES
                for line in (self.directory.path / "nodes" / name / "log").read_text().splitlines()
            ]
        log = [json.loads(line) for line in lines if line.startswith('{"event"')]
        load = self.read_json("run.json")["load"]
        return Outcome(
            Truth(log, load["end_ns"]),
            # A container may lose a datagram while its interface is prepared for faults, before the load.
            [entry for entry in log if entry["event"] == "heartbeat" and entry["at_ns"] > load["start_ns"]],
            json_lines(self.directory.path / "faults.jsonl")[-1],
            self.read_json("verdict.json"),
            code,
        )

    def _commands(self, case: Case) -> tuple[dict[str, Any], str]:
        command = [sys.executable, "-m", MODULE, case.behaviour, "{n}", "{host}", "{nodes}"]
        return {"nodes": len(NODES), "command": command, "cwd": str(ROOT)}, ""

    def _containers(self, case: Case) -> tuple[dict[str, Any], str]:
        addresses = [f"{name}:{CONTAINER_PORT}" for name in NODES]
        shared = {
            "image": images.python(),
            "working_dir": "/app",
            "volumes": [
                f"{ROOT}/{folder}:/app/{folder}:ro" for folder in ("tests/support/truth", "tests/systems/clusters")
            ],
            "healthcheck": {"test": f"netstat -ltn | grep -q :{CONTAINER_PORT}", "interval": "1s", "retries": 60},
        }
        services = {
            name: shared | {"command": f"python -m {MODULE} {case.behaviour} {number} 0.0.0.0 {','.join(addresses)}"}
            for number, name in enumerate(NODES, 1)
        }
        (self.folder / "compose.yaml").write_text(json.dumps({"services": services}))
        return {}, "tcp://" + ",".join(f"{{{address}}}" for address in addresses)

    def _pods(self, case: Case) -> tuple[dict[str, Any], str]:
        namespace = self.enter_context(new_namespace(**{"swarmproof/faults": "allowed"}))
        addresses = [f"{name}:{CONTAINER_PORT}" for name in NODES]
        commands = {
            name: ["python3", "-m", MODULE, case.behaviour, str(number), "0.0.0.0", ",".join(addresses)]
            for number, name in enumerate(NODES, 1)
        }
        pods.deploy(namespace, commands, CONTAINER_PORT)
        target = {"context": CONTEXT, "namespace": namespace, "fault_image": pod_images.python()}
        return target, "tcp://" + ",".join(f"{{{address}}}" for address in addresses)
