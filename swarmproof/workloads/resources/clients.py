"""Shows the script's requests to the resources: the calls of HTTP sessions, and the attempts of other clients."""

import contextlib
import functools
import json
import re
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass
from typing import Any, Final, Protocol
from urllib.parse import urlsplit

from gevent import getcurrent

from swarmproof.load.locust_adapter.attempts.subscription import subscribe
from swarmproof.load.locust_adapter.http_clients.session_calls import INTERCEPTORS
from swarmproof.records.recorder import recorder
from swarmproof.records.tracking.call_log import Moment
from swarmproof.records.tracking.call_outcomes import CallOutcome, Kind
from swarmproof.workloads.resources.api import parsed
from swarmproof.workloads.resources.turns import TURNS

_WRITING: Final = frozenset({"POST", "PUT", "PATCH", "DELETE"})


@dataclass(slots=True)
class Call:
    """One call of a session's `request`."""

    session: Any
    arguments: Mapping[str, Any]
    method: str
    #: Without a login; the path of the session's host; and the whole path.
    origin: str
    prefix: str
    path: str
    has_query: bool

    def body(self) -> Any:
        """Return the JSON body, or None if it has another or none. Streams are left unread."""
        data = self.arguments.get("data")
        if data or self.arguments.get("files"):
            return parsed(data) if isinstance(data, str | bytes | bytearray) else None
        try:
            return json.loads(json.dumps(self.arguments.get("json")))
        except (TypeError, ValueError):  # the client will say so
            return None

    def document(self, response: Any) -> Any:
        return None if self.arguments.get("stream") or not response.status_code else parsed(response.content)


class Watcher(Protocol):
    def owns(self, call: Call) -> bool:
        """Return whether the path is that of its creates, or of one of its objects."""

    def around(self, call: Call, send: Callable[[], Any], *, is_owned: bool) -> Any:
        """Send the request, and return its response. `is_owned`: some resource owns it."""

    def on_socket(self, method: str, path: str) -> None:
        """Another client is sending a writing request."""


#: By the name of the resource.
WATCHERS: Final[dict[str, Watcher]] = {}
#: The greenlets whose traffic is accounted for.
_COVERED: Final[set[Any]] = set()


@contextlib.contextmanager
def covered() -> Iterator[None]:
    """The requests in this block are not taken for those of another client."""
    greenlet = getcurrent()
    is_outermost = greenlet not in _COVERED
    _COVERED.add(greenlet)
    try:
        yield
    finally:
        if is_outermost:
            _COVERED.discard(greenlet)


def _text(value: Any) -> str:
    return value.decode(errors="replace") if isinstance(value, bytes) else str(value)


def _on_call(session: Any, arguments: dict[str, Any], send: Callable[[], Any]) -> Any:
    if recorder.events is None or getcurrent() in _COVERED:
        return send()
    url, base = _text(arguments.get("url")), str(session.base_url or "")
    try:
        parts = urlsplit(url if url.lower().startswith(("http://", "https://")) else base + url)
        prefix = urlsplit(base).path.rstrip("/")
    except ValueError:
        return send()
    origin, path = f"{parts.scheme}://{parts.netloc.rpartition('@')[2]}", re.sub("//+", "/", parts.path)
    has_query = bool(parts.query or arguments.get("params"))
    call = Call(session, arguments, _text(arguments.get("method")).upper(), origin, prefix, path, has_query)
    is_owned = any(watcher.owns(call) for watcher in WATCHERS.values())
    for watcher in WATCHERS.values():
        send = functools.partial(watcher.around, call, send, is_owned=is_owned)
    with covered(), TURNS.take(call.method, is_own=False):
        return send()


def _on_attempt(attempt: CallOutcome) -> None:
    is_writing = attempt.kind is Kind.HTTP and attempt.request_type in _WRITING
    if is_writing and getcurrent() not in _COVERED and recorder.events is not None:
        for watcher in WATCHERS.values():
            watcher.on_socket(attempt.request_type, attempt.path)


@functools.cache
def watch_clients() -> None:
    """From now on, in this process."""
    INTERCEPTORS.append(_on_call)
    subscribe(_on_attempt, Moment.BEGUN)
