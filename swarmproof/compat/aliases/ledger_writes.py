"""The writes of ledgers, which readers now take from their histories."""

from collections.abc import Set

from swarmproof.records.histories.events import RecordedEvent, read_events
from swarmproof.records.histories.ledgers import CHANGE, DELETE, LEDGER
from swarmproof.records.run_directory import RunDirectory
from swarmproof.workloads.ledger.readers.read_writes import Write, histories_of, writes_in


def writes_of(
    run: RunDirectory,
    ledgers: Set[str],
    *,
    max_acknowledged: int | None = None,
    edited: dict[str, dict[str, RecordedEvent]] | None = None,
) -> dict[str, list[Write]]:
    """By ledger. `edited` receives, by ledger and key, the first change or deletion. Errors: HistoryError."""
    if edited is not None:
        for event in read_events(run):
            if event.model == LEDGER and event.key and event.key in ledgers and event.what in (CHANGE, DELETE):
                edited.setdefault(event.key, {}).setdefault(event.value[0], event)
    return {name: writes_in(ledger) for name, ledger in histories_of(run, ledgers, max_acknowledged).items()}
