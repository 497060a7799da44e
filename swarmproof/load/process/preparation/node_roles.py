"""Serves the roles of a cluster's nodes from the `standing()` of a locustfile's class.

This is the `roles` job, which runs beside the load. It imports the locustfile and stops at Locust's `init` event.
"""

import os
import re
import traceback
from collections.abc import Callable
from contextlib import suppress
from functools import cache
from typing import Any, Final

import gevent
from locust import User, events
from locust.env import Environment

from swarmproof.load.locust_adapter.listeners import listeners_of, prepend_listener
from swarmproof.load.startup.jobs import RolesJob
from swarmproof.targets.role_server import DETAIL_CHARS, RoleAnswer, serve
from swarmproof.targets.stores.store import Standing, Store

#: What code raises when it lacks something that `on_start` or an `init` listener provides.
_NOT_SET_UP: Final = (AttributeError, NameError, TypeError, KeyError)


class _Asker:
    """Asks one node for its role, and connects again after an error."""

    def __init__(self, user: User, access: Any, node: Any, set_up: Callable[[], None]) -> None:
        self._user, self._access, self._node, self._set_up = user, access, node, set_up
        self._store: Any = None

    def __call__(self) -> RoleAnswer:
        try:
            with gevent.Timeout(self._node.timeout_s):
                if self._store is None:
                    self._store = self._access.new_store(self._user)
                    self._store.connection = self._store.connect(self._node)
                found = self._store.standing()
            if found is None:
                return RoleAnswer(None, "standing() returned None")
            if not isinstance(found, Standing):
                return RoleAnswer(None, f"it returned {type(found).__name__}, not Standing", is_broken=True)
            return RoleAnswer(
                (bool(found.leads), int(found.term or 0), int(found.position or 0), bool(found.leader_known))
            )
        except (Exception, gevent.Timeout) as error:
            store, self._store = self._store, None
            with gevent.Timeout(self._node.timeout_s, False), suppress(Exception):
                store.disconnect()
            if isinstance(error, _NOT_SET_UP):
                self._set_up()
            detail = self._access.without_password(f"{type(error).__name__}: {error}")
            return RoleAnswer(None, detail[:DETAIL_CHARS], rest_s=0.05)


def _askers(environment: Environment, job: RolesJob) -> list[_Asker]:
    able: list[Any] = [one for one in environment.user_classes if issubclass(one, Store) and one.having(["standing"])]
    named = [one for one in able if set(job.addresses) & set(re.findall(r"[\w.]+:\d+", one.host or ""))]
    if not (chosen := named or (able if job.is_loaded else [])):
        return []
    environment.host = named[0].host if named else environment.host
    user = chosen[0](environment)
    if user.mistake:
        raise ValueError(user.mistake)
    access, user.client = user.client.access, None  # a write from here would be missing in the history

    @cache
    def set_up() -> None:
        for listener in listeners_of(environment.events.init):
            if getattr(listener, "__module__", "").partition(".")[0] not in ("__main__", "swarmproof", "locust"):
                with suppress(Exception):
                    listener(environment=environment, runner=environment.runner, web_ui=None)
        with suppress(Exception):
            user.on_start()

    first = access.login.nodes(user.target(environment), user.attempt_timeout_s)[0]
    nodes = [first._replace(number=n, host=host, port=port) for n, (host, port) in enumerate(job.nodes, 1)]
    return [_Asker(user, access, node, set_up) for node in nodes]


def serve_instead_of_loading(job: RolesJob) -> None:
    """Make this process serve the roles when Locust fires `init`, before any other listener. It never returns there."""

    def on_init(environment: Environment, **_: Any) -> None:
        try:
            serve(_askers(environment, job))
        finally:  # Locust would log an error and start a load
            traceback.print_exc()
            os._exit(1)

    prepend_listener(events.init, on_init)
