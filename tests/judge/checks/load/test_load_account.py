"""The boundaries of the check `load`, on constructed records. tests/judge/checks/load/account has the real runs."""

import random
import shlex
import string
import uuid
from itertools import pairwise

import pytest

from swarmproof.core.message import TRY
from swarmproof.judge import kinds as finding_kinds
from swarmproof.judge.checks.load import check as load_check
from swarmproof.judge.judging import verdict_of
from swarmproof.records.measurements.latency import FAILED
from swarmproof.records.measurements.load_account import BETWEEN_TASKS
from tests.judge.outages.cases.curves import Load, between
from tests.judge.outages.cases.sessions import CALL, DIAL, TICK, Session
from tests.judge.outages.simulator.crowd import Crowd


def kinds(case):
    checks = [check for check in verdict_of(case).checks if check.name == load_check.NAME]
    return [ruling.kind for check in checks for ruling in check.rulings if not ruling.explained_by]


def with_classes(case, **classes):
    case.latency.evidence.load.add(classes)
    return case


@pytest.mark.parametrize(
    ("times", "facts", "is_reported"),
    [
        ([1, 20], {}, False),
        ([1, 15, 20], {}, True),
        ([5, 6, 7, 8], {}, False),  # only during the fault
        ([5, 6, 7, 20], {}, True),
        ([1, 15, 20], {"tolerate": ["failures"]}, False),
        ([1, 15, 20], {"tolerate": ["failures{rpc other}"]}, True),
        ([1, 15, 20], {"thresholds": {"fail_ratio": "< 5%"}}, False),
        ([1, 15, 20], {"thresholds": {"fail_ratio": "< 0.1%"}}, False),
        ([1, 15, 20], {"thresholds": {"fail_ratio{*}": "< 1%"}}, False),
        ([1, 15, 20], {"thresholds": {f"fail_ratio{{{CALL}}}": "< 5%"}}, True),
    ],
)
def test_a_name_that_never_succeeded(times, facts, is_reported):
    load = Session().at(CALL, range(25)).at("rpc checkout", times, FAILED, count=1)
    case = load.case()
    case.facts |= facts
    assert kinds(case) == [finding_kinds.FAILED_NAME] * is_reported


@pytest.mark.parametrize(("others_fail_s", "expected"), [(0, [finding_kinds.FAILED_NAME]), (4, [])])
def test_one_url_of_a_flaky_endpoint_may_fail_by_chance(others_fail_s, expected):
    load = Load(0, 10, ()).send("GET /items/1", 5, between(0, others_fail_s)).send("GET /items/2", 0.4, between(0, 99))
    assert kinds(load.case()) == expected


@pytest.mark.parametrize(
    ("tolerate", "is_reported"), [([], True), (["failures"], True), ([f"failures{{{DIAL}}}"], False)]
)
def test_a_class_that_never_connected_needs_a_tolerance_by_name(tolerate, is_reported):
    case = Session(faults=()).at(CALL, range(25)).at(DIAL, [0]).at(DIAL, range(25), FAILED).case()
    case.facts["tolerate"] = tolerate
    working = {"started": 10, "requests": {CALL: [250, 0, 0, 0], DIAL: [10, 0, 0, 0]}}
    with_classes(case, Working=working, Refused={"started": 10, "requests": {DIAL: [0, 250, 0, 0]}})
    assert kinds(case) == [finding_kinds.FAILED_CLASS] * is_reported


@pytest.mark.parametrize(
    ("running", "kind"),
    [
        ([18] * 20, finding_kinds.FEWER_USERS),
        ([17] * 20, finding_kinds.STOPPED_USERS),
        ([20] * 18 + [10] * 2, finding_kinds.STOPPED_USERS),
        ([10] + [20] * 19, finding_kinds.FEWER_USERS),  # replaced at once
        ([10] * 15 + [20] * 5, finding_kinds.STOPPED_USERS),
    ],
)
def test_the_share_of_missing_users_decides(running, kind):
    end = [1000 + running.index(min(running)), "failed request", CALL, "shop.py:7", 0, 20 - min(running)]
    users = {1000 + second: [20, count] for second, count in enumerate(running)}
    case = Session(faults=()).at(CALL, range(25)).case()
    assert kinds(with_classes(case, Buyer={"started": 20, "users": users, "ends": [end]})) == [kind]


@pytest.mark.parametrize(("held", "expected"), [(249, [finding_kinds.UNRECORDED_WORKER]), (250, []), (255, [])])
def test_the_records_must_hold_what_locust_counted(held, expected):
    case = Session(faults=()).at(CALL, range(25)).case()
    case.facts["load"]["worker_counts"] = {"w": {"process": "worker-w", "requests": 250}}
    case.latency.by_process["worker-w"] = held
    assert kinds(case) == expected


@pytest.mark.parametrize(
    ("shortages", "kind"), [(0, finding_kinds.STOPPED_USERS), (9, finding_kinds.GENERATOR_TROUBLE)]
)
def test_users_that_die_in_a_shortage_are_put_down_to_the_generator(shortages, kind):
    end, users = [1000, "exception", "OSError", "shop.py:7", 0, 9], {1000 + second: [20, 11] for second in range(20)}
    case = Session(faults=()).at(CALL, range(25)).case()
    case.latency.evidence.refused.update(["open files"] * shortages)
    verdict = verdict_of(with_classes(case, Buyer={"started": 20, "users": users, "ends": [end]}))
    assert (verdict.verdict, verdict.to_json()["findings"][0]["kind"]) == ("unknown", kind)


def test_users_that_stop_without_any_work_are_noted():
    buyers = {"started": 4, "tasks": {"buy": 9}, "ends": [[1000, "finished", "", "shop.py:7", 0, 3]]}
    assert kinds(with_classes(Session(faults=()).at(CALL, range(25)).case(), Buyer=buyers)) == [
        finding_kinds.FEWER_USERS
    ]


@pytest.mark.parametrize(("successes", "lines"), [(4, 1), (13, 0)])
def test_tasks_without_requests_are_listed(successes, lines):
    buyers = {"started": 4, "tasks": {"buy": 9}, "requests": {CALL: [successes, 0, 0, 0]}, "start_requests": [CALL]}
    case = with_classes(Session(faults=()).at(CALL, range(25)).case(), Buyer=buyers)
    assert len(load_check.assess(case).not_checked) == lines


def test_a_client_may_record_only_its_failed_connection_attempts():
    assert kinds(Session(faults=()).at(CALL, range(25)).at(DIAL, range(25), FAILED).case()) == []


@pytest.mark.parametrize(("success_s", "expected"), [(1004, [finding_kinds.ABANDONED_NODE]), (1024, [])])
def test_a_node_that_users_left_after_a_failure_is_named(success_s, expected):
    times = {"node_success_s": {"a:1": 1024, "b:1": success_s}, "node_failure_s": {"b:1": 1009}}
    buyers = {"started": 4, "nodes": {"a:1": [200, 0, 0, 0], "b:1": [50, 2, 0, 0]}, **times}
    assert kinds(with_classes(Session(faults=()).at(CALL, range(25)).case(), Buyer=buyers)) == expected


@pytest.mark.parametrize(("failures", "holds"), [([], True), (range(25), False)])
def test_failed_pushes_count_in_the_ratio_of_all_requests(failures, holds):
    load = Session(faults=()).at(CALL, range(25)).at(TICK, range(25)).at(TICK, failures, FAILED)
    assert TICK in load.evidence.intervals
    assert verdict_of(load.case(fail_ratio="< 1%")).check("thresholds").evidence["results"][0]["holds"] is holds


def word(chance):
    return "".join(chance.choices(string.ascii_letters, k=8))


IDS = {
    "number": lambda chance: chance.randrange(10**6),
    "uuid": lambda chance: uuid.UUID(int=chance.getrandbits(128)),
    "nanoid": lambda chance: "".join(chance.choices(string.ascii_letters + string.digits + "-_", k=8)),
    "slug": lambda chance: f"{word(chance)}-{word(chance)}",
    "address": lambda chance: f"{word(chance)}@example.com",
}


def send_route(load, route, form, *outcome, urls=20):
    chance = random.Random(f"{route} {form} {outcome}")
    for second in range(urls):
        name = route.replace("#", "{}").format(*(IDS[form](chance) for _ in range(2)))
        load.at(name, [second], *outcome, count=1)
    return load


def observed(case):
    return [ruling for ruling in verdict_of(case).check("load").rulings if not ruling.explained_by]


def advised(ruling):
    option = "--tolerate"
    words = shlex.split(ruling.next_step[ruling.next_step.index(option) :].partition(";")[0])
    return [value for name, value in pairwise(words) if name == option]


@pytest.mark.parametrize("form", IDS)
@pytest.mark.parametrize(
    ("route", "working"),
    [
        ("PUT /v2/notes/#", "PUT /v1/notes/#"),
        ("POST /repos/#/#/star", "POST /repos/#/#/fork"),
        ("GET /index.php?do=edit&id=#", "GET /index.php?do=show&id=#"),
    ],
)
def test_a_route_that_never_succeeded(route, working, form):
    def load():
        return send_route(send_route(Session(faults=()).at(CALL, range(25)), working, form), route, form, FAILED)

    (ruling,) = observed(load().case())
    assert (ruling.kind, ruling.subject) == (finding_kinds.FAILED_NAME, route)
    case = load().case()
    case.facts["tolerate"] = advised(ruling)
    assert not [found for check in verdict_of(case).checks for found in check.rulings if not found.explained_by]
    assert kinds(send_route(load(), route, form, urls=1).case()) == []


@pytest.mark.parametrize(("has_other_ids", "expected"), [(False, []), (True, [finding_kinds.FAILED_NAME])])
def test_a_route_may_have_succeeded_after_its_names_were_folded(has_other_ids, expected):
    load = send_route(Session(faults=()).at("PUT (other names)", range(20, 25)), "PUT /notes/#", "number", FAILED)
    assert kinds(send_route(load, "PUT /carts/#", "number", urls=5 * has_other_ids).case()) == expected


def test_the_advice_accepts_all_names_that_never_succeeded():
    def judged(**facts):
        load = Session(faults=()).at(CALL, range(25))
        for name in names:
            load.at(name, [1, 9, 15], FAILED, count=1)
        case = with_classes(load.case(), Buyer={"started": 1})
        case.facts |= facts
        return observed(case)

    names = ["GET /admin", "GET /icon", "GET /missing"]
    rulings = judged()
    assert [ruling.subject for ruling in rulings] == names
    assert judged(tolerate=advised(rulings[0])) == judged(thresholds={"fail_ratio": "< 20%"}) == []


def idle(count, cause="failed request", tasks=0, since_s=0, until_s=19):
    return [1000 + since_s, cause, CALL, BETWEEN_TASKS, tasks, 1000 + until_s, count]


def ended(count, cause, tasks=0):
    return [1000, cause, "accounts.csv", "shop.py:7", tasks, count]


@pytest.mark.parametrize(
    ("facts", "kind"),
    [
        ({"idle": [idle(3)]}, finding_kinds.STOPPED_USERS),
        ({"idle": [idle(2)]}, finding_kinds.FEWER_USERS),
        ({"idle": [idle(2)], "ends": [ended(1, "no row")]}, finding_kinds.STOPPED_USERS),
        ({"idle": [idle(3, tasks=9, since_s=15)]}, finding_kinds.STOPPED_USERS),
        ({"idle": [idle(3, until_s=5)]}, finding_kinds.FEWER_USERS),  # until a ramp-down
        ({"idle": [idle(15, "failed task")]}, finding_kinds.STOPPED_USERS),
        ({"idle": [idle(15, "finished")]}, finding_kinds.FEWER_USERS),  # silence alone
        ({"idle": [idle(5, tasks=1), idle(15, "finished", 1)]}, None),  # one-time work
        ({"idle": [idle(5), idle(15, "finished", 1)]}, finding_kinds.STOPPED_USERS),
        ({"idle": [idle(5, tasks=3), idle(1, "finished")]}, finding_kinds.STOPPED_USERS),
        ({"idle": [idle(5, tasks=9, since_s=15)], "longest_idle_s": 6}, None),  # the tasks rarely send
        ({"idle": [idle(15)], "indirect": 9}, None),
        ({"idle": [idle(20, "error", 9)], "task_ends": {"buy": [0, 20, 380, 0]}}, None),  # an unreported client
        ({"ends": [ended(14, "no row"), ended(6, "finished", 2)]}, finding_kinds.STOPPED_USERS),
        ({"ends": [ended(14, "no row"), ended(20, "finished", 2)], "started": 34}, None),  # replacements
    ],
)
def test_idle_users_and_those_without_a_row_are_missing(facts, kind):
    running = facts.get("started", 20) - sum(end[-1] for end in facts.get("ends", ()))
    buyers = {"has_service": True, "started": 20, "tasks": {"buy": 400}, "task_ends": {"buy": [250, 0, 150, 0]}}
    buyers["users"] = {1000 + second: [20, running] for second in range(20)}
    case = with_classes(Session(faults=()).at(CALL, range(25)).case(), Buyer=buyers | facts)
    assert next(iter(kinds(case)), None) == kind


@pytest.mark.parametrize(
    ("here", "elsewhere", "is_named"), [([0, 5], [250, 0], True), ([1, 99], [250, 0], False), ([0, 5], [99, 99], False)]
)
def test_a_worker_is_named_unless_chance_explains_its_failures(here, elsewhere, is_named):
    case = Session(faults=()).at(CALL, range(25)).case()
    case.facts["load"]["worker_counts"] = {name: {"process": name} for name in "ab"}
    with_classes(case, Buyer={"has_service": True, "started": 4, "by_process": {"a": here, "b": elsewhere}})
    assert kinds(case) == [finding_kinds.FAILED_WORKER] * is_named


@pytest.mark.parametrize(
    ("name", "destination", "redirected", "users", "is_noted"),
    [
        ("GET /admin", "/sign-in", 9, 4, True),
        ("GET /admin", "/sign-in", 8, 4, False),
        ("POST /notes", "/login", 9, 4, True),
        ("POST /notes", "/thanks", 9, 4, False),
        ("GET /", "/home", 9, 4, False),
        ("GET /logout", "/login", 9, 9, False),
    ],
)
def test_a_page_that_was_never_reached_is_noted(name, destination, redirected, users, is_noted):
    case = Session(faults=()).at(CALL, range(25)).case()
    with_classes(case, Buyer={"started": users, "requests": {name: [9, 0, 0, 0]}, "start_requests": ["POST /login"]})
    case.latency.evidence.redirects.count(name, destination, 1000, redirected)
    assert kinds(case) == [finding_kinds.UNREACHED_PAGE] * is_noted


@pytest.mark.parametrize("failures", [0, 1])
def test_try_is_not_advised_for_a_request_that_only_waited(failures):
    load = Session(faults=()).at(CALL, range(25)).at("GET /poll", [0], FAILED, count=failures)
    for _ in range(3):
        load.recorder.cancelled("GET /poll", load.ns(1), load.ns(1), load.ns(25))
    (ruling,) = observed(load.case())
    assert (TRY in ruling.next_step, advised(ruling)) == (bool(failures), ["failures{GET /poll}"])


@pytest.mark.parametrize(
    ("others_s", "limit", "is_reported"),
    [(6, "< 500ms", False), (6, "< 60s", True), (6, None, True), (0.6, "< 500ms", True)],
)
def test_waits_that_are_part_of_an_overload_leave_a_missed_limit_missed(others_s, limit, is_reported):
    load = Load(0, 20, ()).send("GET /", 5, takes=lambda _: others_s)
    for _ in range(7):
        load.recorder.cancelled("POST /new", load.ns(10), load.ns(10), load.ns(20))
    load.facts["thresholds"] = {"p50": limit} if limit else {}
    case = load.case()
    assert kinds(case) == [finding_kinds.FAILED_NAME] * is_reported
    if is_reported:
        (ruling,) = (ruling for ruling in observed(case) if ruling.kind == finding_kinds.FAILED_NAME)
        assert ("--tolerate" in ruling.next_step) == (others_s < 1)


@pytest.mark.parametrize("kind", [finding_kinds.FAILED_NAME, finding_kinds.FAILED_CLASS])
@pytest.mark.parametrize(
    ("status", "more", "is_reported"),
    [(404, [], True), (429, [], False), (503, [], False), (404, ["failures{GET /typo}"], False)],
)
def test_overload_does_not_explain_a_request_that_is_always_rejected(kind, status, more, is_reported):
    load = Session(faults=()).at(CALL, range(25)).at("GET /typo", range(25), FAILED, count=1)
    case = load.note_status(status, range(25), name="GET /typo").case()
    case.facts["tolerate"] = ["overload", *more]
    if kind == finding_kinds.FAILED_CLASS:
        working = {"started": 10, "requests": {CALL: [250, 0, 0, 0]}}
        with_classes(case, Working=working, Lost={"started": 1, "requests": {"GET /typo": [0, 25, 0, 0]}})
    assert kinds(case) == [kind] * is_reported


@pytest.mark.parametrize(
    ("is_redirected", "faults", "is_noted"),
    [
        (lambda user: user.now_s > 15, (), True),
        (lambda user: user.now_s > 15 and user.number < 2, (), True),
        (lambda user: user.now_s > 5, ((10, 12),), True),
        (lambda user: user.now_s > 12, ((10, 12),), False),
        (lambda user: 15 < user.now_s < 20, (), False),
        (lambda user: user.crowd.rng.random() < 0.4, (), False),
    ],
)
def test_a_page_that_is_no_longer_reached_is_noted(is_redirected, faults, is_noted):
    def script(user):
        user.crowd.account.started += 1
        while True:
            yield from user.request("GET /news", leads_to="/login" * is_redirected(user))
            yield from user.think(2)

    assert (finding_kinds.LOST_PAGE in kinds(Crowd(script, faults=faults).case())) == is_noted


@pytest.mark.parametrize(
    ("page", "kind"), [("/login", finding_kinds.SENT_TO_LOGIN), ("/busy", finding_kinds.LOST_PAGE)]
)
def test_sessions_that_ended_for_good_are_no_pass(page, kind):
    def script(user):
        user.crowd.account.started += 1
        user.crowd.account.start_requests.add("POST /login")
        while True:
            yield from user.request("GET /news", leads_to=page * (user.now_s > 15))
            yield from user.think(2)

    assert kinds(Crowd(script, faults=()).case()) == [kind]
