"""The bursts that are derived from the whole seconds of release 0.2.0."""

from swarmproof.judge.outages.old_seconds import bursts_of
from swarmproof.records.histories.operations import OK, Operation
from swarmproof.records.measurements import latency
from swarmproof.records.measurements.bursts import Ending
from tests.judge.build import history_of
from tests.judge.outages.timelines.records import (
    PAGE,
    START,
    cases,
    failed,
    ok,
    requests_of,
    since_start,
    timeline_of,
    unanswered,
    whole_seconds,
)

SUCCESS = Ending.SUCCEEDED, 5.5, 5.5
#: One write, which was answered at 5.1 s.
HISTORY = history_of(
    [Operation(1, 1, "put", "k", call_ns=(START + 5) * 10**9, return_ns=int((START + 5.1) * 1e9), status=OK)]
)


def late_refusal(world):
    world.recorder.record(PAGE, world.ns(2), world.ns(5), world.ns(5.01), latency.FAILED)


@cases(
    "parts, history, expected",
    {
        "a success": ([ok(5)], None, [SUCCESS]),
        "an unknown outcome": ([ok(5), ok(5, outcome=latency.UNKNOWN)], None, [(Ending.FAILED, 5.5, 5.5), SUCCESS]),
        "a failure": ([ok(5), failed(5)], None, [(Ending.FAILED, 5.5, 5.5), SUCCESS]),
        "a slow reply": ([ok(2, took_s=3.2)], None, [(Ending.SUCCEEDED, 2.3, 5.5)]),
        "a send": ([ok(5), ok(5, took_s=None)], None, [SUCCESS, (Ending.UNTIMED, 5.5, 5.5)]),
        "a cancelled request": ([unanswered(19.99)], None, []),
        "a refusal that was sent late": ([late_refusal], None, [(Ending.FAILED, 5.5, 5.5)]),
        "a success in the history": ([ok(5)], HISTORY, [(Ending.SUCCEEDED, 5.1, 5.1)]),
        "a failure that the history lacks": ([failed(5)], HISTORY, [(Ending.FAILED, 5.5, 5.5)]),
    },
)
def test_requests_end_in_the_middle_of_their_second_unless_a_history_has_them(parts, history, expected):
    bursts = bursts_of(requests_of([*parts, whole_seconds]).latency, PAGE, history)
    assert [
        (burst.ending, *since_start(burst.first_sent_s, burst.last_ended_s, digits=1)) for burst in bursts
    ] == expected


def test_a_send_does_not_take_the_time_of_a_failure_in_the_history():
    failure = Operation(1, 1, "put", "k", call_ns=START * 10**9, return_ns=(START + 5) * 10**9, status="fail")
    (burst,) = bursts_of(requests_of([ok(5, took_s=None), whole_seconds]).latency, PAGE, history_of([failure]))
    assert since_start(burst.first_sent_s, digits=1) == (5.5,)


def test_the_successes_at_the_edges_of_an_outage_lie_outside_it():
    line = timeline_of([ok(0, 2.4), failed(2.4, 4.4), ok(4.4, 7), whole_seconds])
    assert line.successes.between(line.failures[0].first_s, line.failures[-1].last_s) == 0


@cases("history, blur_s, quickest_s", {"without a history": (None, 0.5, 0), "with one": (HISTORY, 0, 0.1)})
def test_only_exact_times_tighten_the_bounds(history, blur_s, quickest_s):
    line = timeline_of([ok(5, took_s=0.1), whole_seconds], history=history)
    assert (line.blur_s, round(line.quickest_s, 2)) == (blur_s, quickest_s)
