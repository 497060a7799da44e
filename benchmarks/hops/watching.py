"""Runs the supervisor's traffic watch on the two programs of `peer`."""

import sys
import threading
import time
from collections.abc import Sequence
from pathlib import Path
from typing import Final, NamedTuple

from swarmproof.records.hops import HopRow, ServiceLayout, read_hops
from swarmproof.records.run_directory import RunDirectory
from swarmproof.supervisor.testbed import Testbed
from swarmproof.supervisor.watch.traffic_watch import TrafficWatch
from swarmproof.systems.command.config import CommandTable

_PEER: Final = [sys.executable, "-S", str(Path(__file__).with_name("peer.py"))]
#: The first readings find the owners of all sockets, and the share of a storm's connections to report.
_SETTLING_S: Final = 2.0


class Traffic(NamedTuple):
    kept: int = 0
    new_per_s: int = 0
    resets: bool = False
    unix: bool = False


class Watched(NamedTuple):
    run: RunDirectory
    #: Of the watch's thread, in the kernel and outside.
    core_share: float
    rows: Sequence[HopRow]
    #: By the caller's log, in the time of the rows.
    calls_per_s: float
    opened_per_s: float


def watch(traffic: Traffic, folder: Path, seconds: float) -> Watched:
    log, ending = folder / "caller.log", "reset" if traffic.resets else "close"
    path = str(folder / "socket") if traffic.unix else ""
    calling = [*_PEER, "call", path or "{server.port}", str(traffic.kept), str(traffic.new_per_s), ending, str(log)]
    server = {"name": "server", "command": [*_PEER, "serve", path or "{port}"], "ready": "log:listening"}
    caller = {"name": "caller", "command": calling, "ready": "log:connected", "depends_on": ["server"]}
    tables = [CommandTable.model_validate({"kind": "command", **keys}) for keys in (server, caller)]
    run = RunDirectory.create(folder, "hops")
    with Testbed(run, tables, seed=1, say=lambda _: None) as supervisor:
        supervisor.start(needs_control=False)
        others = set(threading.enumerate())
        watcher = TrafficWatch(
            supervisor, [], ServiceLayout({"server": "command", "caller": "command"}, {"server": ["caller"]})
        )
        with watcher:
            (thread,) = (thread for thread in set(threading.enumerate()) - others if thread.name == "traffic")
            clock = time.pthread_getcpuclockid(thread.ident or 0)
            watcher.note_load(run)
            time.sleep(_SETTLING_S)
            begin_ns, cpu_ns = time.monotonic_ns(), time.clock_gettime_ns(clock)
            time.sleep(seconds)
            end_ns, cpu_ns = time.monotonic_ns(), time.clock_gettime_ns(clock) - cpu_ns
            watcher.save(run)
        time.sleep(0.3)  # for a last line of the log
    record = read_hops(run)
    assert record
    assert not record.layout.unavailable, record
    rows = [row for row in record.rows if begin_ns <= row.begin_ns and row.end_ns <= end_ns]
    lines = [[int(word) for word in line.split()] for line in log.read_text("ascii").splitlines()]
    first, last = (min(lines, key=lambda line: abs(line[0] - at_ns)) for at_ns in (rows[0].begin_ns, rows[-1].end_ns))
    calls_per_s, opened_per_s = ((last[column] - first[column]) * 1e9 / (last[0] - first[0]) for column in (1, 2))
    return Watched(run, cpu_ns / (end_ns - begin_ns), rows, calls_per_s, opened_per_s)
