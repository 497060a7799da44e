"""What one connection of the engine says: which requests go next, and whether what came back is right.

The sibling of the scripted users' `Connection`: opening, ids, sessions, strays and every way to end are the same
(`BaseConnection`), and checks are those of the protocol's client, so that a reply is judged alike whichever way it was
asked for. But requests come from the connection itself, not from callers, and the engine reads it. Here is the
general case, which serves any client; `load.engine.stream` and the protocols' own files are faster where they can be.

A connection has as many *slots* as `--depth` says. Each has a request under way, waits for its turn
(`load.engine.turns`), waits to try again, or is *ready*: it may send as soon as the connection is open.

The scenario's own code may call the client meanwhile, in `on_start`, `on_stop` or a greenlet that it started
(`exchange`, `post`): such a request goes out between the engine's and waits in the same pending map, as a `Call` among
`Request`s. The engine reads its reply and has the event loop wake whoever asked.
"""

from functools import partial
from time import monotonic_ns
from typing import Any, Final

from gevent import getcurrent

from swarmproof.core.units import NS_PER_S
from swarmproof.load.client import BUSY_BACKOFF_MAX_S, BUSY_BACKOFF_S, BUSY_RETRIES, Busy
from swarmproof.load.connections.base import AFTER_TIMEOUT, MAX_UNSENT_BYTES
from swarmproof.load.connections.call import Call, fail_all
from swarmproof.load.engine.lifecycle import MAX_FAILURES, Lifecycle, is_new
from swarmproof.load.engine.state import Ready, Request
from swarmproof.load.recording.failures import ConnectionLost, ReplyTimeout, RequestFailure, UserCodeRaised
from swarmproof.load.recording.statistics import Tally
from swarmproof.load.timing.pace import REFUSED_PAUSE_S
from swarmproof.protocols.errors import LocalProtocolError

# Requests put into bytes in one go: some hundred microseconds of work, so that a deep pipeline is filled over
# several turns.
MAX_BURST: Final = 256

_REFUSED_PAUSE_NS: Final = int(REFUSED_PAUSE_S * NS_PER_S)


class EngineConnection(Lifecycle):
    """Speaks for one user. `next_request` is the least that a subclass defines."""

    __slots__ = ()

    # -- what a protocol defines ---------------------------------------------------------------------------------

    def encode(self, request: Request) -> tuple[Any, bytes, Any]:
        """As `Client._encode`: the id as the reply will name it, the bytes, what the check needs."""
        encoded: tuple[Any, bytes, Any] = self.client.encode_for_engine(self.next_id(), request.what)
        return encoded

    def check(self, request: Request, reply: Any) -> RequestFailure | None:
        """As `Client._check`."""
        failure: RequestFailure | None = self.client.check_for_engine(
            request.request_id, request.name, reply, request.expected
        )
        return failure

    def retry_after_s(self, request: Request, failure: RequestFailure) -> float | None:
        """How long to wait before this request is tried again; None: it has failed."""
        if isinstance(failure, Busy) and request.tries < BUSY_RETRIES:
            return min(BUSY_BACKOFF_S * 2.0**request.tries, BUSY_BACKOFF_MAX_S)
        return None

    def succeeded(self, request: Request, return_ns: int) -> None:
        """Count a request that was answered as it should be."""
        self.told_breaker(1, request.caller)
        tally = self.tally(request.name, 0)  # one for all lengths, of which there may be any number
        tally.lengths_sum += request.length
        tally.add(request.intended_ns, request.first_call_ns, return_ns)

    def told_breaker(self, successes: int, caller: Any = None) -> None:
        """Tell the circuit breaker, if there is one, of requests that ended well."""
        if self._breaker is not None:
            for _ in range(successes):
                self._breaker.succeeded(caller)

    def tally(self, name: str, length: int) -> Tally:
        """Where requests of this kind are counted."""
        tally = self._tallies.get((name, length))
        if tally is None:
            tally = self.recording.tally(name, length)
            self._tallies[name, length] = tally
        return tally

    # -- requests ------------------------------------------------------------------------------------------------

    def go(self, ready: list[Ready]) -> None:
        if self._is_stopping:
            ready = [slot for slot in ready if not is_new(slot[1])]
        self._ready += self._permitted(ready)
        if not self.is_open:
            if self._ready:
                self.wanted.set()
            return
        out = self._outgoing()
        if out:
            self.send(out)

    def _permitted(self, ready: list[Ready]) -> list[Ready]:
        """Those that the circuit breaker does not refuse; the others' slots are free again in a moment."""
        if self._breaker is None:
            return ready
        permitted: list[Ready] = []
        for slot in ready:
            caller = object()
            if slot[1] is None and self._breaker.refuses(caller):
                now_ns = monotonic_ns() + _REFUSED_PAUSE_NS
                self._engine.at(now_ns, partial(self._free_and_go, now_ns))
                continue
            if self._breaker.tries(caller):
                request = self.next_request(slot[0])
                request.caller = caller
                permitted.append((slot[0], request))
            else:
                permitted.append(slot)
        return permitted

    def _free_and_go(self, now_ns: int) -> None:
        self._free(1, now_ns)
        self.go([])

    def _outgoing(self) -> bytes:
        """The bytes of the requests that may go now."""
        ready = self._ready
        if not ready or not self.is_open or len(self.unsent) > MAX_UNSENT_BYTES:
            return b""
        if len(ready) > MAX_BURST:
            ready, self._ready = ready[:MAX_BURST], ready[MAX_BURST:]
            self._engine.at(0, self._first_requests)
        else:
            self._ready = []
        return self._issue(ready)

    def _issue(self, ready: list[Ready]) -> bytes:
        pending, encode = self._pending, self.encode
        pieces = []
        requests = []
        for intended_ns, waiting in ready:
            request = waiting
            try:
                request = request or self.next_request(intended_ns)
                request.request_id, data, request.expected = encode(request)
            except RequestFailure as failure:
                self._not_made(request, intended_ns, failure)
                continue
            except Exception as error:  # the scenario's own code
                self._not_made(request, intended_ns, UserCodeRaised(error))
                continue
            pending[request.request_id] = request
            requests.append(request)
            pieces.append(data)
        call_ns = monotonic_ns()
        for request in requests:
            request.call_ns = call_ns
            request.first_call_ns = request.first_call_ns or call_ns
        return pieces[0] if len(pieces) == 1 else b"".join(pieces)

    def _not_made(self, request: Request | None, intended_ns: int, failure: RequestFailure) -> None:
        """There is nothing to send for this slot. It is free again in a moment, not at once: it would spin."""
        name, caller = (self.first_name, None) if request is None else (request.name, request.caller)
        now_ns = monotonic_ns()
        self.recording.failed(name, intended_ns, 0, now_ns, failure, caller=caller)
        free_ns = now_ns + _REFUSED_PAUSE_NS
        self._engine.at(free_ns, partial(self._free_and_go, free_ns))

    # -- replies -------------------------------------------------------------------------------------------------

    def receive(self, data: bytes) -> bytes:
        try:
            replies = self._receive(data)
        except Exception as error:  # a codec of the scenario's own
            self.lose(UserCodeRaised(error))
            return b""
        if replies:
            self._settle(replies, self._now())
        if not self.is_open:
            return b""
        if self.session.error is not None:
            self._break_malformed(self.session.error)
            return b""
        chatter = b""
        if self._output is not None:
            chatter = self._output()
            if self.session.finished:
                if chatter:
                    self.send(chatter)
                self._break(ConnectionLost(self.session.finished))
                return b""
        return chatter + self._outgoing() if chatter else self._outgoing()

    def _dispatch(self, replies: Any) -> None:
        self._settle(replies, self._now())

    def _settle(self, replies: Any, now_ns: int) -> None:
        """Match, check and record replies; slots that become free are ready or wait for their turn."""
        pending = self._pending
        freed = 0
        for reply in replies:
            request = pending.pop(reply.request_id, None)
            if request is None:
                request = self._owner(reply)
            if type(request) is not Request:
                if request is not None:  # not nobody's
                    self._answer(request, reply, now_ns)
                continue
            self._answered_call_ns = request.call_ns
            return_ns = max(now_ns, request.call_ns)
            try:
                failure = self.check(request, reply)
            except Exception as error:  # the scenario's own code
                failure = UserCodeRaised(error)
            if failure is None:
                self.succeeded(request, return_ns)
                freed += 1
            else:
                self._failed(request, failure, return_ns)
        if freed:
            self._free(freed, now_ns)

    def _failed(self, request: Request, failure: RequestFailure, now_ns: int) -> None:
        delay_s = None if self._is_stopping else self.retry_after_s(request, failure)
        if delay_s is None:
            times = (request.intended_ns, request.first_call_ns, now_ns)
            self.recording.failed(request.name, *times, failure, caller=request.caller)
            self._free(1, now_ns)
            return
        request.tries += 1
        self.recording.resends(request.name, failure)
        self._backing_off.add(request)

        def again() -> None:
            if request in self._backing_off:  # not cancelled meanwhile
                self._backing_off.remove(request)
                self.go([(request.intended_ns, request)])

        self._engine.at(now_ns + int(delay_s * NS_PER_S), again)

    def _free(self, slots: int, now_ns: int) -> None:
        if self._is_stopping:
            self._finish_if_idle()
            return
        self._ready += self.next_turns(slots, now_ns)
        if self._ready and not self.is_open:
            self.wanted.set()

    def next_turns(self, slots: int, now_ns: int) -> list[Ready]:
        """Of `slots` that have become free, those that may send now."""
        return self._permitted([(intended_ns, None) for intended_ns in self._turns.freed(self, slots, now_ns)])

    # -- timeouts ------------------------------------------------------------------------------------------------

    def is_overdue(self, now_ns: int) -> bool:
        return bool(self._pending) and next(iter(self._pending.values())).call_ns + self.timeout_ns <= now_ns

    def sweep(self, now_ns: int) -> None:
        pending = self._pending
        failures = 0
        while pending:
            request_id, request = next(iter(pending.items()))
            if request.call_ns + self.timeout_ns > now_ns:
                break
            if self.ends_at_timeout(request.call_ns):
                self._break(ConnectionLost(AFTER_TIMEOUT), oldest=ReplyTimeout())
                return
            if failures == MAX_FAILURES:
                self._engine.at(0, self._sweep_on)
                break
            failures += 1
            del pending[request_id]
            self._strays.overdue(request_id, request.call_ns, self._answered_call_ns)
            if type(request) is Request:
                self._failed(request, ReplyTimeout(), now_ns)
            else:
                self._fail_own(request, ReplyTimeout())
        if self._ready and self.is_open:
            self.go([])

    def _sweep_on(self) -> None:
        if self.is_open:
            self.sweep(monotonic_ns())

    # -- requests of the scenario's own ----------------------------------------------------------------------------

    def exchange(self, request_id: Any, data: bytes, call: Call) -> Any:
        """As a scripted user's connection. Raises LocalProtocolError in the engine's own greenlet."""
        if getcurrent() is self._engine.greenlet:
            raise LocalProtocolError(
                "with --engine a listener or a check cannot wait for a reply: "
                "make the request in a greenlet of its own (gevent.spawn)"
            )
        return super().exchange(request_id, data, call)

    def _start_timer(self, delay_ns: int) -> None:
        self._timer_runs = True  # the engine looks for timeouts all the time

    def _answer(self, call: Call, reply: Any, now_ns: int) -> None:
        """A reply to such a request; nothing for one whose caller was stopped meanwhile."""
        if call.greenlet is not None:
            self._answered_call_ns = call.call_ns
            self.event_loop.run_callback(call.answer, call.request_id, reply, max(now_ns, call.call_ns))
        self._finish_if_idle()

    def _fail_own(self, call: Call, failure: RequestFailure) -> None:
        self.event_loop.run_callback(fail_all, [(call, call.request_id, failure)])
