"""Finds the writes that took longer than `within`: a read lacked them after that time, and a later one had them."""

from collections.abc import Callable, Iterable, Sequence
from itertools import islice
from typing import TYPE_CHECKING, Final

from swarmproof.records.histories.ledgers import LateRead
from swarmproof.records.histories.operations import OK
from swarmproof.workloads.ledger.readers.read_series import SKIPPED_PER_PAGE
from swarmproof.workloads.ledger.readers.read_writes import Write

if TYPE_CHECKING:
    from swarmproof.workloads.ledger.ledger import Ledger

#: The clocks of workers on other machines are known only approximately.
_SLACK_NS: Final = 100_000_000
_MAX_WRITES_PER_READ: Final = 1000
_MAX_READS: Final = 100


class Lateness:
    """The overdue writes that each read of one ledger lacked."""

    def __init__(self, ledger: "Ledger") -> None:
        self._applies, self._allowed_ns = ledger.within_s is not None, _SLACK_NS
        step: Ledger | None = ledger
        while step is not None:  # a follower's time begins when the work before it is done
            self._allowed_ns += int((step.within_s or 0) * 1e9)
            step = step.follows
        self._reads: list[tuple[int, list[Write]]] = []

    def add(self, at_ns: int, missing: Iterable[Write], pages: int) -> None:
        """Note a complete read of so many pages that began at `at_ns`."""
        if not self._applies:
            return
        due = (write for write in missing if write.status == OK and write.at_ns + self._allowed_ns < at_ns)
        overdue = list(islice(due, _MAX_WRITES_PER_READ))
        if len(overdue) > SKIPPED_PER_PAGE * (pages - 1):
            if len(self._reads) == _MAX_READS:
                del self._reads[::2]
            self._reads.append((at_ns, overdue))

    def findings(self, has_arrived: Callable[[Write], bool]) -> Sequence[LateRead]:
        """Describe each read that lacked writes which arrived later. Those that never did are lost, not late."""
        found = []
        for at_ns, overdue in self._reads:
            if late := list(filter(has_arrived, overdue)):
                oldest = min(late, key=lambda write: write.at_ns)
                found.append(LateRead(at_ns - self._allowed_ns, at_ns, len(late), oldest.ref, oldest.at_ns))
        return found
