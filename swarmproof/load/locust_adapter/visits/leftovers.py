"""Ends the greenlets and connections that a visitor leaves behind. Locust does neither when a user stops."""

import contextlib
import functools
import logging
import sys
import weakref
from collections.abc import Callable, Iterator
from types import FunctionType
from typing import Any, Final

import gevent
from gevent import getcurrent
from locust import TaskSet, User
from locust.clients import HttpSession
from locust.contrib.fasthttp import FastHttpSession
from locust.user.users import PytestUser

from swarmproof.core.script_objects import attribute_of
from swarmproof.load.locust_adapter.runtime.internal_errors import guarded
from swarmproof.load.locust_adapter.runtime.jobs import inherit_state
from swarmproof.load.locust_adapter.runtime.pauses import unwatch_pauses
from swarmproof.load.locust_adapter.users import set_task_set
from swarmproof.load.tracking.greenlet_state import greenlet_state

logger = logging.getLogger(__name__)

_WITH_USER: Final = TaskSet | HttpSession | FastHttpSession
#: What `sys.getrefcount` returns for an object with one reference, since it counts its argument too.
_ONE_REFERENCE: Final = 2

#: The visitor that has ended last, if there was one.
_last_visitor: Final[list[weakref.ref[Any]]] = []


class VisitorLeftovers:
    """Those of the visit that the current greenlet is about to begin."""

    def __init__(self) -> None:
        _watch_spawns()
        self.spawned: set[Any] = set()
        self.closers: list[Callable[[], None]] = []
        greenlet_state(getcurrent()).leftovers = self

    def wait_for(self, is_awaited: Callable[[Any], bool]) -> None:
        for greenlet in self._running():
            if greenlet is not getcurrent() and is_awaited(greenlet):
                greenlet.join()

    def disconnect(self, user: Any, is_needed: Callable[[Any], bool] = lambda _: False) -> bool:
        """Stop a user's greenlets and close Locust's clients. Returns whether it had any such greenlet.

        Other greenlets that it has spawned keep running, because they may serve a client that all users share.
        """
        has_killed = False
        for greenlet in self._running():
            is_own = greenlet is not user.greenlet and any(_is_part(one, user) for one in _captured_by(greenlet))
            if is_own and not is_needed(greenlet):
                has_killed = True
                greenlet.kill(block=False)
                gevent.sleep(0)
        _close_sessions(user)
        return has_killed

    def remove(self, visitor: Any) -> None:
        if self.disconnect(visitor):
            _announce_kills(type(visitor).__name__)
        while self.closers:
            self.closers.pop()()
        if not self._running():
            _drop_clients(visitor)
            _break_cycles(visitor)

    def _running(self) -> list[Any]:
        return [greenlet for greenlet in self.spawned if not greenlet.dead] if self.spawned else []


def close_after_visit(close: Callable[[], None]) -> None:
    """Call `close` when the current visit ends, if there is one."""
    if leftovers := greenlet_state(getcurrent()).leftovers:
        leftovers.closers.append(close)


@functools.cache
def _watch_spawns() -> None:
    @guarded
    def note(greenlet: Any) -> None:
        if leftovers := greenlet_state(getcurrent()).leftovers:
            leftovers.spawned.add(greenlet)
            greenlet.rawlink(leftovers.spawned.discard)

    inherit_state()
    gevent.Greenlet.add_spawn_callback(note)


@functools.cache
def _announce_kills(class_name: str) -> None:
    logger.warning("greenlets of %s are stopped when their visit ends; join those that must finish", class_name)


def _captured_by(greenlet: Any) -> Iterator[Any]:
    """Yield the arguments of a greenlet's function, the object that it is bound to, and its closure."""
    function = vars(greenlet).get("_run")
    yield from (*greenlet.args, *greenlet.kwargs.values())
    if isinstance(function, functools.partial):
        yield from (*function.args, *function.keywords.values())
        function = function.func
    yield attribute_of(function, "__self__")
    function = attribute_of(function, "__func__", function)
    for cell in (function.__closure__ or ()) if isinstance(function, FunctionType) else ():
        with contextlib.suppress(ValueError):  # it has no value yet
            yield cell.cell_contents


def _is_part(value: Any, visitor: Any) -> bool:
    return value is visitor or (isinstance(value, _WITH_USER) and value.user is visitor)


def _close_sessions(user: User) -> None:
    """Close the clients of Locust's user classes that have no `on_stop` for that. Ours close themselves."""
    for value in vars(user).get("fixtures", ()) if isinstance(user, PytestUser) else list(vars(user).values()):
        if isinstance(value, FastHttpSession) and value.user is user:
            value.client.close()
        elif isinstance(value, HttpSession) and value.user is user:
            _close_pools(value)
    if (module := sys.modules.get("locust.contrib.socketio")) and isinstance(user, module.SocketIOUser):
        user.sio.shutdown()
    if (module := sys.modules.get("locust.contrib.mqtt")) and isinstance(user, module.MqttUser):
        user.client.disconnect()
        user.client.loop_stop()


def _close_pools(session: Any) -> None:
    """urllib3 only forgets its pools, and a response that the script has kept would hold them open."""
    for adapter in session.adapters.values():
        for manager in (getattr(adapter, "poolmanager", None), *getattr(adapter, "proxy_manager", {}).values()):
            if manager is not None and (keys := manager.pools.keys()):
                pools = list(map(manager.pools.get, keys))
                manager.clear()
                for pool in pools:
                    pool.close()


def _drop_clients(visitor: Any) -> None:
    """An unknown client may be shared, so it cannot be closed. Without its last reference, Python closes its sockets.

    The visitor itself may be in reference cycles, and wait long for the garbage collector.
    """
    attributes = vars(visitor)
    for name, value in list(attributes.items()):
        kind: type = type(value)
        is_client = name == "client" or _can_be_closed(kind)
        if is_client and not (_is_part(value, visitor) or kind.__module__.startswith("swarmproof.")):
            del attributes[name]


@functools.lru_cache
def _can_be_closed(kind: type) -> bool:
    """For a class, `hasattr` costs an exception if the attribute is missing."""
    return hasattr(kind, "close")


def _break_cycles(visitor: Any) -> None:
    """Let Python free visitors without the garbage collector, whose pauses would make other visits late.

    The process keeps its latest reply, which refers to its user. So a visitor is freed when the next one ends.
    """
    set_task_set(visitor, None)
    if visitor.greenlet is not None and visitor.greenlet.dead:
        unwatch_pauses(visitor.greenlet)
    if _last_visitor and _is_held_only_by_client(previous := _last_visitor.pop()):
        del vars(previous())["client"]
    _last_visitor.append(weakref.ref(visitor))


def _is_held_only_by_client(visitor: Callable[[], Any]) -> bool:
    """Whether a visitor and its client are garbage. A script may have kept either, or use the client in `__del__`."""
    kind: type = type(visitor())
    if visitor() is None or sys.getrefcount(visitor()) != _ONE_REFERENCE or _has_finalizer(kind):
        return False
    attributes = vars(visitor())
    is_pair = attribute_of(attributes.get("client"), "user") is visitor()
    return is_pair and sys.getrefcount(attributes["client"]) == _ONE_REFERENCE


@functools.lru_cache
def _has_finalizer(kind: type) -> bool:
    return hasattr(kind, "__del__")
