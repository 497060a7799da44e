"""The two files through which a search changes a running load, and learns when the change takes effect.

Only the load of a run that has an order from its beginning can be steered.
"""

import contextlib
import json
from collections.abc import Mapping
from pathlib import Path

from swarmproof.records.run_directory import RunDirectory, write_atomically
from swarmproof.records.storage.json_record import EMPTY, JsonRecord


class SteeringOrder(JsonRecord):
    """The whole load from now on. Arrivals that are still waiting for a user then are withdrawn."""

    #: 0 for the load with which the plan begins.
    number: int = 0
    #: The users that Locust runs, or the limit of each class with a `Load`.
    users: int = 0
    #: Per second, by the name of each group; empty in a closed load.
    rates: Mapping[str, float] = EMPTY
    #: Whether the load is to end instead.
    is_last: bool = False


class SteeringReply(JsonRecord):
    number: int = 0
    #: From when the order applies (monotonic).
    at_ns: int = 0


class SteeringFiles:
    """Reading gives an empty record if there is none. Writing raises OSError."""

    def __init__(self, run: RunDirectory) -> None:
        self._order, self._reply = run.nodes_dir / ".steering-order", run.nodes_dir / ".steering-reply"

    def exist(self) -> bool:
        return self._order.exists()

    def order(self) -> SteeringOrder:
        return _read(self._order, SteeringOrder)

    def reply(self) -> SteeringReply:
        return _read(self._reply, SteeringReply)

    def ask(self, order: SteeringOrder) -> None:
        write_atomically(self._order, json.dumps(order.to_json()))

    def answer(self, reply: SteeringReply) -> None:
        write_atomically(self._reply, json.dumps(reply.to_json()))

    def remove(self) -> None:
        for path in (self._order, self._reply):
            with contextlib.suppress(OSError):
                path.unlink()


def _read[R: JsonRecord](path: Path, kind: type[R]) -> R:
    try:
        return kind.from_json(json.loads(path.read_bytes()))
    except OSError, ValueError:
        return kind()
