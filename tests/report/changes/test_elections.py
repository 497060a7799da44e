"""The percentiles during the election in real runs, against a log that the script keeps of Locust's request events."""

import json
import math

import pytest

from swarmproof.report.reading import read_contents
from swarmproof.report.topics.elections import election_table
from tests.support.real_runs import RealRun

SCRIPT = """
import json, time
from locust import events
from swarmproof.locustfiles import raft_kv

class Client(raft_kv.RaftKv):
    pass

@events.request.add_listener
def log(request_type, name, response_time, **_):
    with open("requests.log", "a") as file:
        file.write(json.dumps([f"{request_type} {name}", time.monotonic(), response_time / 1000]) + "\\n")
"""
#: What a busy machine adds between a reply and the listener's clock reading.
DELAY_S = 0.05


@pytest.mark.extended
@pytest.mark.parametrize("workers", [0, 2])
def test_the_figures_are_those_of_the_log(tmp_path, workers):
    (tmp_path / "client.py").write_text(SCRIPT)
    log = tmp_path / "requests.log"

    def seen():
        return log.read_text().count("\n") if log.exists() else 0

    with RealRun(tmp_path) as run:
        plan = {"target": [{"kind": "raft", "nodes": 3}], "load": {"locustfile": "client.py", "users": 6}}
        run.start(plan, rate=200, workers=workers, until_stopped=True)
        for number, victim in enumerate(("leader", "follower", "leader"), 1):
            run.after(300, seen)
            run.fault(f"kill {victim}", for_s=1.5)
            run.wait_for_heals(number)
        run.after(100, seen)
        result = run.stop()

    contents = read_contents(result.directory)
    logged = [entry for entry in map(json.loads, log.read_text().splitlines()) if entry[0] != "kv connect"]
    for kill, election in zip(contents.faults[::2], contents.elections, strict=True):
        assert election_table(election).title in result.stdout
        kill_s = kill.requested_ns / 1e9
        elected_s = kill_s + kill.times.new_leader_s
        for row in election.rows:
            own = [(ended_s, took_s) for name, ended_s, took_s in logged if row.name in (name, "all")]
            surely, perhaps = (
                [
                    took_s
                    for ended_s, took_s in own
                    if ended_s >= kill_s + late_s and ended_s - took_s <= elected_s + slack_s
                ]
                for late_s, slack_s in ((DELAY_S, 0), (0, DELAY_S))
            )
            assert row.is_from_due
            assert len(surely) <= row.during.count <= len(perhaps)
            assert max(surely, default=0) * 0.999 <= (row.during.max_us or 0) / 1e6 <= max(perhaps, default=0) * 1.001
        # Those that were due meanwhile count too, although only one request of each user can have been sent.
        assert row.during.count > 6
        median_s = sorted(surely)[math.ceil(len(surely) / 2) - 1]
        assert row.during.p50_us / 1e6 == pytest.approx(median_s, abs=2 * DELAY_S)
        faulty = [(one.requested_ns / 1e9, one.healed_ns / 1e9) for one in contents.faults]
        calm = [
            ended_s
            for ended_s, took_s in own
            if ended_s < kill_s
            and not any(begin_s <= ended_s and ended_s - took_s <= end_s for begin_s, end_s in faulty)
        ]
        assert row.before.count == pytest.approx(len(calm), rel=0.1)
