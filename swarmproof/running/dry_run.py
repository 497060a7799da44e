"""The output of `swarmproof run --dry-run`: the targets, the load, and when each fault is due."""

import math
from collections.abc import Sequence

from swarmproof.faults.scheduling.schedule import ScheduledFault
from swarmproof.records.periods import show_s
from swarmproof.report.text.printer import Printer
from swarmproof.running.phases.rules import HOW_LONG
from swarmproof.running.plan.networks import NetworkChoice
from swarmproof.running.plan.schema import Plan
from swarmproof.running.resolved import ResolvedPlan


def print_plan(resolved: ResolvedPlan, printer: Printer) -> None:
    plan, length = resolved.plan, ""
    has_shape = plan.load.run_time is None and bool(resolved.shapes)
    if resolved.stages_s and resolved.stages_s < (plan.load.run_time or math.inf):
        length = f"until its last stage ends after {show_s(resolved.stages_s)}"
    elif resolved.ends_by_evidence:
        length = HOW_LONG
    print_schedule(plan, resolved.schedule, printer, resolved.network, has_shape=has_shape, length=length)


def print_schedule(
    plan: Plan,
    schedule: Sequence[ScheduledFault],
    printer: Printer,
    network: NetworkChoice | None = None,
    *,
    has_shape: bool = False,
    length: str = "",
) -> None:
    """Print one line for each target, each target in namespaces, the load, and each injection of a fault."""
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
    printer.result(f"load    {plan.load.locustfile}, {plan.load.users} users{rate}, {run_time}, seed {plan.seed}")
    for fault in schedule:
        heal = f", healed after {show_s(fault.spec.heal_after_s)}" if fault.spec.heal_after_s is not None else ""
        printer.result(f"fault   {fault.due_s:8.3f} s  {fault.spec.what}{fault.spec.condition}{heal}")
