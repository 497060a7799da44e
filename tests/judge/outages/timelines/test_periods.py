"""Where an outage begins and ends, and when it is two."""

import math

import pytest

from swarmproof.judge.outages.doubts import Doubt, DoubtKind
from swarmproof.judge.outages.periods import FAILED, HUNG, STALLED, failures_within, narrowed, outages_around
from tests.judge.outages.timelines.records import (
    OTHER,
    PAGE,
    START,
    cases,
    failed,
    incident,
    ok,
    requests_of,
    since_start,
    timeline_of,
)

BASELINE = ok(0, 5)
STRAY_AND_OUTAGE = [failed(5), ok(6, 10), failed(10, 13, users=5)]


def outages(parts, cuts_s=()):
    """Return those from 5 s on."""
    cuts_s = [START + at_s for at_s in cuts_s]
    return list(outages_around(PAGE, timeline_of(parts), [(START + 5, START + 19)], cuts_s))


@cases(
    "parts, cuts_s, periods",
    {
        "two failures": ([failed(5), failed(9)], [], [(5, 9)]),
        "two failures, and a fault between them": ([failed(5), failed(9)], [7], [(5, 5), (9, 9)]),
        "a fault amid failures": ([failed(5, 9)], [7], [(5, 9)]),
        "a moment of successes": ([failed(5, 9, users=5), ok(7.1, users=10)], [], [(5, 9)]),
        "every other request": ([failed(5, 10, per_s=1), ok(5.5, 9.5, per_s=1)], [], [(5, 9)]),
        "a stray failure": (STRAY_AND_OUTAGE, [], [(5, 5), (10, 13)]),
        "a stray failure as in the baseline": ([failed(1), *STRAY_AND_OUTAGE], [], [(10, 13)]),
        "a request that the same hang held": ([ok(3, took_s=5), ok(5, took_s=3)], [], [(3, 8)]),
        "a slow request before a brief wait": ([ok(3, took_s=2.9), ok(5.2, took_s=0.7)], [], [(5, 6)]),
        "a slow request before failures": ([ok(3, took_s=5), failed(5, 8)], [], [(5, 8)]),
    },
)
def test_which_requests_make_one_outage(parts, cuts_s, periods):
    found = outages([BASELINE, *parts], cuts_s)
    assert [since_start(outage.first_s, outage.last_s) for outage in found] == periods
    assert all(outage.idle_since_s == math.inf for outage in found)


@pytest.mark.parametrize(("successes", "has_ended"), [(1, False), (10, True)])
def test_a_server_that_keeps_crashing_needs_more_than_one_success(successes, has_ended):
    found = outages([BASELINE, failed(5, 7), ok(7, 10), failed(10, 14), ok(15, users=successes)])
    assert [outage.has_ended for outage in found] == [True, has_ended]


def test_a_slow_failure_shows_the_server_down_only_when_it_was_sent():
    (outage,) = outages([ok(0, 5, took_s=0.5), failed(10, 13, took_s=1)])
    assert (outage.symptom, *since_start(outage.last_s, digits=1)) == (FAILED, 12.8)


@pytest.mark.parametrize(("sent_s", "last_s"), [(5.5, 8), (15.5, 5)])
def test_a_slow_success_continues_an_outage_unless_other_names_worked_before_it(sent_s, last_s):
    requests = requests_of([BASELINE, failed(5), ok(sent_s, took_s=2.5), ok(0, 20, OTHER)])
    line, whole = requests.timeline([PAGE]), requests.timeline([PAGE, OTHER])
    (outage,) = outages_around(PAGE, line, [line.failures[0][:2]], whole=whole)
    assert since_start(outage.first_s, outage.last_s) == (5, last_s)


def test_only_the_last_range_of_seconds_includes_the_failures_after_the_load():
    line = timeline_of([failed(5), failed(19), failed(23)])
    found = failures_within(line, [(START + first, START + first + 2) for first in (0, 5, 19)])
    assert [since_start(*period) for period in found] == [(5, 5), (19, 23)]


def test_a_doubtful_outage_has_no_least_length():
    assert [incident(5, 8, doubt=doubt).at_least_s for doubt in (None, Doubt(DoubtKind.UNRECORDED))] == [3, 0]


@cases(
    "symptom, others, bounds",
    {
        "within another": (FAILED, [incident(9, 12)], (9, 9, 12, 12)),
        "within a short and a long one": (FAILED, [incident(9, 12), incident(2, 18)], (9, 9, 12, 12)),
        "before another": (FAILED, [incident(12, 14)], (5, 10, 11, 16)),
        "within the stall of a stream": (FAILED, [incident(9, 12, STALLED)], (5, 10, 11, 16)),
        "the stall of a stream": (STALLED, [incident(9, 12, HUNG)], (5, 10, 11, 16)),
    },
)
def test_the_outage_of_a_rare_name_takes_the_bounds_of_others(symptom, others, bounds):
    (outage,) = narrowed([incident(10, 11, symptom, spare_s=5)], others)
    assert (outage.begin_s, outage.first_s, outage.last_s, outage.end_s) == bounds


def test_an_end_that_a_stalled_generator_missed_stays_unproven():
    (outage,) = narrowed([incident(10, 11, spare_s=5)], [incident(9, 14, unobserved_since_s=12)])
    assert outage.proven_until_s == 12
