"""The released functions that concluded a run, on top of `swarmproof.report.conclusion`."""

from __future__ import annotations

import logging
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

from swarmproof.judge.case import Case
from swarmproof.judge.checks.performance import thresholds
from swarmproof.judge.history import read_history
from swarmproof.judge.public_check import as_check
from swarmproof.judge.verdict import Check
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.run.faults import read_faults
from swarmproof.records.run.run_info import FinalRead, RunInfo, read_run_info, update_run_info
from swarmproof.records.run_directory import RunDirectory
from swarmproof.report.conclusion import judge_and_publish
from swarmproof.report.contents import Contents
from swarmproof.report.result import Result, result_of
from swarmproof.report.stored_verdict import LimitResult, StoredCheck, StoredVerdict
from swarmproof.report.text.lines import STYLE_OF_VERDICT, Line, labelled, result_lines, threshold_lines
from swarmproof.report.text.printer import Printer

if TYPE_CHECKING:
    from locust.env import Environment

logger = logging.getLogger("swarmproof.fleet")

REQUESTS: Final = "requests"


def report_run(
    run: RunDirectory, printer: Printer, problems: Sequence[str], markdown: Path | None
) -> tuple[int, Contents]:
    conclusion = judge_and_publish(run, printer, problems, markdown)
    return conclusion.exit_code, conclusion.contents


def judge_and_report(
    run: RunDirectory, printer: Printer, problems: Sequence[str] = (), markdown: Path | None = None
) -> int:
    return report_run(run, printer, problems, markdown)[0]


def read_and_judge(environment: Environment, run: RunDirectory, *, is_audited: bool = False) -> Any:
    from swarmproof.load.extension.conclusion.verdict import conclude_in_child
    from swarmproof.load.final_reading.stores import read_back

    reads = read_back(environment, run)
    if not reads and not is_audited:
        return None
    update_run_info(run, RunInfo(final_reads={name: FinalRead.from_json(one) for name, one in reads.items()}))
    return conclude_in_child(run)


def conclude(
    environment: Environment, run: RunDirectory, limits: dict[str, str], recorded: Callable[[], LatencyStore]
) -> Check | None:
    if not limits:
        return None
    facts = (read_run_info(run) | RunInfo(thresholds=limits)).to_json()
    return as_check(thresholds.assess(Case(read_history(()), faults=read_faults(run), latency=recorded(), facts=facts)))


def lines(check: Check) -> list[str]:
    return [text for _, text in threshold_lines(StoredCheck.from_json(check.to_json()))]


def threshold_verdict(result: Mapping[str, Any]) -> str:
    return LimitResult.from_json(result).verdict


def verdict_line(verdict: Mapping[str, Any], *, why: bool) -> Line:
    result = result_of(StoredVerdict.from_json(verdict))
    return _headline(result, result.reason if why else "")


def closing_lines(result: Result, clients: str = "") -> list[Line]:
    seen = [("", labelled("clients", clients))] if clients else []
    _, *caveats = result_lines(replace(result, reason=""))
    return [_headline(result, result.short_reason), *seen, ("", labelled("lost", result.lost)), *caveats]


def _headline(result: Result, reason: str) -> Line:
    return STYLE_OF_VERDICT.get(result.colour, ""), labelled("verdict", f"{result.headline}   {reason}".rstrip())


def tell(
    environment: Environment, run: RunDirectory | None, limits: dict[str, str], recorded: Callable[[], LatencyStore]
) -> None:
    if run is not None and (check := conclude(environment, run, limits, recorded)):
        for line in lines(check):
            logger.info("%s", line)


def decide_last(environment: Environment) -> None:
    """The extension now always sets the exit code last."""
