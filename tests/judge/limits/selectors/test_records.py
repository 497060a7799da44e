"""Selectors on requests that are given one by one, so that the right answer is known exactly."""

import msgpack
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from swarmproof.judge.checks.performance import thresholds
from swarmproof.judge.checks.performance.selectable import Selectable
from swarmproof.judge.limit_language.limits import parse
from swarmproof.records.measurements.latency import FAILED, OK, LatencyStore
from swarmproof.records.measurements.latency_recorder import Extent
from swarmproof.records.merging.digest import DigestBuilder
from swarmproof.records.merging.sums import merge_digests
from tests.judge.limits.selectors.given_requests import case_of, delta_of, holds, result, steady, task

REQUESTS = st.lists(
    st.tuples(
        st.sampled_from(["A", "B", "C", ""]),
        st.sampled_from(["GET /", "GET /a", "POST /b"]),
        st.integers(0, 3000),
        st.integers(1, 2000),
        st.sampled_from([OK, OK, FAILED]),
    ),
    max_size=40,
)


@settings(max_examples=40, deadline=None, derandomize=True)
@given(st.lists(REQUESTS, min_size=1, max_size=3))
def test_each_class_has_its_requests_in_the_files_and_in_the_masters_sums(workers):
    workers[0].append(("A", "GET /", 0, 1, OK))  # without any class, the records look like those of 0.5.0
    deltas = [delta_of(requests) for requests in workers]
    from_files, from_sums = LatencyStore(deltas[0]["clock"]), LatencyStore(deltas[0]["clock"])
    for delta in deltas:
        from_files.add(delta)
    digests = [DigestBuilder(delta, Extent()).pack() for delta in deltas]
    for delta in merge_digests(digests, deltas[0]["clock"]):
        from_sums.add(msgpack.unpackb(msgpack.packb(delta), strict_map_key=False))
    every = [request for requests in workers for request in requests]
    assert sum(sum(row[0]) for one in deltas for rows in one["operations"].values() for row in rows.values()) == len(
        every
    )
    for store in (from_files, from_sums):
        assert sum(store.outcomes()) == len(every)
        for sender in "ABC":
            own, view = [request for request in every if request[0] == sender], store.of_class(sender)
            for stretch in ((None, None), (0, 2000)):
                assert view.outcomes(None, *stretch)[:2] == tuple(
                    sum(one[4] == end for one in own) for end in (OK, FAILED)
                )
                assert view.timed(None, *stretch).sum_us == sum(request[3] for request in own) * 1000


def test_records_grow_only_for_a_shared_name():
    separate = delta_of([request for number in range(50) for request in steady(f"C{number}", f"GET /{number}")])
    one_shared = delta_of([*steady("A", "GET /"), *steady("B", "GET /"), *steady("A", "GET /a")])
    assert "shared" not in separate
    assert {sender: list(part["operations"]) for sender, part in one_shared["shared"].items()} == {
        "A": ["GET /"],
        "B": ["GET /"],
    }


def test_a_class_is_judged_apart_from_others_with_the_same_name():
    delta = delta_of([*steady("Calm", "GET /", per_s=100), *steady("Rush", "GET /", 800, fails=[4], per_s=2)])
    for limit in ("p95{} < 300ms", "fail_ratio{} < 1%", "fail_ratio{} over 2s < 10%", "rate{} > 5"):
        assert holds(limit.replace("{}", ""), delta)
        assert holds(limit.replace("{}", "{class:Calm}"), delta)
        assert holds(limit.replace("{}", "{class:Rush}"), delta) is False
    phases = [
        holds(f"fail_ratio{{class:Rush}} {phase} faults <= 0", delta, [(4, 5)])
        for phase in ("before", "during", "after")
    ]
    assert phases == [True, False, True]
    assert holds("count{class:Nobody} < 5", delta) is False


def test_a_hang_leaves_only_its_class_undecided():
    requests = [*steady("Calm", "GET /", per_s=50), *steady("Stuck", "GET /", seconds=[0], per_s=100)]
    delta = delta_of(requests, hanging=[("Stuck", "GET /")])
    assert holds("p95{class:Calm} < 300ms", delta)
    assert holds("p95{class:Stuck} < 300ms", delta) is None
    assert holds("max{class:Stuck} < 5s", delta) is False


@pytest.mark.parametrize(("took_ms", "expected"), [(10, True), (900, None)])
def test_requests_that_no_user_reported_matter_only_if_they_could_decide(took_ms, expected):
    delta = delta_of([*steady("A", "mq send"), *steady("", "mq ack", took_ms)], custom=["mq send", "mq ack"])
    assert holds("p95{class:A} < 300ms", delta) is expected


def test_each_name_is_judged_separately_and_a_miss_names_the_requests():
    slow = [*steady("A", "GET /slow", 800, per_s=1), *steady("A", "GET /slower", 900, per_s=1)]
    delta = delta_of([*steady("A", "GET /", per_s=100), *slow, *steady("A", "POST /login", seconds=[0], per_s=1)])
    assert holds("p95 < 500ms", delta)
    missed = result("p95{*} < 500ms", delta)
    assert (missed["holds"], missed["requests"]) == (False, ["GET /slower", "GET /slow"])
    assert missed["measured"] == pytest.approx(0.9, rel=0.002)
    assert holds("p95{*} < 1s", delta)
    assert holds("p95{*} after faults < 1s", delta, [(4, 5)])
    assert result("count{*} > 5", delta)["requests"] == ["POST /login"]
    assert holds("p95{*} < 1s", delta_of([])) is False


@pytest.mark.parametrize(("slow", "expected"), [(0, True), (1, None), (50, False)])
def test_names_beyond_the_limit_cannot_hide_a_slow_one(slow, expected):
    others = [*steady("A", "GET (other names)"), *steady("A", "GET (other names)", 800, seconds=[3], per_s=slow)]
    assert holds("p95{*} < 500ms", delta_of([*steady("A", "GET /"), *others])) is expected


@pytest.mark.parametrize("name", ["*", "class:A", "task:A.buy"])
def test_a_real_request_keeps_its_name(name):
    requests = [*steady("A", "GET /", 800), *steady("B", f"OPTIONS {name}")]
    assert holds(f"max{{{name}}} < 500ms", delta_of(requests, tasks=[task("A", "A.buy", 1, [5, 0, 0, 0], 800)]))


def test_a_task_is_that_of_the_named_class_and_leaves_out_empty_runs():
    tasks = [task("A", "Base.buy", 1, [90, 10, 900, 0]), task("B", "Base.buy", 5, [100, 0, 0, 0], 700)]
    delta = delta_of([*steady("A", "GET /"), *steady("B", "GET /")], tasks=tasks)
    shares = [result(f"fail_ratio{{task:{name}}} < 1%", delta)["measured"] for name in ("A.buy", "B.buy", "Base.buy")]
    assert shares == [0.1, 0, 0.05]
    assert [holds(f"p50{{task:{name}}} < 500ms", delta) for name in ("A", "B")] == [True, False]
    assert holds("fail_ratio{task:Base.buy} over 1s < 8%", delta) is False
    assert holds("count{task:A.sell} < 1", delta) is False


def test_tasks_that_the_records_cannot_decide_are_unknown():
    def with_tasks(*tasks):
        return delta_of(steady("A", "GET /"), tasks=tasks)

    sampled = with_tasks(task("A", "A.buy", 1, [500, 0, 0, 0], is_sampled=True))
    assert [holds(limit, sampled) for limit in ("max{task:A.buy} < 1s", "count{task:A.buy} > 499")] == [None, True]
    assert holds("p95{task:A.buy} < 1s", with_tasks(task("A", "A.buy", 1, [0, 0, 50, 0]))) is None
    visits = with_tasks(
        task("A", "A.buy", 1, [50, 0, 0, 0], scope="visit"), task("A", "", 1, [0, 5, 0, 0], scope="visit")
    )
    limits = ("fail_ratio{task:A.buy} < 1%", "fail_ratio{task:A.buy} < 20%", "fail_ratio{task:A} < 1%")
    assert [holds(limit, visits) for limit in limits] == [None, True, False]


def test_records_without_classes_answer_only_what_they_can():
    requests = [*steady("A", "GET /"), *steady("B", "GET /", 800), *steady("C", "GET /c", 800)]
    delta = delta_of(requests, is_old=True, tasks=[task("A", "A.buy", 1, [9, 1, 0, 0])[:4]])
    delta["evidence"]["load"]["A"]["tasks"] = {"A.buy": 10}
    expected = {
        "p95{class:A} < 500ms": None,
        "p95{class:C} < 500ms": False,
        "p95{class:C} < 900ms": True,
        "p95{*} < 500ms": False,
        "fail_ratio{task:A.buy} < 5%": False,
        "p95{task:A.buy} < 1s": None,
        "count{task:B} > 0": None,
    }
    assert {limit: holds(limit, delta) for limit in expected} == expected


def test_a_limit_on_a_class_covers_only_failures_that_it_would_see():
    delta = delta_of([*steady("A", "GET /"), *steady("B", "GET /"), *steady("A", "GET /a")])
    assert thresholds.limited_failures(case_of("fail_ratio{class:A} < 1%", delta)) == {"GET /a"}
    both = case_of("fail_ratio{class:A} < 1%; fail_ratio{class:B} < 1%", delta)
    assert (thresholds.limited_failures(both), thresholds.accepted_failures(both)) == ({"GET /", "GET /a"}, set())


@pytest.mark.parametrize(
    ("name", "chosen", "is_refused"),
    [
        ("class:A", (), False),
        ("class: A", (), False),
        ("class:a", (), False),
        ("class:", (), True),
        ("class:A", ("B",), True),
        ("task:A", (), False),
        ("task:A.buy", (), False),
        ("task:Base.buy", (), False),
        ("task:B.buy", (), True),
        ("task:buy", (), True),
        ("task:Trip", (), False),
        ("task:B.Trip.pay", (), False),
        ("task:Trip.pay", ("A",), True),
        ("request:task:x", (), False),
        ("*", (), False),
    ],
)
def test_what_a_script_can_match(name, chosen, is_refused):
    tasks, limits = {"A": ["Base.buy"], "B": ["Trip", "Trip.pay"]}, [parse(f"p95{{{name}}}", "< 1s")]
    assert bool(Selectable(tasks).refusal(limits, chosen)) is is_refused
    assert not Selectable(tasks, ["class", "task"]).refusal(limits, chosen)
