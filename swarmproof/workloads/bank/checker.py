"""A bank: ``transfer`` moves money between accounts, ``read`` gives all balances. Their sum never changes."""

from collections.abc import Sequence
from typing import Final

from swarmproof.judge.foreign.events import Event
from swarmproof.judge.models.answers import Answers, as_said, rounding
from swarmproof.judge.verdict import Check, plural
from swarmproof.records.operations import OK, HistoryError

#: What a bank can promise, from strong to weak.
NO_DEBTS: Final = "no negative balances"
CONSTANT_TOTAL: Final = "constant total"
CLAIMS: Final = (NO_DEBTS, CONSTANT_TOTAL)

WRONG_TOTAL: Final = "wrong total"


def check(
    events: Sequence[Event], claimed: str = NO_DEBTS, total: float | None = None, *, start_ns: int | None = None
) -> Check:
    """`total`: what all accounts hold together; by default what the first read gives. Errors: HistoryError."""
    answers = Answers("bank", events, ("transfer", "read"), start_ns)
    reads = [event for event in events if event.what == "read" and event.status == OK and event.told]
    reads.sort(key=lambda event: event.call_ns)
    first: tuple[Event, ...] = ()
    for read in reads:
        if not isinstance(read.value, dict) or not all(type(one) in (int, float) for one in read.value.values()):
            raise HistoryError(f"a read of a bank gives the balance of each account, not {read.value!r}")
        held = sum(read.value.values())
        if total is None:
            total, first = held, (read,)
        where = f"the read {answers.at(read.call_ns)}"
        if abs(held - total) > rounding([*read.value.values(), total], len(events)):
            return answers.wrong(
                WRONG_TOTAL, f"in {where} the accounts sum to {as_said(held)}, not {as_said(total)}", *first, read
            )
        lowest = min(read.value, key=read.value.__getitem__, default=None)
        if claimed == NO_DEBTS and lowest is not None and read.value[lowest] < 0:
            sentence = (
                f"in {where} account {lowest} holds {read.value[lowest]}; if it may, say --claims '{CONSTANT_TOTAL}'"
            )
            return answers.wrong("negative balance", sentence, read)
    if not reads:
        return answers.undecided("the accounts were never read")
    return answers.right(f"in {plural(len(reads), 'read')} the accounts sum to {as_said(total or 0)}")
