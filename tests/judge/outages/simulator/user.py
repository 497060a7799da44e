"""One simulated user. It makes the calls to the product's recording that a real client makes."""

import math
from typing import TYPE_CHECKING

from swarmproof.load.tracking.user_service import UserService
from swarmproof.records.measurements.evidence import USERS_ASLEEP, USERS_ENDED, USERS_QUIET
from swarmproof.records.measurements.histogram import NO_TIMES
from swarmproof.records.measurements.latency import CANCELLED, FAILED, OK
from swarmproof.records.measurements.roles import Role
from swarmproof.records.measurements.task_times import TaskEnd, TaskEnds
from swarmproof.records.service.interruptions import InterruptionEnd
from swarmproof.records.service.routes import route_of

if TYPE_CHECKING:
    from tests.judge.outages.simulator.world import World

CLASS = "Shopper"
DIAL, LISTEN, TICK = "rpc connect", "rpc listen", "rpc push tick"


class _Service(UserService):
    """The product keeps these in sets. Hashed by address, their order would differ between two runs of a seed."""

    __slots__ = ("number",)

    def __hash__(self) -> int:
        return self.number


class User:
    """The methods that take time are generators, which yield how long the user waits."""

    def __init__(self, world: World, class_name: str = CLASS, *, is_followed: bool = True) -> None:
        self.world, self.class_name, self.number = world, class_name, len(world.everyone)
        self.is_asleep, self.ending = False, None
        #: The outcome under which a failed request is recorded.
        self.failure = FAILED
        #: The `StreamLife` of the response that it reads.
        self.stream = None
        self._pending, self._pushed_ns, self._is_quiet = None, 0, False
        if is_followed:
            self.service = _Service(world.workers[self.number % 2].of_class(class_name), lambda: self.is_asleep)
            self.service.number = self.number
        else:
            self.service = UserService.unrecorded()
        world.everyone.append(self)

    @property
    def now_s(self) -> float:
        return self.world.now_s

    @property
    def now_ns(self) -> int:
        return self.world.ns(self.world.now_s)

    @property
    def account(self):
        return self.world.evidence.load.classes[self.class_name]

    def _record(self, name, due_ns, sent_ns, outcome):
        self.world.recorder.record(name, due_ns, sent_ns, self.now_ns, outcome)
        self.account.count_request(name, outcome)
        self._is_quiet = False

    def sleep(self, seconds):
        self.is_asleep = True
        yield seconds
        self.is_asleep = False

    def think(self, mean_s):
        return self.sleep(mean_s * self.world.rng.uniform(0.5, 1.5))

    def request(self, name, *, fails=False, takes_s=0.005, leads_to="", timeout_s=math.inf, late_s=0.0):
        """Return whether it succeeded. `late_s` is how long ago it was due."""
        world, sent_ns = self.world, self.now_ns
        due_ns, expires_s = sent_ns - int(late_s * 1e9), world.now_s + timeout_s
        self._pending = name, due_ns, sent_ns
        yield min(takes_s, timeout_s)
        if self.ending:
            return False
        self._pending = None
        outcome = self.failure if fails or world.now_s >= expires_s else OK
        self._record(name, due_ns, sent_ns, outcome)
        if outcome == OK:
            if leads_to:
                page = self.service.repeat_redirect(name, leads_to) or self.service.note_redirect(name, leads_to)
                world.evidence.redirects.count(route_of(name), page, world.second)
            self.service.note_reply(name, sent_ns, self.now_ns)
        elif outcome == FAILED:
            self.service.note_failure(name, sent_ns, self.now_ns)
        else:
            self.service.note_activity(self.now_ns)
        return outcome == OK

    def fail_afterwards(self, name, returned_ns):
        """The body of a response has broken off, after its head was recorded as a success."""
        self.world.recorder.fail_afterwards(name, returned_ns, self.now_ns)
        self.account.count_request(name, OK, -1)
        self.account.count_request(name, FAILED)
        self.service.note_failure(name, self.now_ns, self.now_ns)

    def lose_connection(self):
        self.world.evidence.note_role(LISTEN, Role.PUSH)
        self._record(LISTEN, self.now_ns, self.now_ns, FAILED)

    def dial(self, *, fails=False):
        now_ns = self._pushed_ns = self.now_ns
        self.world.evidence.note_role(DIAL, Role.CONNECT)
        self._record(DIAL, now_ns, now_ns, FAILED if fails else OK)
        if fails:
            self.service.note_connection_failure(DIAL, now_ns, now_ns)
        else:
            self.service.note_connection(now_ns)

    def push(self, name=TICK):
        if name not in self.world.evidence.intervals:
            self.world.evidence.intervals.add(name)
            self.world.evidence.note_role(name, Role.PUSH)
        self._record(name, self._pushed_ns, self._pushed_ns, OK)
        self._pushed_ns = self.now_ns
        self.service.note_push(name, self._pushed_ns)

    def idle(self):
        """Run tasks that send nothing."""
        task = f"{self.class_name}.shop"
        while not self.ending:
            self.service.note_empty_task(self.now_ns)
            self.account.task_ends[task][TaskEnd.SENT_NOTHING] += 1
            self.world.tasks.append([task, self.world.second, TaskEnds(sent_nothing=1), NO_TIMES])
            yield from self.think(1)

    def leave(self, ending=InterruptionEnd.STOPPED):
        self.stop()
        self.ending = ending
        self.service.leave(ending, self.now_ns)
        self.world.evidence.activity[USERS_ENDED][self.world.second + 1] += 1

    def finish(self):
        """End with the load, between two tasks."""
        self.stop()
        self.ending = self.ending or InterruptionEnd.EXCUSED

    def stop(self):
        if self.stream:
            self.stream.leave()
        if self._pending:
            (name, due_ns, sent_ns), self._pending = self._pending, None
            self.world.recorder.cancelled(name, due_ns, sent_ns, self.now_ns)
            self.account.count_request(name, CANCELLED)
            self.service.note_cancelled(name, sent_ns, self.now_ns)
        self.service.close(self.now_ns)

    def count(self, second):
        """Add the user to the counts of this second."""
        account, activity = self.account, self.world.evidence.activity
        account.asked[second] += self.ending is not InterruptionEnd.EXCUSED
        if not self.ending:
            account.running[second] += 1
            if self._is_quiet:
                activity[USERS_QUIET][second] += 1
                activity[USERS_ASLEEP][second] += self.is_asleep
            self._is_quiet = True
