"""Load that was not delivered cannot help a limit. The requests and tasks are given one by one."""

import pytest

from swarmproof.judge import kinds
from swarmproof.judge.checks.delivery.schedules import observations_of_schedules
from swarmproof.judge.checks.delivery.undelivered import empty_arrivals
from swarmproof.judge.checks.performance import thresholds
from swarmproof.judge.limit_language.statistics import statistic_named
from swarmproof.records.breakdown.table import breakdown_of
from swarmproof.records.loads.resolution import DeclaredClass, LoadOptions, resolve
from swarmproof.records.measurements.latency import OK
from swarmproof.records.measurements.load_account import EndCause, UserEnd
from swarmproof.records.run.load_info import LoadInfo
from swarmproof.report.comparison.figures import whole_figure
from tests.judge.limits.selectors.given_requests import ZERO, delta_of, steady, task
from tests.judge.limits.selectors.undelivered import FIRST_S, PERIOD, QUICK, cut, row_of, run_of
from tests.judge.synthetic import S


@pytest.mark.parametrize(
    ("afterwards", "expected"),
    [
        pytest.param([], 10, id="none"),
        pytest.param(steady("A", "GET /", seconds=range(10, 20)), 10, id="long tasks"),
        pytest.param([("A", "GET /", 25_000, 16_000, OK)], 10, id="straggler"),
        pytest.param(steady("A", "GET /", seconds=range(10, 20), per_s=30), 20, id="backlog"),
    ],
)
def test_a_rate_and_its_period_end_together(afterwards, expected):
    requests = [*steady("A", "GET /"), *afterwards]
    for name in ("", "{GET /}", "{class:A}"):
        case = run_of(f"rate{name} > 1", delta_of(requests))
        assert row_of(case)["measured"] == pytest.approx(expected, rel=0.02)
    assert case.latency.summary().count == len(requests)
    assert case.latency.summary().rate == whole_figure(statistic_named("rate"), case.latency, None)
    assert case.latency.summary().rate == pytest.approx(expected, rel=0.02)


def test_so_does_that_of_tasks_which_end_after_their_requests():
    tasks = [task("A", "A.visit", second, [10, 0, 0, 0]) for second in range(20)]
    case = run_of("rate{task:A} > 1", delta_of(steady("A", "GET /"), tasks=tasks))
    assert row_of(case)["measured"] == pytest.approx(10)


TASKS = {
    "hung": ([QUICK, cut("A.export", 8, 8)], None),
    "merely cut": ([QUICK, cut("A.export", 8, 0.9)], True),
    "always long": ([task("A", "A.export", 6, [8, 0, 0, 0], 6000), cut("A.export", 8, 4)], True),
    "sometimes long": ([QUICK, task("A", "A.export", 8, [1, 0, 0, 0], 8500), cut("A.export", 8, 8)], True),
    "beside an endless task": ([QUICK, cut("A.listen", 8, 9)], True),
    "none ended": ([cut("A.export", 8, 9)], None),
}


@pytest.mark.parametrize("limit", ["fail_ratio{task:A} < 1%", "p95{task:A} < 30s", "count{task:A} > 5"])
@pytest.mark.parametrize("name", TASKS)
def test_only_tasks_that_hang_leave_their_limit_undecided(name, limit):
    tasks, expected = TASKS[name]
    delta = delta_of(steady("A", "GET /"), tasks=tasks)
    assert row_of(run_of(limit, delta))["holds"] is expected
    assert row_of(run_of(limit, delta, tolerate=["unfinished{A}"]))["holds"]
    assert row_of(run_of("fail_ratio < 1%", delta))["holds"]


@pytest.mark.parametrize(("users", "expected"), [(8, None), (100, True)])
def test_a_single_hang_is_weighed_by_the_users_time(users, expected):
    delta = delta_of(steady("A", "GET /"), tasks=[QUICK, cut("A.export", 1, 5)])
    assert row_of(run_of("fail_ratio{task:A} < 1%", delta, users={"A": [users] * 10}))["holds"] is expected


def with_empty_tasks(limit, empty, load=None, **options):
    classes = [DeclaredClass(name="A", load=load or {"rate": 10}), DeclaredClass(name="B", load={"users": 1})]
    tasks = [task("A", "A.read", 5, [100 - empty, 0, empty, 0]), task("B", "B.write", 5, [100, 0, 0, 0])]
    delta = delta_of([*steady("A", "GET /"), *steady("B", "POST /")], tasks=tasks)
    return run_of(limit, delta, PERIOD | LoadInfo(profile=resolve(classes, LoadOptions())), **options)


@pytest.mark.parametrize(
    ("name", "is_concerned"),
    [
        *((name, True) for name in ("", "{*}", "{GET /}", "{class:A}", "{task:A.read}")),
        *((name, False) for name in ("{POST /}", "{class:B}", "{task:B}")),
    ],
)
def test_empty_arrivals_leave_the_limits_on_their_class_undecided(name, is_concerned):
    limit = f"p95{name} < 1s"
    case = with_empty_tasks(limit, 11)
    assert row_of(case)["holds"] is (None if is_concerned else True)
    assert bool(thresholds.assess(case).observations) == is_concerned
    assert row_of(with_empty_tasks(limit, 10))["holds"]
    assert row_of(with_empty_tasks(limit, 50, {"users": 5}))["holds"]
    assert row_of(with_empty_tasks(limit, 50, tolerate=["empty-tasks{A}"]))["holds"]
    assert row_of(with_empty_tasks(f"p95{name} < 1ms", 50))["holds"] is False


@pytest.mark.parametrize(("passed_on", "expected"), [(300, True), (293, True), (290, None), (0, None)])
def test_a_task_that_passes_its_arrival_on_is_no_missing_load(passed_on, expected):
    tasks = [task("A", "Tour.read", 5, [70, 0, 0, 0]), [*task("A", "Tour.leave", 5, [0, 0, 300, 0]), passed_on]]
    profile = resolve([DeclaredClass(name="A", load={"rate": 10})], LoadOptions())
    case = run_of("p95 < 1s", delta_of(steady("A", "GET /"), tasks=tasks), PERIOD | LoadInfo(profile=profile))
    assert row_of(case)["holds"] is expected
    found = [(row.empty, row.arrivals, row.tasks) for row in empty_arrivals(case.latency, case.info)]
    assert found == ([] if expected else [(300 - passed_on, 370 - passed_on, ["Tour.leave"])])


@pytest.mark.parametrize(
    ("seconds", "cause", "expected"),
    [(range(4, 8), None, 10), (range(4), EndCause.FINISHED, 10), (range(4), EndCause.FAILED_REQUEST, 4)],
    ids=["shape", "finished", "gave up"],
)
def test_the_rate_of_a_class_is_that_of_its_time(seconds, cause, expected):
    present = [int(second in seconds) for second in range(10)]
    delta = delta_of([*steady("A", "GET /"), *steady("B", "POST /", seconds=seconds)])
    case = run_of("rate{class:B} > 1", delta, users={"A": [1] * 10, "B": present})
    if cause:
        account = case.latency.evidence.load.classes["B"]
        account.ends[UserEnd(FIRST_S + 4, cause)] += 1
        account.asked.update(range(FIRST_S + 4, FIRST_S + 10))
    rates = {name: row.summary.rate for name, row in breakdown_of(case.latency, case.info.load).classes.items()}
    assert rates == pytest.approx({"A": 10, "B": expected}, rel=0.02)
    assert row_of(case)["measured"] == rates["B"]


@pytest.mark.parametrize(("load", "options", "expected"), [({"rate": 10}, {}, True), (None, {"rate": "10"}, None)])
def test_an_empty_step_is_an_arrival_only_under_the_common_rate(load, options, expected):
    profile = resolve([DeclaredClass(name="A", load=load)], LoadOptions(**options))
    tasks = [
        task("A", "Tour", 5, [50, 0, 0, 0], scope="sequence"),
        task("A", "Tour.read", 5, [50, 0, 0, 0], scope="step"),
        task("A", "Tour.rest", 5, [0, 0, 50, 0], scope="step"),
    ]
    case = run_of("p95 < 1s", delta_of(steady("A", "GET /"), tasks=tasks), PERIOD | LoadInfo(profile=profile))
    assert row_of(case)["holds"] is expected


@pytest.mark.parametrize(("first_s", "expected"), [(5, []), (8, [(kinds.ABSENT_CLASS, "B")])])
def test_a_class_that_a_shape_got_only_later_is_noted(first_s, expected):
    named = [(ZERO, ["A"]), (ZERO + 4 * S, ["B"]), (ZERO + 8 * S, ["A", "B"])]
    users = {"A": [4] * 10, "B": [int(second >= first_s) for second in range(10)]}
    case = run_of("p95 < 1s", delta_of(steady("A", "GET /")), PERIOD | LoadInfo(shape_classes=named), users=users)
    assert [(one.kind, one.subject) for one in observations_of_schedules(case)] == expected


@pytest.mark.parametrize(
    ("release", "completed", "interrupts", "expected"),
    [
        pytest.param("0.6.0", 0, 0, True, id="0.6.0 counted no interrupts"),
        pytest.param("0.6.0", 10, 0, None, id="0.6.0, and the task sometimes sends"),
        pytest.param("0.7.0", 0, 30, True, id="0.7.0 passed no arrival on"),
        pytest.param("0.7.0", 0, 0, None, id="0.7.0, and the task just returns"),
        pytest.param("0.7.0", 10, 30, None, id="0.7.0, and the task sometimes sends"),
    ],
)
def test_an_older_run_is_not_faulted_for_a_task_that_only_interrupts(release, completed, interrupts, expected):
    ends = [completed, 0, 30, 0]
    tasks = [task("A", "Forum.read", 5, [70, 0, 0, 0]), task("A", "Forum.stop", 5, ends)]
    profile = resolve([DeclaredClass(name="A", load={"rate": 10})], LoadOptions())
    load = PERIOD | LoadInfo(profile=profile, versions={"swarmproof": release})
    case = run_of("p95 < 1s", delta_of(steady("A", "GET /"), tasks=tasks), load)
    account = {"task_ends": {"Forum.stop": ends}, "empty_interrupts": {"Forum.stop": interrupts}}
    case.latency.evidence.load.add({"A": account})
    assert row_of(case)["holds"] is expected
