"""The slowest requests as every output shows them, and the one that belongs to a missed time limit."""

import contextlib
from collections.abc import Iterator
from datetime import UTC, datetime
from typing import Any, Final, NamedTuple

from swarmproof.core.message import LOOK_UP_SLOW, SERVER_LOG
from swarmproof.core.units import NS_PER_MS, NS_PER_S, NS_PER_US, US_PER_S
from swarmproof.judge.checks.performance.thresholds import NAME
from swarmproof.judge.kinds.table import kind_of
from swarmproof.judge.limit_language import limit_names, selectors
from swarmproof.judge.limit_language.limits import Limit, stored_limits
from swarmproof.judge.limit_language.phases import stretches_for
from swarmproof.judge.limit_language.stages import in_stage
from swarmproof.judge.questions import LIMITS
from swarmproof.records.examples.slowest import PRIVATE_SLOWEST, read_slowest, slowest_by_name
from swarmproof.records.examples.stored import Example
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.run_directory import RunDirectory
from swarmproof.report.causes.split import split_of
from swarmproof.report.contents import Contents
from swarmproof.report.numbers import duration
from swarmproof.report.stored_verdict import LimitResult

#: A shorter wait before sending is left out of a sentence: every request has some.
_NOTABLE_SHARE: Final = 0.01


class MissedLimit(NamedTuple):
    result: LimitResult
    example: Example
    #: Whether no request of another name that the limit covers was slower.
    is_slowest: bool


def missed_limits(contents: Contents) -> Iterator[MissedLimit]:
    """Yield each missed time limit that has an example, in the order of the results."""
    results = {result.limit: result for result in contents.stored.check(NAME).limits.results if result.holds is False}
    for limit in stored_limits(contents.info.all_thresholds):
        if not isinstance(limit, Limit) or not limit.accepts_times or limit.statistic.is_of_service:
            continue
        if (result := results.get(str(limit))) and (missed := _with_example(contents, limit, result)):
            yield missed


def _with_example(contents: Contents, limit: Limit, result: LimitResult) -> MissedLimit | None:
    """Find the slowest of the limit's requests. Of several names, take the one that most often took too long."""
    store, kept = contents.latency, read_slowest(contents.run)
    limit = in_stage(store, contents.info.load, limit)
    is_of_metric = limit.operation and limit_names.find_metric(store, limit.operation)
    if not kept or result.measured is None or is_of_metric:
        return None
    seconds = [example.at_ns // NS_PER_S for example in kept]
    stretches = stretches_for(contents.faults, limit, (min(seconds), max(seconds) + 1))
    selection = selectors.selection_for(store, limit)
    examples = [
        example
        for example, second in zip(kept, seconds, strict=True)
        if any(first <= second < stop for first, stop in stretches)
        and _is_selected(example, store, limit, result, selection)
    ]
    if not (is_of_task := selectors.is_of_task(store, limit)):  # each request of a task may be quicker than the limit
        examples = [example for example in examples if not limit.holds(example.took_ns / NS_PER_S)]
    if not examples:
        return None
    if is_of_task or limit.statistic.is_greatest:
        return MissedLimit(result, examples[0], is_slowest=True)
    store = selection.store if selection else selectors.store_for(store, limit.operation)
    too_long = {
        name: sum(
            store.histogram(name, start_s=first, end_s=stop).above(limit.value * US_PER_S).total
            for first, stop in stretches
        )
        for name in {example.operation for example in examples}
    }
    chosen = max(examples, key=lambda example: too_long[example.operation])
    return MissedLimit(result, chosen, is_slowest=chosen is examples[0])


def _is_selected(
    example: Example, store: LatencyStore, limit: Limit, result: LimitResult, selection: selectors.Selection | None
) -> bool:
    if result.requests and example.operation != result.requests[0]:
        return False
    if selection is None:
        is_any_name = result.requests or not limit.operation
        return bool(is_any_name) or example.operation == limit_names.find_request(store, limit.operation)
    if selection.is_task:
        tasks, classes = (example.task, example.sequence), store.evidence.load.classes
        return selectors.is_in_task(selection.selector, example.user_class, tasks, classes)
    return example.user_class in selection.classes and selection.request in (None, example.operation)


def limit_example_text(contents: Contents) -> str:
    """Return the line `slowest`, which is about the first missed time limit; "" if there is none."""
    if (missed := next(missed_limits(contents), None)) is None:
        return ""
    scope = "" if missed.is_slowest else "of the name that most often took too long: "
    return scope + example_text(missed.example, contents.run)


def with_slowest(step: str, contents: Contents) -> str:
    """Let the next step of that limit refer to the line, if it would otherwise leave the search to the user."""
    remedy, decision = kind_of(NAME).remedy, contents.result.decision
    if not (LOOK_UP_SLOW in step or step == remedy) or decision is None:
        return step
    if (missed := next(missed_limits(contents), None)) is None:
        return step
    findings = (found for found in decision.answers[LIMITS].findings if missed.result.text.startswith(found.sentence))
    if step not in (found.next_step or remedy for found in findings):
        return step
    which = "the slowest request" if missed.is_slowest else "the slow request"
    return (
        f"look up {which} (see above) by its {'id' if missed.example.exchange.ids else 'time'} in "
        f"{SERVER_LOG}, and see in the report's timeline when {missed.example.operation} was slow"
    )


def shown_examples(contents: Contents) -> list[Example]:
    """Return the few slowest of each name and those of the missed limits, with the slowest name first."""
    by_name = slowest_by_name(read_slowest(contents.run))
    for example in (missed.example for missed in missed_limits(contents)):
        if example not in by_name[example.operation]:
            by_name[example.operation].append(example)
    return [example for examples in by_name.values() for example in sorted(examples, key=lambda one: -one.took_ns)]


def example_text(example: Example, run: RunDirectory) -> str:
    exchange = example.exchange
    outcome = f", and failed: {exchange.error}" if exchange.error else ""
    parts = [f"{example.operation} took {_duration(example.took_ns)}, sent at {_clock_time(example)}{outcome}"]
    parts += [_pairs_text(example, run), _phases_text(example)]
    parts += [example.server_timing and f"Server-Timing ({example.server_timing})"]
    return "; ".join(filter(None, parts))


def _duration(time_ns: int) -> str:
    return duration(time_ns / NS_PER_US)


def _headers(example: Example, run: RunDirectory) -> list[tuple[str, str]]:
    """Return its value of `--split-by`, and its ids."""
    split = split_of(run) if example.split_value else None
    return [*([(split.header, example.split_value)] if split else []), *example.exchange.ids]


def _pairs_text(example: Example, run: RunDirectory) -> str:
    return ", ".join(f"{name} {value}" for name, value in _headers(example, run))


def _sent_at(example: Example) -> datetime | None:
    with contextlib.suppress(ValueError, OverflowError, OSError):
        return datetime.fromtimestamp(example.time - (example.took_ns - example.unsent_ns) / NS_PER_S, UTC)
    return None


def _clock_time(example: Example) -> str:
    sent = _sent_at(example)
    return f"{sent:%Y-%m-%d %H:%M:%S}.{sent.microsecond // 1000:03} UTC" if sent else "an unknown time"


def _download_ns(example: Example) -> int | None:
    return example.took_ns - example.unsent_ns - example.first_byte_ns if example.first_byte_ns else None


def _phases_text(example: Example) -> str:
    is_late = example.unsent_ns > _NOTABLE_SHARE * example.took_ns
    parts = [f"{_duration(example.unsent_ns)} of that waiting to be sent"] * is_late
    if (download_ns := _download_ns(example)) is not None:
        parts.append(f"{_duration(example.first_byte_ns)} until the reply began")
        if (rest := _duration(download_ns)) != _duration(0):
            parts.append(f"{rest} for the rest")
    return ", ".join(parts)


def slowest_records(contents: Contents) -> list[dict[str, Any]]:
    """Return the `shown_examples` with the fields of `SlowRequest`."""
    return [
        {
            "name": example.operation,
            "response_ms": example.took_ns / NS_PER_MS,
            "sent_at": sent.isoformat(timespec="milliseconds") if (sent := _sent_at(example)) else "",
            "request": example.exchange.request,
            "status": example.exchange.status,
            "error": example.exchange.error,
            "ids": dict(example.exchange.ids),
            "unsent_ms": example.unsent_ns / NS_PER_MS,
            "first_byte_ms": example.first_byte_ns / NS_PER_MS or None,
            "server_timing": example.server_timing,
            "split_value": example.split_value,
            "user_class": example.user_class,
            "task": example.task,
        }
        for example in shown_examples(contents)
    ]


def slowest_view(contents: Contents) -> dict[str, Any]:
    """Return the `rows` of the page's table and a `note`. The names of missed limits come first, and unfold it."""
    missed = {limit.example.operation for limit in missed_limits(contents)}
    examples = sorted(shown_examples(contents), key=lambda example: example.operation not in missed)
    is_private = contents.run.file(PRIVATE_SLOWEST).exists()
    note = f"Logs are private, so these examples are only in {PRIVATE_SLOWEST} in the run directory."
    return {
        "rows": [_row(example, contents) for example in examples],
        "longest": _duration(max((example.took_ns for example in examples), default=0)),
        "is_open": bool(missed),
        "note": note if is_private else "",
    }


def _row(example: Example, contents: Contents) -> tuple[str, str, str, list[tuple[str, str]]]:
    exchange, sent_ns = example.exchange, example.at_ns - example.took_ns + example.unsent_ns
    facts = [
        ("phases", _phases_text(example)),
        ("request", exchange.request),
        ("status", exchange.status),
        ("error", exchange.error),
        *_headers(example, contents.run),
        ("Server-Timing", example.server_timing),
        ("task", example.task),
    ]
    sent = f"{contents.elapsed_s(sent_ns):.1f} s ({_clock_time(example)})"
    return example.operation, _duration(example.took_ns), sent, [fact for fact in facts if fact[1]]
