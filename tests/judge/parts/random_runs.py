"""Random histories on several keys, with the circumstances of a run. Many of their times are equal."""

import random
from dataclasses import dataclass, replace
from typing import Any

from swarmproof.judge.order.linearizability import Limits
from swarmproof.records.histories.operations import Operation
from swarmproof.records.run.leadership import Leader
from tests.judge.histories import FLAVOURS, Shape, change, in_bytes, true_history
from tests.judge.synthetic import S, fault

_END_S = 100
_ADVICE = {"stale read": {"setting": "quorum reads"}, "lost write": {"setting": "synchronous commits"}}


@dataclass
class RandomRun:
    operations: list[Operation]
    #: The keyword arguments for reading them, and those of `Case`.
    reading: dict[str, Any]
    circumstances: dict[str, Any]


def random_run(seed: int) -> RandomRun:
    rng = random.Random(seed)
    flavours, broken, lossy = rng.sample(FLAVOURS, rng.randint(1, 3)), rng.choice([0, 0.3, 1]), rng.choice([0, 0, 0.3])
    operations = []
    for key in range(rng.randint(2, 8)):
        flavour = rng.choice(flavours)
        of_key = true_history(rng, flavour, Shape(14, horizon=rng.choice([8, 40])))
        final = _final_reads(rng, of_key, lossy)
        for _ in range(rng.randint(1, 3) * (rng.random() < broken)):
            of_key = change(rng, of_key, flavour)
        if rng.random() < broken / 4 and (reads := [op for op in of_key if op.out]):
            reads[0].out = rng.choice([reads[0].out * 2, f"{rng.randrange(9)},"])  # a duplicate, or another key's
        if rng.random() < 0.1:
            in_bytes(rng, of_key + final)
        operations += [replace(op, key=f"k{key}") for op in of_key + final]
    rng.shuffle(operations)
    for number, op in enumerate(operations):
        op.id, op.client, op.process = number, rng.randrange(2), rng.choice(["near", "far"])
        op.node, op.attempts = op.node or 1 + op.client, 1 + (rng.random() < 0.03)
        op.call_ns, op.return_ns = op.call_ns * S, None if op.return_ns is None else op.return_ns * S
        op.untold = op.ok is False and rng.random() < 0.2
    claim, errors_ns = rng.choice(["linearizable", "sequential", "no lost writes"]), rng.choice([{}, {}, {"far": S}])
    late = {"late": ["n2"], "outdated_nodes": [2]} if rng.random() < 0.2 else {}
    kill_s = rng.randrange(1, 20)
    circumstances = {
        "claim": claim,
        "clock_errors_ns": errors_ns,
        "faults": rng.choice([[], [fault(1, kill_s, 0)]]),
        "leaders": [
            Leader(at_ns=at_s * S, cluster="store", leader=f"n{term}", term=term)
            for term, at_s in ((1, 0), (2, kill_s + 1))
        ],
        "facts": {"final_reads": {"store": late}, "targets": [{"name": "store", "advice": _ADVICE}]},
        "unsalvaged": ["far"] * (rng.random() < 0.15),
        "limits": Limits(total_steps=rng.choice([10, 40, 100_000])),
    }
    return RandomRun(operations, {"widen_ns": errors_ns, "sessions": claim != "linearizable"}, circumstances)


def _final_reads(rng: random.Random, in_order: list[Operation], lossy: float) -> list[Operation]:
    """Each node has the last state that the replies show, unless it is `lossy`."""
    states: list[Any] = [None]
    for op in in_order:
        if op.status == "ok" and (op.op == "get" or op.ok is False):
            states.append(op.out)
        elif op.status == "ok":
            states.append((states[-1] or "") + op.value if op.op == "append" else op.value)
    reads = []
    for node in (1, 2):
        call_s = _END_S + rng.randrange(3)
        read = Operation(0, 0, "get", "", call_ns=call_s, node=node, final=True)
        if rng.random() >= lossy / 3:
            out = rng.choice(states) if rng.random() < lossy else states[-1]
            read = replace(read, out=out, return_ns=call_s + 1, status="ok")
        reads.append(read)
    return reads
