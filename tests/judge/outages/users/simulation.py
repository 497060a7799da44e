"""Simulated users, recorded as real ones are. A script is a generator that yields how long its user waits."""

import heapq
import itertools

from swarmproof.records.measurements.histogram import NO_TIMES
from swarmproof.records.measurements.latency import FAILED, OK
from swarmproof.records.service.class_service import ProcessService
from swarmproof.records.service.interruptions import InterruptionEnd
from swarmproof.records.service.task_times import TaskEnd, TaskEnds
from swarmproof.records.service.user_service import UserService
from tests.judge.outages.test_reconnects import DIAL, TICK, Session

CLASS, TASK = "Shopper", "Shopper.shop"
LISTEN = "rpc listen"


class User:
    def __init__(self, crowd, number):
        self.crowd, self.number, self.is_asleep, self.pending, self.pushed_ns = crowd, number, False, None, 0
        self.service = UserService(crowd.workers[number % 2].of_class(CLASS), lambda: self.is_asleep)

    @property
    def now_s(self):
        return self.crowd.now_s

    @property
    def now_ns(self):
        return self.crowd.ns(self.now_s)

    def _record(self, name, sent_ns, outcome):
        self.crowd.recorder.record(name, sent_ns, sent_ns, self.now_ns, outcome)
        self.crowd.account.count_request(name, outcome)

    def think(self, mean_s):
        self.is_asleep = True
        yield mean_s * self.crowd.rng.uniform(0.5, 1.5)
        self.is_asleep = False

    def request(self, name, *, fails=False, takes_s=0.005, leads_to=""):
        _, sent_ns = self.pending = name, self.now_ns
        yield takes_s
        self.pending = None
        self._record(name, sent_ns, FAILED if fails else OK)
        if fails:
            self.crowd.harmed.add(self.number)
            self.service.note_failure(name, sent_ns, self.now_ns)
            return
        if leads_to:
            self.crowd.evidence.redirects.count(name, self.service.note_redirect(name, leads_to), self.now_ns // 10**9)
        self.service.note_reply(name, sent_ns, self.now_ns)

    def connect(self):
        if self.crowd.is_down:
            self._record(LISTEN, self.now_ns, FAILED)
        while self.crowd.is_down:
            self._record(DIAL, self.now_ns, FAILED)
            self.service.note_connection_failure(DIAL, self.now_ns, self.now_ns)
            yield 0.2
        self._record(DIAL, self.now_ns, OK)
        self.service.note_connection(self.now_ns)
        self.pushed_ns = self.now_ns

    def push(self, name=TICK):
        self.crowd.evidence.intervals.add(name)
        self._record(name, self.pushed_ns, OK)
        self.service.note_push(name, self.now_ns)
        self.pushed_ns = self.now_ns

    def idle(self):
        while True:
            self.service.note_empty_task(self.now_ns)
            self.crowd.account.task_ends[TASK][TaskEnd.SENT_NOTHING] += 1
            self.crowd.tasks.append([TASK, self.now_ns // 10**9, TaskEnds(sent_nothing=1), NO_TIMES])
            yield from self.think(1)

    def leave(self, ending=InterruptionEnd.STOPPED):
        self.service.leave(ending, self.now_ns)


class Crowd(Session):
    """Users on two workers. By default the server is down from 10 s to 12 s, so the deadline is at 22 s."""

    def __init__(self, script, *, users=20, seed=0, faults=((10, 12),), end_s=40):
        super().__init__(faults=faults)
        self.rng.seed(seed)
        self.end_s, self.now_s, self.periods = end_s, 0.0, faults
        self.facts["load"] |= {"end_ns": self.ns(end_s), "users": users}
        self.workers, self.account = [ProcessService(), ProcessService()], self.evidence.load.classes[CLASS]
        #: The users of which a request has failed.
        self.harmed = set()
        self.tasks = []
        self.users = [User(self, number) for number in range(users)]
        scripts = [self._reports(), *map(script, self.users)]
        order = itertools.count()
        due = sorted((self.rng.random() / 2, next(order), running) for running in scripts)
        while due[0][0] < end_s:
            self.now_s, _, running = heapq.heappop(due)
            if (wait_s := next(running, None)) is not None:
                heapq.heappush(due, (self.now_s + wait_s, next(order), running))
        self.now_s = end_s
        for user in self.users:
            if user.pending:
                self.recorder.cancelled(*user.pending, user.pending[1], user.now_ns)
                user.service.note_cancelled(*user.pending, user.now_ns)
            user.service.close(user.now_ns)
        next(scripts[0])

    @property
    def is_down(self):
        return any(begin_s <= self.now_s < end_s for begin_s, end_s in self.periods)

    def case(self, **limits):
        case = super().case(**limits)
        case.latency.tasks.add(self.tasks)
        return case

    def _reports(self):
        while True:
            second = self.ns(self.now_s) // 10**9
            self.account.asked[second] = self.account.running[second] = len(self.users)
            for number, worker in enumerate(self.workers):
                list(worker.report(self.evidence, f"worker-{number}", self.ns(self.now_s)))
            yield 1
