"""Assigns requests and exceptions to the steps in which they happen, and reports each step without its secrets."""

import contextlib
import linecache
import sys
import time
from collections import deque
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, field, replace
from numbers import Real
from pathlib import Path
from traceback import walk_stack, walk_tb
from types import FrameType
from typing import Any, Final
from weakref import WeakKeyDictionary

from gevent import get_hub, getcurrent

from swarmproof.core.redaction.credentials import Credentials
from swarmproof.core.redaction.sent.collector import SENT
from swarmproof.core.script_objects import attribute_of
from swarmproof.load.locust_adapter.http_clients.caught_responses import was_entered
from swarmproof.load.locust_adapter.http_clients.diversions import diversion_of
from swarmproof.load.rehearsal.captures import Capture, UserTraffic
from swarmproof.load.rehearsal.logins import Logins
from swarmproof.load.rehearsal.variables import script_frames, values_at
from swarmproof.load.script.exchanges import DETAILED_CHARS, RawExchange
from swarmproof.load.script.observers import is_observing
from swarmproof.load.script.script_exceptions import is_users, place_of
from swarmproof.load.tracking.call_log import current_log
from swarmproof.load.tracking.exception_state import exception_state
from swarmproof.load.tracking.lineage import lineage
from swarmproof.load.tracking.recorder import recorder
from swarmproof.records.examples.described_failure import DescribedFailure
from swarmproof.records.examples.exchange import REPLY_CHARS, safe_text
from swarmproof.records.examples.steps import DENIED, Began, Request, Step, write_entry
from swarmproof.records.measurements.roles import CONNECT
from swarmproof.records.measurements.violations import INFORMATIONAL, Violation
from swarmproof.records.run.internal_errors import message_of
from swarmproof.records.service.rhythm import overdue_after_ns

#: A step keeps so many requests, then as many failed ones, and always its latest. The same limits its problems.
_MAX_REQUESTS: Final = 20
_MAX_VERBOSE_REQUESTS: Final = 200
_MAX_FEED_LINES: Final = 5
#: So many of the latest requests are kept, to show a write that a reader misses.
_MAX_WRITES: Final = 1_000
#: So many requests are shown as the evidence for one problem.
_MAX_EVIDENCE: Final = 3
_UNREPORTED: Final = "sent, but never reported: catch_response=True needs a `with` block"
#: The modules in which a greenlet waits for another one.
_SYNCHRONIZATION: Final = ("threading", "queue", "gevent.thread", "gevent.lock", "gevent.queue", "gevent.event")


@dataclass
class PushTimes:
    """Tells whether pushes still come. The wait for the first one counts as an interval, as it does for a stream."""

    latest_ns: int = field(default_factory=time.monotonic_ns)
    _longest_ns: int | None = None

    def add(self, now_ns: int) -> None:
        self._longest_ns, self.latest_ns = max(self._longest_ns or 0, now_ns - self.latest_ns), now_ns

    def is_flowing(self, now_ns: int) -> bool:
        return self._longest_ns is not None and now_ns - self.latest_ns <= overdue_after_ns(self._longest_ns)


@dataclass
class OpenStep:
    """A step before redaction."""

    result: Step
    #: Whether it is left out if nothing happens in it.
    is_optional: bool = False
    #: Whether further requests are ignored, as those of a reader that polls.
    is_muted: bool = False
    captures: list[Capture] = field(default_factory=list)
    #: The responses of `catch_response=True` whose with-blocks have not begun.
    unreported: list[tuple[Any, Capture]] = field(default_factory=list)
    is_logging_in: bool = False
    #: The script's lines in which a reader or invariant raised.
    statements: list[str] = field(default_factory=list)
    #: A task passes only if it reports a request.
    is_task: bool = False
    #: Whether the task ended without an exception, such as that of `interrupt()`.
    has_returned: bool = False
    #: Whether it was a task that ended by itself, without a request, a problem or a greenlet.
    was_silent: bool = False
    was_stopped: bool = False
    has_spawned: bool = False
    #: Whether it was reported as not tried, although a greenlet that it started may still send a request.
    awaits_greenlet: bool = False
    #: How long the script has slept in it, where it last did, and whether it is stopped for that.
    slept_s: float = 0.0
    last_sleep: object = None
    has_overslept: bool = False
    #: Whether it was stopped while events or pushes still arrived. The request of an open stream is not yet reported.
    was_receiving: bool = False
    #: The pushes that its user received, and those among them that the script waited for and took.
    arrived: PushTimes = field(default_factory=PushTimes)
    taken: PushTimes = field(default_factory=PushTimes)

    def add_origin(self, error: BaseException) -> None:
        self.statements = script_lines(reversed(script_frames(error)))
        self.add_values(error)

    def mark_evidence(self, text: str = "") -> None:
        """Have the replies shown to the latest requests that contain this text, other than a login's."""
        found = [capture for capture in self.captures if not capture.is_login and text in capture.raw.sent_text()]
        for capture in found[-_MAX_EVIDENCE:]:
            capture.is_evidence = True

    def add_values(self, error: BaseException) -> None:
        self.result.details = self.result.details or [("where", text) for text in values_at(error)]

    def add_feed_line(self, file: str, line: int) -> None:
        lines = self.result.feed_lines
        lines[file] = [*lines.get(file, ()), line][-_MAX_FEED_LINES:]

    def fail(self, problem: str) -> None:
        if problem not in self.result.problems and len(self.result.problems) < _MAX_REQUESTS:
            self.result.problems.append(problem)

    def note(self, text: str, *, was_tried: bool = True) -> None:
        self.result.notes.append(text)
        self.result.was_tried = was_tried


@dataclass
class Actor:
    """A user or reader, with the greenlets and connections that it starts."""

    step: OpenStep | None = None
    traffic: UserTraffic = field(default_factory=UserTraffic)
    #: The first POST of `on_start`, which is shown once if a later step is denied.
    first_post: Capture | None = None
    logins: Logins = field(default_factory=Logins)


def script_lines(frames: Iterable[tuple[FrameType, int]]) -> list[str]:
    """Return the place and source of each frame that is the script's."""
    places = ((frame.f_code.co_filename, number) for frame, number in frames if is_users(frame))
    return [
        f"{Path(file).name}:{number}  {linecache.getline(file, number).strip()}"
        for file, number in dict.fromkeys(places)
    ]


def is_synchronizing(frame: FrameType) -> bool:
    """Whether the frame belongs to a lock, barrier, event or queue."""
    return str(frame.f_globals.get("__name__")).replace("_gevent_c", "") in _SYNCHRONIZATION  # compiled modules


def _is_websocket(session: Any) -> bool:
    return hasattr(session, "frame")


def _calling_place() -> str:
    return next(iter(script_lines(walk_stack(sys._getframe()))), "").partition("  ")[0]


class Journal:
    def __init__(self, *, is_verbose: bool) -> None:
        self._is_verbose = is_verbose
        self.has_failure = False
        #: Whether a user has sent a request or a reader has found a write.
        self.has_activity = False
        #: Whether only some tasks or classes were selected.
        self.is_partial = False
        #: Whether the script has a handler for messages between a master and its workers.
        self.expects_messages = False
        #: The types and lines of the exceptions that steps have reported.
        self.reported: set[tuple[str, str]] = set()
        self._background = OpenStep(Step("", "background"), is_optional=True)
        self._nobody = self._receiver = Actor()
        self._ended: list[OpenStep] = []
        self._secrets: dict[str, None] = {}
        self._earlier_secrets: list[str] = []
        self.user_number = 1
        self._writes: deque[Capture] = deque(maxlen=_MAX_WRITES)
        #: By greenlet: its actor, and the step that spawned it.
        self._actors: WeakKeyDictionary[Any, Actor] = WeakKeyDictionary()
        self._origins: WeakKeyDictionary[Any, OpenStep] = WeakKeyDictionary()
        self._last_failure: object = None
        self._is_push_next = False
        self._last_violation: Violation | None = None

    @property
    def _actor(self) -> Actor:
        if getcurrent() is get_hub():  # pushes are handled in the event loop
            return self._receiver
        actors = (self._actors.get(greenlet) for greenlet in lineage(getcurrent()))
        return next(filter(None, actors), self._nobody)

    @property
    def current(self) -> OpenStep:
        return self._actor.step or self._background

    def begin(self, owner: str, name: str, *, is_optional: bool = False) -> OpenStep:
        """End the step of the current greenlet, and begin its next one."""
        self.end()
        actor = self._actors.setdefault(getcurrent(), Actor())
        step = actor.step = OpenStep(Step(owner, name, user_number=self.user_number if owner else 1), is_optional)
        write_entry(Began(owner, name))
        return step

    def end(self) -> None:
        actor = self._actors.get(getcurrent())
        if actor is not None and (step := actor.step) is not None:
            actor.step = None
            self._recall_login(actor, step)
            self._close(step)

    def _recall_login(self, actor: Actor, step: OpenStep) -> None:
        """A login can fail with status 200, or return a token that the script does not use."""
        requests = [capture for capture in step.captures if capture.is_http]
        if step.result.name == "on_start":
            actor.first_post = next((capture for capture in requests if capture.key[0] == "POST"), None)
        is_denied = any(capture.raw.error and capture.raw.status in DENIED for capture in requests)
        if is_denied and actor.first_post and not actor.first_post.raw.error:
            login = replace(actor.first_post, is_login=True).redacted(self._credentials([actor.first_post, *requests]))
            step.result.details += [("on_start sent", login.sent), ("on_start got ", login.got)]
            actor.first_post = None

    @contextlib.contextmanager
    def step(self, name: str, owner: str = "", *, is_optional: bool = False) -> Iterator[OpenStep]:
        try:
            yield self.begin(owner, name, is_optional=is_optional)
        finally:
            self.end()

    def begin_next_users(self) -> None:
        self.age_secrets()
        for capture in self._writes:
            capture.raw.release_socket()
        self.user_number += 1

    def age_secrets(self) -> None:
        """`Credentials` holds a limited number of secrets, so those of the new users come first."""
        self.flush()
        self._earlier_secrets, self._secrets = Credentials([*self._secrets, *self._earlier_secrets]).values, {}

    def requests_for(self, ref: str) -> list[Request]:
        """Return the first and the latest requests of the blocks with this ref, or else the first that contained it."""
        found = [capture for capture in self._writes if ref in capture.refs]
        found = found or [capture for capture in self._writes if ref in capture.raw.sent_text()][:1]
        del found[1 : 1 - _MAX_EVIDENCE]
        return self.redacted(found)

    def was_omitted(self, ref: str) -> bool:
        """Return whether the requests of a ref's blocks are known in full, and none contains it."""
        sent = [capture for capture in self._writes if ref in capture.refs]
        texts = [capture.raw.sent_text() for capture in sent if capture.is_http or capture.raw.body is not None]
        is_complete = len(texts) == len(sent) > 0 and all(len(text) < DETAILED_CHARS for text in texts)
        return is_complete and ref.isalnum() and not any(ref in text for text in texts)

    def redacted(self, captures: list[Capture]) -> list[Request]:
        shared = self._credentials(captures).values
        return [capture.redacted(Credentials([*capture.secrets(), *shared])) for capture in captures]

    def _credentials(self, captures: list[Capture]) -> Credentials:
        secrets = (secret for capture in captures for secret in capture.secrets())
        return Credentials([*secrets, *self._secrets, *self._earlier_secrets])

    def finish(self) -> None:
        self._close(self._background)
        self.flush()

    def _close(self, step: OpenStep) -> None:
        step.result.feed_lines = dict(step.result.feed_lines)  # its user may take more before it is written
        for response, capture in step.unreported:
            if not was_entered(response):
                self._add(step, capture)
                step.fail(f"{_UNREPORTED} ({capture.place})")
        if problems := step.result.problems:
            unquoted = [line for line in step.statements if line.partition("  ")[2] not in problems[-1]]
            problems[-1] = "\n".join([problems[-1], *unquoted])
        self._add_violations(step)
        if step.is_task and step.result.was_tried and not (step.captures or step.result.problems or step.was_receiving):
            step.note("not tried: no request", was_tried=False)
            step.was_silent, step.awaits_greenlet = not (step.was_stopped or step.has_spawned), step.has_spawned
            step.result.may_need_others |= step.has_returned
        step.result.may_need_others |= self.expects_messages and bool(step.result.owner)
        if step.captures or step.result.problems or step.result.notes or not step.is_optional:
            self.has_failure |= step.result.has_failed
            secrets = dict.fromkeys(secret for capture in step.captures for secret in capture.secrets())
            SENT.hide([secret for secret in secrets if secret not in self._secrets])
            self._secrets |= secrets
            self._ended.append(step)
        if not self._is_verbose:  # with -v, a login's reply waits until later requests show which part is the secret
            self.flush()

    def flush(self) -> None:
        ended, self._ended = self._ended, []
        for step in ended:
            credentials = self._credentials(step.captures)
            problems, notes = (
                [safe_text(text, REPLY_CHARS, credentials) for text in texts]
                for texts in (step.result.problems, step.result.notes)
            )
            host = safe_text(step.result.host, REPLY_CHARS, credentials)
            requests = self.redacted(step.captures)
            details = [(label, safe_text(text, REPLY_CHARS, credentials)) for label, text in step.result.details]
            write_entry(
                replace(step.result, requests=requests, problems=problems, notes=notes, host=host, details=details)
            )

    def on_request(
        self, request_type: Any = "", name: Any = "", response: Any = None, exception: Any = None, **event: Any
    ) -> None:
        """The listener of Locust's request event. Readers' clients call it too."""
        step, self._last_failure = self.current, exception
        is_http = attribute_of(response, "status_code") is not None
        is_push, self._is_push_next = self._is_push_next or getcurrent() is get_hub(), False
        if step.is_muted or (is_observing() and (step is self._background or step.is_optional)):
            return  # the result of a reader in the background appears in its ledger's step
        if is_push:
            self._actor.traffic.note_push()
            step.arrived.add(time.monotonic_ns())
        traffic = UserTraffic() if is_push else self._actor.traffic.take(is_connect=name == CONNECT)
        raw = RawExchange(request_type, name, response, exception, traffic.payload)
        place = _calling_place()
        took = event.get("response_time")
        took_ms = float(took) if isinstance(took, Real) and not is_push else None
        diverted_to = self._diversion(str(request_type), event.get("url"), response) if is_http else ""
        key = (str(request_type), str(name), raw.status, raw.error, place, diverted_to)
        capture = Capture(raw, traffic, took_ms, place, is_http, key, is_push=is_push, diverted_to=diverted_to)
        if isinstance(exception, DescribedFailure):
            cause = exception.setup_failure or exception
            capture.was_sent = name == CONNECT or not exception.lacks_connection
            capture.has_failed_setup = cause is not exception
            capture.raised = cause.script_error
            capture.is_consequence = capture.has_failed_setup and any(
                str(cause) == earlier.raw.error for earlier in step.captures
            )
        capture.is_login = step.is_logging_in
        capture.refs = tuple(block.ref for block in getattr(current_log(), "blocks", ()))
        self._add(step, capture)
        if not (is_push or is_observing()) and (request_type != "GET" or current_log() is not None):
            self._writes.append(capture)
        self._add_violations(step)
        self.has_failure |= bool(exception)
        self.has_activity |= not is_observing()
        self._credit_spawner()

    def expect_push(self) -> None:
        """The next event is that of a push, although it may be fired in the script's greenlet."""
        self._is_push_next = True

    def note_taken_push(self) -> None:
        """The script has taken a push."""
        self.current.taken.add(time.monotonic_ns())

    def _diversion(self, method: str, url: object, response: Any) -> str:
        """Return the unrelated page to which a user's request has led, unless that was the result of a login."""
        step = self.current.result
        is_starting = step.name.rpartition(".")[2] == "on_start"
        if not step.owner or self._actor.logins.note(method.upper(), str(url), response, is_starting=is_starting):
            return ""
        if attribute_of(attribute_of(response, "diverted_to"), "is_expected") is True:
            return ""
        destination = diversion_of(url, response, is_read=method == "GET")
        return (destination.page or next(iter(destination.via), "")) if destination else ""

    def on_spawn(self, greenlet: Any) -> None:
        if (actor := self._actors.get(getcurrent())) and actor.step:
            self._origins[greenlet], actor.step.has_spawned = actor.step, True

    def _credit_spawner(self) -> None:
        for greenlet in lineage(getcurrent()):
            if (step := self._origins.get(greenlet)) and step.awaits_greenlet:
                step.awaits_greenlet, notes = False, ["its greenlet has now sent a request"]
                self._close(OpenStep(replace(step.result, notes=notes, was_tried=True, may_need_others=False)))

    def on_http_call(self, _session: Any, arguments: dict[str, Any], send: Callable[[], Any]) -> Any:
        """Send the request of an HTTP session, and watch for its with-block if it needs one."""
        response, step = send(), self.current
        if arguments.get("catch_response") and not is_observing():
            raw, place = RawExchange(arguments["method"], arguments["url"], response), _calling_place()
            capture = Capture(raw, UserTraffic(), None, place, is_http=True, key=(raw.status, place))
            waiting = [pair for pair in step.unreported if not was_entered(pair[0])]
            step.unreported = [*waiting[:_MAX_REQUESTS], (response, capture)]
        return response

    def _add(self, step: OpenStep, capture: Capture) -> None:
        kept, limit = step.captures, _MAX_VERBOSE_REQUESTS if self._is_verbose else _MAX_REQUESTS
        if kept and kept[-1].key == capture.key and not self._is_verbose:
            capture.count += kept.pop().count
        elif len(kept) > limit and (len(kept) > 2 * limit or not (kept[-1].raw.error or kept[-1].diverted_to)):
            step.result.omitted_requests += kept.pop().count
        kept.append(capture)

    def _add_violations(self, step: OpenStep) -> None:
        known = recorder.violations.examples
        start = known.index(self._last_violation) + 1 if self._last_violation in known else 0
        for violation in known[start:]:
            self._last_violation = violation
            if violation.kind not in INFORMATIONAL:
                step.fail(": ".join(filter(None, (violation.kind, violation.detail))))

    def on_logged_failure(self, method: str, name: str, error: object) -> None:
        """Report a failure in Locust's table that had no event, such as a stream that broke after its start."""
        if error is not self._last_failure:
            self.current.fail(f"{method} {name}: {error}")

    def on_exception(self, exception: BaseException, title: str = "", **_: Any) -> None:
        place = place_of(exception, exception.__traceback__)
        self.reported.add((place.exception, place.line))
        if not exception_state(exception).is_in_journal:
            exception_state(exception).is_in_journal = True
            self.current.add_values(exception)
            frames = [frame for frame, _ in walk_tb(exception.__traceback__)]
            lacks_reply = any(map(is_users, frames)) and not (self.current.captures or self.current.unreported)
            self.current.result.may_need_others |= lacks_reply or any(map(is_synchronizing, frames[-1:]))
            title = title or ": ".join(filter(None, (place.exception, message_of(exception))))
            self.current.fail("\n".join([title, *reversed(script_lines(walk_tb(exception.__traceback__)))]))

    def noting_payloads(self, encode: Callable[..., Any], client: Any = None) -> Callable[..., Any]:
        """Wrap an encoder whose last argument is the request: that of a `Client`, or else a serializer."""

        def noting(*arguments: Any) -> Any:
            traffic = self._actor.traffic
            traffic.begin_request(client.payload_with_id(*arguments) if client else arguments[-1])
            result = encode(*arguments)
            if client and not _is_websocket(client.connection.session):  # a masked frame could not be redacted
                traffic.note_encoded(result[1])
            return result

        return noting

    def watch_session(self, session: Any) -> None:
        """Keep the handshake and the traffic of a new connection."""
        actor, opening, receive = self._actor, session.opening, session.receive_data
        actor.traffic.reply_matcher = session.reply_matcher
        if _is_websocket(session):
            actor.traffic.is_websocket = True
            method = "pack" if hasattr(session, "pack") else "frame"
            frame = getattr(session, method)

            def noting_message(message: Any) -> Any:
                if getcurrent() is not get_hub():
                    self._actor.traffic.note_encoded(message)
                return frame(message)

            setattr(session, method, noting_message)

        def noting_opening() -> bytes:
            data: bytes = opening()
            actor.traffic.opening, actor.traffic.greeting = data, bytearray()
            actor.traffic.closing = ""
            return data

        def noting_data(data: bytes) -> Any:
            self._receiver = actor
            actor.traffic.add(data, is_handshake=not session.ready)
            messages = receive(data)
            actor.traffic.note_messages(messages or ())
            if reason := getattr(session, "close_reason", ""):
                actor.traffic.closing = f"close {session.close_code}: {reason}"
            return messages

        session.opening, session.receive_data = noting_opening, noting_data
        session.read_single_reply = lambda _: None  # this shortcut would bypass `noting_data`
