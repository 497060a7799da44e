"""When the pushes and streams of a user are overdue, and when they have resumed."""

import pytest

from swarmproof.load.tracking.push_rhythm import PushRhythm, RoutePeers
from swarmproof.records.measurements.stream_waits import lower_bound_s
from swarmproof.records.service.interruptions import InterruptionEnd
from tests.load.tracking.process import fail, ns, reply, ticks

TICK = "push tick"


class Response:
    is_awaited = True


def push(user, *times_s):
    for at_s in times_s:
        user.note_push(TICK, ns(at_s))


def reconnect(user, lost_s, connected_s):
    user.note_connection_failure("listen", ns(lost_s), ns(lost_s))
    user.note_connection(ns(connected_s))


def of_kind(kind, rows):
    return [row for row in rows if row.kind == kind]


@pytest.fixture
def stream(user):
    """A response that has brought an event every 2 s until 8 s."""
    user.read_stream(TICK, response := Response(), ns(1))
    push(user, 2, 4, 6, 8)
    return response


def test_a_silence_between_two_reports_is_recorded(process, user):
    push(user, 2, 4, 6, 8, 20, 22)
    (row,) = process.report(22)
    assert (row.served_s, row.first_s, row.resumed_s, row.usual_s, row.is_waiting) == (8, 10, 20, 2, False)


@pytest.mark.parametrize(("earlier_s", "resumed_s"), [((2, 4, 6, 8), 10.1), ((2,), 12)], ids=["regular", "greeting"])
def test_only_a_regular_push_is_service_right_after_a_reconnection(process, user, earlier_s, resumed_s):
    push(user, *earlier_s)
    reconnect(user, 9, 10)
    push(user, 10.1, 12)
    assert [row.resumed_s for row in process.report(12)] == [resumed_s]


@pytest.mark.parametrize(("connected_s", "last_s"), [(29, 12), (13, 28)], ids=["slept", "waited"])
def test_a_user_that_puts_off_its_reconnection_is_denied_only_until_its_failure(process, user, connected_s, last_s):
    push(user, 2, 4, 6, 8)
    reconnect(user, 12, connected_s)
    push(user, 30, 32)
    assert [row.last_s for row in of_kind("push", process.report(32))] == [last_s]


@pytest.mark.parametrize(("last_s", "is_overdue"), [(13, False), (10, True)])
def test_regular_pushes_adapt_to_a_longer_gap_although_a_call_failed_in_it(process, user, last_s, is_overdue):
    reply(user, 1)
    push(user, 2, 4, 6, 8)
    fail(user, 9)
    push(user, last_s)
    assert len(of_kind("push", process.report(last_s + 10))) == is_overdue


@pytest.mark.parametrize(("reconnects", "silences"), [(False, 2), (True, 3)])
def test_a_third_lull_is_ordinary_unless_the_connection_was_lost_in_the_others(process, user, reconnects, silences):
    for first_s in (1, 11, 21):
        ticks(user, first_s, first_s + 3)
        if reconnects:
            reconnect(user, first_s + 3, first_s + 4)
    assert len(of_kind("push", process.report(31))) == silences


def test_one_push_after_a_silence_begins_a_gap(process, user):
    push(user, 2, 4, 6, 8, 20)
    assert {(row.kind, row.is_waiting) for row in process.report(23)} == {("push", False), ("gap", True)}
    assert {(row.kind, row.is_waiting, row.has_relapsed) for row in process.report(30)} == {("push", False, True)}


def test_a_gap_counts_from_the_last_push_before_a_snapshot(process, user):
    push(user, 2, 4, 6, 8)
    reconnect(user, 9, 10)
    push(user, 10.1)
    assert [row.noticed_s for row in of_kind("gap", process.report(30))] == [8]


@pytest.mark.parametrize(("times_s", "kinds"), [((2, 4, 6, 8), ["gap"]), ((8,), [])])
def test_a_user_stops_in_a_gap_only_if_its_pushes_were_regular(process, user, times_s, kinds):
    push(user, *times_s)
    user.close(ns(11))
    assert [row.kind for row in process.report(11)] == kinds


@pytest.mark.parametrize(("names", "kinds"), [(None, []), ([TICK], []), (["push news"], ["push"])])
def test_a_user_that_has_stopped_listening_misses_nothing(process, user, names, kinds):
    push(user, 2, 4, 6, 8)
    user.stop_listening(ns(9), names)
    assert [row.kind for row in process.report(30)] == kinds


@pytest.mark.parametrize(("topic", "kinds"), [(None, ["push"]), ("tick", ["push"]), ("news", [])])
def test_listening_for_any_push_resumes_every_topic(process, user, topic, kinds):
    push(user, 2, 4, 6, 8)
    user.stop_listening(ns(9), [TICK], "tick")
    user.listen(ns(10), topic)
    assert [row.kind for row in process.report(30)] == kinds


@pytest.mark.parametrize(
    ("leave", "is_waiting"),
    [
        pytest.param(lambda user: user.leave(InterruptionEnd.EXCUSED, ns(20)), True, id="ramp-down"),
        pytest.param(lambda user: user.leave(InterruptionEnd.STOPPED, ns(20)), False, id="stops"),
        pytest.param(lambda user: user.stop_listening(ns(20)), False, id="unsubscribes"),
    ],
)
def test_a_user_that_gives_up_is_not_waiting(process, user, leave, is_waiting):
    push(user, 2, 4, 6, 8)
    leave(user)
    assert [row.is_waiting for row in process.report(30)] == [is_waiting]


@pytest.mark.parametrize(
    "on_stop", [lambda user: push(user, 30), lambda user: user.stop_listening(ns(30))], ids=["push", "unsubscribes"]
)
def test_a_slow_on_stop_neither_ends_nor_prolongs_a_silence(process, user, on_stop):
    push(user, 2, 4, 6, 8)
    user.close(ns(20))
    on_stop(user)
    assert [(row.last_s, row.resumed_s) for row in process.report(31)] == [(18, None)]


def test_a_stream_that_on_stop_closes_was_silent_only_until_the_stop(process, user, stream):
    user.close(ns(20))
    user.leave_stream(TICK, stream, ns(30))
    assert [row.last_s for row in process.report(31)] == [18]


@pytest.mark.parametrize(("is_awaited", "kinds"), [(True, ["push"]), (False, [])])
def test_the_events_of_a_stream_are_overdue_only_while_the_script_reads_it(process, user, stream, is_awaited, kinds):
    stream.is_awaited = is_awaited
    user.close(ns(20))
    assert [row.kind for row in process.report(20)] == kinds


def test_a_stream_goes_on_when_the_script_leaves_other_streams_and_pushes(process, user, stream):
    user.stop_listening(ns(9))
    user.leave_stream(TICK, Response(), ns(9))
    user.leave_stream("GET /unread", Response(), ns(9))
    assert [row.is_waiting for row in process.report(20)] == [True]


def test_listening_for_pushes_does_not_resume_a_closed_stream(process, user, stream):
    user.leave_stream(TICK, stream, ns(9))
    user.listen(ns(10))
    assert not process.report(20)


def test_a_stream_fails_at_its_last_event_and_not_at_its_head(process, user, stream):
    fail(user, 1)
    fail(user, 1, name=TICK)
    assert {row.name: row.last_s for row in process.report(9)} == {"GET /": 1, TICK: 8}


@pytest.mark.parametrize(("failures_s", "news_s"), [([9], 8), ([], 10.1)])
def test_the_first_event_of_a_stream_that_replaces_a_failed_one_is_no_news(process, user, stream, failures_s, news_s):
    fail(user, *failures_s, name=TICK)
    user.read_stream(TICK, Response(), ns(10))
    push(user, 10.1)
    rows = process.report(12)
    assert [row.noticed_s for row in of_kind("gap", rows)] == [news_s]
    assert [row.last_s for row in of_kind("failure", rows)] == failures_s


def rhythm_with(peers, *gaps_s):
    rhythm = PushRhythm(TICK, 0, peers)
    for gap_s in gaps_s:
        rhythm.learn(ns(gap_s))
    return rhythm


def test_only_the_longest_gaps_of_regular_listeners_are_shared():
    rhythm_with(peers := RoutePeers(), 2, 2, 2, 3, 1)
    rhythm_with(peers, 60)
    assert peers == RoutePeers(users=1, longest_ns=ns(3))


@pytest.mark.parametrize(("silence_s", "is_overdue", "usual_s"), [(5, False, 2), (7, False, 6), (19, True, 6)])
def test_a_listener_adopts_the_average_gap_only_when_it_seems_overdue(silence_s, is_overdue, usual_s):
    rhythm_with(peers := RoutePeers(), 10, 10, 10)
    rhythm = rhythm_with(peers, 2, 2, 2)
    assert (rhythm.is_overdue(ns(silence_s)), rhythm.usual_ns) == (is_overdue, ns(usual_s))


def open_wait_s(process, user):
    user.close(ns(30))
    process.report(30)
    ((_, length),) = process.stored.streams.unended.get(TICK, [(0, 0)])
    return pytest.approx(lower_bound_s(length), rel=0.03, abs=0.01)


@pytest.mark.parametrize(("times_s", "waited_s"), [((2,), 0), ((2, 3), 27), ((2, 4, 6, 8), 22), ((2, 29.5), 0.5)])
def test_the_last_wait_is_recorded_unless_the_push_is_a_greeting(process, user, times_s, waited_s):
    push(user, *times_s)
    assert open_wait_s(process, user) == waited_s


@pytest.mark.parametrize(("greetings_s", "waited_s"), [((2, 4, 6), 0), ((2, 4), 24)])
def test_a_push_for_each_connection_is_awaited_until_it_has_come(process, user, greetings_s, waited_s):
    for at_s in (2, 4, 6):
        user.stop_listening(ns(at_s - 1))
        user.note_connection(ns(at_s - 0.01))
        push(user, *[at_s] * (at_s in greetings_s))
    user.stop_listening(ns(30))
    assert open_wait_s(process, user) == waited_s


@pytest.mark.parametrize(("topic", "waited_s"), [(None, 0), ("other", 0), ("tick", 10)])
def test_pushes_that_the_script_has_left_are_awaited_only_if_it_asks_again(process, user, topic, waited_s):
    push(user, 2, 3)
    user.stop_listening(ns(3), [TICK], "tick")
    user.listen(ns(10), topic)
    user.stop_listening(ns(20), [TICK], "tick")
    assert open_wait_s(process, user) == waited_s


def test_the_last_wait_ends_with_the_load(process, user):
    push(user, 2, 3)
    process.service.stop(ns(10))
    user.stop_listening(ns(29.9))
    assert open_wait_s(process, user) == 7


def test_old_messages_last_until_a_new_connection(process, user):
    user.note_old_message(TICK, ns(5), ns(5.5))
    assert not process.report(6)
    user.note_old_message(TICK, ns(5), ns(7))
    push(user, 8)
    user.note_connection(ns(9))
    (row,) = process.report(10)
    assert (row.kind, row.first_s, row.last_s, row.end_s) == ("old messages", 5, 7, 9)


def test_a_backlog_lasts_until_the_end_behind_it_is_seen(process, user):
    push(user, 2)
    user.note_backlog(TICK, ns(1), ns(8))
    user.note_old_message(TICK, ns(9), ns(12))
    user.close(ns(13))
    assert [(row.first_s, row.last_s) for row in of_kind("backlog", process.report(13))] == [(1, 9)]


@pytest.mark.parametrize("is_replaced", [False, True])
def test_only_the_backlog_of_the_last_connection_is_recorded(process, user, is_replaced):
    push(user, 2)
    user.note_backlog(TICK, ns(1), ns(8))
    if is_replaced:
        user.note_connection(ns(9))
    user.close(ns(10))
    rows = of_kind("backlog", process.report(10))
    assert [(row.first_s, row.last_s) for row in rows] == ([] if is_replaced else [(1, 8)])
