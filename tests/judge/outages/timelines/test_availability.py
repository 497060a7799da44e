"""When the requests of a name count as having succeeded, failed and waited."""

import math

import pytest

from swarmproof.judge.outages.availability import Successes
from tests.judge.outages.simulator.user import DIAL, TICK
from tests.judge.outages.timelines.records import (
    PAGE,
    START,
    cases,
    failed,
    generator_stall,
    ok,
    one_way,
    pushed,
    since_start,
    stream,
    timeline_of,
    unanswered,
    whole_seconds,
)

BASELINE = ok(0, 5)
FAULT_AT_10 = {"faults_s": [START + 10]}


def failures_and_waits(line):
    """Return when each failure shows trouble, and when each request that waited was sent and ended."""
    failures = since_start(*(sign.first_s for sign in line.failures), digits=1)
    return list(failures), [since_start(wait.sent_s, wait.ended_s, digits=1) for wait in line.waits]


def test_the_nearest_successes_are_estimated_inside_a_burst_and_exact_outside():
    successes = Successes([(10, 10.9, 100), (12, 12.5, 10)])
    assert 10.4 < successes.before(10.5) < 10.5 < successes.after(10.5) < 10.6
    assert (successes.before(11), successes.after(11)) == (10.9, 12)
    assert (successes.before(11, nth=101), successes.after(11, nth=11)) == (-math.inf, math.inf)


@cases(
    "bursts, period, count",
    {
        "a pause within a second": ([(10.1, 10.2, 5), (10.7, 10.8, 5)], (10.3, 10.6), 0),
        "a rate that drops": ([(10, 10.99, 100), (11, 11.99, 20)], (11, 12), 20),
    },
)
def test_bursts_that_differ_are_not_averaged(bursts, period, count):
    assert Successes(bursts).between(*period) == count


def test_a_withdrawn_success_is_none():
    assert Successes([(10, 10, 1), (10, 10, -1), (12, 12, 1)]).after(0) == 12


@cases(
    "parts, seconds",
    {
        "a connection is no reply": ([ok(6, name=DIAL)], []),
        "a send": ([ok(6, took_s=None)], [6]),
        "a send beside a failed request": ([ok(6, took_s=None), failed(6.5)], []),
        "data on a stream": ([stream(6, 8)], [6, 7]),
        "data after the load": ([stream(21, 23)], []),
        "data while new requests fail": ([stream(6, 9), failed(7)], [6]),
        "data while a new request hangs": ([stream(6, 9), ok(7, took_s=3.5)], [6, 10]),
        "data beside a reply": ([stream(6, 7), ok(6.5)], [6]),
    },
)
def test_what_counts_as_one_success(parts, seconds):
    line = timeline_of([ok(0), *parts], [PAGE, DIAL])
    assert {at_s - START: line.at(at_s).ok for at_s in line.good} == dict.fromkeys([0, *seconds], 1)


def test_sends_count_beside_failures_if_the_name_has_no_replies():
    assert timeline_of([ok(6, took_s=None), failed(6.5, took_s=None)]).at(START + 6) == (1, 1)


@cases(
    "parts, warm_s, usual",
    {
        "a failure": ([failed(1)], 0, (30, 1)),
        "a failure in the warm-up": ([failed(1)], 3, (15, 0)),
        "a clean warm-up": ([], 3, (30, 0)),
        "nothing but the warm-up": ([failed(1)], 7, (30, 1)),
        "a request that failed later": ([failed(5, took_s=3)], 0, (30, 0)),
    },
)
def test_which_requests_are_the_baseline(parts, warm_s, usual):
    assert timeline_of([ok(0, 8), *parts], usual_until=START + 6, warm_s=START + warm_s).usual == usual


def test_the_baseline_of_a_late_name_begins_with_its_first_success():
    assert timeline_of([ok(10, 15)]).usual == (10, 0)


def test_the_age_of_an_old_message_is_no_usual_response_time():
    line = timeline_of([BASELINE, ok(-60, took_s=60.5), ok(10, took_s=4)], usual_until=START + 5)
    assert (10, 14) in failures_and_waits(line)[1]


def test_a_rare_push_does_not_lengthen_the_time_in_flight():
    parts = [ok(0, 5, took_s=0.2), ok(0, name=TICK, took_s=4), pushed(PAGE), pushed(TICK)]
    assert timeline_of(parts, [PAGE, TICK], usual_until=START + 5).in_flight_s == pytest.approx(0.2, abs=0.01)


@pytest.mark.parametrize(("failures", "median_s"), [(1, 0.2), (3, 0)])
def test_only_seconds_that_mostly_worked_have_a_median(failures, median_s):
    line = timeline_of([ok(0, took_s=0.2, users=2), failed(0, users=failures)])
    assert line.median_s(START, START + 1) == pytest.approx(median_s, abs=0.01)


def test_only_the_overdue_request_of_a_burst_has_waited():
    line = timeline_of([ok(0, 5, took_s=0.1), ok(6, took_s=0.44), ok(6.2, took_s=0.27)])
    assert failures_and_waits(line) == ([], [(6, 6.4)])


def test_a_request_that_is_as_slow_as_usual_does_not_hide_the_data_of_streams():
    assert START + 6 in timeline_of([ok(0, 5, took_s=0.5), ok(6.8, took_s=0.5), stream(6, 7)]).good


@cases(
    "parts, failures, waits",
    {
        "overdue": ([unanswered(17)], [17], [(17, 20)]),
        "just sent": ([unanswered(19.5)], [], []),
        "quicker than an earlier reply": ([ok(6, took_s=5), unanswered(17)], [], [(6, 11)]),
    },
)
def test_a_request_that_is_pending_at_the_end(parts, failures, waits):
    assert failures_and_waits(timeline_of([BASELINE, *parts])) == (failures, waits)


@cases(
    "part, failures, waits",
    {
        "overdue": (ok(6, took_s=5), [6], [(6, 10)]),
        "just sent": (ok(9.5, took_s=1), [], []),
        "a failure": (failed(11), [11], []),
    },
)
def test_replies_after_the_cutoff_show_no_recovery(part, failures, waits):
    line = timeline_of([BASELINE, part], cutoff_s=START + 10)
    assert failures_and_waits(line) == (failures, waits)
    assert line.good[-1] == START + 4


@cases(
    "parts, failures, waits",
    {
        "as slow as the last reply": ([ok(7, took_s=2), failed(9, took_s=1.2)], [10.2], [(7, 9)]),
        "long after a slow reply": ([ok(5, took_s=2), failed(9, took_s=1.2)], [9], [(5, 7), (9, 10.2)]),
        "after a timeout": ([failed(7, took_s=2), failed(9, took_s=1.2)], [7, 9], [(7, 9), (9, 10.2)]),
        "failed before the fault": ([ok(7, took_s=2), failed(9, took_s=0.5)], [9], [(7, 9), (9, 9.5)]),
        "answered after all": ([ok(7, took_s=2), ok(9, took_s=3)], [], [(7, 9), (9, 12)]),
    },
)
def test_a_slow_request_that_a_fault_broke_had_not_hung_before(parts, failures, waits):
    assert failures_and_waits(timeline_of([BASELINE, *parts], **FAULT_AT_10)) == (failures, waits)


STALL, BLOCKED = generator_stall(6, 8), generator_stall(6, 8, is_blocking=True)


@cases(
    "parts, failures, waits, held_up",
    {
        "a delayed reply": ([STALL, ok(5.9, took_s=2.2)], [], [], ["wait"]),
        "a reply that a blocking call delayed": ([BLOCKED, ok(5.9, took_s=2.2)], [], [], ["wait"]),
        "a reply that was overdue before": ([STALL, ok(5, took_s=3.1)], [], [(5, 8.1)], []),
        "a timeout": ([STALL, failed(5.9, took_s=2.2), ok(9)], [], [], ["failure"]),
        "a timeout of a blocking call": ([BLOCKED, failed(5.9, took_s=2.2), ok(9)], [5.9], [(5.9, 8.1)], []),
        "a timeout that no success follows": ([STALL, failed(5.9, took_s=2.2)], [8.1], [], ["wait"]),
        "a timeout long after it": ([STALL, failed(6, took_s=5), ok(12)], [8], [(8, 11)], ["wait"]),
        "a refusal on another worker": ([STALL, failed(7), ok(9)], [7], [], []),
        "a usual reply of a slow name": ([ok(0, 5, took_s=1), STALL, ok(7, took_s=1.1)], [], [], []),
        "a failure of a slow name": (
            [ok(0, 5, took_s=0.3), STALL, failed(7.5, took_s=0.6), ok(9)],
            [],
            [],
            ["failure"],
        ),
    },
)
def test_a_stall_of_the_generator_excuses_only_what_it_can_have_caused(parts, failures, waits, held_up):
    line = timeline_of([BASELINE, *parts], usual_until=START + 4)
    assert failures_and_waits(line) == (failures, waits)
    assert ["failure" if sign.ending is None else "wait" for sign in line.held_up] == held_up


@cases(
    "part, hangs",
    {
        "right after it": (ok(8.1, took_s=2), [(6, 10)]),
        "around it": (ok(5, took_s=5), [(5, 10)]),
        "long after it": (ok(12, took_s=2), []),
    },
)
def test_a_wait_near_a_stall_may_be_part_of_a_longer_hang(part, hangs):
    assert [since_start(*hang) for hang in timeline_of([BASELINE, STALL, part]).possible_hangs()] == hangs


IRREGULAR = [ok(1), ok(4), ok(9)]


@cases(
    "parts, may_be_idle",
    {
        "an irregular push": ([*IRREGULAR, ok(9, took_s=6), pushed(PAGE)], True),
        "a regular push": ([ok(0, 9), ok(9, took_s=6), pushed(PAGE)], False),
        "a failed wait for a push": ([*IRREGULAR, failed(9, took_s=6), pushed(PAGE)], False),
        "a push that never came": ([unanswered(9), pushed(PAGE)], False),
        "a reply": ([*IRREGULAR, ok(9, took_s=6)], False),
        "a blocked send": ([*IRREGULAR, ok(9, took_s=6), one_way(PAGE)], False),
    },
)
def test_the_server_may_be_idle_only_before_an_irregular_push(parts, may_be_idle):
    line = timeline_of(parts)
    assert [line.may_be_idle(wait) for wait in line.waits] == [may_be_idle]


def polls(begin_s, end_s, held_s=2):
    return ok(begin_s, end_s, per_s=1 / held_s, took_s=held_s)


@cases(
    "parts, failures, waits",
    {
        "answered": ([polls(0, 20)], [], []),
        "broken": ([polls(0, 20), failed(12, took_s=1.5)], [13.5], []),
        "held for too long": ([polls(0, 20), failed(12, took_s=5)], [12], [(12, 17)]),
        "broken by the fault before any reply": ([failed(0.1, took_s=10)], [10.1], []),
    },
)
def test_a_long_poll_waits_only_beyond_its_timeout(parts, failures, waits):
    assert failures_and_waits(timeline_of([ok(0), *parts], **FAULT_AT_10)) == (failures, waits)


@cases(
    "parts, held_s",
    {
        "always held": ([polls(0, 20)], 2),
        "pushes": ([polls(0, 20), pushed(PAGE)], None),
        "one hang in the baseline": ([ok(0, took_s=8), ok(8, 20, per_s=0.5)], None),
        "only slow": ([polls(0, 20, 0.5)], None),
        "in whole seconds": ([polls(0, 20), whole_seconds], None),
        "timeouts": ([failed(0, 20, per_s=0.5, took_s=2)], None),
        "a slow tail": ([polls(0, 20), ok(0, users=200)], None),
        "one stuck request among many": ([failed(0.1, took_s=10), ok(0, users=200)], None),
        "slow since the fault": ([polls(10, 20)], None),
        "slower since the fault": ([polls(0, 8), polls(10, 20, 5)], 2),
        "first held in the baseline, and hung later": ([polls(0, 9, 1.5), polls(8, 20, 3), ok(11, took_s=8)], 3),
    },
)
def test_the_timeout_of_a_long_poll(parts, held_s):
    found_s = timeline_of([ok(0), *parts], **FAULT_AT_10).polls_s.get(PAGE)
    assert found_s == pytest.approx(held_s, abs=0.3)
