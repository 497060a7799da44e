"""The files through which `swarmproof compare` leads the load of each of its two runs.

Locust creates the ready file after its listeners of `test_start`, and waits for the orders. These are replaced whenever
further turns are planned. Times are nanoseconds of the monotonic clock, which all processes of both runs share.
"""

import json
from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import Self

from swarmproof.core.portable import system
from swarmproof.records.run.run_info import Pairing
from swarmproof.records.run_directory import RunDirectory, write_atomically
from swarmproof.records.storage.json_record import JsonRecord

type Period = tuple[int, int]


class PairOrders(JsonRecord):
    """What one side is to do. Both lists are in order, and reach a few seconds into the future."""

    #: As in `Pairing`.
    id: str = ""
    #: When the users may start.
    start_ns: int = 0
    in_turns: bool = False
    turns_prevented_by: str = ""
    #: The seconds that belong to this side.
    turns_ns: Sequence[tuple[int, int]] = ()
    #: When no task may start: in the other side's turns, and at the end of its own, so that its requests can finish.
    pauses_ns: Sequence[tuple[int, int]] = ()

    def write(self, run: RunDirectory) -> None:
        """Raises OSError."""
        write_atomically(_orders_file(run), json.dumps(self.to_json()))

    @classmethod
    def read(cls, run: RunDirectory) -> Self | None:
        """Return None until both sides are ready."""
        try:
            return cls.from_json(json.loads(system.when_unused(_orders_file(run).read_bytes)))
        except OSError, ValueError:
            return None

    def pairing_until(self, end_ns: int) -> Pairing:
        """Return the entry of run.json for a load that has run until then."""
        ended = [one for one in self.turns_ns if one[1] <= end_ns]
        return Pairing(id=self.id, in_turns=self.in_turns, turns_ns=ended, turns_prevented_by=self.turns_prevented_by)


def _orders_file(run: RunDirectory) -> Path:
    return run.nodes_dir / ".pair-orders.json"


def ready_file(run: RunDirectory) -> Path:
    """Return the path of the file that Locust creates when only the other side keeps it from starting its users."""
    return run.nodes_dir / ".pair-ready"


def without_pauses(pauses_ns: Iterable[Period], from_ns: int, length_ns: int) -> int:
    """Return when `length_ns` outside the pauses have passed since `from_ns`. That is never within a pause."""
    for begin_ns, end_ns in pauses_ns:
        if from_ns + length_ns < begin_ns:
            break
        if from_ns < end_ns:
            length_ns -= max(begin_ns - from_ns, 0)
            from_ns = end_ns
    return from_ns + length_ns
