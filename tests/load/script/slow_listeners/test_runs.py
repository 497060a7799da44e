"""A listener has recovered only if the server's log shows a push to it from the restarted process."""

import json
import shlex
import shutil
import sys
from pathlib import Path

import pytest

from swarmproof.core.exit_codes import EXIT_UNKNOWN, EXIT_VALID
from swarmproof.targets.runtime.sockets.ports import free_ports
from tests.load.script.slow_listeners import server
from tests.support.real_runs import LOOPBACK, RealRun

pytestmark = pytest.mark.further

SCHEMES = {"rpc": "ws", "messages": "ws", "library": "ws", "grpc": "grpc"}
KILL = {"kind": "kill", "target": "app", "at": "6s", "restart_after": "1s"}
#: For how long each listener works on a message, and the faults. A pause of 1 s leaves a backlog until the end.
WAYS = {
    "behind": ([0, 0, 1], [KILL]),
    "full-buffers": ([0, 0, 1], [KILL]),
    "reconnects": ([0.13] * 3, [KILL]),
    "paused": ([0, 1, 1], [{"kind": "pause", "target": "app", "at": "6s", "for": "2s"}]),
    "other-instance": ([0, 1, 1], [KILL | {"target": "other"}]),
    "no-fault": ([0, 1, 1], []),
}
#: The clients that are tried in each way.
CLIENTS = {
    "behind": ["rpc", "library", "grpc", "our-events", "requests-lines", "stock-events", "stock-lines"],
    "full-buffers": ["library", "our-lines", "requests-events", "requests-lines"],
    "reconnects": ["library", "our-events"],
    "paused": ["our-events"],
    "other-instance": ["library"],
    "no-fault": ["requests-events"],
}
#: Enough to fill what each client reads ahead.
PADDING_BYTES = {"requests-events": 100_000}
FULL = ["full-buffers", "other-instance"]


def instance(name, scheme, port):
    command = shlex.join([sys.executable, server.__file__, scheme, str(port)])
    host = f"{scheme}://{LOOPBACK}:{port}"
    return {"kind": "command", "name": name, "command": command, "host": host, "ready": f"tcp:{port}"}


def run_plan(folder, plan, users, limit, workers=0):
    plan = plan | {"evidence": {"recovery_within_s": 5}, "load": plan["load"] | {"run_time": "20s"}}
    with RealRun(folder) as run:
        run.start(plan, f"--threshold={limit}", users=users, rate=None, workers=workers)
        return run.finish()


@pytest.mark.extended(keep=["behind-library", "reconnects-our-events"])
@pytest.mark.parametrize(("way", "client"), [(way, client) for way in WAYS for client in CLIENTS[way]])
def test_old_messages_are_no_recovery(tmp_path, way, client):
    pauses_s, faults = WAYS[way]
    # With large messages, the end of the connection waits behind them at the server's side.
    case = {"client": client, "pauses_s": pauses_s, "padding_bytes": PADDING_BYTES.get(client, 30_000) * (way in FULL)}
    (tmp_path / "case.json").write_text(json.dumps(case))
    shutil.copy(Path(__file__).with_name("locustfile.py"), tmp_path)
    names = ["app", "other"] if way == "other-instance" else ["app"]
    ports = free_ports(len(names))
    targets = [instance(name, SCHEMES.get(client, "http"), port) for name, port in zip(names, ports, strict=True)]
    plan = {"target": targets, "load": {"locustfile": "locustfile.py", "host": targets[0]["host"]}, "fault": faults}
    result = run_plan(tmp_path, plan, len(pauses_s), "recovery < 9s", workers=int(client.startswith("requests")))

    rows = [json.loads(line) for line in (tmp_path / "log").read_text().split("\n")[:-1]]
    left_behind = len(pauses_s) - len({row["user"] for row in rows if row["pid"] == rows[-1]["pid"]})
    assert left_behind == (way in ("behind", "full-buffers"))
    assert sum(outage.users.unserved for outage in result.fields.outages) == left_behind
    if way == "other-instance":  # no user is connected to the victim, which another check objects to
        assert [result.check(name)["verdict"] for name in ("liveness", "thresholds")] == ["valid", "valid"]
    else:
        assert result.returncode == (EXIT_UNKNOWN if left_behind else EXIT_VALID)


PINNED = """
import itertools

import locust

HOSTS = {hosts}
NUMBERS = itertools.count()


class Reader(locust.HttpUser):
    wait_time = locust.constant(0.1)

    def on_start(self):
        self.place = next(NUMBERS)

    @locust.task
    def read(self):
        if not self.client.get(HOSTS[self.place % len(HOSTS)] + "/", timeout=3).status_code:
            self.place += {step}
"""


@pytest.mark.extended
@pytest.mark.parametrize("moves_on", [False, True], ids=["pinned", "failover"])
def test_users_that_time_out_at_a_paused_instance(tmp_path, moves_on):
    """Pinned users time out once, and their next request waits for the rest of the pause."""
    targets = [instance(f"app{number}", "http", port) for number, port in enumerate(free_ports(3))]
    hosts = [target["host"] for target in targets]
    (tmp_path / "locustfile.py").write_text(PINNED.format(hosts=hosts, step=int(moves_on)))
    pause = {"kind": "pause", "target": "app0", "at": "6s", "for": "3.3s"}
    plan = {"target": targets, "load": {"locustfile": "locustfile.py", "host": hosts[0]}, "fault": [pause]}
    result = run_plan(tmp_path, plan, 9, "recovery < 2s")

    assert (result.check("liveness")["evidence"]["recovery"]["after_s"] < 3.3) == moves_on
    assert (result.returncode == EXIT_VALID) == moves_on
