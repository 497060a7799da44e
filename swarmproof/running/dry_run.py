"""What `swarmproof run --dry-run` shows of a plan."""

from collections.abc import Sequence

from swarmproof.faults.schedule import ScheduledFault
from swarmproof.plan.graph import Graph
from swarmproof.plan.networks import NetworkChoice
from swarmproof.plan.schema import Plan
from swarmproof.records.periods import show_s
from swarmproof.report.printer import Printer


def print_schedule(
    plan: Plan, schedule: Sequence[ScheduledFault], printer: Printer, network: NetworkChoice | None = None
) -> None:
    """What --dry-run shows: the targets, the load, and when each fault is due."""
    for name, needed in Graph(plan.target).dependencies.items():
        printer.result(f"target  {name}" + (f", after {', '.join(needed)}" if needed else ""))
    for name, reason in network.isolated.items() if network else ():
        printer.result(f"network {name} in namespaces, for {reason}")
    run_time = f"for {show_s(plan.load.run_time)}" if plan.load.run_time is not None else "until it is stopped"
    per_s = plan.load.schedule()
    rate = f" at {per_s} a second" if per_s is not None else ""
    printer.result(f"load    {plan.load.locustfile}, {plan.load.users} users{rate}, {run_time}, seed {plan.seed}")
    for fault in schedule:
        heal = f", healed after {show_s(fault.spec.heal_after_s)}" if fault.spec.heal_after_s is not None else ""
        printer.result(f"fault   {fault.due_s:8.3f} s  {fault.spec.what}{fault.spec.condition}{heal}")
