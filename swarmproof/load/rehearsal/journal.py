"""Assigns requests and exceptions to the steps in which they happen, and reports each step without its secrets."""

import contextlib
import linecache
import sys
from collections import deque
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, field, replace
from numbers import Real
from pathlib import Path
from traceback import walk_stack, walk_tb
from types import FrameType
from typing import Any, Final

from gevent import get_hub, getcurrent

from swarmproof.core.redaction.credentials import Credentials
from swarmproof.core.redaction.shared_logins import hide_in_logs
from swarmproof.load.fleet.recording.exchanges import RawExchange
from swarmproof.load.fleet.recording.observers import is_observing
from swarmproof.load.fleet.recording.script_exceptions import is_users, place_of
from swarmproof.load.locust_adapter.http_clients.caught_responses import was_entered
from swarmproof.load.recording.failures import ConnectFailed, SetupFailed
from swarmproof.load.rehearsal.captures import Capture, Traffic
from swarmproof.load.rehearsal.variables import values_at
from swarmproof.records.examples.exchange import REPLY_CHARS, safe_text
from swarmproof.records.examples.steps import Began, Step, write_entry
from swarmproof.records.measurements.roles import CONNECT
from swarmproof.records.measurements.violations import INFORMATIONAL, Violation
from swarmproof.records.recorder import recorder
from swarmproof.records.tracking.call_log import current_log
from swarmproof.records.tracking.lineage import lineage

#: A step keeps so many requests, then as many failed ones, and always its latest. The same limits its problems.
_MAX_REQUESTS: Final = 20
_MAX_VERBOSE_REQUESTS: Final = 200
_MAX_FEED_LINES: Final = 5
#: So many of the latest requests are kept, to show a write that a reader misses.
_MAX_WRITES: Final = 1_000
_UNREPORTED: Final = "sent, but never reported: catch_response=True needs a `with` block"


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
    traffic: Traffic = field(default_factory=Traffic)


def script_lines(frames: Iterable[tuple[FrameType, int]]) -> list[str]:
    """Return the place and source of each frame that is the script's."""
    places = ((frame.f_code.co_filename, number) for frame, number in frames if is_users(frame))
    return [
        f"{Path(file).name}:{number}  {linecache.getline(file, number).strip()}"
        for file, number in dict.fromkeys(places)
    ]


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
        #: The types and lines of the exceptions that steps have reported.
        self.reported: set[tuple[str, str]] = set()
        self._background = OpenStep(Step("", "background"), is_optional=True)
        self._nobody = self._receiver = Actor()
        self._ended: list[OpenStep] = []
        self._secrets: dict[str, None] = {}
        self._earlier_secrets: list[str] = []
        self.user_number = 1
        self._writes: deque[Capture] = deque(maxlen=_MAX_WRITES)
        self._last_failure: object = None
        self._last_violation: Violation | None = None

    @property
    def _actor(self) -> Actor:
        if getcurrent() is get_hub():  # pushes are handled in the event loop
            return self._receiver
        actors = (getattr(greenlet, "rehearsal_actor", None) for greenlet in lineage(getcurrent()))
        return next(filter(None, actors), self._nobody)

    @property
    def current(self) -> OpenStep:
        return self._actor.step or self._background

    def begin(self, owner: str, name: str, *, is_optional: bool = False) -> OpenStep:
        """End the step of the current greenlet, and begin its next one."""
        self.end()
        actor = vars(getcurrent()).setdefault("rehearsal_actor", Actor())
        step = actor.step = OpenStep(Step(owner, name, user_number=self.user_number if owner else 1), is_optional)
        write_entry(Began(owner, name))
        return step

    def end(self) -> None:
        actor = getattr(getcurrent(), "rehearsal_actor", None)
        if actor is not None and (step := actor.step) is not None:
            actor.step = None
            self._close(step)

    @contextlib.contextmanager
    def step(self, name: str, owner: str = "", *, is_optional: bool = False) -> Iterator[OpenStep]:
        try:
            yield self.begin(owner, name, is_optional=is_optional)
        finally:
            self.end()

    def begin_next_users(self) -> None:
        """`Credentials` holds a limited number of secrets, so those of the new users come first."""
        self.flush()
        self._earlier_secrets, self._secrets = Credentials([*self._secrets, *self._earlier_secrets]).values, {}
        self.user_number += 1

    def sent_with(self, text: str) -> str:
        """Return the first request of a user that contained this text, redacted; or ""."""
        capture = next((capture for capture in self._writes if text in capture.raw.sent_text()), None)
        return capture.redacted(self._credentials([capture])).sent if capture else ""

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
        self._add_violations(step)
        if step.captures or step.result.problems or step.result.notes or not step.is_optional:
            self.has_failure |= step.result.has_failed
            secrets = dict.fromkeys(secret for capture in step.captures for secret in capture.secrets())
            hide_in_logs([secret for secret in secrets if secret not in self._secrets])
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
            requests = [each.redacted(Credentials([*each.secrets(), *credentials.values])) for each in step.captures]
            details = [(label, safe_text(text, REPLY_CHARS, credentials)) for label, text in step.result.details]
            write_entry(
                replace(step.result, requests=requests, problems=problems, notes=notes, host=host, details=details)
            )

    def on_request(
        self, request_type: Any = "", name: Any = "", response: Any = None, exception: Any = None, **event: Any
    ) -> None:
        """The listener of Locust's request event. Readers' clients call it too."""
        step, is_http, self._last_failure = self.current, hasattr(response, "status_code"), exception
        if step.is_muted or (is_observing() and (step is self._background or step.is_optional)):
            return  # the result of a reader in the background appears in its ledger's step
        is_push = getcurrent() is get_hub()
        if is_push:
            self._actor.traffic.note_push()
        traffic = Traffic() if is_push else self._actor.traffic.take(is_connect=name == CONNECT)
        raw = RawExchange(request_type, name, response, exception, traffic.payload)
        place = _calling_place()
        took = event.get("response_time")
        took_ms = float(took) if isinstance(took, Real) and not is_push else None
        key = (str(request_type), str(name), raw.status, raw.error, place)
        capture = Capture(raw, traffic, took_ms, place, is_http, key, is_push=is_push)
        capture.was_sent = name == CONNECT or not isinstance(exception, ConnectFailed)
        capture.has_failed_setup = isinstance(exception, SetupFailed)
        self._add(step, capture)
        if not (is_push or is_observing()) and (request_type != "GET" or current_log() is not None):
            self._writes.append(capture)
        self._add_violations(step)
        self.has_failure |= bool(exception)
        self.has_activity |= not is_observing()

    def on_http_call(self, _session: Any, arguments: dict[str, Any], send: Callable[[], Any]) -> Any:
        """Send the request of an HTTP session, and watch for its with-block if it needs one."""
        response, step = send(), self.current
        if arguments.get("catch_response") and not is_observing():
            raw, place = RawExchange(arguments["method"], arguments["url"], response), _calling_place()
            capture = Capture(raw, Traffic(), None, place, is_http=True, key=(raw.status, place))
            waiting = [pair for pair in step.unreported if not was_entered(pair[0])]
            step.unreported = [*waiting[:_MAX_REQUESTS], (response, capture)]
        return response

    def _add(self, step: OpenStep, capture: Capture) -> None:
        kept, limit = step.captures, _MAX_VERBOSE_REQUESTS if self._is_verbose else _MAX_REQUESTS
        if kept and kept[-1].key == capture.key and not self._is_verbose:
            capture.count += kept.pop().count
        elif len(kept) > limit and (len(kept) > 2 * limit or not kept[-1].raw.error):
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

    def on_exception(self, exception: BaseException, **_: Any) -> None:
        place = place_of(exception, exception.__traceback__)
        self.reported.add((place.exception, place.line))
        if not vars(exception).get("is_in_journal"):
            vars(exception)["is_in_journal"] = True
            self.current.add_values(exception)
            title = ": ".join(filter(None, (place.exception, str(exception))))
            self.current.fail("\n".join([title, *reversed(script_lines(walk_tb(exception.__traceback__)))]))

    def noting_payloads(
        self, encode: Callable[..., Any], payload_of: Callable[[Any], Any] | None = None
    ) -> Callable[..., Any]:
        """Wrap a client's encoder, whose last argument is the request."""

        def noting(*arguments: Any) -> Any:
            self._actor.traffic.payload = payload_of(arguments[-1]) if payload_of else arguments[-1]
            self._actor.traffic.pushed = b""
            return encode(*arguments)

        return noting

    def watch_session(self, session: Any) -> None:
        """Keep the handshake and the incoming bytes of a new connection."""
        actor, opening, receive = self._actor, session.opening, session.receive_data

        def noting_opening() -> bytes:
            actor.traffic.opening, actor.traffic.greeting = opening(), bytearray()
            actor.traffic.closing = ""
            return actor.traffic.opening

        def noting_data(data: bytes) -> Any:
            self._receiver = actor
            actor.traffic.add(data, is_handshake=not session.ready)
            messages = receive(data)
            if reason := getattr(session, "close_reason", ""):
                actor.traffic.closing = f"close {session.close_code}: {reason}"
            return messages

        session.opening, session.receive_data = noting_opening, noting_data
