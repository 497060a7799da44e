"""The supervisor process of `run_plan`. Its standard input is a file with the request; it appends its replies.

A request has `caller` (a pid), `plan` and `options`. That of `run_plan` also has `variables` (the names in its `env`).
That of a search has `launch` (fields of Launch), `directory` (an empty run directory), `name` and `file` (of what the
plan is a variant of), and `shown_as` (its path in the report).
"""

import contextlib
import json
import os
import signal
import sys
import threading
import time
from collections.abc import Callable
from dataclasses import asdict
from pathlib import Path
from typing import Any, Final

from swarmproof.core.portable import system
from swarmproof.core.portable.text import write_utf8
from swarmproof.core.redaction import redact, remember
from swarmproof.core.registry import plugin_failure
from swarmproof.load.locust_adapter.runtime.logs import redact_logs
from swarmproof.records.run.invocation import Invocation, Way
from swarmproof.records.run_directory import RunDirectory
from swarmproof.records.step_progress import ProgressWatch
from swarmproof.supervisor.api.startup import import_supervisor
from swarmproof.targets.runtime.errors import TargetError
from swarmproof.targets.runtime.program import common_errors, run_as_program

#: After this long without progress the supervisor is killed, and its guard cleans up.
STOP_WITHIN_S: Final = 60.0
#: SIGTERM is ignored while services are being stopped, so it is repeated.
SIGNAL_EVERY_S: Final = 2.0


def stop(pid: int, has_ended: Callable[[float], object], directory: Path | None = None) -> None:
    """End a supervisor. `has_ended(seconds)` waits for that. A clean-up shows its progress in `directory`."""
    watch = ProgressWatch(RunDirectory(directory) if directory else None, limit_s=STOP_WITHIN_S)
    with contextlib.suppress(ProcessLookupError):
        while not has_ended(0):
            if is_stalled := watch.is_stalled():
                with contextlib.suppress(OSError, ValueError):  # stderr may be closed
                    print(f"warning: the supervisor {watch.describe_stall()} and was killed", file=sys.stderr)
            system.signal_process(pid, system.KILL if is_stalled else signal.SIGTERM)
            has_ended(SIGNAL_EVERY_S)


def _stop_with(caller: int, directory: Path) -> None:
    system.wait_for_parent(caller)
    stop(os.getpid(), time.sleep, directory)


def _serve() -> None:
    system.detach()  # to heal its faults, it must outlive a signal to the caller's process group
    system.accept_signals()
    with open(os.dup(0), "r+", encoding="ascii") as channel, open(os.devnull, "rb") as nothing:
        os.dup2(nothing.fileno(), 0)
        request = json.load(channel)
        _run(request, lambda **reply: print(json.dumps(reply, default=str), file=channel, flush=True))


def _run(request: dict[str, Any], reply: Callable[..., None]) -> None:
    import_supervisor()
    from swarmproof.supervisor.api.execution import PLAN_ERRORS, run_in_process
    from swarmproof.supervisor.api.options import command_line
    from swarmproof.supervisor.request import LoadRefused

    plan, options = request["plan"], request["options"]
    # The report shows these arguments as the command that repeats the run.
    sys.argv[1:] = ["run", request.get("shown_as", plan if isinstance(plan, str) else "PLAN.toml")]
    launch = request.get("launch", {})
    sys.argv += [*command_line(options), *launch.get("classes", ()), *launch.get("passed", ())]
    remember(sys.argv[1:])
    session: dict[str, Any] = {"file": Path(request["file"])} if request.get("file") else {}
    if "directory" in request:
        session |= {"name": request["name"], "directory": RunDirectory(Path(request["directory"]))}
        session["invocation"] = Invocation(way=Way.SEARCH.value)
    else:
        session["invocation"] = Invocation(
            way=Way.PYTHON.value, variables=request.get("variables", ()), is_plan_stored=not isinstance(plan, str)
        )

    def on_start(run: RunDirectory) -> None:
        # Not earlier: a process with threads cannot enter a user namespace.
        threading.Thread(target=_stop_with, args=[request["caller"], run.path.resolve()], daemon=True).start()
        reply(directory=run.path.resolve())

    try:
        result = run_in_process(plan, options, launch, on_start=on_start, **session)
    except LoadRefused as error:  # an error in the plan that only Locust can find
        reply(error=redact(str(error)), refused=True)
    except PLAN_ERRORS + common_errors() as error:
        reply(error=redact(str(error)), in_plan=isinstance(error, PLAN_ERRORS) or type(error) is TargetError)
    except Exception as error:
        if not (message := plugin_failure(error)):
            raise
        reply(error=redact(message), in_plan=False)
    else:
        assert result is not None
        reply(result=asdict(result))


if __name__ == "__main__":
    write_utf8()
    redact_logs()
    run_as_program(_serve)
