"""The `with ledger.change(...)` and `with ledger.delete(...)` blocks. Their outcomes follow the rules of a write."""

from collections.abc import Hashable

from swarmproof.records.histories.block_traces import NOT_FOUND
from swarmproof.records.histories.entry_values import Values
from swarmproof.records.histories.ledgers import UNOBSERVED_EDIT, LedgerLog
from swarmproof.records.histories.operations import OK
from swarmproof.workloads.ledger.recording.attempts import BlockAttempt
from swarmproof.workloads.ledger.recording.blocks import Block
from swarmproof.workloads.ledger.recording.write import Write, Writer


class Edit(Write):
    """A change of one entry or, without `values`, its deletion. `key` is the entry's ref or id."""

    _late_cause = UNOBSERVED_EDIT
    #: A 202 is recorded as an acknowledgement even without a deadline.
    trusts_202 = False

    def __init__(self, writer: Writer, key: object, place: Hashable, values: Values | None) -> None:
        super().__init__(writer, key, place, values)
        # Other errors may follow a partial change. A deletion that found nothing must not excuse a lost write.
        certain = {412} - set(writer.statuses.acknowledged) | (set() if values is not None else NOT_FOUND)
        is_asynchronous = writer.statuses.is_asynchronous or self.trusts_202
        self._statuses = writer.statuses._replace(
            refused={*writer.statuses.refused, *certain}, is_asynchronous=is_asynchronous
        )

    def __str__(self) -> str:
        raise TypeError("use `with ledger.change(ref, value):` or `with ledger.delete(ref):`")

    def assign(self, server_id: object) -> None:
        raise TypeError(f"Ledger({self._writer.name!r}): call assign() on the ref that write() gave")

    def _key(self, given: object) -> str:
        return self._writer.key_text("a ref or id", given)

    def _log_begin(self, log: LedgerLog, client: int) -> int:
        return log.begin_edit(client, self._ref, self._values)

    def _shows_its_client(self, block: Block) -> bool:
        """Its request may name the entry by an id instead of the ref."""
        return block.has_sent_ref or any(attempt.writes for attempt in block.attempts)

    def _log_end(self, log: LedgerLog, status: str, trace: str, writing: list[BlockAttempt], cause: str) -> None:
        assert self._number is not None
        statuses = self._statuses
        is_open = (not (statuses.acknowledges(one) or statuses.refuses(one)) for one in writing)
        log.end_edit(self._number, self._ref, self._values, status, trace, may_repeat=status == OK and any(is_open))
