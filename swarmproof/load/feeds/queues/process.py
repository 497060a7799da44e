"""Connects the queues of this process to Locust's events and messages."""

import contextlib
import logging
from collections import Counter
from enum import Enum, auto
from functools import partial
from time import monotonic
from typing import Any, Final

import gevent
from gevent import Greenlet, getcurrent
from gevent.event import Event
from locust import events
from locust.env import Environment
from locust.exception import RPCError
from locust.runners import STATE_CLEANUP, MasterRunner, WorkerRunner

from swarmproof.load.control.queue_state import QUEUES, QueueCounts
from swarmproof.load.feeds.batches import BatchItem
from swarmproof.load.feeds.courier import COURIER
from swarmproof.load.feeds.queues import messages
from swarmproof.load.feeds.queues.asker import NoRow
from swarmproof.load.feeds.queues.ending import SETTLE_S, Idle
from swarmproof.load.feeds.queues.master import MasterQueues
from swarmproof.load.feeds.queues.messages import LOCAL, PUT, QueueAnswer
from swarmproof.load.feeds.queues.rows import full_error, is_full
from swarmproof.load.feeds.queues.waits import QueueWaits
from swarmproof.load.locust_adapter.environment.parts import runner_of
from swarmproof.load.locust_adapter.listeners import prepend_listener
from swarmproof.load.locust_adapter.runtime.internal_errors import attempt
from swarmproof.load.script.feed_errors import FeedError
from swarmproof.load.setups.registry import SETUPS

logger = logging.getLogger(__name__)

#: How often a process looks for the end of its queues and for users to stop. Rows do not wait for this.
_TICK_S: Final = 0.05


class _Phase(Enum):
    BEFORE_TESTS = auto()
    SETTING_UP = auto()
    RUNNING = auto()
    STOPPING = auto()
    STOPPED = auto()


def _require_master(queue: str) -> None:
    if COURIER.is_ignored:
        raise FeedError(
            f"the master does not serve the queue {queue}: it needs the locustfile that its workers have, with "
            "Feed.queue at the top of the file or of a class"
        )


class ProcessQueues:
    """All queues of this process."""

    def __init__(self) -> None:
        self.names: dict[str, None] = {}
        self._has_queues = Event()
        self._phase = _Phase.BEFORE_TESTS
        self._environment: Environment
        self._waits: QueueWaits
        #: None in a worker.
        self._master: MasterQueues | None = None
        self._taken_after: Counter[str] = Counter()
        self._full_until_s: dict[str, float] = {}
        self._poll = 0  # the round that awaits this process's reply
        self._stopped_s = 0.0
        self._starter: Any = None  # the greenlet that has called the listeners of `test_start`

    def declare(self, queue: str) -> None:
        self.names[queue] = None
        self._has_queues.set()

    # What scripts call.

    def put(self, queue: str, row: bytes) -> None:
        self._note_call(queue)
        if self._master:
            if self._master.supplies[queue].is_full:
                raise full_error(queue)
            self._master.receive(PUT, LOCAL, queue, row)
            self._exchange()
            return
        outbox = COURIER.outbox
        if monotonic() < self._full_until_s.get(queue, 0.0) or is_full(len(outbox), outbox.size_bytes):
            raise full_error(queue)
        COURIER.send(PUT, queue, row)

    def take(self, queue: str, timeout_s: float | None) -> bytes | NoRow:
        self._note_call(queue)
        if self._phase is _Phase.RUNNING and self._can_wait():
            result = self._waits.take(queue, timeout_s)
            if result is NoRow.TIMED_OUT:
                _require_master(queue)
            return result
        if self._master:
            row = self._waits.take(queue, 0)
            self._taken_after[queue] += isinstance(row, bytes) and self._phase is _Phase.STOPPED
            is_over = self._phase is not _Phase.RUNNING or timeout_s is None
            return NoRow.ENDED if row is NoRow.TIMED_OUT and is_over else row
        if self._phase is _Phase.RUNNING:
            raise FeedError(f"a worker cannot wait for the queue {queue} here; take its rows in a task or in on_start")
        return NoRow.ENDED

    def _note_call(self, queue: str) -> None:
        if self._phase is _Phase.BEFORE_TESTS:
            raise FeedError(
                f"the queue {queue} exists only during a test; create it at the top of the locustfile, and use it in "
                "tasks, in a @setup or in listeners from test_start on"
            )
        _require_master(queue)
        if getcurrent() is not self._starter:
            self._waits.note_call()

    def _can_wait(self) -> bool:
        """Locust's own greenlets read the messages and start the users that would bring a row."""
        current = getcurrent()
        is_locusts = current is self._starter or current in runner_of(self._environment).greenlet
        return isinstance(current, Greenlet) and not is_locusts

    # Locust's events.

    def listen(self, environment: Environment, **_: Any) -> None:
        runner, hooks = environment.runner, environment.events
        if runner is None:
            return
        self._environment, self._phase = environment, _Phase.BEFORE_TESTS
        self._restart()
        if isinstance(runner, WorkerRunner):
            runner.register_message(messages.NOTICE, lambda msg, **_: self._on_notice(**msg.data))
            COURIER.before_send.append(self._send_items)
        else:
            QUEUES.set(environment, self._counts)
            hooks.quit.add_listener(self._log_counts)
        if isinstance(runner, MasterRunner):
            runner.register_message(messages.IDLE, self._on_idle)
            for kind in (PUT, messages.WANT, messages.TAKEN, messages.UNUSED, messages.CLOSE):
                COURIER.receivers[kind] = partial(self._on_item, kind)
            COURIER.after_batch.append(self._exchange)
        prepend_listener(hooks.test_start, self._on_test_start)
        prepend_listener(hooks.test_stopping, self._on_test_stopping)
        prepend_listener(hooks.test_stop, self._on_test_stop)
        gevent.spawn(self._tick_forever)

    def before_setups(self, **_: Any) -> None:
        if hasattr(self, "_environment"):
            self._restart()
            self._phase = _Phase.SETTING_UP

    def _restart(self) -> None:
        self._log_counts()
        environment = self._environment
        is_worker = isinstance(environment.runner, WorkerRunner)
        self._master = None if is_worker else MasterQueues(environment, self.names, self._on_notice)
        self._waits = QueueWaits(environment, self._exchange, is_worker=is_worker)
        self._taken_after, self._full_until_s, self._poll = Counter(), {}, 0

    def _on_test_start(self, **_: Any) -> None:
        if self._phase is not _Phase.SETTING_UP:
            self._restart()
        self._phase, self._starter = _Phase.RUNNING, getcurrent()

    def _on_test_stopping(self, **_: Any) -> None:
        if self._phase is _Phase.RUNNING:
            self._phase = _Phase.STOPPING
            if self._master is None:  # Locust reads no messages while it stops the users
                for asker in self._waits.askers.values():
                    asker.close()
                self._exchange()

    def _on_test_stop(self, **_: Any) -> None:
        if self._phase is _Phase.STOPPING:
            self._phase, self._stopped_s = _Phase.STOPPED, monotonic()
            self._waits.stop_all()
            self._waits.confirm_all()

    def _counts(self) -> list[QueueCounts]:
        return self._master.counts(self._taken_after) if self._master else []

    def _log_counts(self, **_: Any) -> None:
        """Plain Locust has no result. The counts are final only after the workers' last rows and the clean-ups."""
        for counts in self._counts() if self._phase is _Phase.STOPPED else ():
            text = f"{counts.put} rows put, {counts.taken} taken, {counts.left} left"
            lost = f", {counts.held} held by lost workers" if counts.held else ""
            logger.info("the queue %s had %s%s", counts.name, text, lost)

    def _tick_forever(self) -> None:
        while self._has_queues.wait():
            gevent.sleep(_TICK_S)
            attempt(self._tick, None)

    def _tick(self) -> None:
        environment = self._environment
        if self._phase is _Phase.RUNNING:
            self._waits.repeat_old_questions()
            self._waits.stop_dismissed()
            if COURIER.is_ignored:
                self._waits.time_out_all()
            if self._master:
                self._master.tick()
        elif environment.stop_timeout and runner_of(environment).state == STATE_CLEANUP:
            self._waits.stop_all()  # without a timeout Locust kills the users, which would then hit their `on_stop`
        if self._poll and (idle := self._idle()):
            number, self._poll = self._poll, 0
            if self._master:
                self._master.on_idle(LOCAL, number, idle)
            else:
                with contextlib.suppress(RPCError):  # the master asks again
                    runner_of(environment).send_message(messages.IDLE, {"number": number, "idle": idle})

    def _idle(self) -> Idle | None:
        if self._phase is _Phase.RUNNING:
            return self._waits.idle() if COURIER.is_settled else None
        has_handed_over = self._phase is not _Phase.STOPPING and monotonic() > self._stopped_s + SETTLE_S
        return Idle(0, [], []) if has_handed_over and COURIER.is_settled else None

    # Messages.

    def _exchange(self) -> None:
        """Pass on what has changed. Within the master's process, that has its full effect before this returns."""
        if (master := self._master) is None:
            COURIER.flush_soon()
            return
        while True:
            master.answer()
            items = [(queue, *item) for queue, asker in self._waits.askers.items() for item in asker.items()]
            if not items:
                return
            for queue, kind, value in items:
                master.receive(kind, LOCAL, queue, value)

    def _send_items(self) -> None:
        for queue, asker in self._waits.askers.items():
            for kind, value in asker.items():
                COURIER.outbox.add(BatchItem(kind, queue, value))

    def _on_item(self, kind: str, worker: str, queue: str, value: Any) -> None:
        if self._master:
            self._has_queues.set()  # a task may have created the queue
            self._master.receive(kind, worker, queue, value)

    def _on_idle(self, msg: Any, **_: Any) -> None:
        if self._master:
            self._master.on_idle(msg.node_id, msg.data["number"], Idle(*msg.data["idle"]))

    def _on_notice(self, kind: str, queue: str, value: Any) -> None:
        if kind == messages.ANSWER:
            self._waits.askers[queue].on_answer(QueueAnswer(*value))
            if self._master is None:
                COURIER.flush_soon()
        elif kind == messages.FULL:
            self._full_until_s[queue] = monotonic() + messages.FULL_FOR_S if value else 0.0
        elif kind == messages.POLL:
            self._poll = value
            self._has_queues.set()
        elif kind == messages.END:
            self._waits.end(queue, *value)


PROCESS: Final = ProcessQueues()
events.init.add_listener(PROCESS.listen)
SETUPS.before.append(PROCESS.before_setups)
