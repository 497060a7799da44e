"""A store with one leader and replicas that lag: every write is linearizable, a read may come from an old state.

The simulator knows the truth: which acknowledged writes each read lacked.
"""

import random
from dataclasses import dataclass, field

from swarmproof.records.histories.operations import Operation


@dataclass
class Lagging:
    """What the clients saw, and by id of a read the return of the first acknowledged write that it lacked."""

    history: list[Operation] = field(default_factory=list)
    lacked_since: dict[int, int] = field(default_factory=dict)


def lagging_history(
    rng: random.Random, *, kinds: tuple[str, ...], operations: int = 30, clients: int = 1, stale: float = 0.3
) -> Lagging:
    """One key. With `clients` = 1 no operation overlaps another, so that everything can be proven."""
    result = Lagging()
    free = [0] * clients
    points: list[tuple[int, Operation]] = []
    for number in range(1, operations + 1):
        client = rng.randrange(clients)
        call = free[client] + rng.randint(1, 4)
        back = call + rng.randint(1, 5)
        free[client] = back
        op = Operation(number, client, rng.choice(kinds), "k", call_ns=call, return_ns=back, status="ok", node=1)
        points.append((rng.randint(call, back), op))
    states: list[tuple[str | None, int | None]] = [(None, None)]
    writes: list[Operation] = []
    for _, op in sorted(points, key=lambda point: (point[0], point[1].id)):
        value, version = states[-1]
        if op.op == "get":
            shown = rng.randrange(len(states)) if rng.random() < stale else len(states) - 1
            op.out, op.version = states[shown]
            late = [write.return_ns or 0 for write in writes[shown:] if (write.return_ns or 0) < op.call_ns]
            if late:
                result.lacked_since[op.id] = min(late)
        else:
            op.version = 100 + len(states)
            if op.op != "delete":
                op.value = f"{op.id},"
            if op.op == "cas":
                op.expect, op.ok = value, True
            after = None if op.op == "delete" else (value or "") + (op.value or "") if op.op == "append" else op.value
            states.append((after, op.version))
            writes.append(op)
        result.history.append(op)
    end = max(free)
    value, version = states[-1]
    result.history.append(
        Operation(
            operations + 1, 99, "get", "k", out=value, version=version, call_ns=end + 1, return_ns=end + 2,
            status="ok", node=1, final=True,
        )
    )  # fmt: skip
    return result
