"""The output of `swarmproof run --dry-run`: the targets, the load, and when each fault is due."""

import math
from collections.abc import Sequence

from swarmproof.faults.schedule import ScheduledFault
from swarmproof.records.loads.fault_delays import last_to_start, latest_first_fault_s
from swarmproof.records.loads.profile import LoadProfile
from swarmproof.records.loads.wording import describe_classes, describe_start
from swarmproof.records.periods import show_s
from swarmproof.report.numbers import some
from swarmproof.report.text.printer import Printer
from swarmproof.supervisor.phases.rules import HOW_LONG
from swarmproof.supervisor.plan.networks import NetworkChoice
from swarmproof.supervisor.plan.schema import Plan
from swarmproof.supervisor.resolved import ResolvedPlan


def print_plan(resolved: ResolvedPlan, printer: Printer) -> None:
    plan, profile, length = resolved.plan, resolved.profile, ""
    has_shape = plan.load.run_time is None and bool(resolved.shapes)
    if resolved.shapes is None:
        printer.warn(f"the loads of the user classes are not shown, because {resolved.import_error}")
    if warning := _late_writes(resolved):
        printer.warn(warning)
    if profile.has_load_or_iterations and profile.is_finite:
        most_s = min(filter(None, (plan.load.run_time, profile.length_s)), default=None)
        length = "until every class is done" + (f" (no task starts after {show_s(most_s)})" if most_s else "")
    elif resolved.stages_s and resolved.stages_s < (plan.load.run_time or math.inf) and not profile.class_groups:
        length = f"until its last stage ends after {show_s(resolved.stages_s)}"
    elif resolved.ends_by_evidence:
        length = HOW_LONG
    if not plan.target:
        printer.result(f"host    {resolved.destination}")
    print_schedule(
        plan, resolved.schedule, printer, resolved.network, has_shape=has_shape, length=length, profile=profile
    )


def _late_writes(resolved: ResolvedPlan) -> str:
    """Warn of a class that starts after all faults. Only a run shows which classes write to a ledger."""
    profile = resolved.profile.at_earliest()
    schedule, late = resolved.schedule, last_to_start(profile)
    over_s = max((fault.due_s + fault.spec.duration_s for fault in schedule), default=math.inf)
    if not late.start_s or late.start_s < over_s or not resolved.defines.final_reads.get("ledgers"):
        return ""
    run_time_s, first_s = resolved.plan.load.run_time, schedule[0].due_s
    can_wait = late.start_s < latest_first_fault_s(profile, run_time_s, first_s, resolved.last_deadline_s)
    if can_wait:
        outcome = "the faults will be delayed until then; schedule them later"
    else:
        outcome = f"no write will be at risk, and the verdict will be unknown; start {late.name} earlier, or run longer"
    return (
        f"{late.name} starts {describe_start(late)}, and the faults are over at {show_s(over_s)}: "
        f"if it makes the first writes to a ledger, {outcome}"
    )


def print_schedule(
    plan: Plan,
    schedule: Sequence[ScheduledFault],
    printer: Printer,
    network: NetworkChoice | None = None,
    *,
    has_shape: bool = False,
    length: str = "",
    profile: LoadProfile | None = None,
) -> None:
    """Print one line for each target, each target in namespaces, the load and its classes, and each fault."""
    outside = {table.name or table.kind: table.outside_address for table in plan.target}
    for name, needed in plan.services.graph.dependencies.items():
        where = f", external: a link to port {address[1]} of {address[0]}" if (address := outside[name]) else ""
        printer.result(f"target  {name}{where}" + (f", after {', '.join(needed)}" if needed else ""))
    for name, reason in network.isolated.items() if network else ():
        printer.result(f"network {name} in namespaces, for {reason}")
    run_time = "until it is stopped" if plan.load.run_time is None else f"for {show_s(plan.load.run_time)}"
    run_time = "until its load shape ends" if has_shape else length or run_time
    run_time += f", with a warm-up of {show_s(plan.load.warm_up)}" if plan.load.warm_up else ""
    per_s = plan.load.schedule()
    rate = f" at {per_s} a second" if per_s is not None else ""
    users = "" if profile and profile.class_groups else f", {plan.load.users} users{rate}"
    printer.result(f"load    {plan.load.locustfile}{users}, {run_time}, seed {plan.seed}")
    if profile and (profile.is_scheduled or profile.fresh_classes):
        classes = describe_classes(profile, "the shape's users" if has_shape else some(plan.load.users, "user"))
        width = max(map(len, classes), default=0)
        for name, text in classes.items():
            printer.result(f"class   {name:{width}}  {text}")
    for fault in schedule:
        heal = f", healed after {show_s(fault.spec.heal_after_s)}" if fault.spec.heal_after_s is not None else ""
        printer.result(f"fault   {fault.due_s:8.3f} s  {fault.spec.what}{fault.spec.condition}{heal}")
