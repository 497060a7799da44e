"""The incidents that the requests show without a fault, of single names and of several together."""

from typing import NamedTuple

import pytest

from swarmproof.judge.outages.incidents import accounts_for, confirmed_together, find_incidents, is_witness, merge_into
from swarmproof.judge.outages.periods import FAILED, HUNG, SILENT, STALLED
from swarmproof.judge.outages.silence import Gap
from swarmproof.judge.outages.subjects import ALL_NAMES, RARE_NAMES
from swarmproof.records.measurements.evidence import SHORTAGES, USERS_ENDED
from tests.judge.outages.simulator.user import DIAL
from tests.judge.outages.timelines.records import (
    CALL,
    OTHER,
    PAGE,
    START,
    cases,
    counted,
    failed,
    foreign,
    generator_stall,
    incident,
    load,
    ok,
    old_lag,
    pushed,
    requests_of,
    since_start,
    stream,
    stream_wait,
    unanswered,
)


class Seen(NamedTuple):
    symptom: str
    first_s: float
    last_s: float
    name: str = PAGE
    has_ended: bool = True
    is_suspicion: bool = False


def suspected(*fields, has_ended=True):
    return Seen(*fields, has_ended=has_ended, is_suspicion=True)


def seen(parts, faults_s=(), **options):
    return [
        Seen(found.symptom, *since_start(found.first_s, found.last_s), found.name, found.has_ended, found.is_suspicion)
        for found in find_incidents(requests_of(parts, **options), [START + at_s for at_s in faults_s])
    ]


def users_gone(world):
    world.evidence.users_until_s = START + 11


AROUND = [ok(0, 10), ok(13, 20)]
HANG = [*AROUND, ok(10, took_s=3)]
HELD = [ok(0, 20), ok(10, took_s=3, users=3)]
STREAM_STALL = [stream(0, 10), stream_wait(10, 13)]
STEPS = [f"GET /{letter}" for letter in "abcdefghijk"]


@cases(
    "parts, expected",
    {
        "failures": ([*AROUND, failed(10, 13)], [Seen(FAILED, 10, 13)]),
        "two failures": ([*AROUND, failed(10), failed(12)], [suspected(FAILED, 10, 12)]),
        "failures without local ports": (
            [*AROUND, failed(10, 13), counted(SHORTAGES, 11)],
            [suspected(FAILED, 10, 13)],
        ),
        "a hang without local ports": ([*HANG, counted(SHORTAGES, 11)], [Seen(HUNG, 10, 13)]),
        "a hang that is mostly a stall": ([*HANG, generator_stall(10.4, 12.7)], [suspected(HUNG, 10, 13)]),
        "a hang while an old generator lagged": ([*HANG, old_lag(12, 3)], []),
        "a short hang after a slow reply": (
            [ok(0, 10, per_s=20), ok(5, took_s=0.9), ok(10, took_s=2), ok(12, 20)],
            [Seen(HUNG, 10, 12)],
        ),
        "a wait that fills a gap, after a slow reply": (
            [ok(0, 10), ok(5, took_s=0.9), ok(10, took_s=6), ok(16, 20)],
            [Seen(HUNG, 10, 16)],
        ),
        "a brief wait in a gap": ([ok(0, 10), ok(15.6, took_s=0.5), ok(16.2, 20)], [Seen(SILENT, 10, 16)]),
        "a short hang after one far slower reply": (
            [ok(0, 10), ok(3, users=200), ok(5, took_s=0.9), ok(10, took_s=2), ok(12, 20)],
            [Seen(HUNG, 10, 12)],
        ),
        "held requests": (HELD, [suspected(HUNG, 10, 13)]),
        "held requests while an old generator lagged": ([*HELD, old_lag(12, 3)], []),
        "held requests that are the hang": ([*AROUND, ok(10, took_s=3, users=3)], [Seen(HUNG, 10, 13)]),
        "a late push": ([ok(0, 10), ok(10, took_s=6), ok(16, 20), pushed(PAGE)], [Seen(SILENT, 10, 16)]),
        "connections that are no longer opened": ([ok(0, 10, DIAL)], []),
        "a stream": (STREAM_STALL, [Seen(STALLED, 10, 13)]),
        "a stream while an old generator lagged": ([*STREAM_STALL, old_lag(12, 3)], []),
        "a stream that pauses twice, once in a hang": (
            [*HANG, *STREAM_STALL, stream_wait(15, 18)],
            [Seen(HUNG, 10, 13), suspected(STALLED, 15, 18)],
        ),
        "down at the start": ([failed(0, 5), ok(5, 20)], [Seen(FAILED, 0, 5)]),
        "cold while another name works": (
            [failed(0, 5), ok(5, 20), ok(0, 20, OTHER, per_s=20)],
            [suspected(FAILED, 0, 5)],
        ),
        "only failures": ([failed(0, 3)], [suspected(FAILED, 0, 3, has_ended=False)]),
        "the error row of a foreign client": ([failed(0, 3, CALL), foreign(CALL)], []),
        "never answered": ([unanswered(10)], [suspected(HUNG, 10, 20, has_ended=False)]),
        "first sent just before the end": ([unanswered(18)], []),
    },
)
def test_the_incidents_of_one_name(parts, expected):
    assert seen(parts) == expected


#: Its slowest reply is too rare to set the p99.
SLOW_TAIL = [ok(0, 10), ok(3, users=200), ok(4, took_s=4)]


@cases(
    "parts, expected",
    {
        "failures in the last second": ([ok(0, 19.2), failed(19.2, 20)], []),
        "the same, and a success": ([ok(0, 19.2), failed(19.2, users=30), ok(19.8)], [Seen(FAILED, 19, 19)]),
        "failures in the last two seconds": (
            [*SLOW_TAIL, ok(10, 18), failed(18, 20)],
            [Seen(FAILED, 18, 20, has_ended=False)],
        ),
        "a long wait": ([*SLOW_TAIL, unanswered(10)], [Seen(HUNG, 10, 20, has_ended=False)]),
    },
)
def test_trouble_at_the_end_of_the_load(parts, expected):
    assert seen(parts) == expected


@pytest.mark.parametrize(("ends", "count"), [({"end_s": 20}, 1), ({"end_s": 30, "known_until_s": 20}, 0)])
def test_a_wait_from_the_last_known_second_counts_only_when_the_load_is_over(ends, count):
    assert len(seen([ok(0, 19.4), ok(19.4, took_s=5)], **ends)) == count


@cases(
    "part, has_ended",
    {
        "one timeout": (failed(5, took_s=11), True),
        "three timeouts": (failed(5, took_s=11, users=3), False),
        "one refusal": (failed(5), False),
    },
)
def test_a_single_timeout_ends_if_the_name_is_not_sent_again(part, has_ended):
    assert [found.has_ended for found in seen([ok(0, 5), part]) if found.symptom != SILENT] == [has_ended]


def test_a_hang_may_last_until_the_next_success():
    (hang,) = find_incidents(requests_of([ok(0, 10), failed(10, took_s=3), ok(15, 20)]))
    assert since_start(hang.last_s, hang.end_s) == (13, 15)


@cases("parts, begin_s", {"first sent after it": ([], 5), "worked before it": ([ok(0, 3)], 3)})
def test_a_name_that_was_first_sent_after_a_fault_was_not_down_before(parts, begin_s):
    (outage,) = find_incidents(requests_of([*parts, failed(6, 11), ok(11, 20)]), [START + 5, START + 15])
    assert (*since_start(outage.begin_s), outage.is_suspicion) == (begin_s, False)


def test_a_slow_success_long_after_an_outage_is_not_part_of_it():
    parts = [ok(0, 5), failed(5, 7), ok(15, took_s=0.7), ok(0, 20, OTHER, per_s=20)]
    assert seen(parts)[0] == Seen(FAILED, 5, 7)


LAST_FAILS, USERS_END = [ok(0, 10, per_s=1), failed(10)], counted(USERS_ENDED, 11)
MANY_NAMES = [ok(15, name=name) for name in STEPS]


@cases(
    "parts, names",
    {
        "users end": ([*LAST_FAILS, USERS_END, ok(15, name=OTHER)], [PAGE]),
        "users go on": ([*LAST_FAILS, ok(15, name=OTHER)], []),
        "a success follows": ([*LAST_FAILS, ok(11), USERS_END], []),
        "it often fails": ([*LAST_FAILS, failed(0, 8, per_s=1), USERS_END], []),
        "a foreign client": ([failed(10, name=CALL), foreign(CALL), USERS_END], []),
        "one of many rare names": ([*LAST_FAILS, USERS_END, *MANY_NAMES], []),
        "a busy one of many names": ([*LAST_FAILS, ok(1, users=50), USERS_END, *MANY_NAMES], [PAGE]),
        "the last of many names": (
            [*MANY_NAMES, failed(16), failed(16, name=OTHER), ok(16.5, name=CALL), counted(USERS_ENDED, 17)],
            [ALL_NAMES],
        ),
        "the script ends the load": ([failed(19), load(ended_by_script=True)], [PAGE]),
        "the run time ends it": ([failed(19)], []),
        "all users end": ([failed(10), users_gone], [PAGE]),
    },
)
def test_a_failure_after_which_users_stop_has_no_known_end(parts, names):
    assert [found.name for found in seen(parts) if found.symptom == FAILED and not found.has_ended] == names


def test_names_that_fail_once_each_prove_an_outage_together():
    parts = [ok(at_s, at_s + 8, name, per_s=2) for name in STEPS[:4] for at_s in (0, 12)]
    parts += [failed(8 + number, name=name) for number, name in enumerate(STEPS[:4])]
    assert seen(parts) == [Seen(FAILED, 8, 11, ALL_NAMES)]


def test_the_outage_of_one_name_is_not_reported_again_for_all():
    parts = [*AROUND, failed(10, 13), ok(0, name=OTHER), failed(11, name=OTHER), ok(15, name=OTHER)]
    assert seen(parts) == [Seen(FAILED, 10, 13)]


@cases(
    "symptom, pool, better, usual, expected",
    {
        "three names work otherwise": (FAILED, RARE_NAMES, 3, 1, [(RARE_NAMES, False)]),
        "two do": (FAILED, RARE_NAMES, 2, 0, [(RARE_NAMES, False)]),
        "two do, and one always fails": (FAILED, RARE_NAMES, 2, 1, [(RARE_NAMES, True)]),
        "one does": (FAILED, RARE_NAMES, 1, 0, [(STEPS[0], True)]),
        "one does, and one always fails": (FAILED, RARE_NAMES, 1, 1, []),
        "one slow step among rare names": (HUNG, RARE_NAMES, 1, 0, []),
        "one slow step while nothing works": (HUNG, ALL_NAMES, 1, 0, [(STEPS[0], True)]),
    },
)
def test_a_shared_outage_needs_names_that_do_better_at_other_times(symptom, pool, better, usual, expected):
    names = STEPS[: better + usual]
    parts = [failed(10, name=name) if symptom == FAILED else ok(10, name=name, took_s=3) for name in names]
    parts += [ok(2, name=name) for name in (*names[:better], OTHER)] + [failed(2, name=name) for name in names[better:]]
    outage = incident(START + 10, START + 13, symptom, name=pool)
    found = confirmed_together(requests_of(parts).latency, outage, {*names, OTHER})
    assert [(outage.name, outage.is_suspicion) for outage in found] == expected


@cases(
    "outage, expected",
    {
        "partial": (incident(5, 8, is_partial=True), True),
        "suspected": (incident(5, 8, is_suspicion=True), True),
        "both": (incident(5, 8, is_partial=True, is_suspicion=True), False),
        "brief": (incident(5, 5.5), False),
        "of a stream": (incident(5, 8, STALLED), False),
    },
)
def test_which_outages_can_bound_others(outage, expected):
    assert is_witness(outage) is expected


@cases(
    "added, others, bounds",
    {
        "the same hang": (incident(4.5, 8, HUNG), [], (4.5, 4.5, 8)),
        "the same hang, within a longer outage": (incident(4.5, 8, HUNG), [incident(2, 12)], (4.5, 4.5, 8)),
        "a suspected hang": (incident(4.5, 8, HUNG, is_suspicion=True), [], (4.5, 5, 8)),
        "a hang that ends later": (incident(4.5, 8.5, HUNG), [], (4.5, 5, 8.5)),
        "failures": (incident(4.5, 8), [], (4.5, 5, 8)),
        "failures within a longer outage": (incident(4.5, 8), [incident(2, 12)], (5, 5, 8)),
        "failures without an end": (incident(4.5, 8, has_ended=False), [], (5, 5, 8)),
    },
)
def test_a_merged_incident_raises_the_least_length_only_if_it_is_the_same_hang(added, others, bounds):
    found = [incident(5, 8, HUNG), *others]
    assert merge_into(found, added)
    assert (found[0].begin_s, found[0].first_s, found[0].end_s) == bounds


@pytest.mark.parametrize("known", [incident(10, 12), incident(5, 8, has_ended=False)])
def test_an_incident_that_shows_more_than_the_known_ones_is_not_merged(known):
    assert not merge_into([known], incident(5, 8))


@cases(
    "outage, missing, is_final, expected",
    {
        "nearly all of it": (incident(11, 28), 400, True, True),
        "the first half of a light name's": (incident(10, 20), 30, False, True),
        "the same, but it never returns": (incident(10, 20), 30, True, False),
        "the first half of a busy name's": (incident(10, 20), 400, False, False),
        "the second half": (incident(20, 30), 400, False, False),
        "none of it": (incident(2, 5), 20, False, False),
    },
)
def test_an_outage_explains_a_gap_if_the_rest_is_an_ordinary_pause(outage, missing, is_final, expected):
    assert accounts_for(outage, Gap(9, 30, is_final, missing, is_sudden=True, since=0)) is expected
