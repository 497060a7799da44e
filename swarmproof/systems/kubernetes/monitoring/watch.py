"""Follows one kind of object in a namespace, and records when it could not.

A gap is a harness failure, because readiness leaves no trace that could be read later.
"""

import threading
import time
from collections import deque
from collections.abc import Callable
from typing import Final, NamedTuple

from swarmproof.targets.kubernetes_api import ApiError, Namespace, Object
from swarmproof.targets.runtime.errors import TargetError

#: Each request ends after this long, so that a silently broken connection is noticed.
_ROUND_S: Final = 5
#: A watch that continues this soon replays what it has missed with nearly the right times.
_TOLERATED_GAP_NS: Final = 2_000_000_000
_AGAIN_S: Final = 0.25
_POLL_S: Final = 0.01
_MAX_GAPS: Final = 100
_TOO_OLD: Final = 410


class Gap(NamedTuple):
    from_ns: int
    to_ns: int
    why: str


class Watch:
    """Calls `note(object, is_gone)` for each existing object, and from a thread for each change."""

    def __init__(
        self, namespace: Namespace, resource: str, note: Callable[[Object, bool], None], closed: threading.Event
    ) -> None:
        self._namespace, self.resource, self._note, self._closed = namespace, resource, note, closed
        self._known: dict[str, Object] = {}
        self._version = ""
        self._gaps: deque[Gap] = deque(maxlen=_MAX_GAPS)
        self._failing: Gap | None = None
        #: When it was last known to be up to date.
        self._current_ns = 0

    def start(self) -> None:
        """Errors: TargetError."""
        self._list()
        threading.Thread(target=self._follow, name=f"watch-{self.resource}", daemon=True).start()

    def gaps(self) -> list[Gap]:
        """Return the periods without evidence. If the watch has only just failed, wait to see whether it resumes."""
        while (failing := self._failing) and time.monotonic_ns() - failing.from_ns <= _TOLERATED_GAP_NS:
            time.sleep(_POLL_S)
        return [*self._gaps, *([failing._replace(to_ns=time.monotonic_ns())] if failing else [])]

    def confirm(self, within_s: float) -> None:
        """Check with a new request that it has seen the present state. Errors: TargetError."""
        deadline = time.monotonic() + within_s
        while True:
            listed = {one["metadata"]["uid"]: _version_of(one) for one in self._namespace.list(self.resource)}
            if listed == {uid: _version_of(one) for uid, one in self._known.copy().items()}:
                return
            asked_ns = time.monotonic_ns()
            time.sleep(_AGAIN_S)
            if self._current_ns > asked_ns:  # it is only busy
                return
            if time.monotonic() > deadline:
                raise TargetError(f"the watch of {self.resource} has fallen behind")

    def _list(self) -> None:
        snapshot = self._namespace.snapshot(self.resource)
        listed = {one["metadata"]["uid"] for one in snapshot["items"]}
        for body in [body for uid, body in self._known.items() if uid not in listed]:
            self._deliver(body, is_gone=True)
        for body in snapshot["items"]:
            known = self._known.get(body["metadata"]["uid"])
            if known is None or _version_of(known) != _version_of(body):
                self._deliver(body, is_gone=False)
        self._version, self._current_ns = _version_of(snapshot), time.monotonic_ns()

    def _deliver(self, body: Object, *, is_gone: bool) -> None:
        self._note(body, is_gone)
        if is_gone:
            self._known.pop(body["metadata"]["uid"], None)
        else:
            self._known[body["metadata"]["uid"]] = body

    def _follow(self) -> None:
        while not self._closed.is_set():
            began_ns = time.monotonic_ns()
            try:
                if self._failing or not self._version:
                    self._resume()
                self._round()
            except Exception as error:  # whatever it is, the evidence is missing
                if isinstance(error, ApiError) and error.status == _TOO_OLD:
                    self._version = ""
                now_ns = time.monotonic_ns()
                # An error after a whole round is a timeout, and nobody knows when the connection broke.
                is_timeout = now_ns - began_ns > 2 * _ROUND_S * 1e9
                since_ns = max(began_ns, self._current_ns) if is_timeout else now_ns
                self._failing = self._failing or Gap(since_ns, now_ns, str(error) or repr(error))
            self._closed.wait(_AGAIN_S - (time.monotonic_ns() - began_ns) / 1e9)

    def _resume(self) -> None:
        if self._version:
            self._namespace.snapshot(self.resource, fields="metadata.name=-")  # a watch shows no sign of life
        else:
            self._list()
        if self._failing and time.monotonic_ns() - self._failing.from_ns > _TOLERATED_GAP_NS:
            self._gaps.append(self._failing._replace(to_ns=time.monotonic_ns()))
        self._failing = None

    def _round(self) -> None:
        asked_ns, sent_ns = time.monotonic_ns(), 0
        for change, body in self._namespace.watch(self.resource, self._version, for_s=_ROUND_S):
            if self._closed.is_set():
                return
            sent_ns = sent_ns or self._namespace.last_sent_ns
            if change != "BOOKMARK":
                if sent_ns - asked_ns > _TOLERATED_GAP_NS > time.monotonic_ns() - sent_ns:  # it may be a late replay
                    self._gaps.append(Gap(asked_ns, sent_ns, "throttling or a slow login delayed the watch"))
                self._deliver(body, is_gone=change == "DELETED")
            self._version, self._current_ns = _version_of(body), time.monotonic_ns()
        sent_ns = sent_ns or self._namespace.last_sent_ns
        if time.monotonic_ns() - sent_ns > 2 * _ROUND_S * 1e9:
            self._gaps.append(Gap(sent_ns, time.monotonic_ns(), "the API server stalled"))


def _version_of(body: Object) -> str:
    return str(body["metadata"]["resourceVersion"])
