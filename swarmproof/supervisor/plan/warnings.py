"""Warnings before a run, such as about a fault that is due after its end, or a threshold that needs that fault."""

from collections.abc import Sequence

from swarmproof.core.open_files import max_descriptors
from swarmproof.faults.schedule import FaultSpec, ScheduledFault
from swarmproof.judge.traffic.idle_pods import why_some_are_idle
from swarmproof.records.periods import show_s
from swarmproof.records.rates import last_stage_end_s
from swarmproof.supervisor.plan.schema import Plan

#: The files that a Locust process has open besides its users' connections: modules, records and watchers.
OTHER_DESCRIPTORS = 32


def warnings(plan: Plan, schedule: Sequence[ScheduledFault], remote_workers: int = 0) -> list[str]:
    """One warning for each setting of the plan that cannot have its intended effect."""
    return [
        *_never_reached(plan, schedule),
        *_long_warm_up(plan, schedule),
        *_held_stage(plan, schedule),
        *_too_few_descriptors(plan, remote_workers),
        *_no_peers(plan),
        *_of_systems(plan),
        *_idle_pods(plan),
    ]


def _of_systems(plan: Plan) -> list[str]:
    found, faults = [], plan.resolved_faults()
    for table in plan.target:
        specs = [fault.spec for fault in reversed(faults) if fault.affects(table.name or table.kind)]
        found += table.warnings({spec.kind: spec.describe() for spec in specs})
    return list(dict.fromkeys(found))


def _idle_pods(plan: Plan) -> list[str]:
    found, faults = [], plan.resolved_faults()
    for table in plan.target:
        name, pods = table.name or table.kind, len(table.member_names)
        if (setting := table.why_uneven()) is None or pods < 2 or not any(one.affects(name) for one in faults):
            continue
        if why := why_some_are_idle(setting, plan.load.users, pods):
            found.append(
                f"some pods of {name} may get no load, because {why}; the verdict will be unknown if a fault on only "
                "some of them has no effect on the clients"
            )
    return found


def _no_peers(plan: Plan) -> list[str]:
    return [
        f'{table.name or table.kind}: links = "peers" has no effect on a single process; use links = "clients"'
        for table in plan.target
        if table.links == "peers" and not table.cluster_size
    ]


def _length_s(plan: Plan, schedule: Sequence[ScheduledFault]) -> float | None:
    if plan.load.run_time is not None:
        return plan.load.run_time
    return last_stage_end_s(plan.load.schedule(), has_other_end=bool(schedule))


def _never_reached(plan: Plan, schedule: Sequence[ScheduledFault]) -> list[str]:
    run_time_s = _length_s(plan, schedule)
    if run_time_s is None:
        return []
    found = []
    for spec in dict.fromkeys(plan.faults()):
        dues = [fault.due_s for fault in schedule if fault.spec == spec]
        late = [due_s for due_s in dues if due_s >= run_time_s]
        if dues and not late:
            continue
        first_s = min(late) if late else _first_s(spec)
        some = f"{len(late)} of its {len(dues)} injections come too late; the first of those is"
        some = some if len(late) < len(dues) else "it is first"
        # A scheduled fault that is not injected makes the verdict unknown. A repeated one is not scheduled that late.
        so = "the verdict will be unknown" if late else "it is never injected"
        found.append(
            f"{spec.describe()}: {some} due at {show_s(first_s)}, and the run ends at {show_s(run_time_s)}: {so}"
        )
    if not any(fault.due_s < run_time_s for fault in schedule):
        found += [
            f"the threshold {limit.left} cannot be measured, and will count as missed: no fault is injected in this run"
            + ("" if plan.fault else " (unless its load has a spike, or you mark one)")
            for limit in plan.limits
            if limit.phase is not None or (limit.needs_a_fault and plan.fault)  # `recovery` also covers other outages
        ]
    return [f"{sentence}; a longer run (-t) would reach it" if plan.fault else sentence for sentence in found]


def _long_warm_up(plan: Plan, schedule: Sequence[ScheduledFault]) -> list[str]:
    if not (warm_up_s := plan.load.warm_up):
        return []
    if (length_s := _length_s(plan, schedule)) is not None and length_s <= warm_up_s:
        return [f"the run ends within its warm_up of {show_s(warm_up_s)}, so the figures will include the warm-up"]
    early = [fault.spec for fault in schedule if fault.due_s <= warm_up_s and not fault.spec.is_conditional]
    return [f"{spec.describe()} leaves no baseline after the warm_up of {show_s(warm_up_s)}" for spec in early[:1]]


def _held_stage(plan: Plan, schedule: Sequence[ScheduledFault]) -> list[str]:
    stages_s = last_stage_end_s(plan.load.schedule(), has_other_end=True)
    if not (schedule and stages_s and stages_s < (plan.load.run_time or 0)):
        return []
    return [f"the rate's stages take {show_s(stages_s)}; a plan with faults holds the last rate until its run time"]


def _first_s(spec: FaultSpec) -> float:
    return spec.at_s if spec.at_s is not None else spec.every_s or 0.0


def _too_few_descriptors(plan: Plan, remote_workers: int) -> list[str]:
    """Each connection is an open file, here and in the server."""
    most = max_descriptors()
    wanted = plan.load.users // max(plan.load.workers + remote_workers, 1) + OTHER_DESCRIPTORS
    runs_elsewhere = plan.load.kubernetes or (remote_workers and not plan.load.workers)
    if most is None or wanted <= most or runs_elsewhere:
        return []
    return [
        f"{plan.load.users} users need {wanted} open files in one process, and the system allows {most}: "
        "raise `ulimit -n`, or use fewer users"
    ]
