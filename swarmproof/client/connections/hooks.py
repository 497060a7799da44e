"""The methods that a script defines for its connections."""

import functools
import inspect
import logging
from typing import Any, ClassVar, Final, cast

from swarmproof.client.recording.failures import ServerError
from swarmproof.load.options import OptionMistake

logger = logging.getLogger(__name__)


class ConnectionHooks:
    """A mixin for users whose client has one connection."""

    #: Whether a script may have a method with a hook's name and other parameters, such as a task. It is not called.
    predates_hooks: ClassVar[bool] = True

    def on_connect(self) -> None:
        """Override this to log in or subscribe. It runs on every connection, before any other request.

        Its requests wait for their replies. One that fails raises, which closes the connection.
        """

    def leader_hint(self, error: ServerError) -> str | bool | None:
        """Override this to follow a "not the leader" error: return the leader's address, or True if it names none.

        The client then moves to that node and sends the request again, so the error must mean that it had no effect.
        """
        return None


class PushHooks(ConnectionHooks):
    """A mixin for users whose protocol has pushed messages."""

    def on_push(self, name: str, payload: Any) -> Any:
        """Override this to see each pushed message. A failed `assert` makes the run invalid.

        It runs in the event loop, so it can send but cannot wait. If the server asked for an answer, return it.
        """


_PARAMETERS: Final = {
    "on_connect": ("self",),
    "leader_hint": ("self", "error"),
    "on_push": ("self", "name", "payload"),
    "check": ("self", "sent", "received"),
}


@functools.lru_cache(maxsize=256)
def defines(user_class: type, hook: str) -> bool:
    """Return whether the script has overridden this hook. Raises OptionMistake if it cannot be called."""
    method = getattr(user_class, hook, None)
    if method is None or method is getattr(PushHooks, hook):
        return False
    if not issubclass(user_class, ConnectionHooks) or (hook == "on_push" and not issubclass(user_class, PushHooks)):
        logger.warning("swarmproof does not call %s.%s: this kind of user has no such hook", user_class.__name__, hook)
        return False
    return is_usable(cast(type, user_class), hook, predates_hook=user_class.predates_hooks)


@functools.lru_cache(maxsize=256)
def is_usable(user_class: type, hook: str, *, predates_hook: bool) -> bool:
    """Whether the class's method has the hook's parameters. If not, it warns if `predates_hook`, or else raises."""
    method = getattr(user_class, hook)
    try:
        inspect.signature(method).bind(*_PARAMETERS[hook])
        if not (inspect.iscoroutinefunction(method) or inspect.isgeneratorfunction(method)):
            return True
    except TypeError:
        pass
    problem = f"{user_class.__name__}.{hook} must be a plain method of ({', '.join(_PARAMETERS[hook])})"
    if not predates_hook:
        raise OptionMistake(problem)
    logger.warning("%s, or swarmproof does not call it", problem)
    return False
