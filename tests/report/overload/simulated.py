"""Users and servers in simulated time. The truth is known: a server has a queue, or it has none."""

import heapq
import itertools
import math
import random
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from functools import cached_property

from swarmproof.core.units import NS_PER_S
from swarmproof.records.measurements.latency import FAILED, OK, LatencyLog, LatencyRecorder, LatencyStore
from swarmproof.records.run.load_info import LoadInfo

LOGIN = "POST /login"
PAGES = ("GET /product",) * 3 + ("GET /basket",) * 2 + ("POST /checkout",)


@dataclass
class Server:
    """A request needs a worker for its `work_s`, and then waits for its `delay_s` without one."""

    work_s: float | Mapping[str, float] = 0.0
    workers: int = 1
    #: By the name, and the time at which it was sent.
    delay_s: Callable[[str, float], float] = lambda name, at_s: 0.0
    #: The sigma of the times' logarithm.
    scatter: float = 0.1
    #: No work begins between these times.
    stall_s: tuple[float, float] = (0.0, 0.0)
    #: Beyond so many requests in a second, it refuses at once.
    most_per_s: float = math.inf
    #: This share of the requests is served at once, as by an unfair lock.
    jumping: float = 0.0
    _free_s: list[float] = field(default_factory=list)
    _admitted: list[int] = field(default_factory=list)

    def answer(self, name, at_s, chance):
        """Return when the reply comes, and its outcome."""
        if self.most_per_s < math.inf:
            if self._admitted.count(int(at_s)) >= self.most_per_s:
                return at_s + 0.001, FAILED
            self._admitted.append(int(at_s))
        work_s = self.work_s.get(name, self.work_s.get("", 0)) if isinstance(self.work_s, Mapping) else self.work_s
        if self.jumping and self._free_s and chance.random() < self.jumping:
            heapq.heapreplace(self._free_s, max(self._free_s[0], at_s) + work_s)
            return at_s + work_s, OK
        end_s = max(at_s, heapq.heappop(self._free_s)) if work_s and len(self._free_s) == self.workers else at_s
        if self.stall_s[0] <= end_s < self.stall_s[1]:
            end_s = self.stall_s[1]
        if work_s:
            end_s += work_s * chance.lognormvariate(0, self.scatter)
            heapq.heappush(self._free_s, end_s)
        return end_s + 0.001 + self.delay_s(name, at_s) * chance.lognormvariate(0, self.scatter), OK


class Simulation:
    def __init__(self, server, length_s, seed):
        self.server, self.length_s, self.chance = server, length_s, random.Random(seed)
        self.start_ns = 1000 * NS_PER_S + self.chance.randrange(NS_PER_S)
        self.recorder = LatencyRecorder()

    def ns(self, at_s):
        return self.start_ns + round(at_s * NS_PER_S)

    def send(self, name, due_s, sent_s, stop_s=math.inf):
        """Return when the reply comes."""
        (end_s, outcome), stop_s = self.server.answer(name, sent_s, self.chance), min(stop_s, self.length_s)
        if end_s < stop_s:
            self.recorder.record(name, self.ns(due_s), self.ns(sent_s), self.ns(end_s), outcome)
        else:
            self.recorder.cancelled(name, self.ns(due_s), self.ns(sent_s), self.ns(stop_s))
        return end_s

    @cached_property
    def delta(self):
        return self.recorder.take()

    def write(self, run):
        log = LatencyLog(run.latency_dir / "w.msgpack", "w")
        log.append(self.delta)
        log.close()

    def result(self, lives_s, **facts):
        times = {"start_ns": self.start_ns, "end_ns": self.ns(self.length_s)}
        store = LatencyStore(**times)
        store.add(self.delta)
        account = store.evidence.load.classes["Visitor"]
        account.started, account.start_requests = len(lives_s), {LOGIN}
        for begin_s, end_s in lives_s:
            account.running.update(range(self.ns(begin_s) // NS_PER_S, self.ns(end_s) // NS_PER_S))
        return store, LoadInfo.from_json(times | facts)


def together(users):
    return [number / 1000 for number in range(users)]


def ramp(users, per_s):
    return [number / per_s for number in range(users)]


def closed(server, starts_s, length_s, *, seed=0, **options):
    simulation = Simulation(server, length_s, seed)
    return simulation.result(run_users(simulation, starts_s, **options))


def run_users(simulation, starts_s, *, think_s=2.0, has_login=True, leaving=(0, math.inf)):
    """Return when each user began and ended. `leaving` says how many of them stop early, and when."""
    chance, length_s = simulation.chance, simulation.length_s
    ends_s = [min(leaving[1], length_s) if number < leaving[0] else length_s for number in range(len(starts_s))]
    due = [(at_s, number, has_login) for number, at_s in enumerate(starts_s)]
    heapq.heapify(due)
    while due:
        at_s, number, is_login = heapq.heappop(due)
        if at_s < ends_s[number]:
            end_s = simulation.send(LOGIN if is_login else chance.choice(PAGES), at_s, at_s, ends_s[number])
            heapq.heappush(due, (end_s + (0 if is_login else think_s * chance.uniform(0.5, 1.5)), number, False))
    return list(zip(starts_s, ends_s, strict=True))


def at_rate(server, per_s, length_s, *, users=1000, seed=0):
    """Requests are due at random, `per_s(time)` in a second, and wait for one of the `users`."""
    simulation, free_s = Simulation(server, length_s, seed), [0.0] * users
    chance = simulation.chance
    for due_s in itertools.accumulate(itertools.repeat(0), lambda at_s, _: at_s + chance.expovariate(per_s(at_s))):
        if (sent_s := max(due_s, heapq.heappop(free_s))) >= length_s:
            break
        heapq.heappush(free_s, simulation.send(chance.choice(PAGES), due_s, sent_s))
    return simulation.result([(0, length_s)] * users, rate=f"{per_s(0)}/s")
