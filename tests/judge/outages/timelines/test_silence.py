"""Which gaps between the requests of a name are reported as silences."""

import pytest

from swarmproof.judge.outages.silence import Demand
from swarmproof.records.measurements.evidence import CONNECTS, USERS_ASLEEP, USERS_ENDED, USERS_QUIET, USERS_STARTED
from swarmproof.records.measurements.histogram import NO_TIMES
from swarmproof.records.measurements.task_times import TaskEnds
from tests.judge.outages.simulator.user import CLASS, DIAL, TICK, User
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
    load,
    ok,
    old_lag,
    pushed,
    rates,
    requests_of,
    sender,
    since_start,
    stream,
)

#: No silence, one that may be the script's, and one in which the users were seen to try.
ORDINARY, SILENT, TRIED = "ordinary", "silent", "tried"
BUSY, LIGHT, RESUMED = ok(0, 10), ok(0, 10, per_s=1), ok(16, 20)
DIALLING = counted(CONNECTS, 10, 20)


def gaps_of(requests, name=PAGE):
    return sorted(Demand(requests).gaps(requests.timeline([name]), [name]))


def silence_of(parts, name=PAGE, fault_s=None):
    requests = requests_of(parts)
    return Demand(requests).silence(name, [name], gaps_of(requests, name)[-1], [START + fault_s] if fault_s else [])


def kind_of(silence):
    if silence is None:
        return ORDINARY
    return TRIED if silence.was_tried else SILENT


def blocked(length_s):
    return lambda world: world.evidence.add_blocked("client.py:1", 1, length_s)


def tasks(**ends):
    """So many tasks ended in the gap."""

    def record(world):
        world.evidence.load.classes[CLASS].task_ends["shop"] = list(TaskEnds(**ends))
        world.tasks.append(["shop", START + 12, TaskEnds(**ends), NO_TIMES])

    return record


def subscriber(resumed_s):
    """A user gets five pushes a second, except from 10 s to `resumed_s`."""

    def listen(user):
        while True:
            if not 10 <= user.now_s < resumed_s:
                user.push()
            yield 0.2

    def record(world):
        user = User(world)
        user.dial()
        world.start(listen(user), 0.1)
        world.start(world.reports())
        world.stop_at(world.end_s)

    return record


@cases(
    "parts, gaps",
    {
        "until the end": ([BUSY], [(9, 20)]),
        "a burst at the start": ([ok(0, 2, per_s=20)], []),
        "a few requests for each user": ([BUSY, load(users=20)], []),
        "early, and the same rate follows": ([ok(0, 2), ok(10, 20)], [(1, 10)]),
        "early and brief": ([ok(0, 2), ok(5, 20)], []),
        "like an early pause": ([ok(0, 2), ok(5, 15)], []),
        "pauses that grow slowly": ([ok(0, 5), ok(6, 10), ok(12, 16)], []),
        "like a planned pause": ([rates(Shopper="1 for 1s, 0 for 7s, 5"), ok(0), ok(8, 14)], [(13, 20)]),
        "a second before a planned pause": ([rates(Shopper="5 for 11s, 0 for 5s, 5"), BUSY, RESUMED], []),
        "a planned trickle": ([rates(Shopper="5 for 10s, 0.01"), BUSY], []),
    },
)
def test_gaps_that_neither_habit_nor_plan_explains(parts, gaps):
    assert [since_start(gap.after, gap.before) for gap in gaps_of(requests_of(parts))] == gaps


@cases(
    "parts, kind",
    {
        "a busy name": ([BUSY], SILENT),
        "a light one": ([LIGHT], ORDINARY),
        "after its first second": ([ok(0, 1), ok(10, 20)], SILENT),
        "the third such pause": ([ok(at_s, at_s + 3, per_s=20) for at_s in (0, 7, 14)], ORDINARY),
        "users dial": ([LIGHT, DIALLING], TRIED),
        "users dial, and sleep in between": ([LIGHT, DIALLING, counted(USERS_ASLEEP, 11, 20)], TRIED),
        "a light push pauses without a fault": ([LIGHT, RESUMED, pushed(PAGE)], ORDINARY),
        "users dial and get replies": ([LIGHT, DIALLING, ok(14, name=OTHER)], ORDINARY),
        "users dial and read streams": ([LIGHT, DIALLING, stream(12, 14, OTHER)], ORDINARY),
        "connections begin to fail": ([LIGHT, failed(10, 12, DIAL)], TRIED),
        "connections failed before": ([LIGHT, failed(7, 12, DIAL)], ORDINARY),
        "some connections succeed": ([LIGHT, failed(10, 12, DIAL), ok(13, name=DIAL)], ORDINARY),
        "one connection fails": ([LIGHT, failed(10, name=DIAL)], ORDINARY),
        "another page begins to fail": ([LIGHT, failed(10, 12, OTHER)], ORDINARY),
        "users are blocked since then": ([LIGHT, blocked(10)], TRIED),
        "users are blocked since later": ([LIGHT, blocked(4)], ORDINARY),
        "users are blocked briefly": ([ok(0, 18), blocked(2)], ORDINARY),
        "one user is blocked, and others go on": ([LIGHT, RESUMED, blocked(10)], ORDINARY),
        "a worker is absent": ([BUSY, load(worker_absences=[(START + 10, START + 20)])], ORDINARY),
        "a worker was absent earlier": (
            [BUSY, load(worker_absences=[(START, START + 2)], returned_workers=["a"])],
            SILENT,
        ),
        "the generator stalls": ([BUSY, generator_stall(10, 19)], ORDINARY),
        "an old generator lags": ([BUSY, old_lag(19, 9)], ORDINARY),
        "an old generator lags briefly": ([BUSY, old_lag(19, 1)], SILENT),
        "an old generator lagged earlier": ([BUSY, old_lag(2, 9)], SILENT),
        "a lag without a recorded stall": ([BUSY, old_lag(19, 9), load(stalls={})], SILENT),
        "the rate drops": ([BUSY, load(rate="5 for 10s, 0.01")], ORDINARY),
        "the rate of other classes drops": ([BUSY, load(rate="5 for 10s, 0.01"), rates(Shopper=5)], SILENT),
        "users end": ([BUSY, counted(USERS_ENDED, 10)], ORDINARY),
        "users of another class end": ([BUSY, counted(USERS_ENDED, 10), rates(Shopper=5), sender(PAGE)], SILENT),
        "the ramp ends": ([BUSY, counted(USERS_STARTED, 9)], ORDINARY),
        "the ramp ends, and the name returns": ([BUSY, RESUMED, counted(USERS_STARTED, 9)], SILENT),
        "a feed is used up": ([BUSY, load(used_up_feeds=[{"name": "accounts"}])], ORDINARY),
        "all users sleep": ([BUSY, counted(USERS_ASLEEP, 11, 20), counted(USERS_QUIET, 11, 20)], ORDINARY),
        "some users sleep": ([BUSY, counted(USERS_ASLEEP, 11, 15), counted(USERS_QUIET, 11, 20)], SILENT),
        "users read streams": ([BUSY, stream(10, 20, OTHER)], ORDINARY),
    },
)
def test_a_gap_is_a_silence_unless_nobody_was_asking(parts, kind):
    assert kind_of(silence_of(parts)) == kind


TWO_CLASSES = [rates(Shopper=5, Admin=5), sender(PAGE)]
SLOW_STEPS = ok(10, 20, OTHER, per_s=0.3)


@cases(
    "parts, kind",
    {
        "many requests": ([BUSY, ok(10, 12, OTHER)], ORDINARY),
        "of the same class": ([BUSY, ok(10, 12, OTHER), *TWO_CLASSES, sender(OTHER)], ORDINARY),
        "of another class": ([BUSY, ok(10, 12, OTHER), *TWO_CLASSES, sender(OTHER, "Admin")], SILENT),
        "only when the gap ends": ([BUSY, RESUMED, ok(16, 17, OTHER, per_s=10)], SILENT),
        "few, throughout": ([BUSY, SLOW_STEPS], ORDINARY),
        "few, beside a steady name": ([BUSY, SLOW_STEPS, ok(0, 20, CALL, per_s=1)], SILENT),
        "one, and then failures": ([BUSY, ok(10, name=OTHER), failed(11, 20, OTHER, per_s=1)], SILENT),
        "two phases in turn": ([ok(0, 3), ok(3, 11, OTHER), ok(11, 14, per_s=20), ok(14, 20, OTHER)], ORDINARY),
    },
)
def test_another_name_may_have_taken_over(parts, kind):
    assert kind_of(silence_of(parts)) == kind


FOLLOWED = sender(PAGE, has_service=True)
DONE = [BUSY, FOLLOWED, tasks(sent_nothing=5)]


@cases(
    "parts, fault_s, kind",
    {
        "done": (DONE, None, ORDINARY),
        "beside a class without records": ([*DONE, sender(OTHER, "Admin")], None, ORDINARY),
        "also sent by a class without records": ([*DONE, sender(PAGE, "Admin")], None, SILENT),
        "no task ends": ([BUSY, FOLLOWED], None, SILENT),
        "a background error": ([BUSY, FOLLOWED, tasks(sent_nothing=5, completed=50, failed=1)], None, ORDINARY),
        "a task fails": ([BUSY, FOLLOWED, tasks(sent_nothing=5, failed=1)], None, SILENT),
        "the name returns": ([*DONE, RESUMED], None, SILENT),
        "just when a fault begins": (DONE, 10, SILENT),
        "users dial": ([*DONE, DIALLING], None, TRIED),
        "users dial because of a later fault": ([*DONE, DIALLING], 13, ORDINARY),
    },
)
def test_tasks_that_send_nothing_show_that_the_work_is_done(parts, fault_s, kind):
    assert kind_of(silence_of(parts, fault_s=fault_s)) == kind


@cases(
    "parts, kind",
    {
        "tasks send nothing": ([sender(CALL, has_service=True), tasks(sent_nothing=5)], SILENT),
        "users sleep": ([counted(USERS_ASLEEP, 11, 20)], SILENT),
        "another name begins to fail": ([failed(10, 12, "rpc error")], TRIED),
    },
)
def test_a_foreign_client_may_hide_its_failures(parts, kind):
    assert kind_of(silence_of([ok(0, 10, CALL), foreign(CALL), *parts], CALL)) == kind


@cases(
    "parts, kind",
    {
        "users end for good": ([BUSY, counted(USERS_ENDED, 10)], SILENT),
        "users end, and others follow": ([BUSY, RESUMED, counted(USERS_ENDED, 10)], ORDINARY),
        "a light name pauses": ([LIGHT, RESUMED], ORDINARY),
        "a light push pauses": ([LIGHT, RESUMED, pushed(PAGE)], SILENT),
        "a light push ends": ([LIGHT, pushed(PAGE)], ORDINARY),
    },
)
def test_a_gap_that_begins_with_a_fault(parts, kind):
    assert kind_of(silence_of(parts, fault_s=10)) == kind


@cases(
    "parts, fault_s, kind",
    {
        "overdue": ([subscriber(16)], None, SILENT),
        "the users' records time the fault": ([subscriber(16)], 10, ORDINARY),
        "never again after a fault": ([subscriber(99)], 10, SILENT),
        "no user missed it": ([ok(0, 10, TICK), pushed(TICK), sender(TICK, has_service=True)], None, ORDINARY),
        "no user is known": ([ok(0, 10, TICK), pushed(TICK)], None, SILENT),
    },
)
def test_a_gap_between_pushes(parts, fault_s, kind):
    assert kind_of(silence_of(parts, TICK, fault_s)) == kind


def test_a_final_silence_lasts_until_the_end_of_the_load():
    assert since_start(silence_of([BUSY]).end_s, silence_of([BUSY, RESUMED]).end_s) == (20, 17)


@cases(
    "part, cause",
    {
        "refusals": (ok(0, 20, f"{OTHER} (not done)", per_s=1), OTHER),
        "its own refusals": (ok(0, 20, f"{PAGE} (not done)", per_s=1), "only refused"),
        "few refusals": (ok(0, 12, f"{OTHER} (not done)", per_s=1), "no recorded reply"),
        "refusals of another type": (ok(0, 20, f"{CALL} (not done)", per_s=1), "no recorded reply"),
        "replies": (ok(0, 20, OTHER, per_s=1), "no recorded reply"),
        "a push": (pushed(PAGE), "from the server"),
        "failing connections": (failed(10, 12, DIAL), DIAL),
    },
)
def test_a_silence_names_what_happened_meanwhile(part, cause):
    assert cause in silence_of([BUSY, part]).sign_text


@pytest.mark.parametrize(
    ("name", "expected"), [(CALL, True), (PAGE, True), ("mqtt send", False), (TICK, False), (DIAL, False)]
)
def test_only_our_requests_and_http_are_known_to_report_failures(name, expected):
    requests = requests_of([foreign(PAGE), foreign("mqtt send"), pushed(TICK)])
    assert Demand(requests).reports_failures(name) is expected
