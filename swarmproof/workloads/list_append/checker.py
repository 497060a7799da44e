"""Transactions that append to lists and read them: isolation anomalies and lost writes."""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from functools import partial

import numpy as np

from swarmproof.judge.assessment import Assessment
from swarmproof.judge.checker import Asked, Checker, examined_of, results_of, with_examined
from swarmproof.judge.claims import NO_LOST_WRITES
from swarmproof.judge.data.loss_counts import NAME as DURABILITY
from swarmproof.judge.finding import Finding
from swarmproof.judge.foreign.events import Event
from swarmproof.judge.foreign.models import (
    has_mixed_transactions,
    steps_in,
    with_whole_steps,
)
from swarmproof.judge.run_events import RunEvents
from swarmproof.judge.transactions import check as isolation
from swarmproof.judge.transactions.columns import STATUS_OK, Transactions, read_transactions
from swarmproof.judge.transactions.isolation import judge_transactions
from swarmproof.judge.verdict import UNKNOWN
from swarmproof.records.histories.operations import OK
from swarmproof.workloads.list_append import losses as lost_appends
from swarmproof.workloads.loss_checks import assess_losses


class ListAppendChecker(Checker):
    """There may be a million transactions, so they are held in columns and never all as events."""

    def assess(self, events: Sequence[Event], asked: Asked) -> list[Assessment]:
        return assess_appends(read_transactions(events), asked)

    def assess_run(self, events: RunEvents, asked: Asked) -> list[Assessment]:
        listed = events.others.get(self.name)
        found = results_of(self, listed, asked) if listed else assess_appends(events.packed, asked)
        if all(check.name != DURABILITY for check in found):  # unlike a history file, a run must have final reads
            finding = Finding.of(DURABILITY, UNKNOWN, "there was no final read, so the appends were not verified")
            found.append(Assessment(DURABILITY, [finding]))
        return found

    def assess_file(
        self, events: Iterator[Event], asked: Asked, omissions: list[str], *, is_own_format: bool
    ) -> tuple[list[Assessment], int]:
        transactions = read_transactions(events if is_own_format else with_whole_steps(events, lists=True))
        return assess_appends(transactions, asked), len(transactions)

    def resembles(self, events: Sequence[Event]) -> bool:
        steps = (step for event in events for step in steps_in(event))
        return has_mixed_transactions(events) and any(
            step[0] == "append" or isinstance(step[-1], list) for step in steps
        )


def assess_appends(history: Transactions, asked: Asked) -> list[Assessment]:
    history = replace(history, moments=replace(history.moments, start_ns=asked.start_ns))
    moments = history.moments
    own = isolation.assess(
        judge_transactions(history, timed=asked.timed), asked.level, is_required=asked.requires_overlap
    )
    checks = [own]
    if history.final or asked.claims == NO_LOST_WRITES:
        checks.append(assess_losses(partial(lost_appends.losses, history), asked))
    done = moments.status == STATUS_OK
    period = (int(moments.call[done].min()), int(moments.ret[done].max())) if done.any() else None
    nodes = np.unique(moments.node[done]).tolist()
    done[list(history.final)] = False
    examined = examined_of(int(done.sum()), "transactions", nodes, period, replace(asked, start_ns=moments.origin_ns))
    read = {one.node for one in history.final.values() if one.status == OK}
    has_writes = bool(done[history.appends.transaction].any())
    return [with_examined(check, examined, read, has_writes=has_writes) for check in checks]
