"""`swarmproof up`: start targets, show their addresses, stay until Ctrl-C, SIGTERM or `swarmproof down`."""

from collections.abc import Callable, Sequence
from functools import partial
from pathlib import Path

from swarmproof.core.exit_codes import EXIT_VALID
from swarmproof.core.redaction.logs import set_logs_private
from swarmproof.records.run_directory import RunDirectory
from swarmproof.report.text.printer import Printer, targets_table
from swarmproof.supervisor.building import EVERYTHING, table_for
from swarmproof.supervisor.plan.errors import PlanError
from swarmproof.supervisor.plan.redacted import doubtful_values
from swarmproof.supervisor.plan.schema import SUFFIX, load_plan
from swarmproof.supervisor.resolved import ResolvedPlan
from swarmproof.supervisor.testbed import Testbed
from swarmproof.targets.runtime.ending import Terminated, undisturbed
from swarmproof.targets.stores.systems import DATA
from swarmproof.targets.tables import ClusterTable, DataTable, TargetTable

LOOK_AT_SIGNALS_S = 1.0

_Equip = Callable[[TargetTable], TargetTable]


def up(
    words: Sequence[str],
    root: Path,
    *,
    quiet: bool = False,
    links: bool = False,
    disks: bool = False,
    clocks: bool = False,
    ack: str | None = None,
) -> int:
    """Start `words` (kinds, or one plan file; all reference targets when empty) and stay; the exit code.

    `links`: their connections go through links that faults can change. `disks`: the data of those that have any lies on
    disks that faults can reach. `clocks`: each process has a clock that they can set. `ack`: the acknowledgement of
    F00D devices. Errors: TargetError, PlanError.
    """
    if ack not in (None, "raw", "framed"):
        raise PlanError(f"--ack must be raw or framed, not {ack!r}")
    printer = Printer(quiet=quiet)
    equip = partial(_with, links=links, disks=disks, clocks=clocks)
    create = _for_plan if any(word.endswith(SUFFIX) for word in words) else _for_kinds
    testbed = create(words, equip, {"ack": ack} if ack else {}, root, printer)
    try:
        testbed.start()
        printer.table(targets_table(testbed.rows()))
        printer.say(f"logs in {testbed.run.nodes_dir}; stop with Ctrl-C or `swarmproof down`")
        while not testbed.ended.wait(LOOK_AT_SIGNALS_S):
            pass
    except KeyboardInterrupt, Terminated:
        pass  # being told to stop is how this command ends well
    finally:
        with undisturbed():
            printer.say("stopping ...")
            testbed.close()
    printer.say("all stopped")
    return EXIT_VALID


def _for_kinds(words: Sequence[str], equip: _Equip, options: dict[str, str], root: Path, printer: Printer) -> Testbed:
    tables = [equip(table_for(word)).with_load_options(options) for word in words or EVERYTHING]
    kinds = [table.kind for table in tables if isinstance(table, ClusterTable)]
    if twice := [kind for kind in kinds if kinds.count(kind) > 1]:
        raise PlanError(f"{twice[0]} is listed twice; start the second with a separate `swarmproof up --out DIR`")
    run = RunDirectory.create(root, "up")
    return Testbed(run, tables, seed=1, say=printer.say)


def _for_plan(words: Sequence[str], equip: _Equip, options: dict[str, str], root: Path, printer: Printer) -> Testbed:
    """The plan's faults are not injected, but its targets get what they would need."""
    if len(words) > 1:
        raise PlanError("give `swarmproof up` either one plan file or kinds of target")
    _, plan, _ = load_plan(words[0])
    set_logs_private(plan.private_logs)
    if not plan.target:
        raise PlanError(f"{words[0]} has no [[target]] to start")
    load = plan.load.model_copy(update={"options": {**plan.load.options, **options}})
    plan = plan.model_copy(update={"target": [equip(table) for table in plan.target], "load": load})
    resolved = ResolvedPlan(plan, Path(words[0]).parent / (plan.folder or ""), is_interactive=True)
    for warning in (*plan.warnings, *resolved.warnings, *doubtful_values(plan.model_dump(include={"target"}))):
        printer.warn(warning)
    for line in plan.preflight(faults=()):
        printer.say(line)
    return Testbed.for_plan(RunDirectory.create(root, "up"), resolved, printer)


def _with(table: TargetTable, *, links: bool, disks: bool, clocks: bool) -> TargetTable:
    changed = {"links": links or table.links, "clock": table.clock or (clocks and not table.outside_address)}
    if disks and isinstance(table, DataTable) and not table.disk and DATA in table.capabilities:
        changed["disk"] = True
    return table.model_copy(update=changed)
