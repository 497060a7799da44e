"""A counter: ``add`` a number, and ``read`` the sum.

What is read is at least what had surely been added before the read began, and at most what may have been added before
it ended; numbers below 0 the other way round. From read to read the sum falls by no more than these allow.
Within that range it must be the sum of some choice of the concurrent and unanswered adds.
"""

from bisect import bisect_left, bisect_right
from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import partial
from itertools import accumulate
from typing import Any

from swarmproof.judge.assessment import Assessment
from swarmproof.judge.checker import Asked
from swarmproof.judge.data.loss_counts import FinalReads, Losses, end_ns, fewest, last_acknowledged, masked_by
from swarmproof.judge.foreign.events import Event
from swarmproof.judge.foreign.independent import with_keys_unpacked
from swarmproof.judge.foreign.models import (
    initial_number,
)
from swarmproof.judge.models.answers import Assessor, as_said, by_key, rounding, with_keys
from swarmproof.judge.verdict import grouped, plural
from swarmproof.records.histories.operations import FAIL, OK, HistoryError
from swarmproof.workloads.counter.exact_sums import doubtful_reads
from swarmproof.workloads.loss_checks import SessionlessChecker, assess_totals


def assess(
    events: Sequence[Event], initial: float = 0, *, monotonic: bool = True, start_ns: int | None = None
) -> Assessment:
    """`monotonic`: what one read counted, later ones must count. Errors: HistoryError for what is no number."""
    assessor = Assessor("counter", events, ("add", "read"), start_ns)
    adds = [event for event in events if event.what == "add" and event.status != FAIL]
    reads = [event for event in events if event.what == "read" and event.status == OK and event.told]
    for event in (*adds, *reads):
        if type(event.value) not in (int, float):
            raise HistoryError(f"a counter value must be a number, not {event.value!r}")
    done = [event for event in adds if event.status == OK]
    rises, falls = (_sums(adds, sign) for sign in (1, -1))
    sure_rises, sure_falls = (_sums(done, sign, ended=True) for sign in (1, -1))
    slack = rounding([initial, *(event.value for event in adds)])
    ended = sorted(reads, key=lambda event: event.return_ns or 0)
    highest, risen, number = None, 0.0, 0  # of the reads that had ended, the one that proves the most increments
    for read in sorted(reads, key=lambda event: event.call_ns):
        while (ended[number].return_ns or 0) < read.call_ns:
            proven = ended[number].value - sure_falls(ended[number].call_ns)
            if highest is None or proven > risen:
                highest, risen = ended[number], proven
            number += 1
        if monotonic and highest is not None and read.value < risen + falls(end_ns(read)) - slack:
            sentence = f"the read {assessor.at(read.call_ns)} returned {read.value} after {highest.value} was read"
            return assessor.violation("stale read", sentence, highest, read)
        least = initial + sure_rises(read.call_ns) + falls(end_ns(read))
        most = initial + rises(end_ns(read)) + sure_falls(read.call_ns)
        if not least - slack <= read.value <= most + slack:
            one = least == most
            wanted = f"it must be {as_said(least)}" if one else f"it must be from {as_said(least)} to {as_said(most)}"
            return assessor.violation(
                "wrong sum", f"the read {assessor.at(read.call_ns)} returned {read.value}; {wanted}", read
            )
    if not reads:
        return assessor.unknown("the counter was never read")
    undecided = 0
    for read, is_impossible in doubtful_reads(adds, reads, initial, slack):
        if is_impossible:
            sentence = f"the read {assessor.at(read.call_ns)} returned {read.value}; no choice of the adds has that sum"
            return assessor.violation("wrong sum", sentence, read)
        undecided += 1
    returned = f"{plural(len(reads), 'read')} of {plural(len(adds), 'add')} returned"
    left_out = []
    if len(reads) > 1 and len(done) < len(adds) and len({add.value for add in adds}) > 1:
        left_out.append("whether the reads agree on which unanswered adds took effect")
    if undecided:
        left_out.append(f"the exact sum of {plural(undecided, 'read')} (too many concurrent or unanswered adds)")
    return assessor.passed(
        f"{returned} {'a value in the possible range' if undecided else 'a possible sum'}", *left_out
    )


def losses(events: Sequence[Event], initial: float = 0, *, is_foreign: bool = False) -> Losses:
    """Of all counters together: the fewest adds that explain what the final reads lack or have too much."""
    adds = [event for event in events if event.what == "add" and event.status != FAIL]
    done = [event for event in adds if event.status == OK]
    final = FinalReads((event.key, event) for event in events if event.final and event.what == "read")
    found = Losses("increment", len(done), undecided=final.gap(last_acknowledged(done)))
    if not final.of:
        return found
    missing: float = 0
    for key, of_key in by_key(adds).items():
        off = [0, *(_beyond_bounds(of_key, read, initial) for read in final.of.get(key, ()))]
        missing -= min(off)
        slack = rounding([initial, *(add.value for add in of_key)])
        for sign, gap in ((1, -min(off) - slack), (-1, max(off) - slack)):
            could_be_lost = [abs(add.value) for add in of_key if add.status == OK and add.value * sign > 0]
            found.lost += fewest(could_be_lost, gap)
            if not could_be_lost:
                found.duplicated += fewest((abs(add.value) for add in of_key), gap)
    total = sum(add.value for add in done)
    found.at_least = len(done) < len(adds) or len({add.value for add in done}) > 1
    found.evidence = {"acknowledged_sum": total, "lost_sum": missing}
    found.not_checked = masked_by(len(adds) - len(done), "increment")
    amounts = [{add.value for add in of_key} for of_key in by_key(done).values()]
    if any(min(some) < 0 < max(some) or some == {0} for some in amounts):
        advice = "add only positive amounts, and count decrements in a second counter"
        found.may_hide("lost increments that add up to 0", advice, is_foreign=is_foreign)
    elif missing:
        bound = "at least " if len(done) < len(adds) or found.undecided else ""
        found.reason = f"{bound}{_said(missing)} of {_said(total)} that were added are missing at the end"
    return found


def _beyond_bounds(adds: Sequence[Event], read: Event, initial: float) -> float:
    """How far the read is below (negative) or above the possible sums."""
    least = most = initial
    for add in adds:
        if add.status == OK and end_ns(add) < read.call_ns:
            least, most = least + add.value, most + add.value
        elif add.call_ns <= end_ns(read):
            least, most = least + min(add.value, 0), most + max(add.value, 0)
    off: float = min(read.value - least, 0) + max(read.value - most, 0)
    return off if abs(off) > rounding([initial, *(add.value for add in adds)]) else 0


def _said(number: float) -> str:
    return grouped(number) if isinstance(number, int) else str(as_said(number))


def _sums(adds: Iterable[Event], sign: int, *, ended: bool = False) -> Callable[[int], float]:
    """The sum of numbers of one sign at a moment: of what had been called until then, or had `ended` before."""
    counting = [event for event in adds if event.value * sign > 0]
    moments = sorted((event.return_ns or 0 if ended else event.call_ns, event.value) for event in counting)
    if not moments:
        return lambda _: 0
    times = [moment for moment, _ in moments]
    sums = [0, *accumulate(value for _, value in moments)]
    find = bisect_left if ended else bisect_right
    return lambda moment: sums[find(times, moment)]


class CounterChecker(SessionlessChecker):
    def assess(self, events: Sequence[Event], asked: Asked) -> list[Assessment]:
        initial = asked.initial or 0
        own = partial(assess, initial=initial, monotonic=not asked.allows_stale_reads, start_ns=asked.start_ns)
        search = partial(losses, initial=initial, is_foreign=asked.is_foreign)
        return [assess_totals(own, search, with_keys(events), asked)]

    def resembles(self, events: Sequence[Event]) -> bool:
        return any(event.what == "add" for event in events)

    def initial(self, text: str) -> Any:
        return initial_number(text)

    def normalize(self, events: Iterator[Event]) -> Iterable[Event]:
        return with_keys_unpacked(list(events))
