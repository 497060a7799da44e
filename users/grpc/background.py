"""A call that goes on while its task does something else: a future, or one that streams in either direction.

Its *driver* greenlet runs and records it, so it is recorded whether or not the script looks at it again. A second
greenlet takes the requests from the script's iterator, which may block.
"""

from collections.abc import Callable, Iterator
from time import monotonic_ns
from typing import Any, Final
from weakref import ref

import gevent
from gevent.event import Event

from swarmproof.client.connections.http2 import Unprocessed
from swarmproof.client.recording.failures import RequestFailure, UserCodeRaised
from swarmproof.client.recording.requests import ends_a_user
from swarmproof.load.tracking.stream_life import StreamLife
from swarmproof.protocols.grpc import PREFIX_BYTES
from swarmproof.protocols.http2.compression import Field
from swarmproof.users.grpc.accounts import Accounts
from swarmproof.users.grpc.failures import CallFailure, Cancelled
from swarmproof.users.grpc.rpc import Method, Rpc
from swarmproof.users.grpc.server import Server

#: With more unread messages than this, the server gets no further credit.
MAX_UNREAD_BYTES: Final = 262_144
#: So much of a streamed request is kept until the server answers, to send it again on another connection.
MAX_REPEATED_BYTES: Final = 262_144
#: No further request is taken from the script while the kernel has not accepted this much.
MAX_UNSENT_BYTES: Final = 1_048_576
_UNSENT_POLL_S: Final = 0.002
_MESSAGES_PER_TURN: Final = 32


class BackgroundRpc(Rpc):
    """The script's side reads its attributes, and calls `await_change`, `take` and `stop`."""

    __slots__ = (
        "_accounts",
        "_driver",
        "_has_sent_all",
        "_is_repeatable",
        "_may_send",
        "_script",
        "_sender",
        "_turn_ns",
        "_unread_bytes",
        "callbacks",
        "changed",
        "ending",
        "head_ns",
        "is_counted",
        "is_done",
        "life",
    )

    def __init__(self, server: Server, method: Method, block: bytes, body: bytes) -> None:
        super().__init__(server, method, block, body)
        self.changed = Event()
        #: Whether it is over, checked and recorded. Then the driver calls the `callbacks`.
        self.is_done = False
        self.callbacks: list[Callable[[], None]] = []
        #: What the request iterator raised to end the user or its task, such as StopUser.
        self.ending: BaseException | None = None
        #: The record of a streamed response from its head on, and whether that head is counted as a success.
        self.life: StreamLife | None = None
        self.head_ns = 0
        self.is_counted = False
        self._script = ref(gevent.getcurrent())
        self._may_send = Event()
        self._has_sent_all = not method.streams_requests
        self._is_repeatable = True
        self._unread_bytes = 0
        #: Since when it is the server's turn in a streamed request; 0 while it is the script's.
        self._turn_ns = 0
        self._driver: Any = None
        self._sender: Any = None

    def start(self, accounts: Accounts, requests: Iterator[bytes] | None) -> Any:
        """`requests` yields framed messages. Returns the driver."""
        self._accounts = accounts
        if requests is not None:
            self.body = bytearray()
        return gevent.spawn(self._drive, requests)

    def _drive(self, requests: Iterator[bytes] | None) -> None:
        try:
            if requests is not None and not self.is_over:
                self._sender = gevent.spawn(self._send_all, requests)
            self._driver = gevent.getcurrent()
            self._accounts.perform(self)
        finally:
            self._driver, self.is_done = None, True
            self.release_request()
            if self._sender is not None:
                self._sender.kill(block=False)
            self.changed.set()
        while self.callbacks:
            self.callbacks.pop(0)()

    def await_change(self, timeout_s: float | None) -> bool:
        """Wait for the head, a message or the end. Returns False after the timeout."""
        self.changed.clear()
        if (life := self.life) is None:
            return bool(self.changed.wait(timeout_s))
        if self.method.streams_requests:
            self._begin_turn()
        life.is_awaited = True
        try:
            has_changed = bool(self.changed.wait(timeout_s))
        except BaseException as error:
            life.interrupt(error)
            raise
        life.is_awaited = False
        return has_changed

    def stop(self, failure: RequestFailure) -> bool:
        """End it from any greenlet but the driver. Returns False if it was over."""
        if self.is_done or (self.is_over and type(self.failure) is not Unprocessed):
            return False
        is_connecting = not (self.may_be_applied or self.is_over) and self._driver is not None
        self.abort(failure)
        if is_connecting:
            self._driver.kill(failure, block=False)
        return True

    def _begin(self) -> None:
        if self.failure is not None:  # it was cancelled before its driver started
            raise self.failure
        super()._begin()
        self._may_send.set()

    def wait(self) -> None:
        super().wait()
        if self.life is not None and not (self.is_counted or self.is_over):
            self.is_counted = True
            self._accounts.on_streaming(self)

    def unanswered_since_ns(self) -> int:
        if self.method.streams_requests and self.call_ns:
            return self._turn_ns or monotonic_ns()
        return self.intended_ns

    def _default_timeout_ns(self) -> int:
        return self.server.timeout_ns if self._has_sent_all and not self.method.streams_responses else 0

    def _has_whole_request(self) -> bool:
        return self._has_sent_all

    def _can_repeat(self) -> bool:
        return self._is_repeatable

    # -- requests ---------------------------------------------------------------------------------------------------

    def _send_all(self, requests: Iterator[bytes]) -> None:
        try:
            self._wait_for_credit()
            asked_ns = monotonic_ns()
            for number, data in enumerate(requests, 1):
                if number == 1 and not (self.received_bytes or self.is_over):
                    self._start_clock(asked_ns)
                self._send(data)
                if number % _MESSAGES_PER_TURN == 0:
                    gevent.sleep(0)
            self._send(b"")
        except gevent.GreenletExit:
            self.stop(Cancelled())
        except BaseException as error:
            if ends_a_user(error):
                self.ending = error
                self.stop(Cancelled())
            elif not self.stop(UserCodeRaised(error)):
                raise

    def _start_clock(self, asked_ns: int) -> None:
        """Leave out the time that the script took for its first message: the server had nothing to answer."""
        now_ns = monotonic_ns()
        if self.life is not None:
            self.life.postpone(now_ns - asked_ns, now_ns)
        else:
            self.intended_ns += now_ns - asked_ns
            self.call_ns = self.sent_ns = now_ns

    def _begin_turn(self) -> None:
        """The script has sent a message or waits for one. The silence until now was its think time, and no stall."""
        if not self._turn_ns:
            self._turn_ns = monotonic_ns()
            if self.life is not None:
                self.life.listen(self._turn_ns)

    def _send(self, data: bytes) -> None:
        """No data ends the request."""
        self._wait_for_credit()
        if self._is_repeatable:
            self._is_repeatable = self.head is None and len(self.body) + len(data) <= MAX_REPEATED_BYTES
            if self._is_repeatable:
                self.body += data
            else:
                self.body = b""
        self._has_sent_all = not data
        self.connection.protocol.send(self, data, self._has_sent_all)
        self.connection.flush()
        if self._has_sent_all or self.method.streams_responses:
            self._limit_silence()

    def _wait_for_credit(self) -> None:
        while True:
            if not self.may_be_applied or self.is_over:
                self._may_send.clear()
                self._may_send.wait()
            elif self.unsent is not None:
                self._limit_silence()
                self._may_send.clear()
                self._may_send.wait()
            elif len(self.connection.unsent) > MAX_UNSENT_BYTES:
                self._limit_silence()
                gevent.sleep(_UNSENT_POLL_S)
            else:
                if not self.expires_ns:
                    self.deadline_ns = 0
                if not self.method.streams_responses:
                    self._turn_ns = 0
                return

    def _limit_silence(self) -> None:
        """The server's turn has come. A stream of responses may be quiet for any time, but not a single response."""
        self._begin_turn()
        if not (self.deadline_ns or self.method.streams_responses):
            self.connection.set_deadline(self, monotonic_ns() + self.server.timeout_ns)

    def on_sent(self) -> None:
        if self.deadline_ns and not self.expires_ns:
            self.deadline_ns = monotonic_ns() + self.server.timeout_ns
        self._may_send.set()

    # -- responses --------------------------------------------------------------------------------------------------

    def on_head(self, status: int, fields: list[Field], values: dict[bytes, bytes]) -> None:
        super().on_head(status, fields, values)
        if self.is_over or b"grpc-status" in values:  # these are trailers
            return
        self.changed.set()
        if self.method.streams_responses and (life := self._accounts.life_of(self)) is not None:
            self.life, self.head_ns, life.reader = life, life.last_ns, self._script
            self.notify()

    def on_data(self, data: bytes) -> None:
        if (life := self.life) is None:
            super().on_data(data)
            return
        life.progress(max(self.connection.heard_ns, life.last_ns))
        super().on_data(data)
        if self._reader.rest is not None and not life.partial_since_ns:
            life.partial_since_ns = life.last_ns

    def _on_messages(self, messages: list[bytes]) -> None:
        if not self.method.streams_responses:
            super()._on_messages(messages)
            return
        if (life := self.life) is not None:
            life.partial_since_ns = self._turn_ns = 0
            for _ in messages:
                life.event(life.last_ns)
        self.messages += messages
        self._unread_bytes += sum(map(len, messages)) + PREFIX_BYTES * len(messages)
        self.is_paused |= self._unread_bytes > MAX_UNREAD_BYTES
        self.changed.set()

    def take(self) -> Any:
        """Parse the oldest unread message. Raises CallFailure, with which the call has then ended."""
        message = self.messages.popleft()
        self._unread_bytes -= len(message) + PREFIX_BYTES
        if self.is_over and self.life is not None:
            self.life.take_old(self.return_ns)
        if not self.is_over and self.is_paused and self._unread_bytes <= MAX_UNREAD_BYTES // 2:
            self.connection.resume(self)
            if self.life is not None:
                self.life.partial_since_ns = 0
                self.life.listen(monotonic_ns())
        try:
            return self.parse(message)
        except CallFailure as failure:
            self.abort(failure)
            raise

    def _accept(self) -> None:
        if not self.method.streams_responses:
            super()._accept()
            return
        # The call is recorded now, so what the script has not read yet is checked here, and parsed again for it.
        for place, message in enumerate(list(self.messages)):
            try:
                self.parse(message)
            except CallFailure as failure:
                self.failure = failure
                while len(self.messages) > place:
                    self.messages.pop()
                return
