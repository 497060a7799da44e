"""The only program of swarmproof that starts Locust.

`python -m swarmproof.load.process.locust_with_records ARGUMENT ...` is `locust ARGUMENT ...` with swarmproof's
extension, so that a locustfile which does not import swarmproof writes records too. `swarmproof worker` also starts it.

The supervisor also gives it a job (see `startup.jobs`). The arguments of the command line then follow those of the
job. Locust patches the standard library when it is imported, so all that needs it is imported late.
"""

import contextlib
import json
import os
import sys
from importlib import import_module
from pathlib import Path

from swarmproof.core.portable import system
from swarmproof.core.portable.text import write_utf8
from swarmproof.load.locust_adapter.runtime.logs import redact_streams
from swarmproof.load.locust_adapter.startup import import_locust_quickly, load_without_working_directory
from swarmproof.load.options.plan_context import PLAN_CONTEXT
from swarmproof.load.startup import host_table
from swarmproof.load.startup.jobs import (
    COPY_VARIABLE,
    GATEWAY_VARIABLE,
    InspectJob,
    LoadJob,
    PlannedJob,
    ReadJob,
    RolesJob,
    TryJob,
    take_job,
)
from swarmproof.load.startup.script_output import marking_script_output
from swarmproof.load.startup.settings import ERROR_PREFIX, USER_SCRIPT, Settings, install
from swarmproof.targets.runtime.own_python import SPARE_FLAG
lazy from swarmproof.load.process.preparation.inspection import inspect_and_exit
lazy from swarmproof.load.process.preparation.spare import wait_as_spare


def main() -> None:
    """Run the job that the environment names, or else Locust with the arguments of the command line."""
    if sys.argv[1:] == [SPARE_FLAG]:
        wait_as_spare()
    system.accept_signals()
    if job := take_job():
        write_utf8()
    if isinstance(job, InspectJob):
        inspect_and_exit(job)
    if job is None:
        _import_with_extension()
        _run_locust()
    else:
        sys.argv = ["locust", *job.arguments, *sys.argv[1:]]
        run_planned(job)


def run_planned(job: PlannedJob) -> None:
    settings = prepare_planned_job(job)
    if isinstance(job, ReadJob):
        from swarmproof.load.final_reading.stores import read_instead_of_loading

        read_instead_of_loading(job)
    elif isinstance(job, RolesJob):
        from swarmproof.load.process.preparation.node_roles import serve_instead_of_loading

        serve_instead_of_loading(job)
    elif isinstance(job, TryJob):
        from swarmproof.load.rehearsal.job import rehearse_instead_of_loading

        rehearse_instead_of_loading(job)
    shows_output = isinstance(job, LoadJob) and job.source == USER_SCRIPT
    try:
        with marking_script_output() if shows_output else contextlib.nullcontext():
            _run_locust()
    except SystemExit as end:
        if isinstance(end.code, str) and end.code.startswith(ERROR_PREFIX):
            settings.refuse(end.code.removeprefix(ERROR_PREFIX))
        raise


def prepare_planned_job(job: PlannedJob) -> Settings:
    """Make the plan take precedence over Locust's settings and the locustfile's hosts."""
    _import_with_extension()
    if gateway := os.environ.pop(GATEWAY_VARIABLE, None):
        from swarmproof.core.features import FEATURES

        FEATURES["pod-gateway"](*json.loads(gateway))
    report = job.settings_file if isinstance(job, LoadJob) else None
    has_address = job.context.addresses or job.context.portless_targets or "--host" in job.arguments
    settings = Settings(job.source, Path(report or os.devnull), is_host_open=not has_address)
    writes_files = report is not None and not isinstance(job, TryJob)
    install(
        settings, writes_files=writes_files, target_options=job.context.target_options, has_claim=job.context.has_claim
    )
    import_module("locust").events.init.add_listener(
        lambda environment, **_: PLAN_CONTEXT.set(environment, job.context)
    )
    if job.source == USER_SCRIPT:
        from swarmproof.load.process.preparation.locustfile import apply_plan_at_init

        apply_plan_at_init(job.context, settings.refuse)
    else:
        load_without_working_directory()
    if report is not None:
        from swarmproof.load.process.preparation.locustfile import announce_destination

        announce_destination(job.context)
    return settings


def _import_with_extension() -> None:
    import_locust_quickly("swarmproof.load.process.always_record")
    host_table.install()
    if not system.IS_UNIX:
        from swarmproof.load.locust_adapter.runtime.windows_signals import deliver_sigterm

        deliver_sigterm()
    if root := os.environ.pop(COPY_VARIABLE, None):
        from swarmproof.load.fleet.distributed.worker_files import ProjectCopy

        ProjectCopy(root)
    redact_streams("stderr")  # a locustfile may fail to import, before the extension redacts anything


def _run_locust() -> None:
    import_module("locust.main").main()


if __name__ == "__main__":
    main()
