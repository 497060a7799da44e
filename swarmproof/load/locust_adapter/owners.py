"""The start of each user, and the user that a greenlet works for. Both also work in a test that is not recorded."""

from collections.abc import Callable
from functools import cache
from typing import Any, Final

from locust import User

from swarmproof.load.locust_adapter import patches
from swarmproof.load.locust_adapter.runtime.jobs import inherit_state
from swarmproof.load.locust_adapter.users import note_stopped_users
from swarmproof.load.tracking.greenlet_state import greenlet_state

_ON_START: Final = "_swarmproof_on_start"

_observer: Callable[[Any], None] | None = None
_follows_owners = False


def observe_starts(observer: Callable[[Any], None]) -> None:
    """Call `observer` with each user before it runs. It replaces the previous one."""
    global _observer
    _observer = observer
    _wrap_start()


def follow_owners() -> None:
    """Make the other functions of this module work, for the users that start from now on."""
    global _follows_owners
    _follows_owners = True
    _wrap_start()
    inherit_state()
    note_stopped_users()


@cache
def _wrap_start() -> None:
    @patches.around(User, "start")
    def announcing_start(start: patches.Function, self: Any, group: Any) -> Any:
        greenlet = start(self, group)
        if _follows_owners:
            greenlet_state(greenlet).owner = greenlet
            greenlet.rawlink(_disown)
            for callback in vars(self).pop(_ON_START, ()):
                callback(greenlet)
        if _observer is not None:
            _observer(self)
        return greenlet


def _disown(greenlet: Any) -> None:
    greenlet_state(greenlet).owner = None  # this reference cycle would keep the user's sockets open


def when_started(user: User, callback: Callable[[Any], None]) -> None:
    """Call `callback` with the greenlet of a user that is being constructed, before it runs."""
    vars(user).setdefault(_ON_START, []).append(callback)


def owner_of(greenlet: Any) -> Any:
    """Return the greenlet of the user that this one runs, or was started by. None outside any user."""
    if (owner := greenlet_state(greenlet).owner) is not None:
        return owner
    user = next(iter(getattr(greenlet, "args", ())), None)  # it may have started before `follow_owners`
    return greenlet if isinstance(user, User) and user.greenlet is greenlet else None


def is_stopping(greenlet: Any) -> bool:
    """Whether the user of this greenlet is to end, at the latest after its task. A visitor is only with its slot."""
    state = greenlet_state(greenlet)
    if state.slot is not None:
        state = greenlet_state(state.slot.placeholder.greenlet)
    is_retiring = state.pool_gate is not None and state.pool_gate.is_retiring
    return state.was_told_to_stop or is_retiring or (state.life is not None and state.life.end is not None)
