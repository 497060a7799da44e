"""Runs a paired comparison, and says what the two runs have against a pass, apart from their figures."""

import shutil
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from swarmproof.core.exit_codes import EXIT_HARNESS, EXIT_INTERRUPTED, EXIT_INVALID, EXIT_THRESHOLD, EXIT_VALID
from swarmproof.core.units import NS_PER_S
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.run.run_info import read_run_info
from swarmproof.records.run_directory import RunDirectoryError, new_folder, point_latest_at
from swarmproof.report.comparison.change import FAILED, UNKNOWN, Change, Objection
from swarmproof.report.result import headline_of
from swarmproof.report.text.lines import labelled
from swarmproof.supervisor.plan.errors import PlanError
from swarmproof.supervisor.search.locustfile import remember_secret_options
from swarmproof.supervisor.search.paired.builds import NEW, Build
from swarmproof.supervisor.search.paired.conflicts import STORED_RUNS, check_side_by_side
from swarmproof.supervisor.search.paired.pair import Pair
from swarmproof.supervisor.search.paired.side import Side
from swarmproof.supervisor.search.shared import shared_by_runs
from swarmproof.targets.runtime.errors import TargetError

#: Users that ignored the turns would have as many requests in those of the other side as in their own.
_MOST_OUT_OF_TURN: Final = 0.5


@dataclass(frozen=True)
class PairedRuns:
    """Two finished runs."""

    base: Path
    new: Path
    #: What keeps the comparison from passing, whatever its figures are.
    objections: Sequence[Objection]
    #: The exit code that takes precedence over that of the comparison; 0 if there is none.
    exit_code: int
    #: For the console: the result of each run that is not valid, which may quote a reply.
    lines: Sequence[str]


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
    codes = [EXIT_INTERRUPTED] * pair.is_interrupted + [EXIT_INVALID] * (new.exit_code == EXIT_INVALID)
    codes += [EXIT_HARNESS] * (EXIT_HARNESS in (base.exit_code, new.exit_code))
    lines = [line for side in pair.sides for line in _lines(side)]
    return PairedRuns(base.run.path, new.run.path, list(_objections(pair)), next(iter(codes), EXIT_VALID), lines)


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


def _lines(side: Side) -> Iterator[str]:
    if side.result is None:
        yield labelled(side.label, f"{headline_of(EXIT_HARNESS)[0]}: {side.error}")
    elif side.exit_code != EXIT_VALID:
        yield labelled(side.label, f"{side.result.headline}: {side.result.summary or side.result.reason}")


def _objections(pair: Pair) -> Iterator[Objection]:
    for side in pair.sides:
        if side.exit_code != EXIT_VALID:
            has_failed = side.label == NEW and side.exit_code in (EXIT_INVALID, EXIT_THRESHOLD)
            text = f"the run of {_name(side)} did not pass ({headline_of(side.exit_code)[0]})"
            yield Objection(f"{side.label} run", FAILED if has_failed else UNKNOWN, text)
    if pair.turns_prevented_by:
        text = f"the builds filled the cores, and a load with {pair.turns_prevented_by} cannot take turns"
        yield Objection("shared cores", UNKNOWN, f"{text}; lower the load, or compare two stored runs")
    if any(_ignored_turns(side, other) for side, other in (pair.sides, pair.sides[::-1])):
        text = "the users went on in the other build's turns, because their tasks are long"
        yield Objection("turns", UNKNOWN, f"{text}; divide them into a SequentialTaskSet, or compare two stored runs")


def _ignored_turns(side: Side, other: Side) -> bool:
    try:
        turns = [read_run_info(one.run).pairing.turns_ns for one in (side, other)]
        store = LatencyStore.load(side.run) if all(turns) else None
    except RunDirectoryError:  # the comparison reports damaged records
        return False
    if store is None:
        return False
    own, foreign = (
        sum(sum(store.outcomes(None, begin_ns // NS_PER_S, end_ns // NS_PER_S)) for begin_ns, end_ns in periods)
        for periods in turns
    )
    return foreign > _MOST_OUT_OF_TURN * own
