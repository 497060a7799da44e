"""Runs a case with `swarmproof run`, and reads the truth from the server's log."""

import math
import signal
import sys
import time
from itertools import pairwise
from pathlib import Path
from statistics import fmean
from typing import Any

from swarmproof.targets.runtime.sockets.ports import free_ports
from tests.judge.outages.shapes import server
from tests.judge.outages.shapes.cases import LASTING, Case, Pace, Schedule
from tests.judge.outages.shapes.expected import Answer, Log, Request, limits_s, mismatches
from tests.judge.outages.shapes.server import Trouble
from tests.support.processes import Process, wait_until
from tests.support.real_runs import RealRun, count_in
from tests.support.truth.harness import DEADLINE_S, json_lines, table

#: Slower users need longer to show what is usual, and to come back after the deadline. A restart can take seconds.
SCHEDULES = {
    Pace.FLAT_OUT: Schedule(3, 3, 3, 18),
    Pace.BUSY: Schedule(3, 3, 3, 18),
    Pace.RELAXED: Schedule(7, 3, 6, 24),
    Pace.SPARSE: Schedule(15, 3, 10, 45),
    Pace.VERY_SPARSE: Schedule(15, 4, 10, 50),
}


class LiveRun(RealRun):
    def __init__(self, case: Case, client: str, folder: Path) -> None:
        super().__init__(folder)
        self._case, self._client, self._schedule = case, client, SCHEDULES[case.pace]
        (self._port,) = free_ports(1)
        self._server = [server.__name__, str(self._port), case.trouble]

    def run(self) -> None:
        self.folder.mkdir()
        (self.folder / "plan.toml").write_text(self._plan())
        external = None if self._case.is_planned else self.python("-m", *self._server)
        if external:
            wait_until(self._ticks, "the server", DEADLINE_S)
        self.start("plan.toml", rate=None, until_stopped=True)
        if external:
            self._disturb(external)
        else:
            self.wait_for_heals()
        self.hold(self._schedule.run_s - self._schedule.at_s - self._schedule.for_s)
        self._end_s = time.monotonic()
        self.stop()

    def _baseline(self) -> int:
        """Return the number of requests before the trouble. Users that never think have no known rate."""
        pace = self._case.pace
        return round(pace.users * (1 + self._schedule.at_s / fmean(pace.think_s))) if any(pace.think_s) else 0

    def _plan(self) -> str:
        case, schedule = self._case, self._schedule
        load = {"locustfile": str(Path(__file__).with_name("scenario.py")), "host": f"http://127.0.0.1:{self._port}"}
        text = table("[load]", **load, users=case.pace.users, spawn_rate=100)
        script = {"SHAPE": case.shape, "PACE": case.pace.name, "CLIENT": self._client, "SEED": str(case)}
        text += table("[load.env]", **script, SENT_LOG=str(self.folder / "sent.log"))
        text += table("[evidence]", recovery_within_s=schedule.deadline_s)
        text += table("[thresholds]", recovery=[f"< {limit_s:g}s" for limit_s in limits_s(schedule)])
        if not case.is_planned:
            return text
        command = [sys.executable, "-m", *self._server]
        text += table("[[target]]", kind="command", name="app", command=command, port=self._port)
        how = {"command": "touch broken", "heal": "rm broken"} if case.fault_kind == "command" else {"target": "app"}
        when = {"after_operations": self._baseline()} if self._baseline() else {"at": schedule.at_s}
        return text + table("[[fault]]", kind=case.fault_kind, **how, **when, for_=schedule.for_s)

    def _disturb(self, process: Process) -> None:
        """Cause the trouble without a fault."""
        trouble, flag = self._case.trouble, self.folder / "broken"
        self.after(self._baseline() or 1, count_in(self.folder / "server.log", '"request"'))
        if not self._baseline():
            self.hold(self._schedule.at_s)
        flag.touch()
        if trouble in (Trouble.KILLED, Trouble.STAYS_DEAD, Trouble.PAUSED):
            process.signal(signal.SIGSTOP if trouble is Trouble.PAUSED else signal.SIGKILL)
        self.hold(self._schedule.for_s)
        if trouble not in LASTING:
            flag.unlink()
            if trouble is Trouble.KILLED:
                ticks = len(self._ticks())
                self.python("-m", *self._server)
                self.wait_for(lambda: len(self._ticks()) > ticks, "the restart")
            elif trouble is Trouble.PAUSED:
                process.signal(signal.SIGCONT)

    def _ticks(self) -> list[dict[str, Any]]:
        return [entry for entry in json_lines(self.folder / "server.log") if "is_broken" in entry]

    def _log(self) -> Log:
        trouble = self._case.trouble
        sound_s = [tick["at_s"] for tick in self._ticks() if not tick["is_broken"]]
        gaps = [(sound_s[-1], math.inf)] if trouble in LASTING else pairwise(sound_s)
        begin_s, end_s = max(gaps, key=lambda gap: gap[1] - gap[0])
        served = {entry.get("request"): entry for entry in json_lines(self.folder / "server.log")}
        requests = []
        for sent in json_lines(self.folder / "sent.log"):
            is_refused = sent["at_s"] < end_s and trouble is not Trouble.REPLICA_HANGS_FOR_GOOD
            unserved = {"at_s": sent["at_s"] if is_refused else math.inf, "status": 0}
            reply = served.get(sent["request"], unserved)
            requests.append(Request(sent["path"], sent["at_s"], reply["at_s"], reply["status"]))
        return Log(requests, begin_s, end_s, self._end_s)

    def mismatches(self) -> list[str]:
        """A busy machine blurs each edge by as much as it delays the server's ticks or a dense load's requests."""
        log, answer = self._log(), Answer.of(self.read_json("verdict.json"), self._schedule)
        beats = [[tick["at_s"] for tick in self._ticks()]]
        if self._case.pace.is_dense:
            beats.append([request.sent_s for request in log.requests])
        blur_s = max(
            after - before
            for times in beats
            for before, after in pairwise(times)
            if log.begin_s - 1 < after <= log.begin_s or log.end_s <= before < log.end_s + 1
        )
        print(self._case, self._client, f"truth {log.end_s - log.begin_s:.2f} s, blur {blur_s:.2f} s:", *answer)
        return mismatches(self._case, self._schedule, log, answer, 2 * blur_s)
