"""Users' replies and pushes with made-up times, and the interruptions that are stored for them."""

import random

import msgpack
import pytest

from swarmproof.load.tracking.task_runs import TaskRuns
from swarmproof.records.measurements.evidence import Evidence
from swarmproof.records.measurements.task_times import TaskEnd, TaskScope, TaskTimes, summed_tasks, task_rows
from swarmproof.records.service.interruptions import Activity, InterruptionEnd
from tests.load.tracking.process import Process, fail, ns, reply, ticks


def distinct_users(rows):
    return sum(row.users for row in rows if row.previous_s is None)


@pytest.mark.parametrize("is_still_counted", [False, True])
def test_a_user_that_leaves_is_unserved_for_as_long_as_it_is_counted(process, user, is_still_counted):
    reply(user, 1, 2, 3, 4)
    fail(user, 5.5, 6.5)
    user.leave(InterruptionEnd.EXCUSED, ns(7.5), is_still_counted=is_still_counted)
    process.report(12)
    assert process.unserved == dict.fromkeys(range(5, 7 + is_still_counted), 1)


def test_think_time_lies_between_the_bounds(process, user):
    reply(user, 1, 2, 3, 4)
    fail(user, 5.5, 6.5)
    assert [row.ending for row in process.report(7)] == [InterruptionEnd.OPEN]
    reply(user, 9.5)
    (row,) = process.report(12)
    assert (row.ending, row.served_s, row.last_s, row.resumed_s, row.failures) == ("served", 4, 6.5, 9.5, 2)
    assert process.unserved == dict.fromkeys(range(5, 9), 1)


@pytest.mark.parametrize(("has_worked", "retries", "is_unserved"), [(1, 1, True), (1, 0, False), (0, 1, False)])
def test_a_route_that_fails_beside_a_working_one(process, user, has_worked, retries, is_unserved):
    reply(user, *[1] * has_worked, name="POST /orders/1")
    for at_s in range(2, 3 + retries):
        fail(user, at_s, name=f"POST /orders/{at_s}")
        reply(user, at_s + 0.5)
    process.report(8)
    assert not process.unserved[7]  # its next attempt may succeed
    user.close(ns(9))
    (row,) = process.report(9)
    assert (row.ending, row.leaves_unserved, process.unserved[8]) == ("open", is_unserved, is_unserved)


def test_a_reconnect_a_snapshot_pings_and_calls_do_not_replace_pushes(process, user):
    ticks(user, 1, 5)
    user.note_connection_failure("listen", ns(5), ns(5))
    user.note_connection(ns(7))
    for number in range(20):
        user.note_push("push tick", ns(7.1) + number)
    ticks(user, 8, 20, "push ping")
    reply(user, 19)
    (row,) = [row for row in process.report(20) if row.kind == "push"]
    assert (row.name, row.resumed_s, row.activity, row.is_primary) == ("push tick", None, Activity.WAITING, True)
    ticks(user, 20, 22)
    (row,) = [row for row in process.report(22) if row.name == "push tick"]
    assert (row.ending, row.first_s, row.end_s) == ("served", 5, 20)
    assert distinct_users(process.report(22)[:2]) == 1


@pytest.mark.parametrize("times_s", [[1], [1, 1.01, 1.02, 1.03, 1.04], [1, 9]])
def test_greetings_and_rare_pushes_are_never_overdue(process, user, times_s):
    for at_s in times_s:
        user.note_push("push hello", ns(at_s))
    assert not process.report(100)


def test_the_listeners_between_two_rare_pushes_are_counted_but_not_unserved(process):
    users = [process.user() for _ in range(3)]
    for user in users:
        for at_s in (10, 20, 30, 40):
            user.note_push("push alert", ns(at_s))
    assert [(row.kind, row.noticed_s, row.users) for row in process.report(45)] == [("gap", 40, 3)]
    users[0].note_push("push alert", ns(50))
    for user in users:
        user.close(ns(50))
    assert [(row.kind, row.noticed_s, row.users) for row in process.report(51)] == [("gap", 40, 2)]
    assert not process.unserved


def test_only_the_time_of_listening_counts(process, user):
    ticks(user, 1, 5)
    user.stop_listening(ns(5), ["push tick"], "tick")
    user.listen(ns(6), "news")
    user.listen(ns(30), "tick")
    assert not process.report(30.5)
    assert [row.kind for row in process.report(32)] == ["push"]


def test_a_hang_is_a_wait_and_a_long_poll_is_not(process, user):
    reply(user, 31, 61, 91, 121, name="GET /poll", took_s=30)
    reply(user, 122, 123, 124)
    assert not process.report(125)
    reply(user, 130, took_s=5)
    (row,) = process.report(131)
    assert (row.kind, row.first_s, row.end_s, process.unserved.total()) == ("wait", 125, 130, 5)


@pytest.mark.parametrize("pages", [[""] * 9, ["/thanks"] * 9, [f"/post/{word}" for word in "abcdefghi"]])
def test_only_a_changed_destination_stays_open(process, user, pages):
    for at_s, page in enumerate(pages, 1):
        reply(user, at_s, to=page)
    assert not [row for row in process.report(10) if row.ending == "open"]
    reply(user, 11, 12, 13, to="/login")
    assert [row.destination for row in process.report(14) if row.ending == "open"] == ["/login"]


def test_a_block_that_is_reported_late_neither_resumes_nor_rewinds(process, user):
    reply(user, 1, 2, 3)
    ticks(user, 4, 9)
    fail(user, 9, name="GET /inner")
    reply(user, 3.5)
    assert (user.served_ns, [row.resumed_s for row in process.report(9.1)]) == (ns(8.9), [None])


def test_a_hang_is_regular_after_replies_of_any_routes(process, user):
    reply(process.user(), 1, name="GET /d")
    for at_s, page in ((5, "a"), (10, "b"), (15, "c")):
        reply(user, at_s, name=f"GET /{page}")
        process.report(at_s)
    user.note_cancelled("GET /d", ns(20), ns(30))
    assert [(row.kind, row.leaves_unserved) for row in process.report(30)] == [("wait", True)]


@pytest.mark.parametrize("deaf", [0, 100])
def test_random_pushes_show_only_the_deaf_users(process, deaf):
    chance, pushes = random.Random(1), []
    for number in range(1_000):
        user, at_s = process.user(), 1.0
        while (at_s := at_s + chance.expovariate(1)) < (16 if number < deaf else 45):
            pushes.append((at_s, user))
    for at_s, user in sorted(pushes):
        user.note_push("push tick", ns(at_s))
    rows = [row for row in process.report(45) if row.noticed_s > 16 and row.kind == "push"]
    assert 0.95 * deaf <= sum(row.users for row in rows if row.ending == "open") <= deaf
    assert sum(row.users for row in rows if row.ending == "served") <= 2


def test_on_stop_serves_nobody(process, user):
    reply(user, 1, 2, 3)
    fail(user, 4)
    user.close(ns(5))
    reply(user, 6)
    user.leave(InterruptionEnd.STOPPED, ns(7))
    (row,) = process.report(9)
    assert (row.ending, row.end_s, row.resumed_s) == ("stopped", 5, None)


@pytest.mark.parametrize(("is_idle", "expected"), [(True, ["silence"]), (False, [])])
def test_a_final_silence_is_recorded_unless_the_user_only_thinks(process, user, is_idle, expected):
    for at_s in range(1, 6):
        reply(user, at_s)
        process.report(at_s)
    user.is_asleep = lambda: True
    if is_idle:
        user.note_empty_task(ns(6))
    user.close(ns(20))
    assert [row.kind for row in process.report(21)] == expected


def test_reports_add_up_in_any_order_and_across_clocks(process, user):
    fail(user, 1)
    process.report(2)
    reply(user, 3)
    fail(user, 4)
    process.report(5)
    master, judge = Evidence(), Evidence()
    for report in reversed(process.reports):
        master.add(msgpack.unpackb(report, strict_map_key=False), 100.25)
    judge.add(master.take(), 10)
    assert [(row.ending, row.noticed_s) for row in judge.interruptions.rows()] == [("served", 111.25), ("open", 114.25)]


def test_the_record_does_not_grow_with_the_users():
    def size_bytes(count):
        process, chance = Process(), random.Random(1)
        users, affected = [process.user() for _ in range(count)], set()
        for second in range(1, 7):
            for user in users:
                has_failed = chance.random() < 0.5
                (fail if has_failed else reply)(user, second + chance.random())
                affected.update([user] * has_failed)
            rows = process.report(second + 1)
        assert distinct_users(rows) == len(affected)
        return sum(map(len, process.reports))

    assert size_bytes(3_000) < 1.1 * size_bytes(300)


def test_coarse_rows_keep_their_users_and_bounds(process):
    for at_s in range(1, 501):
        fail(process.user(), at_s)
    rows = process.report(501)
    assert len(rows) <= 32
    assert all(row.users == row.last_noticed_s - row.noticed_s + 1 for row in rows)
    assert sum(row.users for row in rows) == 500


def test_all_runs_of_a_task_are_counted_although_few_are_timed():
    runs, times, timed = TaskRuns(), TaskTimes(), 0
    for _ in range(20_000):
        if runs.untimed <= 0:
            runs.end(TaskEnd.COMPLETED, 0, runs.begin())
            timed += 1
        else:
            runs.untimed -= 1
    begun, seconds = runs.take()
    rows = [ended.pack("buy", second, "Shopper", TaskScope.FUNCTION) for second, ended in seconds.items()]
    for row in task_rows(summed_tasks([(rows, 0), (rows, 5)])):
        times.add(row)
    assert times.sampled == {"buy"}
    assert (begun, times.ends("buy").completed) == (20_000, 40_000)
    assert timed < 500
    assert times.durations("buy").total == pytest.approx(40_000, rel=0.02)
