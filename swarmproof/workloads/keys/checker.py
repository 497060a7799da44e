"""Recognizes and checks key-value histories in other tools' formats."""

from collections.abc import Sequence

from swarmproof.judge.checker import NIL, Checker, Recording
from swarmproof.judge.foreign import registers
from swarmproof.judge.foreign.events import Event
from swarmproof.judge.foreign.independent import registers_are_keyed
from swarmproof.judge.judging import judge_operations
from swarmproof.judge.verdict import Verdict


class KeysChecker(Checker):
    def resembles(self, events: Sequence[Event]) -> bool:
        return bool(events) and all(event.what in registers.OPERATIONS for event in events)

    def judge(self, history: Recording) -> Verdict:
        is_nil = history.initial in NIL
        operations = registers.operations(
            history.events,
            keys_in_values=registers_are_keyed(history.first),
            initial=None if is_nil else history.initial,
            absent=None if is_nil else history.format.absent,
            omissions=history.omissions,
        )
        return judge_operations(operations, history.claims)
