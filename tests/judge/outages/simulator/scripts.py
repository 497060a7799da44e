"""What the users of a `Load` do, and when they start: all at once, in stages, or as a rate needs them."""

import itertools
import math
from collections import deque
from collections.abc import Callable, Iterator, Sequence
from typing import NamedTuple

from swarmproof.records.loads.profile import LoadGroup
from swarmproof.records.measurements import latency
from swarmproof.records.measurements.evidence import DROPPED_ARRIVALS, ERROR_REPLIES, USERS_STARTED
from swarmproof.records.measurements.load_account import EndCause, UserEnd
from swarmproof.records.service.interruptions import InterruptionEnd
from tests.judge.outages.simulator.scenario import LOGIN, SPIKE, STREAM, WRITE, Fault, Load
from tests.judge.outages.simulator.server import EXPIRED, LIMITED, NO_RESPONSE, SERVED, RunningServer
from tests.judge.outages.simulator.streams import read_stream
from tests.judge.outages.simulator.user import DIAL, TICK, User
from tests.judge.outages.simulator.world import Process, World

#: As in the product, an arrival that finds no free user for so long is dropped.
MAX_LATENESS_S = 10
RETRY_AFTER_S = 0.1


class System(NamedTuple):
    """What the users meet. `note_write` is told the session of each acknowledged WRITE."""

    server: RunningServer
    faults: Sequence[Fault]
    note_write: Callable[[int], None] | None


class ScriptedUser(User):
    def __init__(self, world: World, class_name: str, load: Load, system: System) -> None:
        super().__init__(world, class_name, is_followed=load.is_followed)
        self._load, self._server, self._names = load, system.server, _names(world, load)
        self._note_write = system.note_write
        self._session: int | None = None
        self.account.started += 1
        world.evidence.activity[USERS_STARTED][world.second + 1] += 1

    def run(self) -> Process:
        while not self.ending:
            if self._load.stages:
                self.account.task_starts[self.world.second] += 1
            yield from self._listen() if self._load.push_s else self.task()
            if self.world.is_stopping:
                self.finish()
            think_s = self.world.rng.uniform(*self._load.think_s)
            self.account.think_s += think_s
            yield from self.sleep(think_s)

    def task(self, late_s: float = 0) -> Process:
        load = self._load
        self.account.count_task(f"{self.class_name}.shop", 1)
        if self._session is None or load.has_visitors:
            self._session = self._server.new_session()
            self.account.visits += load.has_visitors
            if load.logs_in:
                self.account.start_requests.add(LOGIN)
                yield from self._call(LOGIN)
        name = next(self._names)
        for attempt in range(load.retries + 1):
            if attempt:
                yield RETRY_AFTER_S
            if self.ending or (yield from self._call(name, 0 if attempt else late_s)):
                return
        yield from self._give_up(name)

    def _give_up(self, name: str) -> Process:
        match self._load.after_failure:
            case "stop" if not self.ending:
                self.account.ends[UserEnd(self.world.second, EndCause.FAILED_REQUEST, name, tasks=1)] += 1
                self.leave()
            case "idle":
                yield from self.idle()
            case "block":
                yield math.inf

    def _call(self, name: str, late_s: float = 0):
        world, load = self.world, self._load
        reply = self._server.answer(self._session, name, world.now_s)
        takes_s, fails = reply.ended_s - reply.sent_s, reply.status != SERVED
        has_response = reply.status != NO_RESPONSE and takes_s < load.timeout_s
        self.failure = latency.NO_RESPONSE if load.is_lenient and not has_response else latency.FAILED
        world.evidence.heard.add(name)
        is_ok = yield from self.request(
            name, fails=fails, takes_s=takes_s, leads_to=reply.leads_to, timeout_s=load.timeout_s, late_s=late_s
        )
        if fails and has_response:
            world.evidence.activity[ERROR_REPLIES][world.second] += 1
            if reply.status == LIMITED:
                world.evidence.note_overload(name, self.now_ns)
            if reply.status == EXPIRED:
                world.evidence.note_rejection(name, self.now_ns)
        if is_ok and name == WRITE and self._note_write:
            self._note_write(self._session)
        if is_ok and name == STREAM:
            return (yield from read_stream(self, self._server, reply, load.timeout_s))
        return is_ok

    def _listen(self) -> Process:
        """Connect, and receive pushes until the connection is lost."""
        load, server, connected_s = self._load, self._server, self.now_s
        if self._session is None:
            self._session = server.new_session()
        is_accepted = server.accepts(self._session, DIAL, connected_s)
        self.dial(fails=not is_accepted)
        if is_accepted and load.has_greeting:
            self.push()
        while is_accepted:
            gap_s = load.push_s * (self.world.rng.expovariate(1) if load.has_random_pushes else 1)
            crash = server.next_crash(connected_s, self.now_s + gap_s)
            yield max(crash.begin_s - self.now_s, 0) + 0.001 if crash else gap_s
            if self.ending:
                return
            if crash:
                self.lose_connection()
                self.service.note_connection_failure(DIAL, self.now_ns, self.now_ns)
                yield from self._give_up(DIAL)
                return
            if server.pushes(self._session, TICK, self.now_s):
                self.push()
            if load.names:
                yield from self.task()


def _names(world: World, load: Load) -> Iterator[str]:
    weights = list(itertools.accumulate(load.weights))
    for in_turn in itertools.cycle(load.names):
        name = world.rng.choices(load.names, cum_weights=weights)[0] if weights else in_turn
        if "{" in name:
            name = name.format(id=world.rng.randrange(15), phase="early" if world.now_s < load.phase_s else "late")
        yield name


class UserClass:
    """Starts the users of one `Load`."""

    def __init__(self, world: World, name: str, load: Load, system: System, group: LoadGroup) -> None:
        self._world, self.name, self._load, self._system, self._group = world, name, load, system, group
        self.users: list[ScriptedUser] = []
        self._free: deque[ScriptedUser] = deque()
        #: When the arrivals were due that wait for a user.
        self._backlog: deque[float] = deque()
        world.start(self._arrivals() if load.rate else self._stages() if load.stages else self._ramp())

    def _new_user(self) -> ScriptedUser:
        self.users.append(ScriptedUser(self._world, self.name, self._load, self._system))
        return self.users[-1]

    def _ramp(self) -> Process:
        for _ in range(self._load.users):
            self._world.start(self._new_user().run())
            yield self._load.ramp_s / self._load.users

    def _stages(self) -> Process:
        for at_s, count in self._group.user_steps():
            yield max(at_s - self._world.now_s, 0)
            if self._world.is_stopping:
                return
            while len(self.users) < count:
                self._world.start(self._new_user().run())
            while len(self.users) > count:
                self.users.pop().leave(InterruptionEnd.EXCUSED)

    def _arrivals(self) -> Process:
        world, backlog, due_s = self._world, self._backlog, 0.0
        while not world.is_stopping:
            while backlog and world.now_s - backlog[0] > MAX_LATENESS_S:
                world.evidence.activity[DROPPED_ARRIVALS][int(world.start_s + backlog.popleft())] += 1
                world.load["dropped"] = world.load.get("dropped", 0) + 1
            if rate := self._group.rate_at(due_s) * self._factor_at(due_s):
                backlog.append(due_s)
                if self._free or len(self.users) < self._load.users:
                    world.start(self._work(self._free.popleft() if self._free else self._new_user()))
            due_s += 1 / (rate or 10)
            yield max(due_s - world.now_s, 0)

    def _factor_at(self, at_s: float) -> int:
        spikes = (fault for fault in self._system.faults if fault.kind == SPIKE)
        return math.prod(spike.factor for spike in spikes if spike.at_s <= at_s < spike.healed_s)

    def _work(self, user: ScriptedUser) -> Process:
        user.is_asleep = False
        while self._backlog and not user.ending:
            user.account.task_starts[self._world.second] += 1
            yield from user.task(user.now_s - self._backlog.popleft())
            if self._world.is_stopping:
                user.finish()
        if user.ending:
            self.users.remove(user)
        else:
            user.is_asleep = True
            self._free.append(user)
