"""Transactions that read and write registers: isolation anomalies and lost writes."""

from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from functools import partial
from typing import Any

from swarmproof.judge.assessment import Assessment
from swarmproof.judge.checker import Asked, Checker
from swarmproof.judge.foreign.events import Event
from swarmproof.judge.foreign.models import (
    has_mixed_transactions,
    initial_number,
    with_whole_steps,
)
from swarmproof.judge.transactions import check as isolation
from swarmproof.judge.transactions.isolation import judge_registers
from swarmproof.records.histories.operations import HistoryError
from swarmproof.workloads.loss_checks import add_durability
from swarmproof.workloads.registers import losses as lost_registers


class RegistersChecker(Checker):
    def assess(self, events: Sequence[Event], asked: Asked) -> list[Assessment]:
        found = judge_registers(events, timed=asked.timed, initial=asked.initial, start_ns=asked.start_ns)
        search = partial(lost_registers.losses, initial=asked.initial, start_ns=asked.start_ns)
        return add_durability(
            isolation.assess(found, asked.level, is_required=asked.requires_overlap), search, events, asked
        )

    def resembles(self, events: Sequence[Event]) -> bool:
        return has_mixed_transactions(events)

    def initial(self, text: str) -> Any:
        with suppress(HistoryError):
            return initial_number(text)
        return text

    def normalize(self, events: Iterator[Event]) -> Iterable[Event]:
        return with_whole_steps(events)
