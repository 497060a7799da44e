"""Reports the module of each function that is called, native ones included.

From Python 3.12, a profiler crashes the interpreter when an exception leaves a greenlet that was suspended before the
profiler was set (greenlet issue 368). `sys.monitoring` can leave out the events for exceptions.
"""

import contextlib
import sys
from collections.abc import Callable, Iterator
from types import BuiltinFunctionType, FrameType, MethodDescriptorType
from typing import Any, Final

OnCall = Callable[[object], None]


def _module_of_native(function: Any) -> object:
    return function.__module__ or type(function.__self__).__module__


if sys.version_info >= (3, 12):
    #: The ids that Python reserves for no kind of tool.
    _TOOL_IDS: Final = (3, 4)

    class CallHook:
        """Calls `on_call` in the calling greenlet, in all threads."""

        def __init__(self, on_call: OnCall) -> None:
            self._on_call, self._tool = on_call, None

        def start(self) -> bool:
            """Return False if other tools are in the way."""
            monitoring, events = sys.monitoring, sys.monitoring.events
            if self._tool is None:
                self._tool = next((tool for tool in _TOOL_IDS if monitoring.get_tool(tool) is None), None)
                if self._tool is None:
                    return False
                monitoring.use_tool_id(self._tool, "swarmproof")
                monitoring.register_callback(self._tool, events.PY_START, self._on_python_call)
                monitoring.register_callback(self._tool, events.PY_RESUME, self._on_python_call)
                monitoring.register_callback(self._tool, events.CALL, self._on_any_call)
            monitoring.set_events(self._tool, events.PY_START | events.PY_RESUME | events.CALL)
            return True

        def stop(self) -> None:
            if self._tool is not None:
                sys.monitoring.set_events(self._tool, 0)

        @contextlib.contextmanager
        def in_this_thread(self) -> Iterator[None]:
            yield

        def _on_python_call(self, *_: object) -> None:
            self._on_call(sys._getframe(1).f_globals.get("__name__"))

        def _on_any_call(self, _code: object, _offset: int, function: object, first: object) -> None:
            if isinstance(function, BuiltinFunctionType):
                self._on_call(_module_of_native(function))
            elif isinstance(function, MethodDescriptorType):
                self._on_call(type(first).__module__)

else:

    class CallHook:
        """Calls `on_call` in the calling greenlet, in the thread that starts it and those that ask."""

        def __init__(self, on_call: OnCall) -> None:
            def profiler(frame: FrameType, event: str, function: Any) -> None:
                if event == "call":
                    on_call(frame.f_globals.get("__name__"))
                elif event == "c_call":
                    on_call(_module_of_native(function))

            self._profiler: Final = profiler

        def start(self) -> bool:
            """Return False if the user's profiler is in the way."""
            if sys.getprofile() not in (None, self._profiler):
                return False
            sys.setprofile(self._profiler)
            return True

        def stop(self) -> None:
            if sys.getprofile() is self._profiler:
                sys.setprofile(None)

        @contextlib.contextmanager
        def in_this_thread(self) -> Iterator[None]:
            self.start()
            try:
                yield
            finally:
                self.stop()
