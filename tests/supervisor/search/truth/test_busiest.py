"""The busiest service and the CPU figures, compared with the time that each process measured for itself."""

import pytest

from swarmproof.report.topics.services import service_series
from swarmproof.supervisor.search.capacity.finder import CapacityFinder
from swarmproof.supervisor.search.capacity.results import CapacityResult
from swarmproof.supervisor.search.capacity.step import contents_of
from tests.supervisor.search.truth.runs import VISITOR, log_of, open_search, start_cases, write_plan

pytestmark = pytest.mark.extended

RATE_PER_S, USERS = 5, 10
#: The front service and the one behind it. In the last two cases, neither is busy.
CASES = {
    "front": ("thread 20", "worker thread 3"),
    "back": ("thread 3", "worker thread 20"),
    "child": ("thread 7", "worker child 20"),
    "unreaped child": ("thread 7", "worker unreaped 20"),
    "sleeping": ("thread 0", f"queue plain {RATE_PER_S}"),
    "generator": ("thread 0", "worker thread 0"),
}
#: The warm-up of a step, and on average half a second until the first whole second.
SKIPPED_S = 2


def confirm(folder, case):
    """Make the confirming step. On a busy machine it may fail, which does not matter for its CPU figures."""
    front, back = CASES[case]
    locustfile = VISITOR + "        sum(range(2_000_000))\n" * (case == "generator")
    plan = write_plan(folder, locustfile, {"back": back, "front": f"worker {front} {{back.port}}"}, f"users = {USERS}")
    series, goal = open_search(plan, ["p95 < 5s"], USERS)
    finder = CapacityFinder(series, goal)
    step = finder.bracket.passing = finder.bracket.measure(RATE_PER_S, True)
    return CapacityResult(finder, series).summary(), contents_of(step.trial)


@pytest.fixture(scope="module")
def results(request, tmp_path_factory):
    yield from start_cases(request, tmp_path_factory, confirm)


def true_percent(contents, name, skipped_s=0.0):
    from_s, to_s = contents.start_ns / 1e9 + skipped_s, contents.latency.end_ns / 1e9
    used_s = sum(one["cpu_s"] for one in log_of(contents.run.path, name) if from_s < one["at_s"] <= to_s)
    return 100 * used_s / (to_s - from_s)


def near(percent):
    """Samples do not end where the load does, and a child cannot measure its own exit."""
    return pytest.approx(percent, rel=0.2, abs=0.5)


@pytest.mark.parametrize("case", CASES)
def test_capacity_names_the_service_that_used_most(results, case):
    summary, contents = results[case].result()
    name, percent = summary.data["busiest_service"], summary.data["busiest_cpu_percent"]
    truth = {name: true_percent(contents, name, SKIPPED_S) for name in ("front", "back")}
    if case not in ("sleeping", "generator"):
        assert max(truth, key=truth.get) == ("front" if case == "front" else "back")
    if case == "unreaped child":  # the kernel discards their times
        assert (name, percent) == (None, None)
        assert "back at least" in dict(summary.facts)["cpu"]
    else:
        assert percent == near(truth[name])
        assert percent == near(max(truth.values()))
        assert dict(summary.facts)["cpu"].startswith(name)


@pytest.mark.parametrize("case", CASES)
def test_the_report_has_the_mean_of_each_service(results, case):
    _, contents = results[case].result()
    rows = [one["cells"] for one in service_series(contents.services)]
    assert sorted(row[0] for row in rows) == ["back", "front"]
    for name, mean, *_ in rows:
        assert mean in contents.run.file("report.html").read_text()
        shown, truth = float(mean.removeprefix("at least ").removesuffix("%")), true_percent(contents, name)
        is_bound = mean.startswith("at least")
        assert is_bound == ((case, name) == ("unreaped child", "back"))
        assert shown <= truth if is_bound else shown == near(truth)
