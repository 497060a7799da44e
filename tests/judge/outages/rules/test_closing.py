"""The requests after the last deadline, by default at 22 s, are compared with those before the fault at 10 s."""

from dataclasses import replace

import pytest

from swarmproof.judge.outages.baseline import BY_CHANCE, Counts
from swarmproof.judge.outages.gathering.closing import Closing, lingering_until_s
from swarmproof.judge.outages.periods import HUNG, STALLED, TOO_RARE
from swarmproof.judge.outages.subjects import ALL_NAMES
from swarmproof.records.measurements.latency import FAILED
from tests.judge.outages.simulator.scenario import READ, WRITE
from tests.judge.outages.simulator.trace import Trace, incident, silence


def closing(trace, *known):
    return Closing(*trace.windows(), known)


def doubted(trace, *known):
    return [found.name for found in closing(trace, *known).unrecovered() if found.symptom != TOO_RARE]


def lossy(end_s=30, **settings):
    """A third of the requests fail from 12 s on."""
    return Trace(end_s, **settings).ok(1).fail(12.2, per_s=1)


@pytest.mark.parametrize(
    ("known", "settings", "is_explained"),
    [
        (incident(12, 30), {}, True),
        (incident(12, 30, is_suspicion=True), {}, False),
        (silence(12, 30), {}, False),
        (incident(12, 30, is_partial=True), {}, False),  # its end may be luck
        (incident(12, 30, is_partial=True), {"tolerate": ["outages"]}, True),
        (incident(12, 30, is_partial=True), {"tolerate": ["unrecovered"]}, True),
        (incident(12, 30, is_partial=True), {"faults": ()}, True),
        (incident(12, 30, is_partial=True, has_ended=False), {}, True),  # it is already reported as down
        (incident(10, 12), {}, False),
    ],
)
def test_a_known_outage_explains_late_failures(known, settings, is_explained):
    assert doubted(lossy(**settings), known) == ([] if is_explained else [READ])


@pytest.mark.parametrize(
    ("end_s", "faults", "earlier_s", "expected"),
    [
        (30, [(10, 12)], [5.2], [READ]),
        (30, [], [], [READ]),
        (30, [], [5.2], []),
        (20, [(10, 12)], [], [READ]),  # the window reaches back from an early end
        (20, [(10, 12)], [5.2], []),
        (20, [], [], []),
    ],
)
def test_a_doubt_needs_a_clean_baseline_unless_the_deadline_of_a_fault_has_passed(end_s, faults, earlier_s, expected):
    assert doubted(lossy(end_s, faults=faults).fail_at(*earlier_s)) == expected


def test_a_load_without_successes_to_compare_leaves_no_doubt():
    assert doubted(Trace().fail(10)) == doubted(Trace(faults=()).ok(12).fail(12.2)) == []


def test_the_baseline_lasts_until_the_first_fault():
    assert closing(Trace(faults=[(20, 22)]).ok(1)).whole.usual == Counts(38, 0)


@pytest.mark.parametrize(("healed_s", "expected"), [(20, []), (None, [READ])])
def test_the_window_reaches_back_only_into_a_fault_that_stays(healed_s, expected):
    assert doubted(Trace(22, [(10, healed_s)]).ok(1).fail(10.2, 20)) == expected


@pytest.mark.parametrize(("faults", "expected"), [([(10, 12)], [READ]), ([], [])])
def test_a_small_loss_counts_only_after_a_fault(faults, expected):
    assert doubted(Trace(faults=faults).ok(1, per_s=5).fail(12.1, per_s=1)) == expected


@pytest.mark.parametrize(("first", "expected"), [(READ, READ), (WRITE, ALL_NAMES)])
def test_without_a_fault_a_name_is_blamed_only_if_it_failed_before_the_deadline_too(first, expected):
    assert doubted(Trace(faults=()).ok(1).send(2, name=WRITE).fail_at(12, name=first).fail(23.2)) == [expected]


@pytest.mark.parametrize(
    ("name", "back_s", "expected"), [(ALL_NAMES, 24, [ALL_NAMES]), (ALL_NAMES, 20, []), (READ, 24, [])]
)
def test_several_names_together_may_show_a_late_recovery(name, back_s, expected):
    assert doubted(Trace().down(10, back_s), incident(10, back_s, name)) == expected


@pytest.mark.parametrize(
    ("reads_s", "writes_s", "is_too_rare"),
    [
        (range(2, 30, 2), [24, 28], True),
        (range(2, 30, 2), range(22, 30), False),
        ([23, 26], [28], True),  # the baseline was too short for the ordinary failures
        ([], [28], False),
    ],
)
def test_a_rare_name_may_fail_by_chance_where_others_do(reads_s, writes_s, is_too_rare):
    trace = Trace().ok(1, 22).ok(22, per_s=8).fail_at(*reads_s).send(5, name=WRITE).fail_at(*writes_s, name=WRITE)
    assert [(found.name, found.symptom == TOO_RARE) for found in closing(trace).unrecovered()] == [(WRITE, is_too_rare)]


@pytest.mark.parametrize(
    ("faults", "since_s", "convicts"), [([(10, 12)], 24, True), ([(10, 12)], 28, False), ([], 12, False)]
)
def test_only_lasting_failures_after_a_fault_convict(faults, since_s, convicts):
    (found,) = closing(Trace(faults=faults).ok(1, 22).fail(since_s, per_s=5)).unrecovered()
    assert (found.chance < BY_CHANCE) == convicts


@pytest.mark.parametrize(
    ("sent_s", "ended_s", "expected"), [(29, 29.5, [READ]), (29, 30.5, []), (15, 18, []), (15, 30.5, [READ])]
)
def test_a_failure_at_the_end_of_the_load_counts_if_it_had_hung_for_long(sent_s, ended_s, expected):
    trace = Trace().ok(1, 10).fail_at(5.2).ok(10, per_s=0.25)
    for _ in range(5):
        trace.send(sent_s, ended_s - sent_s, FAILED)
    assert doubted(trace) == expected


@pytest.mark.parametrize(("before", "after", "expected"), [(2, 4, [ALL_NAMES]), (3, 4, []), (2, 3, [])])
def test_two_failures_in_the_baseline_do_not_make_the_loss_of_a_fifth_usual(before, after, expected):
    trace = Trace().ok(1).send(2, name=WRITE).fail_at(*range(5, 5 + before), *range(30 - after, 30))
    assert doubted(trace) == expected


@pytest.mark.parametrize(("back_s", "expected"), [(24, []), (28, [READ])])
def test_enough_successes_show_that_late_failures_have_stopped(back_s, expected):
    assert doubted(Trace().down(back_s - 2, back_s)) == expected


@pytest.mark.parametrize(
    ("settings", "is_short"),
    [
        ({}, True),
        ({"faults": [(10, None)]}, False),
        ({"kind": "cpu-limit"}, False),
        ({"is_scheduled_load": True}, False),
    ],
)
def test_a_heal_needs_more_than_a_few_successes(settings, is_short):
    assert bool(closing(Trace(**settings).ok(1, 10).ok(12, 14)).shortage) == is_short


def test_the_data_of_a_stream_makes_up_for_few_requests():
    assert not closing(Trace().ok(1, 10).stream([0.1] * 20, at_s=13)).shortage


@pytest.mark.parametrize(
    ("known", "settings", "may_return"),
    [
        ([incident(20, 21)], {}, True),
        ([incident(20, 21)], {"end_s": 40}, False),  # it has since worked for twice as long
        ([incident(20, 21)], {"tolerate": ["outages"]}, False),
        ([incident(20, 21)], {"faults": ()}, False),
        ([incident(20, 21, symptom=STALLED)], {}, False),
        ([incident(20, 21, begin_s=10)], {}, False),  # it had not worked since the fault
        ([incident(5, 6), incident(20, 21)], {}, False),  # it has outages without a fault too
        ([incident(50, 51)], {"end_s": 55}, False),
    ],
)
def test_a_recent_outage_after_the_heal_may_return(known, settings, may_return):
    assert bool(closing(Trace(**settings), *known).relapses) == may_return


@pytest.mark.parametrize(
    ("begins_s", "fields", "expected"),
    [
        ([18, 24], {}, [READ]),
        ([18, 20], {}, []),
        ([24], {}, []),
        ([18, 24], {"symptom": HUNG}, []),
        ([16, 20, 24], {"symptom": HUNG}, [READ]),
    ],
)
def test_a_server_that_keeps_relapsing_past_the_deadline_has_not_recovered(begins_s, fields, expected):
    assert doubted(Trace(), *(incident(at_s, at_s + 1, **fields) for at_s in begins_s)) == expected


@pytest.mark.parametrize(("back_s", "has_ended"), [(21, True), (24, False)])
def test_only_a_late_outage_is_reopened_between_its_waves(back_s, has_ended):
    trace = Trace(32).ok(1, 10).fail(10, 13).ok(13, 19).fail(19, back_s).ok(back_s)
    assert trace.outages().impacts[0].outages[READ].has_ended == has_ended


@pytest.mark.parametrize(
    ("failures_s", "per_s", "until_s"),
    [
        ([15], 2, 15),
        ([], 2, 0),
        ([5, 15], 2, 0),  # it fails anyway
        ([22.5] * 12, 2, 0),  # they began after the deadline
        ([19], 4, 0),  # a stray one after a recovery
        ([19, 20, 21], 4, 21),
        ([14, 23] * 6, 4, 0),
        ([14, 19, 23] * 4, 4, 23),
        ([14, 19, 23], 4, 0),  # the other periods may have had none by chance
    ],
)
def test_failures_linger_after_the_heal_unless_the_server_may_have_them_anyway(failures_s, per_s, until_s):
    requests, (impact,) = Trace().ok(1, per_s=per_s).fail_at(*failures_s).windows()
    assert round(lingering_until_s(impact, requests.timeline([READ], usual_until=10))) == until_s


@pytest.mark.parametrize(("bound_s", "count"), [(10, 1), (15, 0)])
def test_relapses_before_an_extended_deadline_leave_no_doubt(bound_s, count):
    requests, (impact,) = Trace().windows()
    found = Closing(requests, [replace(impact, bound_s=bound_s)], [incident(18, 19), incident(24, 25)])
    assert len(list(found.unrecovered())) == count
