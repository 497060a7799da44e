"""Counts the scenario's exceptions by location. A failed `assert` is a check of the server; others are script errors.

Locust fires `user_error` for tasks and `on_start`, our clients for codecs and `check`, and this module for the rest.
"""

import functools
import sysconfig
import time
import traceback
from collections.abc import Callable
from dataclasses import dataclass
from importlib.machinery import EXTENSION_SUFFIXES
from pathlib import Path
from types import FrameType, TracebackType
from typing import Any, Final

from gevent import get_hub, getcurrent
from locust import TaskSet, User
from locust.env import Environment

from swarmproof.core.portable.text import in_folders
from swarmproof.core.script_objects import attribute_of
from swarmproof.core.units import NS_PER_S
from swarmproof.load.locust_adapter.listeners import ENDINGS, add_recording_listener
from swarmproof.load.locust_adapter.runtime.hidden_exceptions import watch_hidden_exceptions
from swarmproof.load.locust_adapter.runtime.internal_errors import attempt, guarded
from swarmproof.load.locust_adapter.users import wrap_script_method
from swarmproof.load.options.own import own_option
from swarmproof.load.script.failure_examples import failure_examples
from swarmproof.load.script.raised_calls import note_unreported_shortage, unreported_failure
from swarmproof.load.tracking.exception_state import exception_state
from swarmproof.load.tracking.greenlet_state import greenlet_state
from swarmproof.load.tracking.internal_errors import internal_errors, is_internal
from swarmproof.load.tracking.latest_reply import LATEST_REPLY
from swarmproof.load.tracking.lineage import last_failure_ns, loss_of, note_failure
from swarmproof.load.tracking.recorder import recorder
from swarmproof.load.tracking.stream_life import is_counted
from swarmproof.load.tracking.task_failures import failure_behind
from swarmproof.load.tracking.user_life import count_raised_call, life_of, ready_ns
from swarmproof.records.measurements.evidence import (
    BROKEN_CALLS,
    UNREPORTED,
    CallFailure,
    Evidence,
    Place,
    raised_at,
    shortage_in,
)
from swarmproof.records.run.internal_errors import message_of
from swarmproof.records.service.failure_places import TaskFailure
from swarmproof.records.workloads import SPECS
from swarmproof.targets.stores.answering import error_listeners

#: An assert in one of these, called by our clients, is about the codec and not about the server.
_OF_CODECS: Final = frozenset({"encode", "_encode", "receive_data"})

_COMPILED: Final = tuple(EXTENSION_SUFFIXES)
_HOMES: Final = {Path(__file__).parents[3], Path(__file__).resolve().parents[3]}
_is_our_file: Final = in_folders(
    home / name for home in _HOMES for name in ("protocols", "records", "swarmproof", "users")
)
_is_workload_file: Final = in_folders(home / "swarmproof" / "workloads" for home in _HOMES)
_is_library_file: Final = in_folders(map(sysconfig.get_path, ("stdlib", "platstdlib", "purelib", "platlib")))


@dataclass(slots=True)
class ScriptException:
    """An exception of the script. The defaults are the strictest reading, which stays if classifying it fails."""

    place: Place
    message: str
    #: The other arguments of `Evidence.add_raised`.
    loss_s: int | None = None
    last_failure_ns: int = 0
    call: tuple[CallFailure, int] | None = None
    #: The failed request of the task that it ended, and its second.
    cause: tuple[TaskFailure, int] | None = None

    @classmethod
    def of(cls, error: BaseException) -> ScriptException:
        return cls(Place(isinstance(error, AssertionError), type(error).__name__, "", "", False), message_of(error))

    def add_to(self, evidence: Evidence) -> None:
        evidence.add_raised(self.place, self.message, self.loss_s, self.last_failure_ns, self.call)
        if self.cause:
            request, at_s = self.cause
            raised_at(evidence.raised, self.place, self.message).after_failure[request][at_s] += 1


@guarded
def on_user_error(user_instance: Any = None, exception: Any = None, tb: Any = None, **_: Any) -> None:
    """Count an exception from Locust's `user_error` event, unless Locust uses it for control flow."""
    if not isinstance(exception, Exception) or isinstance(exception, ENDINGS):
        return
    exception_state(exception).is_seen = True  # it may go on to end its greenlet
    raised = ScriptException.of(exception)
    if not attempt(lambda: _classify(raised, user_instance, exception, tb), True):
        return
    raised.add_to(recorder.evidence)
    if user_instance is None or getcurrent() is get_hub():  # the event loop handles the replies of all users
        return
    reply = LATEST_REPLY.before_exception(getcurrent())
    if reply and not (reply.error and raised.loss_s is None):  # some clients keep only their failures
        failure_examples.add_exception(raised.place, raised.message, reply)


def _classify(raised: ScriptException, user_instance: Any, exception: Exception, tb: TracebackType | None) -> bool:
    """Fill in `raised`, and return whether the exception counts as one of the script."""
    if is_internal(exception):
        return False
    if isinstance(user_instance, TaskSet) and is_counted(exception) and not isinstance(exception, AssertionError):
        return False  # it only ends a task, whereas in a user's `on_start` it ends the user
    plugin, frames = _plugin_of_workload(user_instance), [frame for frame, _ in traceback.walk_tb(tb)]
    if not plugin and _is_built_in_task(frames):
        internal_errors.add(exception)
        return False
    raised.message = ": ".join(filter(None, (plugin, raised.message)))
    raised.place = place_of(exception, tb, lacks_setup=lacked_setup(user_instance))
    raised.loss_s, raised.last_failure_ns = second_of_loss(user_instance), last_failure_ns(getcurrent())
    if user_instance is not None:
        raised.call = _failed_call(exception, has_loss=raised.loss_s is not None)
        is_further_failure = raised.call is not None and raised.call[0] in UNREPORTED
        raised.cause = None if raised.place.is_check or is_further_failure else failure_behind(exception)
        if shortage_in(exception):  # the judge then puts it down to the generator, as after a request that failed so
            raised.loss_s = time.monotonic_ns() // NS_PER_S
    return True


def _user_of(user_instance: Any) -> User | None:
    """Locust passes the task set for an exception in a task."""
    user = user_instance.user if isinstance(user_instance, TaskSet) else user_instance
    return user if isinstance(user, User) else None


def _failed_call(exception: Exception, *, has_loss: bool) -> tuple[CallFailure, int] | None:
    """Return how and in which second the current user's call failed, if its client has not reported that."""
    greenlet, now_ns = getcurrent(), time.monotonic_ns()
    state = greenlet_state(greenlet)
    follows_failure = has_loss and (state.lost_request_ns or 0) > state.raised_ns
    state.raised_ns = now_ns
    note_unreported_shortage(exception)
    failure = unreported_failure(exception, follows_failure=follows_failure)
    frames = [frame for frame, _ in traceback.walk_tb(exception.__traceback__)]
    if failure is CallFailure.CONNECTION and state.blocked_task in frames:
        failure = CallFailure.TIMEOUT  # a library that keeps its own deadline raises no TimeoutError
    if failure in BROKEN_CALLS:
        note_failure(greenlet, now_ns)  # later tasks may lack its result
    if failure in UNREPORTED:
        count_raised_call(life_of(greenlet), exception)
    return (failure, now_ns // NS_PER_S) if failure else None


@guarded
def _on_caught_error(error: Exception) -> None:
    """Count a failed `assert` or a misspelt name that a store client or Locust has made a failed request."""
    frames = [frame for frame, _ in traceback.walk_tb(error.__traceback__)]
    is_misspelt = isinstance(error, NameError | AttributeError) and getattr(error, "obj", error) is not None
    if (is_misspelt or isinstance(error, AssertionError)) and frames and is_users(frames[-1]):
        on_user_error(exception=error, tb=error.__traceback__)


def _is_built_in_task(frames: list[FrameType]) -> bool:
    """Whether a built-in workload raised the exception itself, and not a store or script that it called."""
    return bool(frames) and _is_workload_file(frames[-1].f_code.co_filename) and not any(map(is_users, frames))


def _plugin_of_workload(user_instance: Any) -> str:
    """Return the plugin whose workload this user runs, as messages call it; or ""."""
    if (user := _user_of(user_instance)) is None or attribute_of(user, "workload") is None:
        return ""
    return SPECS.plugin(str(own_option(user.environment.parsed_options, "workload")))


def place_of(exception: BaseException, tb: TracebackType | None, *, lacks_setup: bool = False) -> Place:
    """Return where in the scenario's code the exception was raised, and whether it is a failed check."""
    steps = list(traceback.walk_tb(tb))
    own = [index for index, (frame, _) in enumerate(steps) if is_users(frame)]
    line = task = ""
    in_codec = False
    if steps:
        frame, number = steps[own[-1] if own else -1]
        line = f"{Path(frame.f_code.co_filename).name}:{number}"
        task = steps[own[0] if own else 0][0].f_code.co_qualname
        in_codec = any(
            steps[index][0].f_code.co_name in _OF_CODECS and (not index or index - 1 not in own) for index in own
        )
    is_check = isinstance(exception, AssertionError) and not in_codec
    return Place(is_check, type(exception).__name__, line, task, is_check and lacks_setup)


def lacked_setup(user_instance: Any = None) -> bool:
    """Whether this user, or the one whose greenlet started the current one, went on without its `on_start` requests."""
    life = life_of(attribute_of(_user_of(user_instance), "greenlet")) or life_of(getcurrent())
    return life is not None and life.has_missed_start_requests


def second_of_loss(user_instance: Any = None) -> int | None:
    """Return the monotonic second of this user's last failed request, or None if one has succeeded since."""
    lost_ns = loss_of(getcurrent())
    if lost_ns is None or ready_ns(_user_of(user_instance)) > lost_ns:
        return None
    return lost_ns // NS_PER_S


def is_ours(frame: FrameType) -> bool:
    """Whether the frame runs swarmproof's code."""
    return _is_our_file(frame.f_code.co_filename)


def is_users(frame: FrameType) -> bool:
    """Whether the frame runs the scenario's code, and not that of swarmproof, Python or an installed library."""
    # The frames of compiled modules, such as gevent's, have relative file names like those of a script.
    return is_users_file(frame.f_code.co_filename) and not str(frame.f_globals.get("__file__")).endswith(_COMPILED)


def is_users_file(name: str) -> bool:
    """The same for the file name of a code object."""
    return not (name.startswith("<") or _is_our_file(name) or _is_library_file(name))


def watch_user_code(environment: Environment) -> None:
    """Start counting this process's exceptions in tasks, and in the users' `__init__` and `on_stop`."""
    add_recording_listener(environment.events.user_error, on_user_error)
    error_listeners.append(_on_caught_error)
    watch_hidden_exceptions(_on_caught_error)
    seen: set[type] = set()
    for user_class in environment.user_classes:
        wrap_script_method(user_class, "__init__", functools.partial(_reporting_errors, environment))
        _watch_stopping(user_class, environment, seen)


def _watch_stopping(owner: type, environment: Environment, seen: set[type]) -> None:
    """Report exceptions in the `on_stop` of a user class and of its nested task sets."""
    if owner in seen:
        return
    seen.add(owner)
    if getattr(owner, "on_stop", None) not in (User.on_stop, TaskSet.on_stop):
        wrap_script_method(owner, "on_stop", functools.partial(_reporting_errors, environment))
    for task in getattr(owner, "tasks", None) or ():
        if isinstance(task, type) and issubclass(task, TaskSet):
            _watch_stopping(task, environment, seen)


def _reporting_errors(environment: Environment, method: Callable[..., Any]) -> Callable[..., Any]:
    """Fire `user_error` for exceptions in this method, as Locust does for tasks."""

    @functools.wraps(method)
    def reporting(self: Any, *arguments: Any, **named: Any) -> Any:
        try:
            return method(self, *arguments, **named)
        except ENDINGS:
            raise
        except Exception as error:
            if not exception_state(error).is_reported:  # by the same method of a base class
                exception_state(error).is_reported = True
                environment.events.user_error.fire(user_instance=self, exception=error, tb=error.__traceback__)
            raise

    return reporting
