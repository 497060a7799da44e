"""Makes examples of the slowest requests of this process, which go to the master with those of failures.

A few watches get a turn with each delta, which bounds the work however many names there are. A turn always sends the
slowest request since the last one, so that the master has one for each phase of the run.
"""

from collections.abc import Iterator
from dataclasses import replace
from functools import partial
from heapq import nsmallest
from operator import attrgetter
from typing import Any, Final

from swarmproof.load.locust_adapter.http_clients.responses import first_byte_ns, header_value, light_response
from swarmproof.load.locust_adapter.runtime.internal_errors import attempt
from swarmproof.load.locust_adapter.task_lists import task_name
from swarmproof.load.script.exchanges import RawExchange
from swarmproof.load.script.failure_examples import example_of
from swarmproof.load.script.split_times import SplitTimes
from swarmproof.load.tracking.internal_errors import internal_errors
from swarmproof.load.tracking.request_watches import WATCHES, Candidate, RequestWatch
from swarmproof.records.examples.described_failure import DescribedFailure
from swarmproof.records.examples.exchange import LINE_CHARS, REPLY_CHARS, safe_line
from swarmproof.records.examples.slowest import SlowBatch, slow_batches
from swarmproof.records.examples.stored import Example

#: So many watches get a turn with each delta.
_TURNS: Final = 4


class _WithoutReply(RawExchange):
    """The body of a reply explains no delay, and that of a success may hold anybody's data."""

    def reply(self, chars: int = REPLY_CHARS) -> str:
        return ""

    def content(self, chars: int = LINE_CHARS) -> str:
        return ""


def start_watches(split: SplitTimes | None) -> None:
    """Begin a test."""
    RequestWatch.make_example, RequestWatch.detach_error = partial(_example, split), _detached
    RequestWatch.detach_response = light_response
    RequestWatch.make_divider = split.adder if split else None
    for watch in WATCHES.values():
        watch.start()


def prepare_slow_examples() -> Iterator[None]:
    """Redact the candidates of the next turns, in parts (see `time_slices`). Together they take milliseconds."""
    for watch in _next_turns():
        for _ in range(len(watch.waiting)):
            yield
            watch.redact_next()


def take_slow_examples(split: SplitTimes | None, *, of_all: bool) -> list[SlowBatch]:
    """Return the examples of the watches whose turn it is, or of all. Never raises."""
    examples = []
    for watch in _next_turns(len(WATCHES) if of_all else _TURNS):
        try:
            examples += [one if isinstance(one, Example) else _example(split, one) for one in watch.take()]
        except Exception as internal:
            internal_errors.add_and_log(internal)
    return attempt(partial(slow_batches, examples), [])


def _next_turns(count: int = _TURNS) -> list[RequestWatch]:
    return nsmallest(count, [watch for watch in WATCHES.values() if watch.waiting], key=attrgetter("turn_ns"))


def _detached(error: Any) -> Any:
    """Return only the text of another client's exception, whose traceback may hold a connection."""
    return error if error is None or isinstance(error, DescribedFailure) else RawExchange("", "", None, error).error


def _example(split: SplitTimes | None, candidate: Candidate) -> Example:
    method, _, name = candidate.operation.partition(" ")
    raw = _WithoutReply(method, name, candidate.response, candidate.error)
    credentials, service_ns = raw.credentials(), int(candidate.return_ns - candidate.call_ns)
    example = example_of(candidate.operation, raw, credentials, int(candidate.took_ns), int(candidate.return_ns))
    head_ns = first_byte_ns(candidate.response)
    return replace(
        example,
        is_slow=True,
        user_class=candidate.class_name,
        task=candidate.task,
        sequence=task_name(candidate.sequence) if candidate.sequence else "",
        unsent_ns=example.took_ns - service_ns,
        first_byte_ns=head_ns if 0 < head_ns <= service_ns else 0,  # a script can report another response time
        server_timing=safe_line(header_value(candidate.response, "server-timing") or "", credentials=credentials),
        split_value=split.value_of(candidate.response) if split else "",
    )
