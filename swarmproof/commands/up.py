"""`swarmproof up`: start targets, show their addresses, stay until Ctrl-C, SIGTERM or `swarmproof down`."""

from collections.abc import Sequence
from pathlib import Path

from swarmproof.exit_codes import EXIT_VALID
from swarmproof.plan.errors import PlanError
from swarmproof.records.run_directory import RunDirectory
from swarmproof.report.printer import Printer, targets_table
from swarmproof.running.building import EVERYTHING, table_for
from swarmproof.running.supervisor import Supervisor
from swarmproof.runtime.ending import Terminated, undisturbed
from swarmproof.targets.tables import ClusterTable, DataTable, TargetTable

LOOK_AT_SIGNALS_S = 1.0


def up(
    words: Sequence[str],
    root: Path,
    *,
    quiet: bool = False,
    links: bool = False,
    disks: bool = False,
    clocks: bool = False,
) -> int:
    """Start `words` (all reference targets when empty) and stay; the exit code.

    `links`: their connections go through links that faults can change. `disks`: the data of those that have any lies on
    disks that faults can reach. `clocks`: each process has a clock that they can set. Errors: TargetError, PlanError.
    """
    printer = Printer(quiet=quiet)
    tables = [_with(table_for(word), links=links, disks=disks, clocks=clocks) for word in words or EVERYTHING]
    kinds = [table.kind for table in tables if isinstance(table, ClusterTable)]
    if twice := [kind for kind in kinds if kinds.count(kind) > 1]:
        raise PlanError(f"{twice[0]} is listed twice; start the second with a separate `swarmproof up --out DIR`")
    run = RunDirectory.create(root, "up")
    supervisor = Supervisor(run, tables, seed=1, say=printer.say)
    try:
        supervisor.start()
        printer.table(targets_table([row._asdict() for target in supervisor.targets for row in target.rows()]))
        printer.say(f"logs in {run.nodes_dir}; stop with Ctrl-C or `swarmproof down`")
        while not supervisor.ended.wait(LOOK_AT_SIGNALS_S):
            pass
    except (KeyboardInterrupt, Terminated):
        pass  # being told to stop is how this command ends well
    finally:
        with undisturbed():
            printer.say("stopping ...")
            supervisor.close()
    printer.say("all stopped")
    return EXIT_VALID


def _with(table: TargetTable, *, links: bool, disks: bool, clocks: bool) -> TargetTable:
    changed = {"links": links, "clock": clocks, **({"disk": True} if disks and isinstance(table, DataTable) else {})}
    return table.model_copy(update=changed)
