"""One clock for the records of several machines.

All times of a run are of `time.monotonic_ns()`. That clock is common to the processes of one machine until it is
restarted, and to nobody else; between machines the wall clock is the bridge. A *reading* is both, taken together.
A worker's wall clock may be wrong, so it adopts its master's as soon as it knows the difference.
"""

import os
import socket
import time
from pathlib import Path

#: [monotonic_ns, time_ns]
Reading = list[int]

#: A message that seems to have taken longer shows a clock that is ahead.
_PLAUSIBLE_TRANSIT_NS = 1_000_000_000
#: A smaller change in the difference between the two clocks is not followed.
_MIN_STEP_NS = 1_000_000
_SAMPLES = 3

BOOT_ID = Path("/proc/sys/kernel/random/boot_id")
# A container may have a monotonic clock of its own (time_namespaces(7)).
_TIME_NAMESPACE = Path("/proc/self/ns/time")

#: The master's wall clock minus our monotonic one; None while this machine's own wall clock is used.
_adopted_ns: int | None = None
#: This machine's wall clock minus its monotonic one.
_difference_ns = 0


def read_clock() -> Reading:
    """Both clocks, now."""
    difference_ns = _local_difference_ns() if _adopted_ns is None else _adopted_ns
    now_ns = time.monotonic_ns()
    return [now_ns, now_ns + difference_ns]


def _local_difference_ns() -> int:
    """Return the same value until the wall clock is set, since any variation would shift recorded times."""
    global _difference_ns
    if abs(time.time_ns() - time.monotonic_ns() - _difference_ns) <= _MIN_STEP_NS:
        return _difference_ns
    # The process can be descheduled between two calls, so the quickest sample is used.
    samples = [(time.monotonic_ns(), time.time_ns(), time.monotonic_ns()) for _ in range(_SAMPLES)]
    _, measured_ns = min((after - before, wall - (before + after) // 2) for before, wall, after in samples)
    if abs(measured_ns - _difference_ns) > _MIN_STEP_NS:
        _difference_ns = measured_ns
    return _difference_ns


def adopt_wall_clock(at_ns: int, wall_ns: int) -> None:
    """The master's wall clock showed `wall_ns` when our monotonic clock showed `at_ns`."""
    global _adopted_ns
    _adopted_ns = wall_ns - at_ns


def check_wall_clock(sent_ns: int) -> None:
    """A message has come that the master sent at this wall time. Adopt that time if ours cannot be right."""
    now_ns, wall_ns = read_clock()
    if wall_ns < sent_ns or (_adopted_ns is None and wall_ns - sent_ns > _PLAUSIBLE_TRANSIT_NS):
        adopt_wall_clock(now_ns, sent_ns)


def shift_ns(theirs: Reading, ours: Reading) -> int:
    """What to add to a monotonic time of the clock that was read as `theirs` to have it on the clock of `ours`."""
    return (theirs[1] - theirs[0]) - (ours[1] - ours[0])


def clock_name() -> str:
    """The same in two processes whose monotonic clocks are the same."""
    try:
        name = BOOT_ID.read_text(encoding="ascii").strip()
        namespace = os.readlink(_TIME_NAMESPACE) if os.path.lexists(_TIME_NAMESPACE) else ""
    except OSError:
        return socket.gethostname()
    return f"{name} {namespace}".strip()
