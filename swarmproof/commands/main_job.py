"""The supervisor of the main job, which a plain `locust` command becomes (`load.process.preparation.main_job`).

python -P -m swarmproof.commands.main_job JOB LOCUST-ARGUMENT ...
"""

import json
import signal
import sys
import time
from pathlib import Path
from types import FrameType
from typing import Final

from swarmproof.load.locust_adapter.runtime.logs import redact_logs
from swarmproof.targets.runtime.ending import Interrupted
from swarmproof.targets.runtime.program import Errors, run_as_program

NAME: Final = "main"
#: `timeout` and `make` deliver one signal twice, to the process and to its group.
SAME_SIGNAL_WITHIN_S: Final = 0.3


def _stop_like_locust() -> None:
    """SIGTERM ends the load as Ctrl-C does, with a verdict."""
    last = float("-inf")

    def interrupt(number: int, _frame: FrameType | None) -> None:
        nonlocal last
        before, last = last, time.monotonic()
        if last - before > SAME_SIGNAL_WITHIN_S:
            raise Interrupted("SIGTERM") if number == signal.SIGTERM else KeyboardInterrupt

    signal.signal(signal.SIGINT, interrupt)
    signal.signal(signal.SIGTERM, interrupt)


def _supervise() -> None:
    _stop_like_locust()
    # Imported here, where Ctrl-C is handled. None of them may import Locust, whose patches would stop the threads.
    from swarmproof.commands.options import RUNS
    from swarmproof.core.redaction import redact_data
    from swarmproof.load.startup.launch import Launch
    from swarmproof.load.startup.run_directory import unused_directory
    from swarmproof.report.text.printer import Printer
    from swarmproof.supervisor.plan.main_job import Job, adjusted_plan
    from swarmproof.supervisor.plan.schema import parse_plan
    from swarmproof.supervisor.request import RunRequest
    from swarmproof.supervisor.run import run

    job, arguments = Job(**json.loads(sys.argv[1])), sys.argv[2:]
    sys.argv[1:] = redact_data(arguments)  # run.json records them
    adjusted, file = adjusted_plan(job), Path(job.plan_file)
    plan = parse_plan(adjusted.text, f"{file} with the given options", file.parent)
    launch = Launch(**job.launch, arguments=[*job.classes, *arguments])
    launch.check(web=job.web, workers=plan.load.workers)
    printer = Printer(quiet=False)
    for warning in (*adjusted.warnings, *plan.warnings):
        printer.warn(warning)
    if plan.load.run_time is None and not job.web:
        printer.say("no run time (-t) is given: press Ctrl-C to end the load and get the verdict")
    directory = unused_directory(Path(job.run_dir)) if job.run_dir else None
    root = directory.path.parent if directory else RUNS
    beside = plan.folder_from(file.parent)
    sys.exit(run(RunRequest(NAME, plan, adjusted.text, root, beside, job.web, launch=launch, directory=directory)))


def _user_errors() -> Errors:
    from swarmproof.supervisor.api.execution import PLAN_ERRORS

    return PLAN_ERRORS


if __name__ == "__main__":
    redact_logs()
    run_as_program(_supervise, _user_errors)
