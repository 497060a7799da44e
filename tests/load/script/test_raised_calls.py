"""Calls that raise without being reported: their causes, their limits, and real runs beside the script's own log."""

import errno
import json
import sqlite3
import sys
from urllib.error import URLError
from xmlrpc.client import Fault

import pytest
import requests
from urllib3.exceptions import ProtocolError

from swarmproof import run_plan
from swarmproof.judge.checks import user_code
from swarmproof.judge.checks.performance import thresholds
from swarmproof.load.script.raised_calls import mark_failure_reported, unreported_failure
from swarmproof.records.measurements.evidence import CallFailure, Place
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.run_directory import RunDirectory
from tests.judge.outages.cases.sessions import CALL, Session

CONNECTION, TIMEOUT, POSSIBLY_COUNTED, POSSIBLE = CallFailure


def throw(error):
    raise error


def refused():
    return OSError(errno.ECONNREFUSED, "refused")


def after_refusal(handle):
    try:
        raise refused()
    except OSError as error:
        handle(error)


@pytest.mark.parametrize(
    ("call", "expected"),
    [
        (lambda: throw(URLError(refused())), CONNECTION),
        (lambda: throw(URLError(TimeoutError())), TIMEOUT),
        (lambda: throw(OSError(errno.EHOSTUNREACH, "")), CONNECTION),
        (lambda: throw(ProtocolError("closed")), CONNECTION),
        (lambda: throw(sqlite3.OperationalError()), CONNECTION),
        (lambda: after_refusal(lambda _: throw(RuntimeError())), CONNECTION),
        (lambda: after_refusal(lambda error: (mark_failure_reported(error), throw(refused()))), CONNECTION),
        (lambda: after_refusal(lambda error: (mark_failure_reported(str(error)), throw(error))), None),
        (lambda: after_refusal(lambda error: (mark_failure_reported(error), throw(RuntimeError()))), None),
        (lambda: after_refusal(lambda error: error.misspelt), POSSIBLE),
        (lambda: after_refusal(lambda _: throw(AssertionError())), POSSIBLE),
        (lambda: throw(sqlite3.ProgrammingError()), POSSIBLE),
        (lambda: throw(Fault(1, "no")), POSSIBLE),
        (lambda: throw(requests.HTTPError(response=requests.Response())), POSSIBLE),
        (lambda: throw(type("ConnectionError", (Exception,), {"__module__": "locustfile"})()), POSSIBLE),
        (lambda: throw(FileNotFoundError(errno.ENOENT, "")), None),
        (lambda: throw(URLError(OSError(errno.EMFILE, ""))), None),
        (lambda: json.loads(""), None),
    ],
)
def test_the_causes_decide(call, expected):
    with pytest.raises(Exception) as caught:  # noqa: PT011 - each case has another type
        call()
    assert unreported_failure(caught.value, follows_failure=False) is expected


def raising(seconds, failure=CONNECTION, successes=range(25), **named):
    load = Session(**named).at(CALL, successes)
    load.evidence.custom.add(CALL)
    for fault in load.faults:
        fault.effect_ns = fault.requested_ns
    for at_s in [*load.seconds(seconds)] * 10:
        load.evidence.add_raised(Place(False, "ApiError", "load.py:9", "task"), "", None, call=(failure, at_s))
    return load


@pytest.mark.parametrize(
    ("failure", "left", "right", "holds"),
    [
        (CONNECTION, "fail_ratio", "< 5%", False),
        (CONNECTION, "fail_ratio", "< 6%", True),
        (CONNECTION, "fail_ratio before faults", "< 1%", True),
        (CONNECTION, "fail_ratio{call}", "< 10%", None),
        (CONNECTION, "fail_ratio{call}", "< 11%", True),
        (CONNECTION, "fail_ratio{call} over 3s", "< 11%", None),
        (CONNECTION, "fail_ratio{GET /}", "< 1%", True),
        (CONNECTION, "max", "< 1s", True),
        (CONNECTION, "recovery", "< 1s", None),
        (CONNECTION, "recovery", "< 5s", True),
        (POSSIBLE, "fail_ratio", "< 5%", None),
        (POSSIBLY_COUNTED, "fail_ratio", "< 5%", None),
        (TIMEOUT, "p99", "< 1s", None),
        (TIMEOUT, "p50", "< 1s", True),
    ],
)
def test_no_limit_is_met_by_leaving_them_out(failure, left, right, holds):
    case = raising(range(5, 8), failure).at("GET /", range(25)).case(**{left: right})
    assert thresholds.assess(case).evidence["results"][0]["holds"] is holds


def test_a_fault_explains_only_broken_calls_that_stop():
    assert user_code.assess(raising(range(5, 8)).case()).verdict == "valid"
    for load in (
        raising(range(5, 8), POSSIBLE),
        raising(range(2, 8)),
        raising(range(5, 8), faults=()),
        raising(range(5, 8), successes=range(5)),
        raising(range(18, 25), faults=((18, 20),)),
    ):
        assert user_code.assess(load.case()).verdict == "unknown"


SCRIPT = """
import pathlib, urllib.request
from locust import User, constant, task

class Caller(User):
    wait_time = constant(0.1)

    def report(self, error):
        fire = self.environment.events.request.fire
        fire(request_type="api", name="a", response_time=2, response_length=0, exception=error)

    def log(self, mark):
        with pathlib.Path(__file__).with_name("truth").open("a") as file:
            file.write(mark)

    @task
    def call(self):
        try:
            urllib.request.build_opener(urllib.request.ProxyHandler({})).open(self.host).read()
        except Exception as error:
            self.log("F")
            if REPORTS:
                self.report(str(error))
            raise RuntimeError("no reply") from error
        self.log(".")
        self.report(None)
"""
PLAN = f"""
[[target]]
kind = "command"
name = "app"
command = "{sys.executable} -m http.server -b 127.0.0.1 {{port}}"
host = "http://127.0.0.1:{{port}}"
[load]
locustfile = "caller.py"
users = 4
[evidence]
recovery_within_s = 2
[thresholds]
fail_ratio = "< 1%"
"""


@pytest.mark.extended
@pytest.mark.parametrize(("reports", "workers"), [(True, 0), (False, 2)], ids=["reported", "workers"])
def test_each_call_that_a_kill_broke_counts_once(tmp_path, reports, workers):
    (tmp_path / "caller.py").write_text(f"REPORTS = {reports}{SCRIPT}")
    (tmp_path / "plan.toml").write_text(PLAN)
    faults = ["kill app @4s restart 1s"]
    result = run_plan(tmp_path / "plan.toml", faults=faults, workers=workers, out=tmp_path / "runs", timeout=200)
    assert result.checks["user code"].verdict == "valid", result.output
    truth, checks = (
        (tmp_path / "truth").read_text(),
        RunDirectory.open(result.directory).read_json("verdict.json")["checks"],
    )
    (limit,) = next(check for check in checks if check["name"] == "thresholds")["evidence"]["results"]
    assert (limit["holds"], limit["measured"]) == (False, pytest.approx(truth.count("F") / len(truth)))


WAITING = """
import gevent.event
from locust import User, constant, task

class Caller(User):
    wait_time, calls = constant(0.1), 0

    @task
    def call(self):
        self.calls += 1
        if self.calls == 5:
            gevent.event.Event().wait(3.5)
            raise ConnectionError("no server was found in time")
        self.environment.events.request.fire(request_type="api", name="a", response_time=2, response_length=0)
"""


@pytest.mark.extended
def test_a_long_wait_before_the_error_leaves_a_time_limit_unknown(tmp_path):
    (tmp_path / "caller.py").write_text(WAITING)
    (tmp_path / "plan.toml").write_text(PLAN.replace('fail_ratio = "< 1%"', 'max = "< 1s"'))
    result = run_plan(tmp_path / "plan.toml", run_time="7s", out=tmp_path / "runs", timeout=200)
    assert result.checks["thresholds"].verdict == "unknown", result.output
    evidence = LatencyStore.load(RunDirectory.open(result.directory)).evidence
    assert evidence.raised_calls(TIMEOUT).total() == 4
