"""With unequal increments, not every number between the least and the greatest sum is possible."""

from collections import deque
from collections.abc import Iterator, Sequence
from typing import Final

from swarmproof.judge.data.loss_counts import end_ns
from swarmproof.judge.foreign.events import Event
from swarmproof.records.histories.operations import OK

#: Sums that are tried for one read, and for all reads of a counter: about a second.
_MOST_OF_A_READ: Final = 100_000
_MOST_STEPS: Final = 5_000_000


def doubtful_reads(
    adds: Sequence[Event], reads: Sequence[Event], initial: float, slack: float
) -> Iterator[tuple[Event, bool]]:
    """Yield (read, True) if no choice of adds gives its value, and (read, False) if there were too many choices."""
    if all(add.value in (-1, 0, 1) for add in adds) and all((read.value - initial) % 1 == 0 for read in reads):
        return
    waiting = deque(sorted(adds, key=lambda add: add.call_ns))
    begun: list[Event] = []
    total, steps = initial, _MOST_STEPS
    for read in sorted(reads, key=lambda read: read.call_ns):
        if steps < 0:
            yield read, False
            continue
        while waiting and waiting[0].call_ns <= end_ns(read):
            begun.append(waiting.popleft())
        total += sum(add.value for add in begun if _precedes(add, read))
        begun = [add for add in begun if not _precedes(add, read)]
        sums = {total}
        for add in begun:
            if add.call_ns <= end_ns(read) and len(sums) <= _MOST_OF_A_READ and steps >= 0:
                sums |= {one + add.value for one in sums}
                steps -= len(sums)
        if not any(abs(one - read.value) <= slack for one in sums):
            yield read, len(sums) <= _MOST_OF_A_READ and steps >= 0


def _precedes(add: Event, read: Event) -> bool:
    return add.status == OK and end_ns(add) < read.call_ns
