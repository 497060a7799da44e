"""Gives Python 3.11 and 3.12 on Windows the clocks of Python 3.13.

Theirs advance every 15.6 ms, so most response times would be 0, and operations would lose their order. The performance
counter is common to all processes, as the records require. Every start of Python imports this module: keep it light.
"""

import sys
import time

#: A FILETIME counts units of 100 ns since 1601.
_UNIX_EPOCH = 116_444_736_000_000_000


class _FirstUse:
    """A finder that finds nothing. Our modules bind the clocks when they are imported, so this is the last moment."""

    @staticmethod
    def find_spec(name: str, _path: object = None, _target: object = None) -> None:
        if name.startswith("swarmproof.") and time.monotonic is not time.perf_counter:
            _replace_clocks()


def replace_at_first_use() -> None:
    """A program that does not use swarmproof keeps its clocks."""
    sys.meta_path.insert(0, _FirstUse)


def _replace_clocks() -> None:
    import ctypes
    from functools import partial

    read = vars(ctypes)["WinDLL"]("kernel32").GetSystemTimePreciseAsFileTime

    def time_ns() -> int:
        read(ctypes.byref(now := ctypes.c_int64()))
        return (now.value - _UNIX_EPOCH) * 100

    time.monotonic, time.monotonic_ns = time.perf_counter, time.perf_counter_ns
    # Like a built-in function, a partial does not become a method when a class keeps it.
    time.time, time.time_ns = partial(lambda: time_ns() / 1e9), partial(time_ns)
