"""What tables, thresholds and the generator's health cover, compared with a server's log."""

import json

import pytest

from swarmproof.records.measurements.latency import FAILED, OK
from tests.load.process.measuring.period_runs import held, run

LISTENERS = """
@locust.events.test_start.add_listener
def early(environment, **_):
    get(environment, "/broken")

@locust.events.init.add_listener
def add_late(environment, **_):
    environment.events.test_start.add_listener(lambda **_: get(environment, "/broken"))

@locust.events.test_stop.add_listener
def clean_up(environment, **_):
    get(environment, "/clean-up", hooks=dict(response=lambda *_, **__: block({block_s})))
"""
extended = pytest.mark.extended


@pytest.mark.parametrize(
    ("way", "workers"),
    [
        ("run", 0),
        pytest.param("run", 2, marks=extended),
        pytest.param("locust", 0, marks=extended),
        pytest.param("processes", 2, marks=extended),
    ],
)
def test_listeners_are_outside_the_period(tmp_path, way, workers):
    # The listener's request blocks for longer than a busy machine does. A worker must not miss its heartbeats.
    block_s = 1.5 if workers else 4
    options = ["-u", "2", "-r", "2", "--stop-timeout=20"]
    options += [f"--threshold=max<{block_s}s", "--threshold=fail_ratio<1%", "--threshold=rate<14"]
    options += ["--workers=2"] if workers and way == "run" else []
    done, contents, arrived = run(tmp_path, LISTENERS.format(block_s=block_s), *options, way=way, requests=16)
    assert held(contents) == [True] * 3, done.stdout + done.stderr
    assert len(arrived) - 2 <= json.loads(contents.run.file("requests.json").read_text())[0]["count"] <= len(arrived)
    assert max(arrived) < contents.info.load.end_ns / 1e9 + block_s
    assert contents.info.load.hub_lag_max_s < block_s - 0.1
    assert not contents.info.load.lost_workers
    assert done.returncode == (0 if way == "run" else 1)
    listeners, processes = contents.latency.listeners, workers + 1
    assert (listeners.outcomes()[OK], listeners.outcomes()[FAILED]) == (processes, 2 * processes)
    assert any("test_start" in text for text in contents.result.observed)


@extended
def test_a_ramp_does_not_continue_during_the_test_stop_of_a_master(tmp_path):
    script = """
@locust.events.test_stop.add_listener
def clean_up(environment, **_):
    if isinstance(environment.runner, locust.runners.MasterRunner):
        gevent.sleep(4)
    else:
        get(environment, "/clean-up")
"""
    _, contents, arrived = run(tmp_path, script, "-u", "20", "-r", "1", "-t", "2s", "--workers=1")
    assert max(arrived) < contents.info.load.end_ns / 1e9 + 2
    assert (tmp_path / "log").read_text().count("/clean-up") == 1
    assert not contents.info.load.lost_workers


@pytest.mark.extended
def test_a_request_of_the_load_counts_if_it_ends_during_test_stop(tmp_path):
    script = """
    def on_start(self):
        request = gevent.spawn(self.client.get, "/slower")
        pending.append(request)

pending = []
locust.events.test_stop.add_listener(lambda **_: gevent.joinall(pending))
"""
    assert held(run(tmp_path, script, "-u", "1", "-t", "1s", "--threshold=max<3s")[1]) == [False]


@extended
@pytest.mark.parametrize(("workers", "at_s"), [(0, 0), (1, 0), (1, 4)])
def test_lag_counts_only_after_the_warm_up(tmp_path, workers, at_s):
    script = f"\n    def on_start(self):\n        gevent.spawn_later({at_s}, block, 2)\n"
    load = run(tmp_path, script, "-u", "1", requests=22, plan=f'warm_up = "3s"\nworkers = {workers}')[1].info.load
    assert (load.hub_lag_p99_s > 1.5, (load.unmeasured_lag_max_s or 0) > 1.5) == (at_s > 0, at_s == 0)


STEPS = """
class Steps(locust.LoadTestShape):
    def tick(self):
        return (1 if self.get_run_time() < 8 else 20), 20
"""


@extended
@pytest.mark.parametrize("ramp", ["users", "rate", "shape"])
def test_a_rate_is_not_aborted_during_its_ramp(tmp_path, ramp):
    options = {"users": ["-u", "10", "-r", "1"], "rate": ["-u", "10", "--rate=0..40 in 10s"], "shape": []}[ramp]
    _, contents, arrived = run(tmp_path, STEPS * (ramp == "shape"), *options, "-t", "15s", "--threshold=rate>20 abort")
    assert len(arrived) / 15 > 20
    assert (contents.info.load.aborted, held(contents)) == ("", [True])


@extended
@pytest.mark.parametrize("options", [[], ["--workers=1", "--rate=0..10 in 3s"]])
def test_a_rate_that_stays_low_after_its_ramp_is_aborted(tmp_path, options):
    done, contents, arrived = run(
        tmp_path, "", "-u", "4", "-r", "1", "-t", "90s", "--threshold=rate>20 abort", *options
    )
    assert 6 < max(arrived) - min(arrived) < 60
    assert contents.info.load.aborted
    assert "of 90 s" in " ".join(done.stdout.split())
