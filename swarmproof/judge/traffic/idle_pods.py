"""Whether a fault hit pods that had any load. A Service hides that, so only an effect on the clients shows it."""

import math
from collections.abc import Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, NamedTuple

if TYPE_CHECKING:
    from swarmproof.judge.outages.detection import Impact
    from swarmproof.records.run.run_info import TargetInfo


class PossiblyIdle(NamedTuple):
    sentence: str
    #: Whether the pods are so likely to have been idle that the fault proves nothing.
    is_gap: bool


def why_some_are_idle(setting: str, users: float | None, pods: int) -> str:
    """`setting`: `TargetInfo.uneven_load`. Return "" if all pods can be expected to get load."""
    return setting or (f"there are fewer users than its {pods} pods" if users and users < pods else "")


def doubts(
    targets: Sequence[TargetInfo], impacts: Sequence[Impact], users: float | None, shared: Mapping[str, str]
) -> Iterator[PossiblyIdle]:
    """One for each fault on only some pods of a workload or of a Service that the clients did not notice.

    `shared`: the workloads whose Service has other pods too, each with a clause that says so.
    """
    for impact in impacts:
        if _had_effect(impact, impacts):
            continue
        for target in targets:
            hit = [one.name for one in target.members if one.name in impact.fault.members]
            replicas = target.member_names_at(impact.fault.requested_ns)
            is_partial = not replicas.issubset(hit) or target.name in shared
            if target.uneven_load is None or not (hit and is_partial):
                continue
            names = ", ".join(hit)
            if why := why_some_are_idle(shared.get(target.name, target.uneven_load), users, len(replicas)):
                fault = f"{impact.fault.kind} {names} showed no effect of its own on the clients"
                yield PossiblyIdle(
                    f"{fault} and proves nothing: {names} may have had no load, because {why}", is_gap=True
                )
            else:
                yield PossiblyIdle(
                    f"whether {names} had any of the load: it is not measured for each pod", is_gap=False
                )


def _had_effect(impact: Impact, impacts: Sequence[Impact]) -> bool:
    """An outage during two faults may be that of either."""
    fault, others = impact.fault, [one.fault for one in impacts if one is not impact]
    return any(outage.periods for outage in impact.outages.values()) and not any(
        one.requested_ns < (fault.healed_ns or math.inf) and fault.requested_ns < (one.healed_ns or math.inf)
        for one in others
    )
