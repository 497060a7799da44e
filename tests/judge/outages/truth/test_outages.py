"""Outages without a declared fault: sound runs stay clean, and a server that was made to misbehave is noticed."""

import os
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest

from swarmproof import run_plan
from swarmproof.judge.checks.performance import thresholds
from tests.judge.outages.simulator.sketch import STOP, Sketch
from tests.judge.outages.simulator.world import CLEAN, checked, result_of
from tests.judge.outages.truth.cases import BROKEN, SOUND, results

SEEDS = 4


@pytest.mark.further(keep=2)
@pytest.mark.parametrize("name", SOUND)
def test_a_sound_run_is_clean(name):
    assert results(SOUND[name], SEEDS) == {CLEAN: SEEDS}


@pytest.mark.extended
@pytest.mark.parametrize("name", BROKEN)
def test_a_server_that_misbehaves_is_noticed(name):
    build, expected = BROKEN[name]
    assert results(build, SEEDS) == {expected: SEEDS}


@pytest.mark.parametrize("from_s", [1, 2, 3])
def test_a_silence_in_the_first_seconds_is_noticed(from_s):
    assert CLEAN not in results(lambda world: world.breaks("vanishes", from_s, from_s + 6).users("sdk ask", 10), SEEDS)


@pytest.mark.further(keep=1)
@pytest.mark.parametrize("how", ["fails", "hangs", "renames"])
@pytest.mark.parametrize("is_planned", [False, True])
def test_recovery_is_the_length_of_the_outage(how, is_planned):
    for seed in range(SEEDS):
        world = Sketch(seed).breaks(how, 6, 12.8).users("sdk ask", 10, lambda: 0.1)
        case = (world.kill(6, 12.8) if is_planned else world).case()
        measured, holds, _ = thresholds.evaluate(case, "recovery", "< 2s")
        assert not holds
        assert 6.7 <= measured <= 7
        assert bool(checked(case).evidence.get("unplanned_outages")) != is_planned


@pytest.mark.parametrize(
    ("how", "until_s", "result"), [("", 0, (0, True)), ("fails", 99, (None, False)), ("vanishes", 16, (None, False))]
)
def test_recovery_holds_without_an_outage_but_not_after_an_unexplained_silence(how, until_s, result):
    case = Sketch(0).breaks(how, 10, until_s).users("sdk ask", 10).case()
    assert thresholds.evaluate(case, "recovery", "< 2s")[:2] == result


def recovery_verdict(world, *tolerate):
    world.facts |= {"thresholds": {"recovery": "< 2s"}, "tolerate": list(tolerate)}
    return thresholds.assess(world.case()).verdict


@pytest.mark.further(keep=2)
@pytest.mark.parametrize("name", [name for name in SOUND if name != "a page that fails a share"])
def test_a_sound_run_keeps_a_limit_on_recovery(name):
    assert recovery_verdict(SOUND[name](Sketch(0))) == "valid"


def _twice(world):
    world.breaks("hangs", 1, 5).users(lambda at_s, _: "GET /" if at_s < 6 else STOP, 2, lambda: 0.5)
    return world.breaks("hangs", 8, 12).users("GET /", 2, lambda: 0.5, first_s=6)


UNMEASURED = {
    "a hang among few requests": lambda w: w.breaks("hangs", 1, 6).users("GET /", 1, lambda: 2),
    "two hangs": _twice,
    "names that are used once": lambda w: w.breaks("fails", 10, 16).users(
        lambda _, n: "GET /" + "x" * n, 1, lambda: 0.4
    ),
    "a hang of the login": lambda w: w.breaks("hangs", 0, 6).users(lambda _, n: "GET /" if n else "POST /login", 10),
    "a name that starts late": lambda w: w.breaks("fails", 0, 6, "POST").users("GET /").users("POST /", 10),
    "a name that never works": lambda w: w.breaks("fails", 0, hits="POST").users("GET /").users("POST /"),
    "a name that is never answered": lambda w: w.breaks("hangs", 0, hits="POST").users("GET /").users("POST /"),
    "a user that stops on an error": lambda w: (
        w.breaks("fails", 10, hits="POST")
        .users("GET /")
        .users(lambda t, _: "POST /" if t < 10.5 else STOP, 1, lambda: 0.4)
    ),
}


@pytest.mark.further(keep=2)
@pytest.mark.parametrize("name", UNMEASURED)
def test_recovery_does_not_pass_over_a_sign_of_an_outage(name):
    assert "valid" not in {recovery_verdict(UNMEASURED[name](Sketch(seed))) for seed in range(SEEDS)}


@pytest.mark.parametrize(("tolerance", "verdict"), [("failures{POST /}", "valid"), ("outages", "unknown")])
def test_only_a_tolerance_for_its_name_settles_a_sign_of_an_outage(tolerance, verdict):
    assert recovery_verdict(UNMEASURED["a name that never works"](Sketch(0)), tolerance) == verdict


@pytest.mark.further(keep=3)
@pytest.mark.parametrize(
    ("tolerance", "verdict"),
    [
        ("overload", "valid"),
        ("unrecovered{POST /}", "valid"),
        ("unrecovered{GET /}", "invalid"),
        ("outages", "invalid"),
        ("failures", "invalid"),
    ],
)
@pytest.mark.parametrize("is_after_a_fault", [False, True])
def test_a_collapse_is_no_violation_if_it_was_declared(tolerance, verdict, is_after_a_fault):
    world = Sketch(0).breaks("fails", 14, hits="POST").users("GET /").users("POST /")
    world.facts["tolerate"] = [tolerance]
    check = checked((world.kill(3, 5) if is_after_a_fault else world).case())
    assert check.verdict == verdict
    assert [one.subject for one in check.rulings if one.is_listed] == ["POST /"]


def test_overload_does_not_excuse_what_never_came_back_from_a_fault():
    world = Sketch(0).kill(5, 8).breaks("fails", 5).users("GET /")
    world.facts["tolerate"] = ["overload"]
    assert [(one.kind, one.effect) for one in checked(world.case()).rulings] == [("no recovery", "invalid")]


def test_an_outage_within_a_faults_deadline_is_an_explained_observation():
    check = checked(Sketch(0).kill(5, 8).breaks("fails", 5, 17.9).users("GET /", 10, lambda: 0.1).case())
    assert (result_of(check), [(one.kind, one.effect) for one in check.rulings]) == (CLEAN, [("outage", "explained")])


def test_a_client_that_does_not_reconnect_is_told_apart_from_the_store():
    world = Sketch(0).kill(5, 8).breaks("renames", 5).users("postgres SELECT")
    world.faults[0].figures["probe_ack_s"] = 3.4
    check = checked(world.case())
    assert check.verdict == "invalid"
    assert "postgres SELECT" in check.reason
    assert "3.4 s" in check.reason


SDK = """
import os
import requests
from locust import User, constant, events, task

class Caller(User):
    wait_time = constant(0.1)
    left = int(os.environ["REQUESTS"])

    @task
    def ask(self):
        self.left -= 1
        try:
            if self.left >= 0 and requests.get(self.host, timeout=5).ok:
                events.request.fire(request_type="SDK", name="ask", response_time=1, response_length=0)
        except requests.ConnectionError:
            pass
"""


@pytest.mark.extended
@pytest.mark.slow
@pytest.mark.parametrize(
    ("dies", "workers"),
    [(True, 0), *(pytest.param(*one, marks=pytest.mark.extended) for one in [(True, 2), (False, 0)])],
)
def test_a_dead_server_is_told_apart_from_a_script_that_is_done(tmp_path, dies, workers):
    served = []

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self):
            self.send_response(204)
            self.end_headers()
            served.append(time.monotonic())
            if dies and served[-1] - served[0] > 3:
                threading.Thread(target=lambda: (server.shutdown(), server.server_close()), daemon=True).start()

        def log_message(self, *_):
            pass

    server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
    threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
    (tmp_path / "sdk.py").write_text(SDK)
    load = {
        "locustfile": os.fspath(tmp_path / "sdk.py"),
        "host": f"http://127.0.0.1:{server.server_port}",
        "users": 4,
        "workers": workers,
        "run_time": "10s",
        "env": {"REQUESTS": "1000" if dies else "30"},
    }
    try:
        result = run_plan({"load": load, "evidence": {"recovery_within_s": 4}}, out=tmp_path / "runs")
    finally:
        server.shutdown()
        server.server_close()
    kinds = [one["kind"] for one in result.observations if one["check"] == "liveness"]
    assert (result.checks["liveness"].verdict, kinds) == (
        ("unknown", ["open outage"]) if dies else ("valid", ["silence"])
    ), result.output
    assert not result.unplanned_outages


def test_a_rare_name_that_fails_only_in_a_much_later_fault_had_no_outage_before():
    def name(at_s, _):
        return "GET /rare" if at_s < 5 or 17 < at_s < 19 else "GET /"

    for seed in range(SEEDS):
        world = Sketch(seed).breaks("fails", 16.5, 20).users(name, 1, lambda: 0.9).kill(16.5, 20)
        assert checked(world.case()).verdict == "valid"
