"""A spike sends the load that was meant, and no other, to a host that the plan does not start."""

import signal
import time
from pathlib import Path

import pytest

from swarmproof.records.run.faults import DELIVERED, read_faults, read_faults_and_spikes
from swarmproof.targets.runtime.sockets.loopback import accepts
from swarmproof.targets.runtime.sockets.ports import free_ports
from tests.judge.outages.spikes.script import SCRIPT
from tests.support.processes import wait_until
from tests.support.real_runs import RealRun, count_in

SHAPE = """
class Shape(LoadTestShape):
    def tick(self):
        at_s = self.get_run_time()
        return (20 if 6 < at_s < 9 else 4, 100) if at_s < 23 else None
"""
SPIKE = {"kind": "spike", "factor": 4, "at": "4s", "for": "3s"}
USUAL_PER_S = 20
#: The end of the script, and the options of the run.
LOADS = {
    "users": ("", {}),
    "users-workers": ("", {"workers": 2}),
    "web": ("", {"web": True}),
    "rate": ("", {"rate": 20}),
    "rate-workers": ("", {"rate": 20, "workers": 2}),
    "class-users": ("    load = Load(users=4)", {}),
    "class-rate": ("    load = Load(rate=20)", {"workers": 2}),
    "visitors": ("    load = Load(fresh_session=True)\n    wait_time = lambda self: 0.19", {}),
    "visitors-rate": ("    load = Load(rate=20, fresh_session=True)", {}),
}


@pytest.fixture
def run(tmp_path):
    with RealRun(tmp_path) as run:
        yield run


def serve(run, ending="", limit="inf"):
    (port,) = free_ports(1)
    run.python(str(Path(__file__).with_name("server.py")), str(port), limit)
    wait_until(lambda: accepts("127.0.0.1", port), "the server")
    (run.folder / "users.py").write_text(SCRIPT + ending)
    return f"http://127.0.0.1:{port}"


def start(run, host, faults=(SPIKE,), **options):
    load = {"locustfile": "users.py", "host": host, "users": 4}
    plan = {"load": load, "evidence": {"recovery_within_s": 2}} | ({"fault": list(faults)} if faults else {})
    run.start(plan, **{"rate": None} | options)
    if run.web_url:
        run.swarm(4)


def logged_factor(run, begin_s, end_s):
    times_s = map(float, (run.folder / "access.log").read_text().split())
    return pytest.approx(sum(begin_s <= at_s < end_s for at_s in times_s) / (end_s - begin_s) / USUAL_PER_S, rel=0.2)


@pytest.mark.further
@pytest.mark.extended(keep=["users"])
@pytest.mark.parametrize("load", LOADS)
def test_the_server_gets_the_multiplied_load_and_then_the_usual_one(run, load):
    ending, options = LOADS[load]
    start(run, serve(run, ending), **options)
    result = run.finish()
    (spike,) = read_faults(result.directory)
    begin_s, end_s = spike.requested_ns / 1e9, spike.healed_ns / 1e9
    assert end_s - begin_s == pytest.approx(3)
    assert [logged_factor(run, at_s, at_s + 3) for at_s in (begin_s - 3, begin_s, end_s + 0.2)] == [1, 4, 1]
    assert (result.returncode, result.fields.answers["recovery"].value) == (0, "yes")


@pytest.mark.further
def test_a_server_that_a_spike_breaks_is_invalid(run):
    start(run, serve(run, limit="60"), until_stopped=True)
    run.wait_for_heals()
    run.hold(5)
    assert run.stop().fields.answers["recovery"].value == "no"


@pytest.mark.extended
def test_a_spike_that_a_limit_of_users_holds_back_is_no_pass(run):
    start(run, serve(run, "        time.sleep(0.1)\n    load = Load(rate=20, users=5)"))
    result = run.finish()
    (spike,) = read_faults(result.directory)
    assert logged_factor(run, spike.requested_ns / 1e9, spike.healed_ns / 1e9) == 4 * spike.figures[DELIVERED]
    assert (result.returncode, result.check("faults")["verdict"]) == (2, "unknown")


@pytest.mark.extended
@pytest.mark.parametrize("rate", [None, 20])
def test_a_spike_ends_while_the_supervisor_is_frozen(run, rate):
    start(run, serve(run), rate=rate)
    (spike,) = run.wait_for(lambda: [fault for fault in read_faults(run.directory) if fault.took_effect])
    run.main.popen.send_signal(signal.SIGSTOP)
    run.hold(7)
    run.main.popen.send_signal(signal.SIGCONT)
    assert logged_factor(run, spike.requested_ns / 1e9 + 3.2, spike.requested_ns / 1e9 + 6.2) == 1
    run.finish()


@pytest.mark.extended
@pytest.mark.parametrize("rate", [None, 20])
def test_a_live_spike_ends_with_a_heal_or_the_load(run, rate):
    start(run, serve(run), faults=(), rate=rate, until_stopped=True)
    run.after(60, served := count_in(run.folder / "access.log"))
    run.fault("spike load", for_s=100)
    run.after(120, served)
    run.heal()
    healed_s = time.monotonic()
    run.hold(3)
    assert logged_factor(run, healed_s, healed_s + 3) == 1
    run.fault("spike load", for_s=100)
    run.after(60, served)
    assert run.stop().check("faults")["verdict"] == "unknown"


@pytest.mark.extended
@pytest.mark.parametrize(("limit", "answer"), [("inf", "yes"), ("70", "no")])
@pytest.mark.parametrize("rate", [None, "20 for 6s, 100 for 3s, 20 for 14s"], ids=["shape", "stages"])
def test_plain_locust_asks_whether_a_scheduled_spike_was_survived(run, rate, limit, answer):
    host = serve(run, "" if rate else SHAPE, limit)
    limits = [] if rate else ["--threshold=p50 after faults<1s"]  # a shape does not show its spike beforehand
    run.start("users.py", "-H", host, *limits, command="locust", rate=rate, users=20)
    result = run.finish()
    (spike,) = read_faults_and_spikes(result.directory)
    assert logged_factor(run, spike.requested_ns / 1e9 + 1, spike.healed_ns / 1e9) == 5
    assert (result.returncode, result.fields.answers["recovery"].value) == (int(answer == "no"), answer)
