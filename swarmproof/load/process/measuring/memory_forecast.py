"""Warns early in a test if checking its history will need more memory than is available.

The need is estimated from the number of requests, the sizes of the history's files and a sample of their first records,
so it costs the users and the workers nothing.
"""

import logging
import time
from collections import Counter, deque
from collections.abc import Callable, Iterator
from contextlib import suppress
from itertools import islice
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final, NamedTuple

import gevent
from gevent.pool import Group

from swarmproof.core.registry import PluginError
from swarmproof.core.units import NS_PER_S
from swarmproof.judge.outages.affected import WITH_HISTORY
from swarmproof.load.control.environment_state import COMMANDER
from swarmproof.load.control.planned_times import stages_s
from swarmproof.load.control.time_slices import in_turns
from swarmproof.load.locust_adapter.environment.parts import options_of
from swarmproof.load.options.own import is_planned
from swarmproof.load.process.measuring.available_memory import available_bytes
from swarmproof.load.startup.script_output import announce_warning
from swarmproof.records.histories.events import invoked_workloads
from swarmproof.records.histories.operations import OURS, HistoryError, invoked_keys
from swarmproof.records.run_directory import RunDirectory
from swarmproof.records.workloads import OPERATION_BYTES, SPECS

if TYPE_CHECKING:
    from locust.env import Environment

logger = logging.getLogger("swarmproof.fleet")

#: Long enough to span several reports of each worker.
LOOK_EVERY_S: Final = 10.0
#: Enough operations to find a key that has one percent of them.
_SAMPLE_SIZE: Final = 5_000
#: The measured memory for each operation on a key while its part is not loaded.
_OUTLINE_BYTES: Final = 70


class _Folder:
    """The size of a folder of history files, and how often a sample of them has each key or workload."""

    def __init__(self, path: Path, read: Callable[[Path], Iterator[tuple[str, int]]]) -> None:
        self._path, self._read = path, read
        self.size_bytes = self.sampled_bytes = 0
        self.sample: Counter[str] = Counter()

    def measure(self) -> Iterator[None]:
        self.size_bytes = 0
        if is_sampling := self.sample.total() < _SAMPLE_SIZE:
            self.sample, self.sampled_bytes = Counter(), 0
        wanted = _SAMPLE_SIZE if is_sampling else 0
        for path in self._path.glob("*.msgpack"):
            if path.stem in OURS:
                continue
            with suppress(OSError, HistoryError):  # the check reports damaged files
                self.size_bytes += path.stat().st_size
                before = self.sampled_bytes
                for name, offset in islice(self._read(path), wanted):
                    self.sample[name] += 1
                    self.sampled_bytes, wanted = before + offset, wanted - 1
                    yield
            yield


def _operation_bytes(workload: str) -> float:
    """Only this workload is loaded, because an import blocks the users."""
    with suppress(KeyError, PluginError):  # the check reports a missing or broken workload
        return SPECS[workload].operation_bytes
    return 0


class MemoryShortage(NamedTuple):
    """After `at_s` of load, the check will need `needed_bytes`. The history of `fits_s` can be checked."""

    needed_bytes: float
    available_bytes: int
    at_s: float
    fits_s: float
    is_due_to_one_key: bool

    def describe(self) -> str:
        fits = f"{self.fits_s:.0f} s" if self.fits_s < 120 else f"{self.fits_s / 60:.0f} min"
        return (
            f"at this rate, checking the history of {self.at_s:.0f} s will need "
            f"about {self.needed_bytes / 1e9:.1f} GB of memory, "
            f"but only {self.available_bytes / 1e9:.1f} GB are available, enough for about {fits}; "
            f"{'use more keys, ' if self.is_due_to_one_key else ''}shorten the run, lower the rate, "
            "or run `swarmproof check` on a larger machine afterwards"
        )


class MemoryForecast:
    """Extrapolates the growth of one test's history."""

    def __init__(self, run: RunDirectory) -> None:
        self._keys = _Folder(run.operations_dir, invoked_keys)
        self._events = _Folder(run.events_dir, invoked_workloads)
        #: The elapsed time and the need in the later half of the test so far, which leaves out a ramp at its start.
        self._needs = deque([(0.0, 0.0)])
        self._busiest_key_bytes = 0.0

    def measure(self, elapsed_s: float, key_operations: int) -> Iterator[None]:
        """Estimate the need of the history so far, in parts (see `time_slices`)."""
        keys, events = self._keys, self._events
        if key_operations:  # otherwise it would open each worker's empty file
            yield from keys.measure()
        yield from events.measure()
        needed_bytes = 0.0
        if keys.sample:
            share = (max(keys.sample.values()) - 1) / keys.sample.total()  # 0 if no key was repeated
            self._busiest_key_bytes = share * (key_operations * OPERATION_BYTES + keys.size_bytes)
            needed_bytes += key_operations * _OUTLINE_BYTES + self._busiest_key_bytes
        if events.sample:
            of_sample = sum(count * _operation_bytes(name) for name, count in events.sample.items())
            needed_bytes += events.size_bytes * (1 + of_sample / events.sampled_bytes)  # the values, and the rest
        self._needs.append((elapsed_s, needed_bytes))
        while self._needs[1][0] < elapsed_s / 2:
            self._needs.popleft()

    def shortage(self, length_s: float | None, free_bytes: int) -> MemoryShortage | None:
        """Call it after `measure`. A test without a planned length is assumed to be half over."""
        (then_s, then_bytes), (now_s, now_bytes) = self._needs[0], self._needs[-1]
        if now_bytes <= then_bytes:
            return None
        bytes_per_s, end_s = (now_bytes - then_bytes) / (now_s - then_s), max(now_s, length_s or 2 * now_s)
        if (needed_bytes := now_bytes + bytes_per_s * (end_s - now_s)) <= free_bytes:
            return None
        fits_s = max(0.0, now_s + (free_bytes - now_bytes) / bytes_per_s)
        return MemoryShortage(needed_bytes, free_bytes, end_s, fits_s, self._busiest_key_bytes > now_bytes / 2)


class MemoryWatch:
    """Warns at most once in each test of a master or local runner. Create it after the extension listens."""

    def __init__(self, environment: Environment) -> None:
        self._environment = environment
        self._watchers = Group()
        environment.events.test_start.add_listener(self._on_test_start)
        environment.events.test_stopping.add_listener(lambda **_: self._watchers.kill(block=False))

    def _on_test_start(self, **_: Any) -> None:
        if (extension := COMMANDER.require(self._environment)).is_recording and extension.run:
            self._watchers.spawn(self._watch, MemoryForecast(extension.run))

    def _watch(self, forecast: MemoryForecast) -> None:
        environment = self._environment
        shortage: MemoryShortage | None = None
        extension, options = COMMANDER.require(environment), options_of(environment)
        while not extension.timer.has_started:
            gevent.sleep(LOOK_EVERY_S / 10)
        while shortage is None:
            gevent.sleep(LOOK_EVERY_S)
            names = [name for name in extension.store.operations() if name.partition(" ")[0] == WITH_HISTORY]
            operations = sum(sum(extension.store.outcomes(name)) for name in names)
            length_s = min(filter(None, (options.run_time, stages_s(environment))), default=None)
            with suppress(OSError):  # the users may hold all files that can be opened; the verdict reports that
                in_turns(forecast.measure((time.monotonic_ns() - extension.start_ns) / NS_PER_S, operations))
                shortage = forecast.shortage(length_s, available_bytes())
        logger.warning("%s", shortage.describe())
        if is_planned(options):
            announce_warning(shortage.describe())
