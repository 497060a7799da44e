"""Released functions of the judge that it no longer uses."""

import functools
from collections.abc import Callable, Iterator, Mapping
from itertools import tee
from typing import Any

from swarmproof.core.message import Message
from swarmproof.judge.assessment import Assessment
from swarmproof.judge.foreign.events import Event
from swarmproof.judge.imported_checks import assessment_of
from swarmproof.judge.models.answers import Assessor
from swarmproof.judge.public_check import as_check, as_checks
from swarmproof.judge.run_events import RunEvents, gathered, with_models
from swarmproof.judge.verdict import Check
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


class Answers(Assessor):
    def wrong(self, kind: str, sentence: str, *proof: Event) -> Check:
        return as_check(self.violation(kind, sentence, *proof))

    def right(self, reason: str, *not_checked: str) -> Check:
        return as_check(self.passed(reason, *not_checked))

    def undecided(self, reason: str) -> Check:
        return as_check(self.unknown(reason))


@functools.cache
def with_released_types(function: Callable[..., Any]) -> Callable[..., Any]:
    """Wrap a function so that it takes and returns a `Check` for an `Assessment`, and returns a `Message` as text."""
    returns_message = function.__annotations__["return"] in (Message, Message | None)

    @functools.wraps(function)
    def call(*arguments: Any, **keywords: Any) -> Any:
        result = function(*map(_internal, arguments), **_internal(keywords))
        if returns_message:
            return result.text if result else ""
        if isinstance(result, list):
            return as_checks(result)
        return as_check(result) if isinstance(result, Assessment) else result

    return call


def _internal(value: Any) -> Any:
    """Convert the checks that an argument is, contains or returns."""
    if isinstance(value, Check):
        return assessment_of(value)
    if isinstance(value, list | tuple) and value and isinstance(value[0], Check):
        return list(map(assessment_of, value))
    if type(value) is dict:
        return {key: _internal(item) for key, item in value.items()}
    if callable(value):
        return lambda *arguments: _internal(value(*arguments))
    return value
