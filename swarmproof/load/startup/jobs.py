"""The jobs that the supervisor can give to `swarmproof.load.process.locust_with_records`.

A job travels as JSON in an environment variable, since options may hold secrets: other users can read a command
line, and a file could be left behind. This module must not import Locust.
"""

import json
import os
from collections.abc import Sequence
from dataclasses import asdict, dataclass
from typing import ClassVar, Final

from swarmproof.load.options.plan_context import PlanContext
from swarmproof.load.startup.arguments import Question

LOCUST_PROGRAM: Final = "swarmproof.load.process.locust_with_records"
JOB_VARIABLE: Final = "SWARMPROOF_LOCUST_JOB"
#: Set for a worker that has a pod to itself.
POD_VARIABLE: Final = "SWARMPROOF_WORKER_POD"
#: Set for a worker that has only a copy of some of the project's files: the folder of that copy.
COPY_VARIABLE: Final = "SWARMPROOF_PROJECT_COPY"
#: Set for the local processes of a run whose workers are in pods: the arguments of `reach_through`, as JSON.
GATEWAY_VARIABLE: Final = "SWARMPROOF_GATEWAY"
#: Set if the plan itself gives the load's target a tcp:// address, which is otherwise only a default.
STATED_TCP_VARIABLE: Final = "SWARMPROOF_STATED_TCP"
#: The time for an inspection: as long as the supervisor waits for Locust's first progress.
IMPORT_WITHIN_S: Final = 90


@dataclass(frozen=True)
class InspectJob:
    """Import the locustfile, check a command line against its parser, and report both. No test starts."""

    kind: ClassVar[str] = "inspect"
    question: Question
    #: An inherited file descriptor, which gets the result as JSON.
    result_fd: int


@dataclass(frozen=True)
class PlannedJob:
    """The base of the jobs that run Locust's `main` with the options of a plan."""

    #: Where the locustfile is from: `settings.USER_SCRIPT`, `BUILT_IN` or `MAIN_JOB`.
    source: str
    #: Locust's command line arguments.
    arguments: Sequence[str]
    context: PlanContext


@dataclass(frozen=True)
class LoadJob(PlannedJob):
    """Generate load, as a standalone process, a master or a worker."""

    kind: ClassVar[str] = "load"
    #: The file that gets the report of `settings.Settings`. None for a worker, which writes no result files either.
    settings_file: str | None = None


@dataclass(frozen=True)
class TryJob(LoadJob):
    """Run each task, reader and invariant once, for `swarmproof try`."""

    kind: ClassVar[str] = "try"
    #: The name of the only task to run; "" for all.
    task: str = ""
    task_timeout_s: float = 0.0
    is_verbose: bool = False
    #: The number of users of each class.
    repeat: int = 1
    #: The file from which the debugger reads.
    commands_file: str = ""


@dataclass(frozen=True)
class ReadJob(PlannedJob):
    """Do the final reads of the stores in place of the process that ran the load."""

    kind: ClassVar[str] = "read"
    #: The task file; see `swarmproof.records.run.read_protocol`.
    task: str = ""


@dataclass(frozen=True)
class RolesJob(PlannedJob):
    """Tell the supervisor which node of a cluster leads, by calling `standing()` of a user class."""

    kind: ClassVar[str] = "roles"
    #: The cluster's nodes as the users address them, each as "host:port".
    addresses: Sequence[str] = ()
    #: The host and port at which each node is asked.
    nodes: Sequence[tuple[str, int]] = ()
    #: Whether the load's host is this cluster, so that a class without a host can be used.
    is_loaded: bool = False


Job = InspectJob | LoadJob | ReadJob | RolesJob


def job_environment(job: Job) -> dict[str, str]:
    """Return the environment variable that passes `job` to a new process."""
    return {JOB_VARIABLE: json.dumps({"kind": job.kind, **asdict(job)})}


def take_job() -> Job | None:
    """Return this process's job, if it has one, and remove the variable so that no child process inherits it."""
    if (text := os.environ.pop(JOB_VARIABLE, None)) is None:
        return None
    fields = json.loads(text)
    kind = fields.pop("kind")
    if kind == InspectJob.kind:
        return InspectJob(Question(**fields["question"]), fields["result_fd"])
    planned: dict[str, type[LoadJob | ReadJob | RolesJob]] = {
        one.kind: one for one in (LoadJob, TryJob, ReadJob, RolesJob)
    }
    return planned[kind](**fields | {"context": PlanContext.from_json(fields["context"])})
