"""Which failures and waits are unusual, and which of those are proven to be."""

import pytest

from swarmproof.judge.outages.symptoms import (
    failing_after_fault,
    failing_unexpectedly,
    hanging_unexpectedly,
    held_together,
)
from tests.judge.outages.timelines.records import (
    OTHER,
    START,
    cases,
    failed,
    mixed,
    ok,
    since_start,
    timeline_of,
    unanswered,
    whole_seconds,
)

PROVEN, SUSPECTED = True, False
FLAKY = mixed(0, 5, 9, 1)
#: Two failures in every other second, and then three.
HICCUPS = [failed(5, 17, per_s=0.5, users=2), ok(6, 20, per_s=0.5, users=40), failed(17, users=3)]


@cases(
    "parts, seconds",
    {
        "the first failure ever": ([ok(0, 9, per_s=10), failed(5)], [(5, 6)]),
        "a few more than usual": ([FLAKY, mixed(5, 6, 7, 3), ok(6, 9)], []),
        "two waves": ([FLAKY, failed(5, 7), ok(7, 8), failed(8, 10), ok(10)], [(5, 7), (8, 10)]),
        "a fifth, later": ([ok(0, 8, per_s=10), mixed(8, 20, 8, 2)], [(8, 20)]),
        "three after many successes": ([ok(0, 5, per_s=2), ok(7, users=200), failed(9, users=3), ok(10)], [(9, 10)]),
        "two after many successes": ([ok(0, 5, per_s=2), ok(7, users=200), failed(9, users=2), ok(10)], []),
        "hiccups of a name that had failed before": ([ok(0, users=99), failed(1), *HICCUPS], []),
        "the last three of few": ([ok(0, 10, per_s=2), failed(10, users=3)], [(10, 11)]),
        "the last three of very few": ([ok(0, 8, per_s=0.5), ok(7), failed(10, users=3)], [(10, 11)]),
        "three of the last four": ([ok(0, 10, per_s=2), mixed(10, 11, 1, 2), failed(11)], []),
    },
)
def test_failures_after_a_fault(parts, seconds):
    line = timeline_of(parts, usual_until=START + 5)
    assert [since_start(*found) for found in failing_after_fault(line, START + 5, START + 20)] == seconds


@cases(
    "parts, periods",
    {
        "two outages": ([ok(0, 5), failed(5, 6), ok(6, 11), failed(11, 15)], {(5, 6): PROVEN, (11, 15): PROVEN}),
        "amid usual failures": ([FLAKY, failed(5, 8), mixed(8, 12, 9, 1)], {(5, 8): PROVEN}),
        "hiccups": ([ok(0, users=50), *HICCUPS], {}),
        "the last three of few": ([ok(0, 12, per_s=1), failed(12, 15, per_s=1)], {(12, 14): PROVEN}),
        "the same after an earlier one": ([ok(0, 12, per_s=1), failed(4), failed(12, 15, per_s=1)], {}),
        "the first three seconds": ([failed(0, 3), ok(3, 9)], {(0, 3): PROVEN}),
        "the first second": ([failed(0, 1), ok(1, 9)], {}),
        "the first two requests": ([failed(0, users=2), ok(3, 9, per_s=30)], {}),
        "the first three of a name that often fails": ([failed(0, users=3), mixed(3, 9, 2, 2)], {}),
        "two among very many": ([ok(0, users=400), failed(5, users=2), ok(6)], {}),
        "two in a row": ([ok(0, 5), failed(5), failed(6), ok(7, 9)], {(5, 6): SUSPECTED}),
        "two with a success between": ([ok(0, 12, per_s=1), failed(5.2), failed(6.2)], {}),
        "three with successes between": ([ok(0, 20, per_s=1), failed(5.2, 8.2, per_s=1)], {(5, 7): SUSPECTED}),
        "many after one success": ([ok(0), failed(1, 3), ok(3, 15), failed(12)], {(1, 3): SUSPECTED}),
    },
)
def test_failures_without_a_fault(parts, periods):
    found = failing_unexpectedly(timeline_of(parts), is_whole_load=False)
    assert {since_start(*period): is_proven for period, is_proven in found.items()} == periods


@pytest.mark.parametrize("is_whole_load", [True, False])
def test_a_single_failure_is_suspected_only_if_nothing_else_was_sent(is_whole_load):
    found = failing_unexpectedly(timeline_of([ok(0, 5), failed(5), ok(9)]), is_whole_load=is_whole_load)
    assert list(found.values()) == [SUSPECTED] * is_whole_load


BUSY, LIGHT, OTHERS = ok(0, 10), ok(0, 10, per_s=1), ok(0, 20, OTHER, per_s=1)
SLOW_REPLY, HANG, SHARED_HANG = ok(5, took_s=0.9), ok(10, took_s=3), ok(10, took_s=3, users=3)


@cases(
    "parts, hangs",
    {
        "three seconds": ([BUSY, HANG], {(10, 13): PROVEN}),
        "under a second": ([BUSY, ok(10, took_s=0.8)], {}),
        "twice": ([BUSY, HANG, ok(13, 15), ok(15, took_s=3)], {(10, 13): PROVEN, (15, 18): PROVEN}),
        "a last timeout": ([BUSY, failed(10, took_s=3)], {}),
        "a last timeout beyond the patience": ([BUSY, failed(10, took_s=9)], {(10, 19): PROVEN}),
        "pending at the end": ([BUSY, unanswered(18)], {(18, 20): PROVEN}),
        "pending for little longer than a reply": ([BUSY, ok(3, users=200), SLOW_REPLY, unanswered(18)], {}),
        "one user, after a slow reply": ([BUSY, SLOW_REPLY, HANG], {}),
        "three users, after a slow reply": ([BUSY, SLOW_REPLY, SHARED_HANG], {(10, 13): SUSPECTED}),
        "three users, little longer than it": ([BUSY, SLOW_REPLY, ok(10, took_s=2, users=3)], {}),
        "three users, after many slow replies": ([BUSY, ok(3, 8, took_s=0.6), SHARED_HANG], {(10, 13): SUSPECTED}),
        "beyond the load, after a slow reply": ([BUSY, SLOW_REPLY, ok(18, took_s=4)], {(18, 22): SUSPECTED}),
        "the second request is slow": ([ok(0), ok(5, took_s=12)], {}),
        "the second request is never answered": ([ok(0), unanswered(5)], {(5, 20): SUSPECTED}),
        "after few requests": ([LIGHT, HANG], {(10, 13): SUSPECTED}),
        "one user, while other names work": ([LIGHT, OTHERS, HANG], {}),
        "three users, while other names work": ([LIGHT, OTHERS, SHARED_HANG], {(10, 13): SUSPECTED}),
        "pending, while other names work": ([LIGHT, OTHERS, unanswered(16)], {(16, 20): SUSPECTED}),
        "before many quick replies": ([LIGHT, OTHERS, HANG, ok(13, 20)], {(10, 13): PROVEN}),
    },
)
def test_hangs_without_a_fault(parts, hangs):
    found = hanging_unexpectedly(timeline_of(parts), patience_s=8)
    assert {since_start(*period): is_proven for period, is_proven in found} == hangs


@cases(
    "parts, periods",
    {
        "three": ([SHARED_HANG], [(10, 13)]),
        "two": ([ok(10, took_s=3, users=2)], []),
        "timeouts": ([failed(10, took_s=3, users=3)], []),
        "one, and three brief ones": ([HANG, ok(12.5, took_s=0.5, users=3)], []),
        "answered one after the other": ([ok(10, 12, took_s=3)], []),
        "answered after the load": ([ok(18, took_s=3, users=3)], []),
        "after a slow reply": ([SLOW_REPLY, SHARED_HANG], []),
        "in whole seconds": ([SHARED_HANG, whole_seconds], []),
    },
)
def test_requests_that_one_replica_held_while_others_worked(parts, periods):
    assert [since_start(*held) for held in held_together(timeline_of([ok(0, 20), *parts]))] == periods
