"""CPU, memory and restarts of each service: ``resources.jsonl``, one line per sample."""

import json
import math
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from typing import Any, Final, NamedTuple

from swarmproof.core.yielding import interruptible
from swarmproof.records.run_directory import RunDirectory
from swarmproof.records.storage.appending import append_text
from swarmproof.records.storage.formats import RESOURCES_FORMAT

RESOURCES_JSONL: Final = RESOURCES_FORMAT.files
#: Beyond this, neighbouring points are merged.
MAX_POINTS: Final = 600
#: CPU time advances in ticks of 10 ms, so a shorter sample gives no reliable percentage.
SHORTEST_SAMPLE_S: Final = 0.5


class CpuDemand(NamedTuple):
    """What shows whether a service lacks CPU time in one sample. All figures are in cores."""

    #: Those that its busiest process may run on, and the quota of its cgroup; 0 without one.
    allowed: float
    quota: float
    #: The use of the allowed cores by all programs.
    busy: float
    busiest_process: float
    busiest_thread: float
    #: The mean number of its threads that ran, or waited for a processor. It is a lower bound if there are many.
    runnable: float


class Reading(NamedTuple):
    """One service in one sample. `cpu_s` was used during the sample; None means that it cannot be measured."""

    cpu_s: float | None
    memory_bytes: int = 0
    processes: int = 0
    log_bytes: int = 0
    starts_ns: Sequence[int] = ()
    #: `cpu_s` may lack the time of children that have ended. Earlier releases did not store this.
    cpu_is_partial: bool = False
    #: Only for local processes on Linux. Releases up to 0.6.0 did not store this.
    demand: CpuDemand | None = None


class Sample(NamedTuple):
    from_ns: int
    to_ns: int
    services: dict[str, Reading]

    def is_within(self, start_ns: int, end_ns: int | None) -> bool:
        middle_ns = (self.from_ns + self.to_ns) // 2
        return start_ns <= middle_ns <= (end_ns or middle_ns)


def append_samples(run: RunDirectory, samples: Iterable[Sample]) -> None:
    lines = []
    for sample in samples:
        services = {name: reading._asdict() for name, reading in sample.services.items()}
        line = RESOURCES_FORMAT.stamp(sample._asdict() | {"services": services})
        lines.append(json.dumps(line, separators=(",", ":")) + "\n")
    append_text(run.file(RESOURCES_JSONL), "".join(lines))


class Point(NamedTuple):
    """`at_s` is the end of the sample, from the start of the load. 100 percent is one core."""

    at_s: float
    cpu_percent: float
    memory_bytes: int

    def merged(self, later: Point) -> Point:
        """Keeps the peaks."""
        return Point(later.at_s, max(self.cpu_percent, later.cpu_percent), max(self.memory_bytes, later.memory_bytes))


@dataclass(slots=True)
class ServiceUsage:
    """One service during the load. Figures are NaN without a measurement."""

    points: list[Point] = field(default_factory=list)
    restarts_s: list[float] = field(default_factory=list)
    peak_processes: int = 0
    _cpu_s: float = 0.0
    _measured_s: float = 0.0
    _samples: int = 0
    _samples_per_point: int = 1
    #: The CPU figures are lower bounds.
    cpu_is_partial: bool = False

    @property
    def mean_cpu_percent(self) -> float:
        return 100 * self._cpu_s / self._measured_s if self.points else math.nan

    @property
    def peak_cpu_percent(self) -> float:
        return max((point.cpu_percent for point in self.points), default=math.nan)

    @property
    def peak_memory_mib(self) -> float:
        return max((point.memory_bytes / 2**20 for point in self.points), default=math.nan)

    def add(self, at_s: float, length_s: float, reading: Reading) -> None:
        if reading.cpu_s is None or length_s < SHORTEST_SAMPLE_S:
            return
        self._cpu_s += reading.cpu_s
        self._measured_s += length_s
        self.cpu_is_partial |= bool(reading.cpu_is_partial)
        self.peak_processes = max(self.peak_processes, reading.processes)
        point = Point(at_s, 100 * reading.cpu_s / length_s, reading.memory_bytes)
        if self._samples % self._samples_per_point:
            point = self.points.pop().merged(point)
        elif len(self.points) == MAX_POINTS:
            self.points = list(map(Point.merged, self.points[::2], self.points[1::2]))
            self._samples_per_point *= 2
        self.points.append(point)
        self._samples += 1


class ResourceReader:
    """Follows the file of a run whose load began at `start_ns`."""

    def __init__(self, run: RunDirectory, start_ns: int) -> None:
        self.start_ns = start_ns
        self.damaged_lines = 0
        self._path = run.file(RESOURCES_JSONL)
        self._offset = 0
        self._services: dict[str, ServiceUsage] = {}

    def read(self, end_ns: int | None = None) -> dict[str, ServiceUsage]:
        """Everything so far. After `end_ns`, the end of the load, only restarts count: faults are healed then.

        Errors: RunDirectoryError for a newer format.
        """
        for sample in interruptible(self.new_samples()):
            self._add(sample, end_ns)
        return self._services

    def new_samples(self) -> Iterator[Sample]:
        """The samples that have not been read yet. Errors: RunDirectoryError for a newer format."""
        if not self._path.exists():
            return
        with self._path.open("rb") as file:
            file.seek(self._offset)
            for line in file:
                if not line.endswith(b"\n"):
                    break
                self._offset += len(line)
                try:
                    values = json.loads(line)
                    RESOURCES_FORMAT.check(values, self._path)
                    yield _parse(values)
                except ValueError, TypeError, KeyError, AttributeError, RecursionError:
                    self.damaged_lines += 1

    def _add(self, sample: Sample, end_ns: int | None) -> None:
        for name, reading in sample.services.items():
            usage = self._services.setdefault(name, ServiceUsage())
            usage.restarts_s += [(at - self.start_ns) / 1e9 for at in reading.starts_ns if at >= self.start_ns]
            if sample.is_within(self.start_ns, end_ns):
                usage.add((sample.to_ns - self.start_ns) / 1e9, (sample.to_ns - sample.from_ns) / 1e9, reading)


def _reading(stored: dict[str, Any]) -> Reading:
    demand = CpuDemand(*stored["demand"][: len(CpuDemand._fields)]) if stored.get("demand") else None
    complete = {"cpu_is_partial": False, **stored, "demand": demand}
    return Reading(*(complete[key] for key in Reading._fields))


def _parse(values: dict[str, Any]) -> Sample:
    services = {name: _reading(one) for name, one in values["services"].items()}
    numbers = [values["from_ns"], values["to_ns"]]
    for one in services.values():
        numbers += [0 if one.cpu_s is None else one.cpu_s, one.memory_bytes, one.processes, *one.starts_ns]
        numbers += one.demand or ()
    if not all(0 <= number < 2**63 for number in numbers):
        raise ValueError("a figure is out of range")
    return Sample(values["from_ns"], values["to_ns"], services)
