"""The released entry points of the programs that `swarmproof.load.extension.locust_with_records` has replaced,
and the function with which they reported an internal error."""

import json
import os
import sys
from pathlib import Path
from types import TracebackType

from swarmproof.load.extension.locust_with_records import prepare_planned_job, run_planned
from swarmproof.load.extension.preparation.inspection import inspect_and_exit
from swarmproof.load.observing.script_exceptions import place_of
from swarmproof.load.startup.arguments import Question
from swarmproof.load.startup.jobs import InspectJob, LoadJob, PlanContext, ReadJob, RolesJob
from swarmproof.load.startup.settings import Settings
from swarmproof.records.measurements.evidence import Evidence
from swarmproof.records.run.load_kinds import INTERNAL_ERROR

PLANNED_LOCUST = USERS_ROLES = FINAL_READS = "swarmproof.load.extension.locust_with_records"


def _context(text: str) -> PlanContext:
    return PlanContext.from_json(json.loads(text))


def _load_job(source: str, report: Path, context: str) -> LoadJob:
    return LoadJob(source, [], _context(context), None if report == Path(os.devnull) else str(report))


def _take_arguments(count: int) -> list[str]:
    taken, sys.argv = sys.argv[1 : count + 1], ["locust", *sys.argv[count + 1 :]]
    return taken


def prepare(whose: str, report: Path, told: str) -> Settings:
    """Set up Locust for a plan, without starting it."""
    return prepare_planned_job(_load_job(whose, report, told))


def load_main() -> None:
    """Run a load job from the arguments SOURCE SETTINGS-FILE CONTEXT LOCUST-ARGUMENT..."""
    source, report, context = _take_arguments(3)
    run_planned(_load_job(source, Path(report), context))


def read_main() -> None:
    """Run a read job from the arguments SOURCE SETTINGS-FILE CONTEXT TASK LOCUST-ARGUMENT..."""
    source, _, context, task = _take_arguments(4)
    run_planned(ReadJob(source, [], _context(context), task))


def roles_main() -> None:
    """Run a roles job from the arguments SOURCE CONTEXT LOCUST-ARGUMENT..."""
    source, context = _take_arguments(2)
    run_planned(RolesJob(source, [], _context(context), **json.loads(os.environ["SWARMPROOF_ROLES"])))


def inspect_main() -> None:
    """Run an inspect job for the question on standard input. The argument is the result's file descriptor."""
    inspect_and_exit(InspectJob(Question(**json.load(sys.stdin)), int(sys.argv[1])))


def observe_internal_error(evidence: Evidence, error: BaseException, tb: TracebackType | None) -> None:
    place = place_of(error, tb)
    text = f"swarmproof's load generator raised {place.exception} at {place.line}: {error}"
    evidence.observe(INTERNAL_ERROR, place.line, text)
