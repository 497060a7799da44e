"""Evaluates `memory{app} < 50MB`: the peak of each instance of a service, with its children, during the load."""

from dataclasses import dataclass
from typing import TYPE_CHECKING, Final

from swarmproof.core.message import Message
from swarmproof.judge.checks.performance.doubts import Caller, OfMemory, Outcome, decide
from swarmproof.judge.limit_language.limits import Limit, Result
from swarmproof.records.run.resources import RESOURCES_JSONL, ResourceReader
from swarmproof.records.run.run_info import MemberInfo

if TYPE_CHECKING:
    from swarmproof.judge.case import Case

#: Samples are a second apart, and after an hour 1/3600 of the time so far. A busy machine may delay a few of them.
MAX_GAP_S: Final = 5.0
MAX_GAP_SHARE: Final = 5 / 3600
#: Kubernetes renews its figures up to 60 s apart, and is asked every 5 s.
MAX_POD_GAP_S: Final = 70.0


@dataclass(slots=True)
class _Instance:
    member: MemberInfo
    max_gap_s: float
    peak_bytes: int = 0
    last_s: float = 0.0
    #: The longest time without a sample, if that is more than is allowed.
    gap_s: float = 0.0

    @property
    def name(self) -> str:
        return self.member.name

    def add(self, at_s: float, memory_bytes: int) -> None:
        if at_s - self.last_s > max(self.max_gap_s, self.last_s * MAX_GAP_SHARE):
            self.gap_s = max(self.gap_s, at_s - self.last_s)
        self.last_s, self.peak_bytes = at_s, max(self.peak_bytes, memory_bytes)


def evaluate_memory(case: Case, limit: Limit) -> Result:
    instances = [
        _Instance(member, MAX_POD_GAP_S if target.kind == "kubernetes" else MAX_GAP_S)
        for target in case.info.targets
        for member in target.members
        if limit.operation in (target.name, member.name)
    ]
    if not instances:
        return Result(None, False, Message(f"{limit.left} was not measured: no plan has started such a service"))
    damage = _read_samples(case, instances)
    peak_bytes = limit.worst([instance.peak_bytes for instance in instances])
    holds = limit.holds(peak_bytes)
    gaps_s = {one.name: one.gap_s if one.peak_bytes else None for one in instances if one.gap_s or not one.peak_bytes}
    reading = OfMemory(Outcome.of_figure(limit, peak_bytes), peak_bytes, limit, gaps_s, damage)
    if doubt := decide(reading, Caller.FINAL).why:
        return Result.unknown(limit, doubt)
    worst = next(instance.name for instance in instances if instance.peak_bytes == peak_bytes)
    return Result(peak_bytes, holds, Message(limit.show(peak_bytes) + (f" ({worst})" if len(instances) > 1 else "")))


def _read_samples(case: Case, instances: list[_Instance]) -> str:
    """Add the samples of the load to the instances. Returns why they cannot be trusted, or ""."""
    start_ns, end_ns = case.start_ns, case.info.load.end_ns
    if case.run is None or not end_ns:
        return "the end of the load was not recorded"
    if damage := case.damage.get(RESOURCES_JSONL):
        return damage
    reader = ResourceReader(case.run, start_ns)
    try:
        for sample in reader.new_samples():
            for instance in instances if sample.is_within(start_ns, end_ns) else ():
                reading = sample.services.get(instance.name)
                # A service that is down has no memory. One with processes but no memory could not be read.
                if reading and reading.cpu_s is not None and (reading.memory_bytes or not reading.processes):
                    instance.add((sample.to_ns - start_ns) / 1e9, reading.memory_bytes)
                elif not instance.member.is_needed_at(sample.to_ns):
                    instance.add((sample.to_ns - start_ns) / 1e9, 0)
    except OSError as error:
        return f"cannot read {RESOURCES_JSONL}: {error.strerror}"
    for instance in instances:
        instance.add((end_ns - start_ns) / 1e9, 0)
    return f"{RESOURCES_JSONL} is damaged" if reader.damaged_lines else ""
