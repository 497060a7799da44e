"""Takes the place of `LiveLoad`: users and one queue in virtual time, with the real recording and the real search."""

import heapq
import itertools
import math
import random
from collections import deque
from dataclasses import dataclass
from pathlib import Path
from types import SimpleNamespace

from swarmproof.records.measurements.evidence import USERS_PAST_ON_START, USERS_STARTED
from swarmproof.records.measurements.latency import OK, LatencyRecorder, LatencyStore
from swarmproof.records.measurements.load_account import ClassAccount
from swarmproof.records.run_directory import RunDirectory
from swarmproof.report.contents import Contents
from swarmproof.supervisor.search.capacity import stepper
from swarmproof.supervisor.search.capacity.finder import CapacityFinder
from swarmproof.supervisor.search.capacity.goal import CapacityOptions, read_goal
from swarmproof.supervisor.search.capacity.live_load import LoadEnded
from swarmproof.supervisor.search.capacity.results import CapacityResult
from swarmproof.supervisor.search.series import RunSeries, SeriesSettings
from swarmproof.supervisor.search.trial import SeriesTrial

#: What a run takes besides its load.
OVERHEAD_S = 4


@dataclass
class System:
    capacity: float
    #: Users think for up to so long.
    think_s: float = 0.0
    login_s: float = 0.0
    #: Once a request has waited for so long, it has a third of its speed until it is restarted.
    collapse_s: float = math.inf
    #: The collapse takes two of three threads instead, so that a light load is as quick as before.
    loses_threads: bool = False
    #: Nobody restarts it between runs.
    is_external: bool = False
    has_collapsed: bool = False
    #: A run is INVALID if its load was ever higher, or ends when it is.
    invalid_above: float = math.inf
    ends_above: float = math.inf
    #: Further users end at once.
    sessions: int = 10**6
    seed: int = 1


class SimulatedLoad:
    def __init__(self, system, series, goal, label, level, users, *, highest):  # noqa: PLR0917
        self._system, self._series, self._by_rate = system, series, goal.by_rate
        self._random = random.Random(system.seed)
        directory = Path(series.folder, str(len(series.trials) + 1))
        directory.mkdir()
        self.trial = SeriesTrial(len(series.trials) + 1, label, 0, directory)
        self.start_s = self._now_s = self._free_s = 1000 + self._random.random()
        self.level, self.users, self.highest, self.changes, self.known_s = level, 0, highest, [], 0.0
        self.contents = Contents(RunDirectory(directory), latency=LatencyStore(start_ns=round(self.start_s * 1e9)))
        self._recorder, self._activity = LatencyRecorder(), self.contents.latency.evidence.activity
        self._events, self._order, self._running = [], itertools.count(), []
        self._idle, self._waiting, self._service_s = deque(), deque(), 1 / system.capacity
        self.logins = 0
        system.has_collapsed &= system.is_external
        self._set_users(users)
        if goal.by_rate:
            self._at(self._now_s, self._arrive)

    def advance(self):
        self.changes = self.changes or [(self.start_s, self.level)]
        if self.level > self._system.ends_above:
            raise LoadEnded
        self.known_s = (self.known_s or self.start_s) + 1
        self._play(self.known_s)
        self.contents.latency.add(self._recorder.take())
        account = self.contents.latency.evidence.load.classes.setdefault("Visitor", ClassAccount())
        account.running[math.floor(self.known_s)] = len(self._running)
        return math.floor(self.known_s)

    def change(self, level, users):
        self._play(self._now_s + 0.1)
        self.changes += [(self._now_s, level)] * (level != self.level)
        self.level = level
        self._waiting.clear()
        self._set_users(users)
        return self._now_s

    def end(self):
        is_invalid = max(level for _, level in self.changes) > self._system.invalid_above
        self.trial.wall_s = self._now_s - self.start_s + OVERHEAD_S
        self.contents.latency.end_ns = round(self._now_s * 1e9)
        self.trial.result = SimpleNamespace(
            exit_code=int(is_invalid),
            reason="a write was lost",
            summary="",
            observations=(),
            checks={},
            outages=(),
            not_checked=(),
        )
        self._series.trials.append(self.trial)

    def abandon(self, _):
        pass

    def _at(self, at_s, action, *arguments):
        heapq.heappush(self._events, (at_s, next(self._order), action, arguments))

    def _play(self, until_s):
        while self._events and self._events[0][0] <= until_s:
            self._now_s, _, action, arguments = heapq.heappop(self._events)
            action(*arguments)
        self._now_s = until_s

    def _set_users(self, users):
        del self._running[users:]
        while len(self._running) < min(users, self._system.sessions):
            self._running.append(user := object())
            self._activity[USERS_STARTED][int(self._now_s)] += 1
            self.logins += 1
            self._send(user, "POST /login", self._now_s, self._system.login_s)
        self.users = users

    def _arrive(self):
        self._waiting.append(self._now_s)
        self._at(self._now_s + 1 / self.level, self._arrive)
        self._hand_out()

    def _hand_out(self):
        while self._idle and self._waiting:
            self._send(self._idle.popleft(), "GET /", self._waiting.popleft(), self._service_s)

    def _visit(self, user):
        if user in self._running:
            self._send(user, "GET /", self._now_s, self._service_s)

    def _send(self, user, name, due_s, takes_s):
        system = self._system
        system.has_collapsed |= self._free_s - self._now_s > system.collapse_s
        lost_s = 2 * takes_s * system.has_collapsed
        self._free_s = max(self._free_s, self._now_s) + takes_s + lost_s
        reply_s = self._free_s - lost_s * system.loses_threads
        self._at(reply_s if takes_s else self._now_s, self._reply, user, name, due_s, self._now_s)

    def _reply(self, user, name, due_s, sent_s):
        if is_login := name == "POST /login":
            self._activity[USERS_PAST_ON_START][int(self._now_s)] += 1
        if self._now_s > sent_s:
            self._recorder.record(name, *(round(at_s * 1e9) for at_s in (due_s, sent_s, self._now_s)), OK)
        if self._by_rate:
            self._idle.append(user)
            self._hand_out()
        else:
            self._at(
                self._now_s + (0 if is_login else self._random.uniform(0, self._system.think_s)), self._visit, user
            )


def simulate(base, monkeypatch, system, threshold, by):
    """Return a series, its finder, and the loads by their numbers."""
    loads = {}

    def start(*arguments, **named):
        load = SimulatedLoad(system, *arguments, **named)
        loads[load.trial.number] = load
        return load

    monkeypatch.setattr(stepper, "LiveLoad", start)
    monkeypatch.setattr(stepper, "contents_of", lambda trial: loads[trial.number].contents)
    monkeypatch.setattr(SeriesTrial, "reservations", [])
    goal = read_goal(base, CapacityOptions([threshold], [], by, None, None, 5000, "1s", "4s"))
    series = RunSeries("capacity", base, SeriesSettings(base.folder / "runs", quiet=True))
    finder = CapacityFinder(series, goal)
    finder._is_ours = not system.is_external
    return series, finder, loads


def search(*arguments):
    """Return the result's JSON, the finder and its loads."""
    series, finder, loads = simulate(*arguments)
    finder.search()
    series.ending = "finished"
    summary = CapacityResult(finder, series).summary()
    return summary.data | {"exit_code": summary.exit_code}, finder, list(loads.values())
