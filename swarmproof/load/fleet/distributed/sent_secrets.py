"""Runs the search for secrets in a Locust process, and brings the results of remote workers to the supervisor.

The master asks in rounds. A worker answers with the digests that the master lacks, and with how far its search is
behind. So the clocks need not agree, and a lost message is made up for by the next.
"""

import atexit
import os
import sys
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import partial
from time import monotonic, monotonic_ns, thread_time
from typing import Any, Final, TypedDict

import gevent
from locust import events
from locust.env import Environment
from locust.exception import RPCError
from locust.runners import STATE_MISSING, MasterRunner, Runner, WorkerRunner

from swarmproof.core.redaction.sent.collector import SENT, Publish
from swarmproof.core.redaction.sent.digests import DIGEST_BYTES, MAX_DIGESTS
from swarmproof.core.redaction.sent.folder import ALWAYS_NS, FOLDER_VARIABLE, RELAY_VARIABLE, DigestFile
from swarmproof.load.control.time_slices import PAUSE_S, at_once
from swarmproof.load.locust_adapter.attempts.sockets import wrap_writes
from swarmproof.load.locust_adapter.listeners import prepend_listener
from swarmproof.load.options.run_settings import RunSettings

_MESSAGE: Final = "swarmproof_sent_secrets"
#: Larger batches are cheaper to search, but a log line waits this long before it can be quoted.
_ROUND_S: Final = 0.25
#: The share of a core that the search gets in any case, and the further share that it gets while no user is ready to
#: run. Without users, it takes what it needs.
_BUSY_SHARE: Final = 0.005
_IDLE_SHARE: Final = 0.025
#: A worker's report after the test waits no longer for the search, or the master might count it as lost.
_REPORT_WITHIN_S: Final = 0.5
#: The master of a large fleet asks no more than 500 workers a second.
_BETWEEN_WORKERS_S: Final = 0.002


class _Answer(TypedDict):
    #: The position of `digests` among all of this worker's.
    offset: int
    digests: bytes
    #: By the master's clock.
    complete_ns: int
    #: Whether it has no test running, and nothing left to search.
    is_idle: bool


def collect_sent_secrets() -> None:
    """Call it once, before the locustfile can send a request."""
    folder, relays = os.environ.pop(FOLDER_VARIABLE, ""), os.environ.pop(RELAY_VARIABLE, "")
    outbox = DigestOutbox(is_local=bool(folder))
    if folder:
        _start(DigestFile(folder).write)
        os.register_at_fork(after_in_child=SENT.stop)  # a script's child must not write into the same file
    elif "--worker" in sys.argv:  # it learns only with the test whether logs are quoted
        _start(outbox.publish)

    def on_init(environment: Environment, **_: Any) -> None:
        runner = environment.runner
        if isinstance(runner, WorkerRunner):
            outbox.listen(runner)
        elif isinstance(runner, MasterRunner) and relays:
            DigestRelay(runner, DigestFile(folder).write).listen()
        if SENT.is_on and runner:
            gevent.spawn(_search_forever, runner)

    prepend_listener(events.init, on_init)


def _start(publish: Publish) -> None:
    SENT.start(publish)
    wrap_writes()
    atexit.register(lambda: at_once(SENT.search()))


def _search_for(cpu_s: float, pause: Callable[[], object]) -> float:
    """Search until nothing is left, this CPU time is used, or the pauses have taken a round. Returns the used time."""
    steps, used_s, has_more = SENT.search(), 0.0, True
    with gevent.Timeout(_ROUND_S, False):
        while has_more and used_s < cpu_s:
            pause()
            began_s = thread_time()
            has_more = next(steps, False) is None
            used_s += thread_time() - began_s
    return used_s


def _search_forever(runner: Runner) -> None:
    busy_s, idle_s, now_s = 0.0, 0.0, monotonic()
    while SENT.is_on:
        gevent.sleep(_ROUND_S)
        before_s, now_s = now_s, monotonic()
        # A step may overdraw a share, but an unused one is not saved up.
        idle_s = min(0.0, idle_s) + (now_s - before_s) * (_IDLE_SHARE if runner.user_count else 1)
        busy_s = min(0.0, busy_s) + (now_s - before_s) * _BUSY_SHARE
        busy_s -= _search_for(busy_s, partial(gevent.sleep, PAUSE_S))
        idle_s -= _search_for(idle_s, gevent.idle)


class DigestOutbox:
    """A worker's side. That of a local worker stays empty, because it has a file."""

    def __init__(self, *, is_local: bool) -> None:
        self._is_local = is_local
        self._digests = bytearray()
        self._offset = self._asked_ns = 0
        self._complete_ns = ALWAYS_NS
        self._is_wanted = self._is_testing = False

    def publish(self, digests: bytes, complete_ns: int) -> None:
        if len(self._digests) + len(digests) > MAX_DIGESTS * DIGEST_BYTES:
            raise OSError("no room for more digests")
        self._digests += digests
        self._complete_ns = complete_ns

    def listen(self, runner: Runner) -> None:
        self._runner = runner
        runner.register_message(_MESSAGE, self._on_question)
        hooks = runner.environment.events
        prepend_listener(hooks.test_start, self._on_test_start)
        hooks.test_stop.add_listener(self._on_test_stop)
        hooks.report_to_master.add_listener(self._on_report)

    def _on_test_start(self, environment: Environment, **_: Any) -> None:
        self._is_wanted = RunSettings.of(environment.parsed_options).wants_sent_secrets
        self._is_testing = not self._is_local
        if self._is_wanted:
            if not (SENT.is_on or self._is_local) and self._complete_ns == ALWAYS_NS:
                _start(self.publish)
                gevent.spawn(_search_forever, self._runner)
            self._send()
        elif not self._is_local:
            SENT.stop()

    def _on_test_stop(self, **_: Any) -> None:
        self._is_testing = False

    def _on_question(self, msg: Any, **_: Any) -> None:
        self._asked_ns, received = msg.data
        del self._digests[: max(0, received - self._offset)]
        self._offset, self._is_wanted = max(self._offset, received), True
        self._send()

    def _send(self) -> None:
        with suppress(RPCError):
            self._runner.send_message(_MESSAGE, self._answer())

    def _on_report(self, data: dict[str, Any], **_: Any) -> None:
        """The master waits for a worker's last report, unlike for an answer. The first says that it can be asked."""
        if not (self._is_testing or self._is_local):
            _search_for(_REPORT_WITHIN_S, lambda: None)
        data[_MESSAGE] = self._answer() if self._is_wanted else None

    def _answer(self) -> _Answer:
        return _Answer(
            offset=self._offset,
            digests=bytes(self._digests),
            complete_ns=self._asked_ns - max(0, monotonic_ns() - self._complete_ns),
            is_idle=not self._is_testing and self._complete_ns == ALWAYS_NS,
        )


@dataclass
class _Worker:
    complete_ns: int
    received_bytes: int = 0
    is_idle: bool = True
    #: Locust logs a warning about a message for which it has no listener yet.
    can_answer: bool = False


class DigestRelay:
    """The master's side. It publishes for all workers together."""

    def __init__(self, runner: MasterRunner, publish: Publish) -> None:
        self._runner, self._publish = runner, publish
        self._workers: dict[str, _Worker] = {}
        self._complete_ns = monotonic_ns()

    def listen(self) -> None:
        environment = self._runner.environment
        replace(RunSettings.of(environment.parsed_options), wants_sent_secrets=True).store(environment.parsed_options)
        self._runner.register_message(_MESSAGE, lambda msg, **_: self._on_answer(msg.node_id, msg.data))
        environment.events.worker_report.add_listener(self._on_report)
        gevent.spawn(self._ask_forever)
        atexit.register(self.finish)

    def _worker(self, name: str) -> _Worker:
        return self._workers.setdefault(name, _Worker(self._complete_ns))

    def _on_report(self, client_id: str, data: dict[str, Any], **_: Any) -> None:
        if _MESSAGE in data:
            self._on_answer(client_id, data[_MESSAGE])

    def _on_answer(self, name: str, answer: _Answer | None) -> None:
        worker = self._worker(name)
        worker.can_answer = True
        if answer is None:
            return
        worker.is_idle, new = False, answer["digests"][worker.received_bytes - answer["offset"] :]
        with suppress(OSError):  # its time then stays as it was
            if new:
                self._publish(new, self._complete_ns)
            worker.received_bytes += len(new)
            worker.complete_ns, worker.is_idle = max(worker.complete_ns, answer["complete_ns"]), answer["is_idle"]

    def _ask_forever(self) -> None:
        while True:
            self.ask()
            gevent.sleep(_ROUND_S)

    def ask(self) -> None:
        """Publish the result of the previous round, and begin the next."""
        clients = [client for client in self._runner.clients.values() if client.state != STATE_MISSING]
        self._advance(min([monotonic_ns(), *(self._worker(client.id).complete_ns for client in clients)]))
        for client in clients:
            if (worker := self._worker(client.id)).can_answer:
                with suppress(RPCError):
                    question: Any = monotonic_ns(), worker.received_bytes  # Locust declares a dictionary
                    self._runner.send_message(_MESSAGE, question, client_id=client.id)
                gevent.sleep(_BETWEEN_WORKERS_S)
            elif client.user_count:  # a worker in another language
                worker.is_idle = False

    def finish(self) -> None:
        self._advance(ALWAYS_NS)

    def _advance(self, limit_ns: int) -> None:
        """A worker that has vanished during a test holds the time back for good."""
        self._complete_ns = min([limit_ns, *(one.complete_ns for one in self._workers.values() if not one.is_idle)])
        self._publish(b"", self._complete_ns)
