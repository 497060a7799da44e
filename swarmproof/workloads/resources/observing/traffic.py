"""Shows the script's requests to the resources: the calls of HTTP sessions, and the attempts of other clients."""

import functools
import re
from collections.abc import Callable
from typing import Any
from urllib.parse import urlsplit

from gevent import getcurrent

from swarmproof.load.locust_adapter.attempts.subscription import subscribe
from swarmproof.load.locust_adapter.http_clients.session_calls import INTERCEPTORS
from swarmproof.load.tracking.call_log import CallMoment
from swarmproof.load.tracking.call_outcomes import CallKind, CallOutcome
from swarmproof.load.tracking.recorder import recorder
from swarmproof.records.histories import resource_notes as notes
from swarmproof.records.histories.events import EventLog
from swarmproof.records.histories.operations import FAIL, INFO, OK
from swarmproof.workloads.resources.clients import COVERED, WRITING, Call, covered, encoded
from swarmproof.workloads.resources.declaration import RESOURCES
from swarmproof.workloads.resources.observing.observer import Observer, outcome_of
from swarmproof.workloads.resources.observing.relations import Relations
from swarmproof.workloads.resources.routes import key_of
from swarmproof.workloads.resources.turns import TURNS


class Traffic:
    """That of one process in one test."""

    def __init__(self, log: EventLog) -> None:
        self._relations = Relations()
        self._observers = {declared: Observer(declared, log, self._relations) for declared in RESOURCES.values()}

    def send(self, call: Call, send: Callable[[], Any]) -> Any:
        """Send a session's request, and return its response."""
        is_owned = any(observer.owns(call) for observer in self._observers.values())
        for observer in self._observers.values():
            send = functools.partial(observer.send, call, send, is_owned=is_owned)
        relations, key = self._relations, key_of(call.path)
        if call.method == "PUT":
            relations.add_text(key.rpartition("/")[2])
        if call.method not in WRITING or (is_owned and call.method != "DELETE"):
            return send()
        target, status, before = relations.item(key), INFO, relations.mentions(call.method, call.path)
        for declared, mentions in before.items():
            others = [mention for mention in mentions if not (is_owned and key.endswith(mention.path))]
            send = functools.partial(self._observers[declared].send_linked, send, others)
        try:
            status = outcome_of(response := send())
        finally:
            if status != FAIL:  # objects may have arrived during the request
                self._note_links(call.method, call.path, status, set().union(*before.values()))
        if status == OK and call.method == "POST":
            relations.posted(call.path, call.body(), call.document(response), is_new=response.status_code == 201)
        elif status == OK and call.method == "DELETE":  # the next object with its id has other references
            target.values.clear()
        return response

    def on_other_client(self, method: str, path: str) -> None:
        for observer in self._observers.values():
            observer.on_other_client(method, path)
        self._note_links(method, path, "", set())

    def _note_links(self, method: str, path: str, phase: str, noted: set[notes.Mention]) -> None:
        for declared, mentions in self._relations.mentions(method, path, phase).items():
            if fresh := [mention for mention in mentions if mention not in noted]:
                self._observers[declared].note(notes.LINKS, mentions=fresh)


_traffic = functools.lru_cache(1)(Traffic)


def _text(value: Any) -> str:
    return value.decode(errors="replace") if isinstance(value, bytes) else str(value)


def _on_call(session: Any, arguments: dict[str, Any], send: Callable[[], Any]) -> Any:
    if recorder.events is None or getcurrent() in COVERED:
        return send()
    url, base = _text(arguments.get("url")), str(session.base_url or "")
    try:
        parts = urlsplit(url if url.lower().startswith(("http://", "https://")) else base + url)
        prefix = urlsplit(base).path.rstrip("/")
    except ValueError:
        return send()
    origin, path = f"{parts.scheme}://{parts.netloc.rpartition('@')[2]}", re.sub("//+", "/", parts.path)
    query = "&".join(filter(None, (parts.query, encoded(arguments.get("params")))))
    call = Call(session, arguments, _text(arguments.get("method")).upper(), origin, prefix, path, query)
    traffic = _traffic(recorder.events)
    with covered(), TURNS.take(call.method, is_own=False):
        return traffic.send(call, send)


def _on_attempt(attempt: CallOutcome) -> None:
    is_writing = attempt.kind is CallKind.HTTP and attempt.request_type in WRITING
    if is_writing and getcurrent() not in COVERED and recorder.events is not None:
        _traffic(recorder.events).on_other_client(attempt.request_type, attempt.path)


@functools.cache
def watch_clients() -> None:
    """From now on, in this process."""
    INTERCEPTORS.append(_on_call)
    subscribe(_on_attempt, CallMoment.BEGUN)
