"""Carries rows, and reports about them, from the workers to the master.

    worker -> master   "swarmproof_feed_batch"     {"test": 1, "first": 40, "items": [...], "wants_receipt": false}
    master -> worker   "swarmproof_feed_receipt"   {"test": 1, "receipt": [42, false]}

A worker sends in the next turn of its event loop, and never waits for a receipt, because Locust reads no messages while
it stops users. `test` counts the tests of that worker.
"""

import contextlib
from collections.abc import Callable
from dataclasses import dataclass, field
from time import monotonic, time
from typing import Any, Final

import gevent
from gevent.event import Event
from gevent.lock import RLock
from locust import events
from locust.env import Environment
from locust.exception import RPCError
from locust.runners import MasterRunner, Runner, WorkerRunner

from swarmproof.load.feeds.batches import BatchInbox, BatchItem, BatchOutbox, ItemBatch, Receipt
from swarmproof.load.feeds.sharing import GIVE_UP_S
from swarmproof.load.locust_adapter.listeners import prepend_listener
from swarmproof.load.locust_adapter.runtime.internal_errors import attempt
from swarmproof.load.setups.registry import SETUPS

BATCH: Final = "swarmproof_feed_batch"
RECEIPT: Final = "swarmproof_feed_receipt"

#: A worker asks for a receipt this often, and less often while the last one has not come.
_RECEIPT_EVERY_S: Final = 0.1
_ASK_AGAIN_S: Final = 1.0


@dataclass(slots=True)
class _Stream:
    """What the master has from one worker."""

    test: int
    inbox: BatchInbox = field(default_factory=BatchInbox)
    #: Whether the master has begun another test since.
    is_outdated: bool = False


class Courier:
    """Items arrive in order and exactly once, unless their worker dies first."""

    def __init__(self) -> None:
        #: In the master, by kind of item. They are called with the worker's id, the feed's name and the value.
        self.receivers: dict[str, Callable[[str, str, Any], None]] = {}
        #: Called before a worker sends, and after the master has received. They may add items, or send answers.
        self.before_send: list[Callable[[], None]] = []
        self.after_batch: list[Callable[[], None]] = []
        self.outbox = BatchOutbox()
        self._runner: Runner | None = None
        self._streams: dict[str, _Stream] = {}
        self._test = 0
        self._has_news, self._lock = Event(), RLock()
        self._receipt_due_s = 0.0
        self._has_stopped = False
        self._first_asked_s: float | None = None  # by the wall clock, as Locust's heartbeats
        self._has_receipt = False

    @property
    def is_ignored(self) -> bool:
        """Whether the master keeps sending heartbeats but has never answered, because its script has no feeds."""
        if self._has_receipt or self._first_asked_s is None:
            return False
        return (getattr(self._runner, "last_heartbeat_timestamp", None) or time()) > self._first_asked_s + GIVE_UP_S

    @property
    def is_settled(self) -> bool:
        """Whether the master has acknowledged everything that this worker has sent."""
        return not self.outbox

    def send(self, kind: str, feed: str, value: Any) -> None:
        """Send an item to the master. It does not block while users run."""
        self.outbox.add(BatchItem(kind, feed, value))
        self.flush_soon()

    def flush_soon(self) -> None:
        self._has_news.set()
        if self._has_stopped and gevent.getcurrent() is not gevent.get_hub():  # the process may be about to exit
            self.flush()

    def flush(self) -> None:
        """Send now what has not been sent."""
        with self._lock:
            for listener in self.before_send:
                listener()
            for batch in self.outbox.batches():
                self._post(batch)

    def listen(self, environment: Environment, **_: Any) -> None:
        runner, hooks = environment.runner, environment.events
        self._runner = runner
        if isinstance(runner, MasterRunner):
            runner.register_message(BATCH, self._on_batch)
            prepend_listener(hooks.test_start, self.outdate_streams)
        elif isinstance(runner, WorkerRunner):
            runner.register_message(RECEIPT, self._on_receipt)
            prepend_listener(hooks.test_start, self._begin_test)
            prepend_listener(hooks.test_stop, self._end_test)  # before the last report, for which the master waits
            hooks.quitting.add_listener(lambda **_: self.flush())
            gevent.spawn(self._send_forever)

    # A worker.

    def _begin_test(self, **_: Any) -> None:
        self._test += 1
        self.outbox, self._has_stopped = BatchOutbox(), False

    def _end_test(self, **_: Any) -> None:
        """The worker may exit before it reads a receipt, so it repeats what may have been lost."""
        self._has_stopped = True
        self.outbox.rewind()
        self.flush()

    def _send_forever(self) -> None:
        while True:
            self._has_news.wait(_RECEIPT_EVERY_S if self.outbox else None)
            self._has_news.clear()
            attempt(self.flush, None)
            if self.outbox and monotonic() >= self._receipt_due_s:
                self._receipt_due_s = monotonic() + _ASK_AGAIN_S
                self._first_asked_s = self._first_asked_s or time()
                with self._lock:
                    self._post(self.outbox.empty_batch(), wants_receipt=True)

    def _post(self, batch: ItemBatch, *, wants_receipt: bool = False) -> None:
        if self._runner:
            with contextlib.suppress(RPCError):  # the next receipt shows the gap
                self._runner.send_message(BATCH, {"test": self._test, "wants_receipt": wants_receipt} | batch._asdict())

    def _on_receipt(self, msg: Any, **_: Any) -> None:
        self._has_receipt = True
        if msg.data["test"] == self._test:
            self.outbox.on_receipt(Receipt(*msg.data["receipt"]))
            self._receipt_due_s = monotonic() + _RECEIPT_EVERY_S
            self._has_news.set()

    # The master.

    def outdate_streams(self, **_: Any) -> None:
        """Another test begins, so drop what still arrives from the previous one."""
        for stream in self._streams.values():
            stream.is_outdated = True

    def _on_batch(self, msg: Any, **_: Any) -> None:
        worker, data = msg.node_id, msg.data
        stream = self._streams.get(worker)
        if stream is None or stream.test < data["test"]:
            stream = self._streams[worker] = _Stream(data["test"])
        if stream.test != data["test"]:
            return
        items, receipt = stream.inbox.receive(ItemBatch(data["first"], data["items"]))
        for kind, feed, value in () if stream.is_outdated else items:
            self.receivers[kind](worker, feed, value)
        for listener in self.after_batch:
            listener()
        if data["wants_receipt"] and self._runner:
            with contextlib.suppress(RPCError):  # the worker asks again
                self._runner.send_message(RECEIPT, {"test": stream.test, "receipt": receipt}, client_id=worker)


COURIER: Final = Courier()
events.init.add_listener(COURIER.listen)
SETUPS.before.append(COURIER.outdate_streams)
