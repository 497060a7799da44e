"""Runs a ledger's `listen` function from before the first write until the final read has ended.

It is a reader and not a user: a user that outlasts the others would stretch the load, with its rates and outages.
"""

import time
from array import array
from bisect import bisect_left
from collections.abc import Callable, Iterable
from itertools import zip_longest
from typing import TYPE_CHECKING, Any, Final

import gevent
import requests

from swarmproof.client.recording.failures import RequestFailure
from swarmproof.core.script_objects import attribute_of
from swarmproof.core.units import NS_PER_S
from swarmproof.load.rehearsal.hooks import note_exception, note_response, noting_login
from swarmproof.load.script.observers import is_spared, observing
from swarmproof.records.run.faults import FaultRecord
from swarmproof.workloads.ledger.readers.read_client import (
    CONNECT_S,
    BrokenReader,
    ReadClient,
    ReadError,
    describe,
    run_login,
)
from swarmproof.workloads.ledger.readers.read_writes import cooperatively

if TYPE_CHECKING:
    from locust import User
    from locust.env import Environment

_RECONNECT_S: Final = 0.05
#: After the server has rejected the login or the subscription.
_DENIED_S: Final = 0.5
#: The users wait so long for a function that shows no subscription, such as one that uses another client.
_CONNECTED_S: Final = 1.0
#: They wait so long for a login and a streamed response, at most half the run time. Its head may need a first message.
_SUBSCRIBED_S: Final = 5.0
_MAX_RECEIVED: Final = 5_000_000


class Absences:
    """The periods from the end of a listener's function until it has subscribed again."""

    def __init__(self) -> None:
        self._begins_ns, self._ends_ns = array("q"), array("q")

    def begin(self) -> None:
        if len(self._begins_ns) == len(self._ends_ns):
            self._begins_ns.append(time.monotonic_ns())

    def end(self, at_ns: int = 0) -> None:
        if len(self._begins_ns) > len(self._ends_ns):
            self._ends_ns.append(at_ns or time.monotonic_ns())

    @property
    def total_s(self) -> float:
        periods = zip_longest(self._begins_ns, self._ends_ns, fillvalue=time.monotonic_ns())
        return sum(end_ns - begin_ns for begin_ns, end_ns in periods) / NS_PER_S

    def overlap(self, from_ns: int, to_ns: int) -> bool:
        """Return whether the listener was away at some moment of this period."""
        first = bisect_left(self._ends_ns, from_ns)
        return first < len(self._begins_ns) and self._begins_ns[first] <= to_ns


class _WaitingClient(ReadClient):
    """A subscription may be quiet for any time."""

    is_subscribing = False
    #: When the first stream began or the first message arrived, or 0.
    subscribed_ns = 0
    is_logging_in = False

    def __init__(self, environment: Environment, host: str | None, user: type[User] | None) -> None:
        super().__init__(environment, host, user)
        self.absences = Absences()

    def note_subscription(self) -> None:
        self.subscribed_ns = self.subscribed_ns or time.monotonic_ns()
        self.absences.end()

    def _http_request(self, method: Any, url: Any, *arguments: Any, **options: Any) -> requests.Response:
        self.is_subscribing = streams = bool(options.get("stream"))
        began_ns = time.monotonic_ns()
        try:
            response = super()._http_request(method, url, *arguments, **{"timeout": (CONNECT_S, None)} | options)
        finally:
            self.is_subscribing = False
        if streams:
            self.note_subscription()
        elif not self.is_logging_in:  # a long poll listens while it waits for its response
            self.absences.end(began_ns)
        return response

    def _protocol_method(self, name: str) -> Any:
        if self.protocol is not None and not self.protocol.connection.is_open:
            self.close_protocol()  # after a silent reconnect, the function would wait without its subscription
            raise ReadError("the connection was lost")
        self.is_subscribing = True  # `on_connect` may take a while
        try:
            return super()._protocol_method(name)
        finally:
            self.is_subscribing = False

    def note_call(self, *, writes: bool, streams: bool = False) -> None:
        if streams:
            self.note_subscription()
        elif not self.is_logging_in:  # a call that subscribes looks like any other
            self.absences.end()


class Listener:
    """Calls the function again whenever it ends, as a client that reconnects."""

    def __init__(self, listen: Callable[[Any], Iterable[Any]], ledger: Any, environment: Environment) -> None:
        self._listen, self._login = listen, ledger.login
        self._client = _WaitingClient(environment, ledger.host, ledger.user)
        self._received: list[Any] = []
        self._broken = ""
        self._started_ns = 0
        self.absences = self._client.absences
        run_time_s = getattr(environment.parsed_options, "run_time", None)
        self._patience_s = min(_SUBSCRIBED_S, run_time_s / 2) if run_time_s else _SUBSCRIBED_S
        self.reconnections = 0
        #: The seconds in which it lost, or could not make, a connection that network faults can reach.
        self._cut_at_s: set[int] = set()
        #: Why a missing message proves nothing.
        self.doubt = ""
        #: The latest exception of the function, other than a lost connection.
        self.mistake = ""
        self._raised: Exception | None = None
        self._login_response: requests.Response | None = None
        self._refusal: requests.Response | None = None
        self._greenlet = gevent.spawn(self._run)

    def wait_until_connected(self) -> None:
        began = time.monotonic()
        deadline = began + _CONNECTED_S
        while (now := time.monotonic()) < deadline and not self._client.subscribed_ns:
            if self._client.is_logging_in or self._client.is_subscribing:
                deadline = max(deadline, min(now + _CONNECTED_S, began + self._patience_s))
            gevent.sleep(0.01)
        self._started_ns = time.monotonic_ns()

    def note_faults(self, faults: Iterable[FaultRecord]) -> None:
        """Doubt missing messages if a network fault may have kept it out. Healing may reset connections too."""
        for fault in (fault for fault in faults if fault.traits.acts_on_network):
            first, last = fault.requested_ns // NS_PER_S, (fault.healed_ns or time.monotonic_ns()) // NS_PER_S + 1
            if any(first <= second <= last for second in self._cut_at_s):
                self.doubt = self.doubt or f"listen= lost its connection during the fault {fault.kind} {fault.target}"

    def why_missed(self, last_ns: int) -> str:
        """Return why missing messages prove nothing, or "". The last of their writes was made at `last_ns`."""
        if not self.doubt and max(last_ns, self._started_ns) < self._client.subscribed_ns:
            return "only the first messages are missing, and listen= may not have subscribed by then"
        return self.doubt

    def received(self, _client: object) -> list[Any]:
        """Return everything so far, as `read` would."""
        if self._broken:
            raise BrokenReader(self._broken)
        return self._received[:]

    def note_mistake(self) -> None:
        """Add the evidence for `mistake` to the current step of `swarmproof try`."""
        if self._refusal is not None:
            with noting_login():
                note_response(self._login_response)
            note_response(self._refusal)
        if self._raised is not None:
            note_exception(self._raised)

    def stop(self) -> None:
        self._greenlet.kill(timeout=1)
        self._client.close()

    @observing()
    def _run(self) -> None:
        while True:
            self._client.error, is_denied = None, False
            try:
                if self._login is not None:
                    self._client.is_logging_in = True
                    self._login_response = run_login(self._login, self._client)
                    self._client.is_logging_in = False
                for value in cooperatively(self._listen(self._client)):
                    if len(self._received) == _MAX_RECEIVED:
                        self._broken = f"listen= yielded more than {_MAX_RECEIVED} values"
                        return
                    self._client.note_subscription()
                    self._received.append(value)
            except Exception as raised:
                is_rpc_error = attribute_of(raised, "trailing_metadata") is not None
                is_call = isinstance(raised, RequestFailure) or is_rpc_error
                error = self._client.error or raised if is_call else raised
                is_denied = isinstance(error, ReadError) and 400 <= error.status < 500
                is_cut = isinstance(error, OSError | EOFError | ReadError) or "Closed" in type(error).__name__
                if is_denied or not is_cut:
                    self.mistake = f"listen= raised {describe(error)}"
                    self._raised, self._refusal = raised, self._client.last_response if is_denied else None
                if is_denied or not is_cut or not self._started_ns:
                    self.doubt = self.doubt or f"listen= raised {describe(error)}"
                if is_cut and not is_spared():
                    self._cut_at_s.add(time.monotonic_ns() // NS_PER_S)
            self.absences.begin()
            self._client.close_protocol()  # a second subscription on it would repeat each message
            self.reconnections += 1
            gevent.sleep(_DENIED_S if is_denied else _RECONNECT_S)
