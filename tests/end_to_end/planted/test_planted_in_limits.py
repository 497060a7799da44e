"""An error in the code that judges limits, or that asks Prometheus, is never swallowed.

Each case is a healthy limit, which is tried against all its doubts. Each function that it calls then raises in turn.
"""

import sys
from contextlib import contextmanager, suppress
from functools import cache
from pathlib import Path
from types import CodeType

import pytest

from swarmproof.core.exit_codes import EXIT_HARNESS
from swarmproof.judge.case import Case
from swarmproof.judge.checks.performance import doubts, thresholds
from swarmproof.judge.checks.performance.default_limit.evaluation import evaluate_default
from swarmproof.judge.checks.performance.doubts import hung_requests
from swarmproof.judge.checks.performance.query_limits import evaluate_query
from swarmproof.judge.checks.performance.query_periods import Period
from swarmproof.judge.history import History
from swarmproof.judge.limit_language.limits import read_limit, split_limit, split_limits
from swarmproof.judge.questions import VALID
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.report.comparison.gate import KEPT, judge_changes, read_change
from tests.end_to_end.planted.sweep import HERE, serving
from tests.judge.limits import resends, waits
from tests.judge.limits.load import judged
from tests.judge.outages.results.cases import recorded
from tests.report.comparison.timed_runs import with_times
from tests.supervisor.prometheus.fake_api import LENGTH_S, Fake
from tests.support.processes import ROOT, wait_until
from tests.support.real_runs import CAP_S, RealRun

#: The functions of these files and folders get errors.
SOURCES = tuple(
    str(ROOT / "swarmproof" / path)
    for path in (
        *("judge/checks/performance", "report/comparison", "supervisor/prometheus", "records/promql.py"),
        *(f"judge/checks/delivery/{name}.py" for name in ("lateness_discount", "undelivered", "untimed")),
    )
)
TOOL = 4  # one that Python reserves for no debugger or profiler
STARTS = sys.monitoring.events.PY_START


class PlantedError(AttributeError, ValueError, TypeError, LookupError):
    """Of each kind that a bug raises, and that a reader of bad input might catch."""


@contextmanager
def calling(on_start):
    """Call this with the code of each function in SOURCES when it starts."""
    sys.monitoring.use_tool_id(TOOL, "planted errors")
    try:
        sys.monitoring.register_callback(
            TOOL, STARTS, lambda code, _: on_start(code) if is_watched(code) else sys.monitoring.DISABLE
        )
        sys.monitoring.set_events(TOOL, STARTS)
        yield
    finally:
        sys.monitoring.free_tool_id(TOOL)


def is_watched(code: CodeType):
    """The thread that fetches an answer begins with its guard, so nothing can fail before that."""
    return code.co_filename.startswith(SOURCES) and not code.co_name.startswith("<") and code.co_name != "fetch"


def functions_of(passes):
    assert passes()  # this also fills the caches, and imports the lazy modules
    called = set()
    with calling(called.add):
        assert passes()
    return called


def is_swallowed(planted, passes):
    raised = []

    def plant(code):
        if code is planted:
            raised.append(code)
            raise PlantedError

    with calling(plant), suppress(PlantedError):
        return passes() and bool(raised)
    return False


def meets(limit, store):
    return lambda: judged(store(), limit)[0]


@cache
def with_a_waiting_user():
    return waits.with_waits("GET /cart", [3])


def meets_resend_limit():
    store = resends.load({(resends.TOGGLE, 3): 1})
    return resends.judged(store, resends.SPARED)[0]


def meets_recovery_limit():
    (row,) = thresholds.assess(recorded(thresholds=split_limits("recovery < 5s"))).evidence["results"]
    return row["holds"]


def meets_default_limit():
    case = Case(History([]), latency=with_a_waiting_user(), facts={"has_default_limit": True})
    return thresholds.assess(case).verdict == VALID


def meets_query_limit():
    answer, period = Fake(a=range(-25, 60, 5)).ask(), Period([(0, LENGTH_S)], 0, 0, LENGTH_S)
    return evaluate_query(read_limit(*split_limit("max{q} < 100")), "q", answer, period, LatencyStore()).holds


def keeps_comparison():
    changes = [read_change("p50 > +10%"), read_change("p50{*} > +10%")]
    return {one.outcome for one in judge_changes(changes, steady(), steady())} == {KEPT}


@cache
def steady():
    return with_times([50] * 5)


#: Each returns whether it has passed, and names some of the modules that it must reach.
HEALTHY = {
    "times": (meets("p90{*} < 30s", with_a_waiting_user), {"decision", "flattered_times", "folded_names"}),
    "failures": (meets("fail_ratio < 1%", with_a_waiting_user), {"hung_requests", "readings"}),
    "default": (meets_default_limit, {"evaluation", "uncovered", "hung_requests"}),
    "resends": (meets_resend_limit, {"resends", "resend_limit"}),
    "recovery": (meets_recovery_limit, {"recovery_bounds", "recovery_limit"}),
    "query": (meets_query_limit, {"api", "asking", "period", "scrape_queries", "scrapes", "promql", "query_limits"}),
    "comparison": (keeps_comparison, {"doubts", "excess", "waiting_runs"}),
}


@pytest.mark.extended
@pytest.mark.parametrize("name", HEALTHY)
def test_no_limit_is_met_after_an_error(name):
    passes, modules = HEALTHY[name]
    called = functions_of(passes)
    assert modules <= {Path(code.co_filename).stem for code in called}
    assert [code.co_qualname for code in called if is_swallowed(code, passes)] == []


SCRIPT = """
import locust, swarmproof

class Reader(locust.FastHttpUser):
    load = swarmproof.Load(users=1, iterations=3)

    @locust.task
    def read(self):
        self.client.get("/stock")
"""


@pytest.mark.extended
@pytest.mark.parametrize("command", ["run", "locust"])
@pytest.mark.parametrize(
    ("limit", "function"),
    [
        ("fail_ratio < 1%", None),
        ("fail_ratio < 1%", doubts.decide),
        ("fail_ratio < 1%", hung_requests.why_hung_requests_may_miss),
        ("max < 60s", None),  # this leaves the failures to the default limit
        ("max < 60s", evaluate_default),
    ],
)
def test_such_an_error_fails_a_healthy_run(tmp_path, command, limit, function):
    name = f"{function.__module__}:{function.__name__}:{function.__code__.co_firstlineno}" if function else "none"
    env = {"PLANTED": name, "PLANTED_CALLS": str(tmp_path / "calls"), "PYTHONPATH": f"{ROOT}:{HERE / 'hook'}"}
    (tmp_path / "script.py").write_text(SCRIPT)
    with serving(tmp_path) as address, RealRun(tmp_path, env=env) as run:
        options = f"-Hhttp://{address}", "--tolerate=lag", f"--threshold={limit}"
        run.start("script.py", *options, command=command, rate=None)
        wait_until(lambda: not run.main.running, "the end", CAP_S)
        assert run.main.popen.returncode == (EXIT_HARNESS if function else 0)
