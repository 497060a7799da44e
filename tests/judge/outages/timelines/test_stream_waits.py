"""The stalls of streams beside first waits, heartbeats, faults and stalls of the generator."""

from swarmproof.judge.outages.stalls import find_stalls
from swarmproof.records.measurements.stream_waits import ANSWERED, BROKEN, HEARTBEAT, STOPPED
from tests.judge.outages.timelines.records import (
    PAGE,
    START,
    cases,
    generator_stall,
    requests_of,
    since_start,
    stream,
    stream_wait,
)

PROVEN, SUSPECTED = "proven", "suspected"
DATA = stream(0, 10)


def event_wait(begin_s, end_s, outcome=ANSWERED, **how):
    return stream_wait(begin_s, end_s, outcome, for_event=True, **how)


def regular_events(world):
    world.evidence.streams.add_short(PAGE, 10**10, START, for_event=True)


def stalls(parts, disturbed=()):
    evidence = requests_of(parts).latency.evidence
    return [
        (*since_start(stall.first_s, stall.last_s), SUSPECTED if stall.is_suspicion else PROVEN)
        for stall in find_stalls(evidence.streams, PAGE, disturbed, evidence.stalls)
    ]


FIRST_DATA = stream_wait(0, 0.01, is_first=True)


@cases(
    "parts, expected",
    {
        "a late first token": ([FIRST_DATA, stream_wait(10, 14, is_first=True)], [(10, 14, PROVEN)]),
        "first tokens are always late": (
            [DATA, stream_wait(0, 4, is_first=True), stream_wait(10, 14, is_first=True)],
            [],
        ),
        "a late first event": (
            [FIRST_DATA, event_wait(5, 5, HEARTBEAT), event_wait(10, 14, is_first=True)],
            [(10, 14, SUSPECTED)],
        ),
        "the first wait for an event, after regular ones": (
            [
                *(stream_wait(at_s, at_s + 1) for at_s in range(9)),
                event_wait(0, 0.1),
                event_wait(10, 10, HEARTBEAT),
                event_wait(10, 14),
            ],
            [(10, 14, PROVEN)],
        ),
        "a broken stream": ([DATA, stream_wait(10, 11.8, BROKEN)], [(10, 12, PROVEN)]),
        "as long a wait at the shutdown": ([DATA, stream_wait(10, 11.8, STOPPED)], []),
        "after few waits for data": ([stream_wait(0, 0.9), stream_wait(10, 14)], [(10, 14, PROVEN)]),
        "a subscription without any event": ([event_wait(0, 20, STOPPED)], []),
        "a stall of the generator": ([DATA, stream_wait(10, 14), generator_stall(10, 14)], [(10, 14, SUSPECTED)]),
        "a brief one": ([DATA, stream_wait(10, 14), generator_stall(10, 11)], [(10, 14, PROVEN)]),
        "a moment's lag": ([DATA, stream_wait(10, 11.1), generator_stall(10, 10.2)], [(10, 11, PROVEN)]),
        "no data after a stall": ([DATA, stream_wait(10, 14, BROKEN), generator_stall(10, 14)], [(10, 14, PROVEN)]),
        "a stall of the generator, and a slow stream": (
            [stream_wait(0, 2), stream_wait(10, 17), generator_stall(10, 15)],
            [(10, 17, SUSPECTED)],
        ),
        "an ordinary wait for an event at the end": (
            [*(event_wait(at_s, at_s + 1) for at_s in range(9)), event_wait(10, 14), event_wait(17, 20, STOPPED)],
            [(10, 14, PROVEN)],
        ),
    },
)
def test_stalls_without_a_fault(parts, expected):
    assert stalls(parts) == expected


@cases(
    "parts, expected",
    {
        "the only wait": ([stream_wait(10, 12)], [(10, 12, PROVEN)]),
        "the only wait for an event": ([event_wait(10, 12)], []),
        "the only wait breaks": ([stream_wait(10, 12, BROKEN)], []),
        "a usual wait": ([stream_wait(0, 2), stream_wait(10, 12)], []),
    },
)
def test_a_wait_during_a_fault_is_a_stall_if_nothing_shows_that_it_is_usual(parts, expected):
    assert stalls(parts, [(START + 10, START + 12)]) == expected


TWO_PAUSES = [stream_wait(2, 6), stream_wait(10, 14.3)]


@cases(
    "parts, expected",
    {
        "both proven": ([stream_wait(10, 14.3), event_wait(10, 14.7)], [(10, 14, PROVEN)]),
        "both suspected": (
            [*TWO_PAUSES, event_wait(2, 6), event_wait(10, 14.7)],
            [(2, 6, SUSPECTED), (10, 14, SUSPECTED)],
        ),
        "only the events prove it": (
            [*TWO_PAUSES, event_wait(10.1, 14.3)],
            [(2, 6, SUSPECTED), (10, 14, SUSPECTED), (10, 14, PROVEN)],
        ),
        "events resume later": ([stream_wait(10, 14), event_wait(10, 18)], [(10, 18, PROVEN)]),
    },
)
def test_a_wait_for_an_event_counts_only_if_it_shows_more_than_that_for_data(parts, expected):
    assert stalls([DATA, regular_events, *parts]) == expected
