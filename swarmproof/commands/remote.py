"""The commands that talk to a running supervisor: status, fault, heal, down."""

import time
from contextlib import suppress
from pathlib import Path

import psutil
from rich.console import Group
from rich.live import Live
from rich.text import Text

from swarmproof.core.exit_codes import EXIT_UNKNOWN, EXIT_VALID
from swarmproof.records.run.phases import CurrentPhase
from swarmproof.records.step_progress import ProgressWatch
from swarmproof.report.text.printer import Printer, targets_table
from swarmproof.targets.runtime.control import ControlError, Reply, ask, find_run

REFRESH_S = 1.0
STOPPED_WITHIN_S = 60.0


def show_status(path: Path | None, root: Path, *, watch: bool, as_json: bool) -> None:
    """Print the status once, or again and again until Ctrl-C. Errors: ControlError."""
    run = find_run(path, root)
    printer = Printer()
    reply = ask(run, {"command": "status"})
    if as_json:
        printer.out.print_json(data=reply)
        return
    if not watch:
        printer.out.print(_view(reply))
        return
    with Live(_view(reply), console=printer.out, auto_refresh=False) as live, suppress(ControlError):
        while True:  # until the supervisor exits
            time.sleep(REFRESH_S)
            live.update(_view(ask(run, {"command": "status"})), refresh=True)


def send_fault(path: Path | None, root: Path, kind: str, target: str, heal_after: str | None) -> int:
    """Inject a fault now; 0 when the effect was seen, 2 when it was not. Errors: ControlError."""
    request = {"command": "fault", "kind": kind, "target": target, "heal_after": heal_after}
    reply = ask(find_run(path, root), request)
    printer = Printer()
    if reply["took_effect"]:
        printer.result(f"{kind} {reply['chosen']}: {reply['observed']} ({reply['why']})")
        return EXIT_VALID
    printer.error(f"{kind} {target} did not take effect: {reply['problem']}")
    return EXIT_UNKNOWN


def send_heal(path: Path | None, root: Path, name: str | None) -> None:
    """Heal and say what was healed. Errors: ControlError."""
    reply = ask(find_run(path, root), {"command": "heal", "name": name})
    Printer().result(f"healed: {', '.join(reply['healed'])}" if reply["healed"] else "there was nothing to heal")


def send_down(path: Path | None, root: Path) -> None:
    """Stop the supervisor and wait until it is gone. Errors: ControlError."""
    run = find_run(path, root)
    pid = int(ask(run, {"command": "down"})["pid"])
    watch = ProgressWatch(run, Printer().say, limit_s=STOPPED_WITHIN_S)
    with suppress(psutil.Error):  # it is gone
        while psutil.Process(pid).status() != psutil.STATUS_ZOMBIE:
            if watch.is_stalled():
                raise ControlError(
                    f"the supervisor (pid {pid}) is still running, and {watch.describe_stall()}; see {run.path}"
                )
            time.sleep(0.02)
    Printer().result(f"stopped {run.path}")


def _view(reply: Reply) -> Group:
    lines: list[Text] = [Text(f"{fault['kind']} {fault['chosen']}: {fault['observed']}") for fault in reply["faults"]]
    progress = reply.get("progress") or {}
    if progress:
        lines.append(
            Text(
                f"load: {progress.get('elapsed_s', 0):.0f} s, {progress.get('rate', 0):.0f}/s, "
                f"{progress.get('failed', 0)} failed, {progress.get('unknown', 0)} unknown"
            )
        )
    if phase := CurrentPhase.from_json(reply.get("phase") or {}):
        lines.append(Text(f"phase: {phase.describe()}"))
    return Group(Text(f"{reply['run']} (pid {reply['pid']})"), targets_table(reply["targets"]), *lines)
