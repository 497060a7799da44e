"""Released functions of the judge that it no longer uses."""

from collections.abc import Collection, Iterator, Mapping, Sequence
from itertools import tee
from typing import Any

from swarmproof.judge import gaps
from swarmproof.judge.case import Case
from swarmproof.judge.foreign.events import Event
from swarmproof.judge.run_events import RunEvents, gathered, with_models
from swarmproof.judge.verdict import Check
from swarmproof.judge.weighing import weigh
from swarmproof.records.histories.events import RecordedEvent, read_events
from swarmproof.records.run.run_info import RunInfo
from swarmproof.records.run_directory import RunDirectory


def unsalvaged_workers(facts: Any) -> list[str]:
    """Return the workers that died with operations that are in no history. `facts` is the parsed run.json."""
    return list(RunInfo.from_json(facts).load.unsalvaged_workers) if isinstance(facts, dict) else []


def as_judged(run: RunDirectory, errors_ns: Mapping[str, int]) -> Iterator[tuple[RecordedEvent, Event]]:
    """Each event as it was recorded, and as `run_events` takes it."""
    recorded, copies = tee(read_events(run))
    return zip(recorded, (event for _, event in with_models(copies, errors_ns)), strict=True)


def no_events() -> RunEvents:
    return gathered(())


def softened(check: Check, case: Case) -> Check:
    return weigh(*gaps.in_records(check, case))


def with_damaged_history(check: Check, damage: Collection[str]) -> Check:
    return weigh(*gaps.in_history(check, damage))


def unproven(check: Check, lost: Sequence[str]) -> Check:
    return weigh(check, gaps.lost_workers(lost))
