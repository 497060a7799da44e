"""Notices when a new connection lacks the requests of `on_start`, which may have logged in or selected a queue."""

import functools
from collections.abc import Callable
from typing import Any, Final

from gevent import getcurrent
from locust import TaskSet

from swarmproof.load.locust_adapter.users import wrap_script_method
from swarmproof.load.tracking.recorder import recorder
from swarmproof.load.tracking.user_life import life_of
from swarmproof.protocols.calls.messages import as_bytes
from swarmproof.records.run.load_kinds import SETUP_NOT_REPEATED

#: A login comes first; an `on_start` with more requests is filling the server with data.
_MAX_KEPT: Final = 16


class StartRequests:
    """The requests of one user's `on_start`, each as its name and a hash of its content."""

    __slots__ = ("_sent", "_user_class", "is_collecting", "missing")

    def __init__(self, user_class: str) -> None:
        self._user_class = user_class
        self._sent: list[tuple[str, int]] = []
        #: Those that the current connection has not carried.
        self.missing: list[tuple[str, int]] = []
        self.is_collecting = False

    @property
    def may_prepare(self) -> bool:
        """Whether `on_start` has sent a request, or still can."""
        return self.is_collecting or bool(self._sent)

    def note_connection(self) -> None:
        """A new connection has been opened."""
        self.missing = self._sent[:]

    def note_request(self, name: str, request: Any, *, is_sent: bool) -> None:
        """A request is about to be sent, or has failed for lack of a connection."""
        if not (self.is_collecting or self.missing):
            return
        key = name, hash(as_bytes(request))
        if is_sent and key in self.missing:
            self.missing.remove(key)
        elif self.is_collecting:
            if key not in self._sent and len(self._sent) < _MAX_KEPT:
                self._sent.append(key)
        elif is_sent:
            self.note_use()

    def note_use(self) -> None:
        """The script relies on the connection now."""
        if self.missing:
            if life := life_of(getcurrent()):
                life.has_missed_start_requests = True
            names = ", ".join(dict.fromkeys(name for name, _ in self.missing))
            text = (
                f"{self._user_class} reconnected without repeating the requests of on_start ({names}); "
                "send what each connection needs in on_connect"
            )
            recorder.evidence.observe(SETUP_NOT_REPEATED, self._user_class, text)


def watch_task_sets(owner: type) -> None:
    """Treat the `on_start` of a user's task sets like its own."""
    for task in getattr(owner, "tasks", None) or ():
        if isinstance(task, type) and issubclass(task, TaskSet) and "_is_start_watched" not in vars(task):
            task._is_start_watched = True  # type: ignore[attr-defined]
            if task.on_start is not TaskSet.on_start:
                wrap_script_method(task, "on_start", _watched)
            watch_task_sets(task)


def _watched(on_start: Callable[..., Any]) -> Callable[..., Any]:
    @functools.wraps(on_start)
    def watched(task_set: Any, *arguments: Any, **named: Any) -> Any:
        client = vars(task_set.user).get("client")
        if not hasattr(type(client), "set_up"):  # another kind of user shares the task set
            return on_start(task_set, *arguments, **named)
        with client.connector.starting():
            return on_start(task_set, *arguments, **named)

    return watched
