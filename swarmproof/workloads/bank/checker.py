"""A bank: ``transfer`` moves money between accounts, ``read`` gives all balances. Their sum never changes."""

from collections.abc import Iterable, Iterator, Sequence
from functools import partial
from typing import Any, ClassVar, Final

from swarmproof.core.portable import system
from swarmproof.judge.assessment import Assessment
from swarmproof.judge.checker import Asked, Checker
from swarmproof.judge.counterexamples.losses import OVERWRITTEN
from swarmproof.judge.foreign.events import Event
from swarmproof.judge.foreign.independent import with_keys_unpacked
from swarmproof.judge.foreign.models import (
    has_steps,
    initial_number,
    values_read,
)
from swarmproof.judge.models.answers import Assessor, as_said, assess_each_key, rounding
from swarmproof.judge.transactions.contention import with_contention
from swarmproof.judge.verdict import plural
from swarmproof.records.histories.operations import OK, HistoryError
from swarmproof.workloads.bank import losses as lost_transfers
from swarmproof.workloads.loss_checks import add_durability

#: What a bank can promise, from strong to weak.
NO_DEBTS: Final = "no negative balances"
CONSTANT_TOTAL: Final = "constant total"
CLAIMS: Final = (NO_DEBTS, CONSTANT_TOTAL)

WRONG_TOTAL: Final = "wrong total"


def assess(
    events: Sequence[Event], claimed: str = NO_DEBTS, total: float | None = None, *, start_ns: int | None = None
) -> Assessment:
    """`total`: what all accounts hold together; by default what the first read gives. Errors: HistoryError."""
    assessor = Assessor("bank", events, ("transfer", "read"), start_ns)
    reads = [event for event in events if event.what == "read" and event.status == OK and event.told]
    reads.sort(key=lambda event: event.call_ns)
    first: tuple[Event, ...] = ()
    for read in reads:
        if not isinstance(read.value, dict) or not all(type(one) in (int, float) for one in read.value.values()):
            raise HistoryError(f"a bank read must return the balance of each account, not {read.value!r}")
        held = sum(read.value.values())
        if total is None:
            total, first = held, (read,)
        where = f"the read {assessor.at(read.call_ns)}"
        if abs(held - total) > rounding([*read.value.values(), total], len(events)):
            return assessor.violation(
                WRONG_TOTAL, f"in {where} the accounts sum to {as_said(held)}, not {as_said(total)}", *first, read
            )
        lowest = min(read.value, key=read.value.__getitem__, default=None)
        if claimed == NO_DEBTS and lowest is not None and read.value[lowest] < 0:
            sentence = f"in {where} account {lowest} holds {read.value[lowest]}"
            step = f"prevent overdrafts; if they are allowed, use --claims {system.quote(CONSTANT_TOTAL)}"
            return assessor.violation("negative balance", sentence, read, next_step=step)
    if not reads:
        return assessor.unknown("the accounts were never read")
    during = sum(not read.final for read in reads)
    final = " and at the end" if during < len(reads) else ""
    return assessor.passed(f"in {plural(during, 'read')}{final} the accounts sum to {as_said(total or 0)}")


def _accesses(event: Event) -> list[tuple[str, bool]]:
    """A history need not name a transfer's accounts. The empty name stands for them, and every read includes it."""
    if not isinstance(event.value, dict):
        return [("", True)] if event.what == "transfer" else []
    if event.what == "transfer":
        return [(str(event.value.get(end)), True) for end in ("from", "to")]
    return [(str(account), False) for account in ("", *event.value)]


class BankChecker(Checker):
    signs = ("transfer",)
    advice: ClassVar = {
        WRONG_TOTAL: (
            "Transfers read a balance and write it back, and these settings allow a lost update.",
            OVERWRITTEN,
        )
    }

    def assess(self, events: Sequence[Event], asked: Asked) -> list[Assessment]:
        claimed = asked.claims if asked.claims in CLAIMS else NO_DEBTS
        own = assess_each_key(events, partial(assess, claimed=claimed, total=asked.initial, start_ns=asked.start_ns))
        own = with_contention(own, events, _accesses, is_required=asked.requires_overlap) if asked.timed else own
        return add_durability(own, partial(lost_transfers.losses, start_ns=asked.start_ns), events, asked)

    def resembles(self, events: Sequence[Event]) -> bool:
        only_reads = all(event.what in ("read", "get") for event in events) and not has_steps(events)
        return only_reads and any(isinstance(value, dict) for value in values_read(events))

    def initial(self, text: str) -> Any:
        return initial_number(text)

    def normalize(self, events: Iterator[Event]) -> Iterable[Event]:
        return with_keys_unpacked(list(events))
