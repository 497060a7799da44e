"""The counters behind the numbers. Only a master or local runner has them, and workers ask in Locust's messages.

    worker -> master   "swarmproof_numbers_wanted"   {"serial": 7, "counts": {"user ": 3}}
    master -> worker   "swarmproof_numbers"          {"serial": 7, "firsts": {"user ": 40}}

A worker has one question open, for all who were waiting when it was sent. It keeps no stock, which would leave gaps.
An unanswered question is repeated with the same serial, and gets the same answer.
"""

import contextlib
import logging
from collections import Counter, defaultdict
from functools import partial
from time import monotonic, time
from typing import Any, Final

from gevent import GreenletExit, getcurrent
from gevent.event import AsyncResult
from locust.exception import RPCError
from locust.runners import STATE_CLEANUP, MasterRunner, WorkerRunner

from swarmproof.load.locust_adapter.channel.stopping_worker import receive_while_stopping
from swarmproof.load.tracking.recorder import recorder
from swarmproof.load.tracking.user_life import life_of

logger = logging.getLogger(__name__)

WANTED: Final = "swarmproof_numbers_wanted"
NUMBERS: Final = "swarmproof_numbers"

#: A busy master answers within a second. A message is lost only together with a connection.
ASK_AGAIN_S: Final = 3.0
#: A master that sends heartbeats for this long, but no answer, does not know the question.
GIVE_UP_S: Final = 30.0


class Counters:
    """The next number of each counter."""

    def __init__(self) -> None:
        self._next: Counter[str] = Counter()
        self._last_answers: dict[str, dict[str, Any]] = {}

    def restart(self, **_: Any) -> None:
        """Begin another test. The last answers remain, so that a late repetition takes no number from it."""
        self._next.clear()

    def assign(self, counter: str, number: AsyncResult[int]) -> None:
        number.set(self._take(counter, 1))

    def serve(self, master: MasterRunner) -> None:
        master.register_message(WANTED, partial(self._on_question, master))

    def _take(self, counter: str, count: int) -> int:
        self._next[counter] += count
        return self._next[counter] - count

    def _on_question(self, master: MasterRunner, msg: Any, **_: Any) -> None:
        answer = self._last_answers.get(msg.node_id)
        if answer is None or answer["serial"] != msg.data["serial"]:
            firsts = {counter: self._take(counter, count) for counter, count in msg.data["counts"].items()}
            answer = self._last_answers[msg.node_id] = {"serial": msg.data["serial"], "firsts": firsts}
        master.send_message(NUMBERS, answer, client_id=msg.node_id)


class RemoteCounters:
    """A worker's access to the master's counters."""

    def __init__(self, worker: WorkerRunner) -> None:
        self._worker = worker
        #: By counter, the numbers of the open question, and those for the next.
        self._asked: dict[str, list[AsyncResult[int]]] = {}
        self._queued: defaultdict[str, list[AsyncResult[int]]] = defaultdict(list)
        self._serial, self._sent_s = 0, 0.0
        self._has_stopped_user = False
        worker.register_message(NUMBERS, self._on_answer)
        receive_while_stopping(worker, NUMBERS, lambda: bool(self._asked))

    def assign(self, counter: str, number: AsyncResult[int]) -> None:
        """Set `number` when the master has answered."""
        self._queued[counter].append(number)
        self._ask()

    def wait_for(self, number: AsyncResult[int]) -> None:
        """Return when `number` is set. If the test stops and the master is silent, this stops the user instead."""
        give_up_s = time() + GIVE_UP_S
        while True:
            began_s = monotonic()
            number.wait(ASK_AGAIN_S)
            if number.ready():
                return
            if self._worker.state == STATE_CLEANUP:
                self._warn_of_stop()
                raise GreenletExit
            if life := life_of(getcurrent()):  # the server is not to blame for this user's silence
                recorder.evidence.load.classes[life.class_name].waiting.update(range(int(began_s), int(monotonic())))
            if (self._worker.last_heartbeat_timestamp or 0) > give_up_s:
                raise RuntimeError("the master gives no numbers: it needs the locustfile that its workers have")
            if monotonic() >= self._sent_s + ASK_AGAIN_S:
                self._send()

    def _warn_of_stop(self) -> None:
        if not self._has_stopped_user:
            self._has_stopped_user = True
            logger.warning("the test is stopping and the master is silent, so users that wait for a number are stopped")

    def _ask(self) -> None:
        if self._queued and not self._asked:
            self._asked, self._queued = self._queued, defaultdict(list)
            self._serial += 1
            self._send()

    def _send(self) -> None:
        self._sent_s = monotonic()
        counts = {counter: len(numbers) for counter, numbers in self._asked.items()}
        with contextlib.suppress(RPCError):  # it is repeated
            self._worker.send_message(WANTED, {"serial": self._serial, "counts": counts})

    def _on_answer(self, msg: Any, **_: Any) -> None:
        if msg.data["serial"] != self._serial:
            return
        asked, self._asked = self._asked, {}
        for counter, numbers in asked.items():
            for value, number in enumerate(numbers, msg.data["firsts"][counter]):
                number.set(value)
        self._ask()
