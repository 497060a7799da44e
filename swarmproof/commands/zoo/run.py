"""Runs exhibits and their healthy twins over seeds, and counts what was caught.

A twin without the bug is the same for all bugs of one scenario, so it is run once for each seed and serves them all.
"""

import json
import shutil
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from swarmproof.commands.zoo.catalogue import CATALOGUE, Exhibit
from swarmproof.core.exit_codes import EXIT_HARNESS
from swarmproof.judge.verdict import INVALID, MISSED, UNKNOWN, VALID
from swarmproof.records.run_directory import LATEST
from swarmproof.records.storage.replacing import set_aside
from swarmproof.supervisor.api import runner
from swarmproof.supervisor.api.errors import RunError, RunTimeout
from swarmproof.supervisor.plan.errors import PlanError
from swarmproof.targets.runtime.errors import TargetError

# The servers plant a bug only when the environment says so, too (servers/planting.py).
SWITCH = {"SWARMPROOF_ZOO": "1"}
# A run takes half a minute at most; a starved machine may need several times that.
RUN_WITHIN_S = 300.0
#: So many of the runs of a bug must catch it.
CAUGHT_RATIO = 0.95
RESULTS_JSON = "zoo.json"


class NoSuchExhibit(TargetError):
    """A name that is not in the catalogue, in one sentence."""


@dataclass(frozen=True)
class Outcome:
    """What one run said. `checks`: verdict by check; `sentence`: the counterexample, or why it is so.

    `sentences` has the counterexample of each check that gave one.
    """

    verdict: str
    exit_code: int
    checks: dict[str, str]
    sentence: str
    directory: Path
    sentences: Mapping[str, str] = field(default_factory=dict)
    operations: int = 0

    def log_holds(self, text: str) -> bool:
        logs = self.directory.glob("nodes/*/log")
        return any(text in log.read_text("utf-8", "replace") for log in logs)


@dataclass
class Row:
    """One line of the table: a bug over its seeds."""

    exhibit: Exhibit
    caught: int = 0
    runs: int = 0
    by: dict[str, int] = field(default_factory=dict)
    sentence: str = ""
    twins: int = 0
    twins_flagged: int = 0
    twins_valid: int = 0
    missed: list[str] = field(default_factory=list)

    @property
    def holds(self) -> bool:
        return self.caught >= CAUGHT_RATIO * self.runs and not self.twins_flagged

    def to_json(self) -> dict[str, Any]:
        return {
            "bug": self.exhibit.name,
            "title": self.exhibit.title,
            "expected": self.exhibit.verdict,
            "caught": self.caught,
            "runs": self.runs,
            "by": self.by,
            "counterexample": self.sentence,
            "twins": self.twins,
            "twins_valid": self.twins_valid,
            "twins_flagged": self.twins_flagged,
            "missed": self.missed,
        }


def chosen(names: Sequence[str]) -> list[Exhibit]:
    """The exhibits of these names, all when none is named. Errors: NoSuchExhibit."""
    for name in names:
        if name not in CATALOGUE:
            raise NoSuchExhibit(f"there is no {name!r} in the zoo; there are: {', '.join(CATALOGUE)}")
    return [CATALOGUE[name] for name in names] if names else list(CATALOGUE.values())


def run_zoo(
    exhibits: Iterable[Exhibit],
    seeds: Iterable[int],
    root: Path,
    say: Callable[[str], None],
    *,
    keep: bool = False,
    twins: bool = True,
) -> list[Row]:
    """Run every exhibit and its twin with every seed. Run directories of what went as it should are removed."""
    rows = []
    known_twins: dict[str, Outcome] = {}
    numbers = list(seeds)
    keep_earlier(root / RESULTS_JSON, say)
    for exhibit in exhibits:
        row = Row(exhibit)
        rows.append(row)
        for seed in numbers:
            outcome = run_scenario(exhibit.scenario.plan(seed, exhibit.bug), root / exhibit.name / str(seed), say)
            count_bug(row, outcome, seed)
            tidy(outcome, keep or bool(row.missed and row.missed[-1].startswith(f"seed {seed}:")))
            if not twins:
                continue
            plan = exhibit.twin_plan_of.plan(seed)
            if plan not in known_twins:
                known_twins[plan] = run_scenario(plan, root / f"{exhibit.name}-twin" / str(seed), say)
                tidy(known_twins[plan], keep or known_twins[plan].verdict != VALID)
            count_twin(row, known_twins[plan], seed)
        say(line_of(row))
        (root / RESULTS_JSON).write_text(json.dumps([each.to_json() for each in rows], indent=1) + "\n", "utf-8")
    return rows


def keep_earlier(path: Path, say: Callable[[str], None]) -> None:
    """Make room for a new result or run at `path`."""
    if kept := set_aside(path.parent, [path.name]):
        say(f"the earlier {path} is kept in {kept.folder}")


def run_scenario(plan: str, directory: Path, say: Callable[[str], None]) -> Outcome:
    """Save the plan's text in `directory` and run it. A run without a verdict is an outcome too."""
    keep_earlier(directory, say)
    directory.mkdir(parents=True)
    path = directory / "plan.toml"
    path.write_text(plan, "utf-8")
    run = directory / LATEST
    try:
        result = runner.run_plan(path, out=directory, env=SWITCH, timeout=RUN_WITHIN_S)
    except (PlanError, RunError) as error:
        return Outcome("hangs" if isinstance(error, RunTimeout) else "no verdict", EXIT_HARNESS, {}, str(error), run)
    (directory / "output").write_text(result.output, "utf-8")
    checks = {name: str(check.verdict) for name, check in result.checks.items()}
    sentences = {
        name: check.counterexample["sentence"] for name, check in result.checks.items() if check.counterexample
    }
    sentence = next(iter(sentences.values()), result.reason)
    verdict = result.verdict if checks else "no verdict"
    return Outcome(verdict, result.exit_code, checks, sentence, run, sentences, result.operations)


def count_bug(row: Row, outcome: Outcome, seed: int) -> None:
    """Was it caught, and by which check?"""
    exhibit = row.exhibit
    row.runs += 1
    wanted = {exhibit.verdict, UNKNOWN} if exhibit.or_unknown else {exhibit.verdict}
    by = [name for name in exhibit.checks if outcome.checks.get(name) == exhibit.verdict]
    # A missed threshold leaves the verdict valid: correct, but too slow.
    caught = bool(by) and outcome.verdict in {VALID if verdict == MISSED else verdict for verdict in wanted}
    if caught and exhibit.shown_by:
        caught = outcome.log_holds(exhibit.shown_by)
    if not caught:
        row.missed.append(f"seed {seed}: {outcome.verdict}, {outcome.sentence} ({outcome.directory.resolve()})")
        return
    row.caught += 1
    row.by[by[0]] = row.by.get(by[0], 0) + 1
    row.sentence = row.sentence or outcome.sentences.get(by[0], outcome.sentence)


def count_twin(row: Row, outcome: Outcome, seed: int) -> None:
    """Flagged: called invalid, or found guilty of the very thing that the bug is about."""
    exhibit = row.exhibit
    row.twins += 1
    row.twins_valid += outcome.verdict == VALID
    accused = exhibit.verdict != VALID and any(outcome.checks.get(name) == exhibit.verdict for name in exhibit.checks)
    if outcome.verdict == INVALID or accused:
        row.twins_flagged += 1
        row.missed.append(
            f"FALSE ALARM without the bug, seed {seed}: {outcome.verdict}, {outcome.sentence} ({outcome.directory})"
        )
    elif outcome.verdict != VALID:
        row.missed.append(f"without the bug, seed {seed}: {outcome.verdict}, {outcome.sentence}")


def tidy(outcome: Outcome, keep: bool) -> None:
    """Remove the run directory of a run that nobody will ask about."""
    if not keep and outcome.directory.name == LATEST:
        shutil.rmtree(outcome.directory.parent, ignore_errors=True)


def line_of(row: Row) -> str:
    """One line of progress."""
    by = ", ".join(f"{name} {count}" for name, count in sorted(row.by.items(), key=lambda item: -item[1]))
    alarms = f"; {row.twins_flagged} false alarms in {row.twins} runs without it" if row.twins else ""
    text = (
        f"{row.exhibit.name:<24} caught in {row.caught} of {row.runs} runs ({by or 'by none'}){alarms}: {row.sentence}"
    )
    return "\n".join([text, *(f"    {line}" for line in row.missed)])
