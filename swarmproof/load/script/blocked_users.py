"""Finds users that were blocked in a third-party client when they were stopped.

Most clients report a request when it ends, so a server that never answers leaves no sample. Once a second each user is
inspected. It is blocked while it stays in one call of a task, reports no request and does not sleep on purpose.
The same pass counts the users that started, left `on_start`, ended or sleep.
"""

import time
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from types import FrameType
from typing import TYPE_CHECKING, Any, Final

import gevent
from locust.runners import Runner

from swarmproof.load.locust_adapter.frames import calls_tasks, is_in_on_start
from swarmproof.load.locust_adapter.http_clients.in_flight import last_request_ns, waiting_greenlets
from swarmproof.load.locust_adapter.users import WAITING, state_of
from swarmproof.load.script.script_exceptions import is_ours, is_users
from swarmproof.load.tracking import user_life
from swarmproof.load.tracking.greenlet_state import greenlet_state
from swarmproof.load.tracking.lineage import lineage
from swarmproof.load.tracking.recorder import recorder
from swarmproof.load.tracking.stream_life import open_streams
from swarmproof.records.measurements.evidence import (
    BLOCKED_AFTER_S,
    USERS_ASLEEP,
    USERS_ENDED,
    USERS_PAST_ON_START,
    USERS_QUIET,
    USERS_STARTED,
)

if TYPE_CHECKING:
    from locust import User

#: A task that sleeps for this long is thinking. Shorter sleeps without any request are a loop that polls for a result.
THINKING_FROM_S: Final = 1.0
#: The modules in which greenlets wait for each other, and not for a socket.
_SYNCHRONIZATION: Final = frozenset({"queue", "threading", "gevent.thread", "gevent.lock"})


def note_activity(now_ns: int) -> None:
    """Note that the current greenlet has reported a request, so that its user does not count as blocked."""
    current = gevent.getcurrent()
    state = greenlet_state(current)
    if state.is_counted_user:
        state.reported_ns = now_ns
    elif slot := state.slot:
        state.reported_ns = greenlet_state(slot.placeholder.greenlet).reported_ns = now_ns
    else:
        for greenlet in lineage(current):
            greenlet_state(greenlet).reported_ns = now_ns


@dataclass(slots=True)
class _Wait:
    task: FrameType
    place: str
    since_ns: int
    seen_ns: int
    is_of_script: bool


class BlockedUsers:
    """Watches the users of one process during one test, and adds the blocked ones to the run's evidence."""

    def __init__(self, runner: Runner) -> None:
        self._runner = runner
        self._waits: dict[Any, _Wait] = {}
        self._users = 0
        self._starting: set[Any] = set()
        #: When this process was last seen to have a user.
        self.users_seen_ns = time.monotonic_ns()

    def inspect(self) -> Iterator[None]:
        """Check where each user is waiting. Yields after each user (see `time_slices`)."""
        for greenlet in [greenlet for greenlet in self._waits if greenlet.dead]:
            self._record(greenlet)
        for waiting in waiting_greenlets():  # these requests are recorded by name, even if a task spawned them
            for greenlet in lineage(waiting):
                self._waits.pop(greenlet, None)
            yield
        for stream in open_streams():  # a user that receives data is not blocked
            for greenlet in lineage(reader) if (reader := stream.reader()) is not None else ():
                state = greenlet_state(greenlet)
                state.reported_ns = max(state.reported_ns, stream.last_ns)
            yield
        stayed = 0
        for greenlet in list(self._runner.user_greenlets):
            if not greenlet.dead and greenlet.args:
                self._inspect(greenlet, greenlet.args[0])
                stayed += 1
                if not (state := greenlet_state(greenlet)).is_counted_user:
                    state.is_counted_user, self._users = True, self._users + 1
                    recorder.evidence.count_activity(USERS_STARTED, 1)
                    self._starting.add(greenlet)
            yield
        recorder.evidence.count_activity(USERS_ENDED, self._users - stayed)
        self._users = stayed
        for greenlet in list(self._starting):
            if greenlet in self._starting and not is_in_on_start(greenlet):
                self._starting.remove(greenlet)
                recorder.evidence.count_activity(USERS_PAST_ON_START, 1)
            yield

    def finish(self) -> None:
        """Record the users that were still blocked. Call it after they have been stopped."""
        for greenlet in list(self._waits):
            self._record(greenlet)

    def _inspect(self, greenlet: Any, user: User) -> None:
        now_ns = self.users_seen_ns = time.monotonic_ns()
        state, running, sent_ns = greenlet_state(greenlet), greenlet, 0
        if slot := state.slot:
            if slot.visitor is None:
                sent_ns = slot.last_visit_ns
            else:
                user, running = slot.visitor, slot.visitor.greenlet
        wait, greenlet_state(running).blocked_task = self._waits.pop(greenlet, None), None
        # Our own clients fire no event for a success; their pace knows when the last request ended.
        ready_ns = 0 if slot and running is greenlet else user_life.ready_ns(user)
        reported_ns = max(state.reported_ns, ready_ns)
        is_waiting = state_of(user) == WAITING
        # Only with those, with Locust's HTTP clients and between visits is it known that nothing was sent.
        sent_ns = max(ready_ns, last_request_ns(user), sent_ns)
        before, state.activity_ns = state.activity_ns, max(reported_ns, sent_ns)
        life = greenlet_state(running).life
        if state.activity_ns == before and not (life and life.service.lacks_row):  # that silence has its own count
            recorder.evidence.count_activity(USERS_QUIET, 1)
            if sent_ns and (is_waiting or _sleeps(running.gr_frame)):
                recorder.evidence.count_activity(USERS_ASLEEP, 1)
        if is_waiting or not (frames := _untracked_call(running.gr_frame)):
            return
        if wait is None or wait.task is not frames[-1] or reported_ns > wait.since_ns:
            frame = next(filter(is_users, frames), frames[-1])
            place = f"{frames[-1].f_code.co_qualname} ({Path(frame.f_code.co_filename).name}:{frame.f_lineno})"
            is_of_script = all(
                inner.f_globals.get("__name__") in _SYNCHRONIZATION for inner in frames[: frames.index(frame)]
            )
            wait = _Wait(frames[-1], place, now_ns, now_ns, is_of_script)
        else:
            greenlet_state(running).blocked_task = wait.task  # shows later that a call which raised had waited
        wait.seen_ns = now_ns
        self._waits[greenlet] = wait

    def _record(self, greenlet: Any) -> None:
        wait, state = self._waits.pop(greenlet), greenlet_state(greenlet)
        waited_s = (wait.seen_ns - wait.since_ns) / 1e9
        active_ns = max(state.reported_ns, state.task_ended_ns)
        if waited_s >= BLOCKED_AFTER_S and active_ns <= wait.since_ns:
            recorder.evidence.add_blocked(wait.place, 1, waited_s)
            if wait.is_of_script and wait.place in recorder.evidence.blocked:
                recorder.evidence.waits_of_script.add(wait.place)


def _untracked_call(frame: FrameType | None) -> list[FrameType]:
    """The frames from a wait up to its task; [] for think time, and for clients that record their own waits."""
    frames: list[FrameType] = []
    while frame is not None and not calls_tasks(frame):
        if is_ours(frame) or _thinks(frame):
            return []
        frames.append(frame)
        frame = frame.f_back
    return frames


def _sleeps(frame: FrameType | None) -> bool:
    """Whether the innermost call of the script is a sleep of any length."""
    while frame is not None and not is_users(frame):
        if _thinks(frame, least_s=0):
            return True
        frame = frame.f_back
    return False


def _thinks(frame: FrameType, least_s: float = THINKING_FROM_S) -> bool:
    if frame.f_code is not gevent.sleep.__code__ or frame.f_back is None:
        return False
    return is_users(frame.f_back) and bool(frame.f_locals["seconds"] >= least_s)
