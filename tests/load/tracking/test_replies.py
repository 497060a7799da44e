"""Which replies, redirects and empty tasks interrupt a user, and when a client may take a shortcut."""

import pytest

from swarmproof.load.tracking.user_service import UserService
from swarmproof.records.service.interruptions import Activity
from tests.load.tracking.process import fail, ns, reply, ticks

PAGE, ORDER = "GET /", "POST /order"
plain_and_redirected = pytest.mark.parametrize("to", ["", "/thanks"])


def serve_regularly(process, user):
    for at_s in range(1, 6):
        reply(user, at_s)
        process.report(at_s)


@pytest.mark.parametrize(("times_s", "is_known"), [((1, 2), False), ((1, 2, 3), True)])
def test_a_name_gets_its_shortcut_after_three_replies(user, times_s, is_known):
    reply(user, *times_s)
    reply(user, *times_s, name=ORDER, to="/thanks")
    assert user.working == ({PAGE} if is_known else set())
    assert user.repeat_redirect(ORDER, "/thanks") == "/thanks" * is_known
    assert not user.repeat_redirect(ORDER, "/login")


@pytest.mark.parametrize("to", ["", "/login"])
def test_another_destination_ends_the_shortcut_of_a_redirect(user, to):
    reply(user, 1, 2, 3, to="/thanks")
    reply(user, 4, to=to)
    assert not user.repeat_redirect(PAGE, "/thanks")


def test_an_unrecorded_client_takes_the_shortcut_at_once():
    reply(user := UserService.unrecorded(), 1)
    assert user.working == {PAGE}


@plain_and_redirected
def test_the_shortcut_does_not_rewind_for_a_block_that_is_reported_late(user, to):
    reply(user, 1, 2, 3, to=to)
    user.note_push("push tick", ns(6))
    reply(user, 5, to=to)
    assert user.served_ns == ns(6)


@plain_and_redirected
def test_the_shortcut_hides_no_wait(process, user, to):
    reply(user, 1, 2, 3, to=to)
    reply(user, 9, took_s=5, to=to)
    assert [(row.kind, row.first_s, row.end_s) for row in process.report(10)] == [("wait", 4, 9)]


def test_a_failure_between_a_usual_redirect_and_its_reply_ends_the_shortcut(process, user):
    reply(user, 1, 2, 3, to="/thanks")
    user.repeat_redirect(PAGE, "/thanks")
    fail(user, 4)
    user.note_reply(PAGE, ns(3.9), ns(4.1))
    assert [(row.kind, row.resumed_s) for row in process.report(5)] == [("failure", 4.1)]


def test_a_block_from_before_a_failure_does_not_hide_the_next_success(process, user):
    reply(user, 1, 2, 3)
    fail(user, 5)
    reply(user, 4, 6)
    assert [(row.ending, row.resumed_s) for row in process.report(7)] == [("served", 6)]


def test_a_block_from_the_old_connection_is_no_service_on_the_new_one(process, user):
    user.note_connection_failure("connect", ns(5), ns(5))
    user.note_connection(ns(6))
    reply(user, 4, 8)
    assert [(row.end_s, row.resumed_s) for row in process.report(9)] == [(6, 8)]


def test_every_redirect_to_a_login_page_counts_until_the_user_is_back(process, user):
    reply(user, 1, 2, 3)
    reply(user, 4, 5, 6, 7, to="/login")
    reply(user, 8)
    assert [(row.ending, row.failures, row.last_s, row.end_s) for row in process.report(9)] == [("served", 4, 7, 8)]


def test_a_request_that_is_no_longer_redirected_is_not_interrupted(process, user):
    reply(user, 1, 2, 3, to="/welcome")
    reply(user, 4)
    assert not process.report(5)


@pytest.mark.parametrize(
    ("to", "has_stopped", "is_unusual"), [("/login", False, True), ("/thanks", False, False), ("/login", True, False)]
)
def test_the_first_redirect_of_a_user_is_compared_with_that_of_its_class(process, user, to, has_stopped, is_unusual):
    reply(process.user(), 1, to="/thanks")
    if has_stopped:
        user.close(ns(2))
    user.note_redirect(PAGE, to)
    assert user.is_redirect_unusual(PAGE) == is_unusual
    user.note_reply(PAGE, ns(3), ns(3))
    assert len(process.report(4)) == is_unusual


@pytest.mark.parametrize(
    ("usually_to", "to", "resumed_s"), [("", "/login", None), ("/login", "/login", 4), ("", "/thanks", 4), ("", "", 4)]
)
def test_a_second_route_that_now_leads_to_the_login_page_resumes_nobody(process, user, usually_to, to, resumed_s):
    reply(user, 1)
    reply(user, 2, name=ORDER, to=usually_to)
    reply(user, 3, to="/login")
    reply(user, 4, name=ORDER, to=to)
    assert [row.resumed_s for row in process.report(5) if row.name == PAGE] == [resumed_s]


@pytest.mark.parametrize(("times_s", "is_unserved"), [([2], False), ([2, 3], True)])
def test_a_repeated_redirect_leaves_the_user_unserved_beside_a_working_route(process, user, times_s, is_unserved):
    reply(user, 1)
    reply(user, *times_s, to="/login")
    reply(user, 4, name=ORDER)
    assert [row.leaves_unserved for row in process.report(5)] == [is_unserved]


@pytest.mark.parametrize(
    ("attempts", "is_unserved"), [([fail], True), ([fail, reply], False), ([fail, reply, fail], False)]
)
def test_a_route_that_never_worked_leaves_only_a_user_without_replies_unserved(process, user, attempts, is_unserved):
    for at_s, attempt in enumerate(attempts, 1):
        attempt(user, at_s, name=ORDER if attempt is fail else PAGE)
    assert [row.leaves_unserved for row in process.report(5)] == [is_unserved]


@pytest.mark.parametrize(("name", "ending"), [("rpc subscribe", "served"), ("rpc ping", "open")])
def test_an_auxiliary_success_ends_only_the_failures_of_its_route(process, user, name, ending):
    fail(user, 1, name="rpc subscribe")
    user.note_auxiliary(name, ns(2))
    assert ([row.ending for row in process.report(3)], user.served_ns, user.active_ns) == ([ending], 0, ns(2))


@pytest.mark.parametrize("has_one_route", [False, True])
def test_one_batch_of_the_engine_stands_for_replies_of_all_names(process, user, has_one_route):
    user.has_one_route = has_one_route
    fail(user, 1, name=ORDER)
    reply(user, 2)
    (row,) = process.report(3)
    assert (row.ending == "served", PAGE in user.working) == (has_one_route, has_one_route)


@pytest.mark.parametrize(("quick_s", "waits_s"), [((), [5]), ((21, 22, 23), [5, 25])])
def test_slow_replies_are_usual_for_a_user_until_quick_ones_are_back(process, user, quick_s, waits_s):
    reply(user, 1, 2, 3)
    reply(user, 10, 20, took_s=5)
    reply(user, *quick_s)
    reply(user, 30, took_s=5)
    assert sorted(row.first_s for row in process.report(31)) == waits_s


@pytest.mark.parametrize(("earlier_s", "kinds"), [(2, []), (0.9, ["wait"])])
def test_a_long_reply_that_was_not_overdue_becomes_usual(process, user, earlier_s, kinds):
    reply(user, 1, 2, 3, took_s=0.9)
    reply(user, 10, took_s=earlier_s)
    reply(user, 20, took_s=5)
    assert [row.kind for row in process.report(21)] == kinds


def test_the_first_request_of_a_user_may_be_a_long_poll(process, user):
    reply(process.user(), 1)
    user.note_cancelled(PAGE, ns(2), ns(30))
    assert [(row.kind, row.leaves_unserved) for row in process.report(30)] == [("wait", False)]


@pytest.mark.parametrize(("took_s", "is_unserved"), [(0.01, True), (4, False)])
def test_a_wait_after_a_slow_reply_may_be_a_long_poll(process, user, took_s, is_unserved):
    serve_regularly(process, user)
    reply(user, 10, took_s=took_s)
    user.note_cancelled(PAGE, ns(10), ns(30))
    assert [row.leaves_unserved for row in process.report(30) if row.ending == "open"] == [is_unserved]


@pytest.mark.parametrize("attempt", [reply, fail])
def test_an_active_user_is_counted_once(process, user, attempt):
    attempt(user, 1, 2)
    process.report(3)
    assert process.account.active_users == 1


def test_a_second_is_unserved_only_once_although_a_report_has_an_earlier_time(process, user):
    fail(user, 1)
    reply(user, 5.01)
    user.note_failure(PAGE, ns(4), ns(5.02))
    process.report(4.99)
    process.report(6)
    assert process.unserved == dict.fromkeys(range(6), 1)


@pytest.mark.parametrize("listens", [False, True])
def test_a_reply_or_a_push_ends_a_series_of_empty_tasks(process, user, listens):
    def serve(at_s):
        return user.note_push("push tick", ns(at_s)) if listens else reply(user, at_s)

    for at_s in (5, 10, 15, 20):
        serve(at_s)
    user.note_empty_task(ns(21))
    user.note_empty_task(ns(22))
    serve(24)
    process.report(24)
    assert (user.empty_tasks, process.account.longest_idle_s) == (0, 4)


@pytest.mark.parametrize(("is_asleep", "activity"), [(True, Activity.ASLEEP), (False, Activity.BUSY)])
def test_an_open_failure_shows_whether_its_user_is_thinking(process, user, is_asleep, activity):
    fail(user, 1)
    user.is_asleep = lambda: is_asleep
    assert [row.activity for row in process.report(2)] == [activity]


@pytest.mark.parametrize(
    ("stop_s", "failures_s", "has_one_route", "kinds"),
    [
        pytest.param(20, [], False, ["silence"], id="blocked"),
        pytest.param(7, [], False, [], id="within three usual gaps"),
        pytest.param(20, [6], False, ["failure"], id="explained by a failure"),
        pytest.param(20, [], True, [], id="the engine"),
    ],
)
def test_a_final_silence_is_long_and_has_no_other_cause(process, stop_s, failures_s, has_one_route, kinds):
    user = process.user()
    user.has_one_route = has_one_route
    serve_regularly(process, user)
    fail(user, *failures_s)
    user.close(ns(stop_s))
    assert [row.kind for row in process.report(21)] == kinds
    assert bool(process.unserved) == bool(failures_s)  # the script may intend a silence


def test_a_reply_does_not_resume_overdue_pushes(process, user):
    ticks(user, 1, 5)
    process.report(8)
    reply(user, 9)
    assert [row.is_waiting for row in process.report(10)] == [True]
