"""Collects evidence that the load has changed what the invariants read.

It is needed only if some kind of write always fails or is redirected. When a write first ends like that, the master
fetches the pages that the invariants name, and compares them after the load. The invariants themselves are not run.
Without these GETs, a redirect to a confirmation leaves the same records as one to a login page.

A value that was sent and shows in a page would be no evidence: it may be the id of a product that was there before.
"""

import contextlib
import hashlib
from collections.abc import Callable
from typing import Any, Final

import gevent
from locust import events
from locust.env import Environment
from locust.exception import RPCError
from locust.runners import MasterRunner, WorkerRunner

from swarmproof.core.redaction import redact
from swarmproof.load.locust_adapter.attempts.subscription import subscribe, unsubscribe
from swarmproof.load.locust_adapter.environment.parts import runner_of
from swarmproof.load.locust_adapter.frames import is_starting_or_stopping_user
from swarmproof.load.locust_adapter.http_clients.diversions import diversion
from swarmproof.load.locust_adapter.listeners import prepend_listener
from swarmproof.load.script.observers import is_observing, observing
from swarmproof.load.tracking.call_log import unobserved
from swarmproof.load.tracking.call_outcomes import CallOutcome
from swarmproof.load.tracking.graphql import is_graphql
from swarmproof.records.histories.attempts import ServerAnswer
from swarmproof.records.run.run_info import LoadEffects
from swarmproof.workloads.ledger.readers.read_client import BrokenReader, ReadClient, ReadError

_MESSAGE: Final = "swarmproof_load_effects"
#: Observing slows a client, so each process looks at only so many writes of tasks.
_SAMPLE: Final = 2000
_MAX_NAMES: Final = 200
_MAX_PAGES: Final = 5
_FETCH_S: Final = 3.0
#: A page that changes within this time without load, as one with a clock does, shows nothing.
_STEADY_S: Final = 1.1

#: The `host` of an invariant, and a path.
Page = tuple[str | None, str]


class LoadWatch:
    """One for each process. `pages` returns those to fetch when a write fails, or is redirected to a given path."""

    def __init__(self, pages: Callable[[str], list[Page]]) -> None:
        self._pages = pages
        #: Set by the first invariant, so that other scripts are spared the cost.
        self.is_wanted = False
        self._environment: Environment  # set at `init`
        self._reset()
        prepend_listener(events.init, self._on_init)

    def _reset(self) -> None:
        self._sampled = 0
        #: The request names that this process has reported, each with whether it was sent in setup.
        self._reported: set[tuple[str, bool]] = set()
        #: In the master, from all processes.
        self._in_setup: set[str] = set()
        self._in_tasks: dict[str, str] = {}
        self._creating: set[str] = set()
        self._baseline: Any = None

    def effects(self) -> LoadEffects:
        """Call it in the master after the load, before an invariant can write."""
        before = self._baseline.get() if self._baseline is not None else {}
        changed = dict(self._fetch(list(before)).items() - before.items())
        if changed:
            gevent.sleep(_STEADY_S)
        return LoadEffects(
            setup=sorted(self._in_setup - self._in_tasks.keys()),
            addresses=self._in_tasks,
            creating=sorted(self._creating),
            has_changed_pages=bool(self._fetch(list(changed)).items() & changed.items()),
        )

    def _on_init(self, environment: Environment, **_: Any) -> None:
        self._environment = environment
        if environment.runner is not None:
            environment.events.test_start.add_listener(self._on_test_start)
            if not isinstance(environment.runner, WorkerRunner):
                environment.runner.register_message(_MESSAGE, self._on_first_write)

    def _on_test_start(self, **_: Any) -> None:
        self._reset()
        if self.is_wanted and not isinstance(self._environment.runner, MasterRunner):
            subscribe(self._on_attempt)

    def _on_attempt(self, call: CallOutcome) -> None:
        name = f"{call.request_type} {call.name or call.path}"
        if (name, False) in self._reported or len(self._reported) >= _MAX_NAMES:
            self._sampled += 1
            if self._sampled >= _SAMPLE:
                unsubscribe(self._on_attempt)
        elif not is_observing() and (key := (name, is_starting_or_stopping_user())) not in self._reported:
            self._reported.add(key)
            place = diversion(call.path, call.location) if call.answer is ServerAnswer.REDIRECT else ""
            is_doubtful = bool(place) or call.answer not in (ServerAnswer.REPLY, ServerAnswer.REDIRECT)
            # With a query or with GraphQL, one path may serve logins too.
            address = "" if call.query or is_graphql(call.request) else redact(call.path)
            report = [redact(name), address, key[1], call.code == 201, is_doubtful, redact(place)]
            # Without workers the message is handled at once, and its greenlet must not join the script's open block.
            with contextlib.suppress(RPCError), unobserved():
                runner_of(self._environment).send_message(_MESSAGE, report)

    def _on_first_write(self, msg: Any, **_: Any) -> None:
        name, address, is_setup, has_created, is_doubtful, place = msg.data
        if has_created:
            self._creating.add(name)
        if is_setup:
            self._in_setup.add(name)
            return
        self._in_tasks[name] = address
        if is_doubtful and self._baseline is None and (pages := self._pages(place)):
            self._baseline = gevent.spawn(self._fetch, pages[:_MAX_PAGES])

    def _fetch(self, pages: list[Page]) -> dict[Page, bytes]:
        """Return a digest of each page that can be read without a login, which would be a write."""
        digests = {}
        for host, path in pages:
            with (
                contextlib.suppress(ReadError, BrokenReader),
                gevent.Timeout(_FETCH_S, False),
                observing(),
                ReadClient(self._environment, host) as client,
            ):
                response = client.get(path, allow_redirects=False)
                if response.status_code == 200:
                    digests[host, path] = hashlib.sha256(response.content).digest()
        return digests
