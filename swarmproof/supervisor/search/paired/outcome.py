"""Runs a paired comparison from the check of its plans to two stored runs."""

import shutil
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path

from swarmproof.core.exit_codes import EXIT_HARNESS, EXIT_INTERRUPTED, EXIT_INVALID, EXIT_VALID
from swarmproof.records.run_directory import new_folder, point_latest_at
from swarmproof.report.comparison.change import Change
from swarmproof.report.result import headline_of
from swarmproof.report.text.lines import labelled
from swarmproof.supervisor.api.result import RunResult
from swarmproof.supervisor.plan.errors import PlanError
from swarmproof.supervisor.search.locustfile import remember_secret_options
from swarmproof.supervisor.search.paired.builds import NEW, Build
from swarmproof.supervisor.search.paired.conflicts import STORED_RUNS, check_side_by_side
from swarmproof.supervisor.search.paired.pair import Pair
from swarmproof.supervisor.search.paired.side import Side
from swarmproof.supervisor.search.shared import shared_by_runs
from swarmproof.targets.runtime.errors import TargetError


@dataclass(frozen=True)
class PairedRuns:
    """Two finished runs."""

    base: Path
    new: Path
    #: The exit code of Ctrl-C or of a harness error, which the records may lack; otherwise 0.
    exit_code: int
    #: For the console: the error of each run that has no result.
    lines: Sequence[str]
    #: The result and the directory of each other run, for the case that no comparison follows.
    verdict_lines: Sequence[str]
    #: The exception that ended the loads early. The caller raises it.
    error: Exception | None


def run_pair(
    builds: tuple[Build, Build],
    changes: Sequence[Change],
    out: Path,
    say: Callable[[str], None],
    warn: Callable[[str], None],
    *,
    in_turns: bool,
) -> PairedRuns:
    """Load the base and the new build. Raises PlanError or TargetError if the load could not begin."""
    _check(builds, warn, in_turns=in_turns)
    folder = new_folder(out.absolute(), f"compare-{builds[1].base.name}")
    pair = Pair(builds, folder, changes, say, warn, in_turns=in_turns)
    try:
        with ExitStack() as shared:
            pair.run([shared.enter_context(shared_by_runs(one.base.plan, folder / "shared", say)) for one in builds])
    finally:
        if not any(folder.glob("*/nodes/*")):
            shutil.rmtree(folder, ignore_errors=True)
    base, new = pair.sides
    if side := pair.unready:
        raise TargetError(
            f"the load of {_name(side)} did not start: {side.error if side.result is None else side.result.reason}"
        )
    point_latest_at(folder.parent, new.run.path)
    has_error = EXIT_HARNESS in (base.exit_code, new.exit_code) and new.exit_code != EXIT_INVALID
    code = EXIT_INTERRUPTED if pair.is_interrupted else EXIT_HARNESS if has_error else EXIT_VALID
    lines = [line for side in pair.sides for line in _lines(side)]
    verdicts = [_verdict_line(side.label, side.result) for side in pair.sides if side.result is not None]
    return PairedRuns(base.run.path, new.run.path, code, lines, verdicts, pair.error)


def _check(builds: tuple[Build, Build], warn: Callable[[str], None], *, in_turns: bool) -> None:
    for build in builds:
        build.base.resolved.check()
        remember_secret_options(build.base)
        if in_turns and build.own_course:
            raise PlanError(f"--in-turns needs a steady load, and this one has {build.own_course}; {STORED_RUNS}")
    check_side_by_side(*builds)
    base, new = ([file.read_bytes() for file in build.base.resolved.locustfiles] for build in builds)
    if base != new:
        warn("the plans have different locustfiles, so a difference may be due to the script")


def _name(side: Side) -> str:
    return "the new build" if side.label == NEW else "the base"


def _verdict_line(label: str, result: RunResult) -> str:
    return labelled(label, f"{result.headline}; the run is in {result.directory}")


def _lines(side: Side) -> Iterator[str]:
    if side.result is None:
        yield labelled(side.label, f"{headline_of(EXIT_HARNESS)[0]}: {side.error}")
