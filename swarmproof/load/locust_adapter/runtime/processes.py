"""Reports the processes that a script starts, and its attempts to end this one."""

import functools
import os
import sys
from collections.abc import Callable
from types import FrameType, ModuleType
from typing import Any, Final, NoReturn

import gevent.subprocess

from swarmproof.load.locust_adapter.patches import Function, around, wrap
from swarmproof.load.locust_adapter.runtime.audit import add_audit_listener

_exit: Final = os._exit


def observe_commands(on_command: Callable[[Any], None]) -> None:
    """Pass on the command of each new process. gevent's `Popen` has no audit event. Call it once."""

    @around(gevent.subprocess.Popen, "__init__")
    def start(original: Function, process: Any, args: Any, *rest: Any, **named: Any) -> None:
        on_command(args)
        original(process, args, *rest, **named)

    add_audit_listener(lambda _, arguments: on_command(arguments[0]), "os.system")


def exit_now(status: int) -> NoReturn:
    """End the process, as `os._exit` did."""
    _exit(status)


@functools.cache
def intercept_exit(on_exit: Callable[[int, FrameType | None], NoReturn]) -> None:
    """Replace `os._exit` with `on_exit(status, caller)`, also where a module has already imported it.

    Under plain `locust`, nothing else can keep `os._exit(0)` in a listener from passing a test that lost data.
    """
    wrap(os, "_exit", lambda _: lambda status: on_exit(status, sys._getframe().f_back))
    for module in list(sys.modules.values()):
        if type(module) is ModuleType and module.__name__ not in (__name__, "posix"):
            names = vars(module)
            names.update({name: os._exit for name, value in list(names.items()) if value is _exit})
