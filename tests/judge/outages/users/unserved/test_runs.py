"""A seeded share of the users is left unserved in each way. The counts must be those of the server's log."""

import json
import random
import shlex
import shutil
import sys
from collections import Counter
from pathlib import Path

import pytest

from swarmproof.core.exit_codes import EXIT_INVALID, EXIT_UNKNOWN, EXIT_VALID
from swarmproof.records.run.faults import read_faults
from swarmproof.targets.runtime.sockets.loopback import accepts
from swarmproof.targets.runtime.sockets.ports import free_ports
from tests.judge.outages.users.unserved import server
from tests.support.processes import wait_until
from tests.support.real_runs import LOOPBACK, RealRun

pytestmark = pytest.mark.further

#: How long a busy machine may take from the server's log line to the client's record.
DELIVERY_S = 1.0


class Case:
    """Writes the files of one seeded case, and reads the server's log."""

    def __init__(self, folder, way, protocol, workers, is_healthy):
        rng = random.Random(f"{way} {protocol} {workers}")  # the twins differ only in their victims
        self._log, self.scheme = folder / "log", "ws" if protocol == "rpc" else "http"
        self.users = rng.randrange(8, 17, 2)
        names = [f"user-{number}" for number in range(self.users)]
        client = "rpc" if protocol == "rpc" else rng.choice(["ours", "stock", "requests"])
        # Up to a tenth of the users may be missing from the start, but none after a fault.
        victims = rng.sample(names, rng.randint(1 if way in server.AFTER_RESTART else 2, self.users - 2))
        victims = {"broken-route": names, "broken-worker": ["host-0"]}.get(way, victims)
        self.victims = set() if is_healthy else set(victims)
        accounts = [name for name in names if way != "short-feed" or name not in self.victims]
        (folder / "accounts.csv").write_text("\n".join(["name", *accounts]))
        (folder / "case.json").write_text(json.dumps({"way": way, "client": client, "victims": sorted(self.victims)}))
        shutil.copy(Path(__file__).with_name("locustfile.py"), folder)
        print(client, self.users, "users; victims:", *sorted(self.victims))

    def rows(self, **fields):
        lines = self._log.read_text().split("\n")[:-1] if self._log.exists() else []
        return [row for row in map(json.loads, lines) if fields.items() <= row.items()]

    def by_user(self, **fields):
        return Counter(row["user"] for row in self.rows(**fields))


def matrix(ways, healthy_ways):
    """A healthy twin is left out if it would equal that of another way."""
    cases = [
        pytest.param(way, protocol, workers, is_healthy, id=f"{way}-{protocol}-{workers}" + "-healthy" * is_healthy)
        for way in ways
        for protocol in ("http", "rpc")
        for workers in (0, 2)
        for is_healthy in (False, True)
        if (way, protocol) != ("redirected", "rpc") and (way, workers) != ("broken-worker", 0)
        if way in healthy_ways or not is_healthy
    ]
    return pytest.mark.parametrize(("way", "protocol", "workers", "is_healthy"), cases)


@pytest.mark.extended(keep=["no-pushes-rpc-2", "redirected-http-0", "errors-http-2-healthy"])
@matrix(server.AFTER_RESTART, ["errors", "no-pushes"])
def test_after_a_restart(tmp_path, way, protocol, workers, is_healthy):
    case = Case(tmp_path, way, protocol, workers, is_healthy)
    step = "push" if way == "no-pushes" else "save"
    command = shlex.join([sys.executable, server.__file__]) + " {port}"
    host = f"{case.scheme}://{LOOPBACK}:{{port}}"
    plan = {
        "target": [{"kind": "command", "name": "app", "command": command, "host": host}],
        "load": {"locustfile": "locustfile.py"},
        # Down for longer than a think time, so that every user notices.
        "fault": [{"kind": "kill", "target": "app", "at": "10s", "restart_after": "4s"}],
    }
    with RealRun(tmp_path) as run:
        run.start(plan, "--threshold=recovery < 20s", users=case.users, rate=None, workers=workers)
        result = run.finish()

    before, after = (case.by_user(step=step, answer="ok", restarted=restarted) for restarted in (False, True))
    assert (len(before), before.keys() - after.keys()) == (case.users, case.victims)
    (outage,) = result.fields.outages
    users = outage.users
    assert (users.present, users.affected) == (len(before), len(before))
    assert (users.served_again, users.unserved) == (len(after), len(case.victims))
    assert users.redirected == len(case.by_user(answer="redirect"))

    (fault,) = read_faults(result.directory)
    first_s = {row["user"]: row["at_s"] for row in reversed(case.rows(step=step, answer="ok", restarted=True))}
    true_s = max(first_s.values()) - fault.requested_ns / 1e9
    assert users.at_least_s <= true_s + DELIVERY_S
    # The upper bound also covers the victims' first replies on the routes that still work for them.
    any_s = {row["user"]: row["at_s"] for row in reversed(case.rows(answer="ok", restarted=True))}
    latest_s = max(true_s, max(any_s.values()) - fault.requested_ns / 1e9)
    assert true_s - DELIVERY_S <= users.after_s <= latest_s + DELIVERY_S
    assert bool(result.fields.answers["limits"]) == is_healthy
    assert result.returncode in ([EXIT_VALID] if is_healthy else [EXIT_INVALID, EXIT_UNKNOWN])


@pytest.mark.extended(keep=["refused-logins-http-2"])
@matrix([*server.FROM_THE_START, "short-feed", "cut-off"], server.FROM_THE_START)
def test_from_the_start(tmp_path, way, protocol, workers, is_healthy):
    case, (port,) = Case(tmp_path, way, protocol, workers, is_healthy), free_ports(1)
    options = [f"--host={case.scheme}://{LOOPBACK}:{port}", "--stop-timeout=3"]
    with RealRun(tmp_path) as run:
        run.python(server.__file__, str(port))
        wait_until(lambda: accepts(LOOPBACK, port), "the server")
        run.start("locustfile.py", *options, users=case.users, rate=None, expect_workers=workers, until_stopped=True)
        for number in range(workers):
            run.add_worker("locustfile.py", env={"HOST_NAME": f"host-{number}"} if way == "broken-worker" else None)
        run.wait_for(case.rows)
        run.hold(10)
        result = run.stop()

    evidence = result.check("load")["evidence"]
    (account,) = evidence["classes"]
    ends, logins = account["task_ends"], case.rows(step="login")
    idle = [row for row in logins if row["user"] not in case.by_user(step="browse")]
    assert (account["idle"], account["without_row"]) == (len(idle), case.users - len(logins))
    assert account["active"] == len(logins) - len(idle)
    assert ends["completed"] == len(case.rows(step="save", answer="ok"))
    assert ends["failed"] == len(case.rows(step="save", answer="error"))
    assert ends["cut_off"] == len(case.rows(step="browse")) - len(case.rows(step="save"))
    assert bool(ends["sent_nothing"]) == bool(idle)
    if way == "broken-worker":
        failures = [len(case.rows(user=f"host-{number}", answer="error")) for number in range(workers)]
        assert sorted(worker["failed"] for worker in evidence["workers"]) == sorted(failures)
    elif way != "broken-route":
        assert account["idle"] + account["without_row"] + ends["cut_off"] == len(case.victims)
    assert result.returncode == (EXIT_VALID if is_healthy or way == "cut-off" else EXIT_UNKNOWN)
