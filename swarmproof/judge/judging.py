"""From a run directory, or a bare history, to a verdict."""

import logging
import time
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Final

from swarmproof.core.lookups import reading_once
from swarmproof.judge.assessment import Assessment
from swarmproof.judge.case import Case
from swarmproof.judge.checks import gaps, generator, invariants, observations, protocol, records, user_code
from swarmproof.judge.checks.accounting import Accounting
from swarmproof.judge.checks.availability import backlogs, election, faults, liveness, services, targets
from swarmproof.judge.checks.consistency import (
    duplicates,
    durability,
    final_state,
    linearizability,
    sequential,
    values,
)
from swarmproof.judge.checks.load import check as load
from swarmproof.judge.checks.performance import thresholds
from swarmproof.judge.claims import (
    KEYS,
    LINEARIZABLE,
    NO_LOST_WRITES,
    AnyClaim,
    Claim,
    claim_for,
    stated_in,
    verdict_on_claims,
    why_uncheckable,
)
from swarmproof.judge.imported_checks import assessment_of
from swarmproof.judge.kinds import LOST_WORKER, NO_WORKER_LEFT
from swarmproof.judge.order.linearizability import Limits
from swarmproof.judge.parts.divided_history import read_in_parts
from swarmproof.judge.public_check import as_checks
from swarmproof.judge.verdict import NOT_APPLICABLE, Check, Verdict
from swarmproof.judge.weighing import apply_rulings
from swarmproof.records.histories.ledgers import LEDGER
from swarmproof.records.histories.lost_write_list import Origin, write_lost_writes
from swarmproof.records.histories.operations import HistoryError, Operation
from swarmproof.records.integrity.damage import open_salvaged
from swarmproof.records.measurements.latency.loader import LatencyLoader
from swarmproof.records.run.internal_errors import bug_text
from swarmproof.records.run.load_kinds import INTERNAL_ERROR
from swarmproof.records.run.run_info import RunInfo
from swarmproof.records.run.service_kinds import EXIT, FAILED_HARNESS
from swarmproof.records.run_directory import (
    COUNTEREXAMPLE_JSON,
    LOST_WRITES_CSV,
    VERDICT_JSON,
    RunDirectory,
    RunDirectoryError,
)
from swarmproof.records.storage.replacing import Replacement, replacing
lazy from swarmproof.judge.checks.consistency import beside_keys
lazy from swarmproof.judge.checks.consistency.loss_times import with_loss_times
lazy from swarmproof.records.histories.jsonl import JsonLines

logger = logging.getLogger(__name__)

#: The checks of a history of keys, in the order of the report. None: it has nothing to say of this case.
_OF_KEYS: Final[tuple[Callable[[Case], Assessment | None], ...]] = (
    durability.assess,
    linearizability.assess,
    sequential.assess,
    values.assess,
    duplicates.assess,
)
#: Those that need more of a run than its history.
_OF_RUN: Final[tuple[Callable[[Case], Assessment | None], ...]] = (
    records.assess,
    protocol.assess,
    final_state.assess,
    targets.assess,
    faults.assess,
    election.assess,
    liveness.assess,
    services.assess,
    user_code.assess,
    load.assess,
    observations.assess,
    generator.assess,
    thresholds.assess,
)
CHECKS: Final = (*_OF_KEYS, *_OF_RUN)
UNLISTED: Final = "the lost writes cannot be listed"


def judge(
    run: RunDirectory | Path | str, *, limits: Limits | None = None, write: bool = True, claims: AnyClaim | None = None
) -> Verdict:
    """Run every check on the files in a run directory and return the `Verdict`. `check_history` takes a history.

    `claims` replaces the plan's claim: "linearizable", "sequential" or "no lost writes" for keys, or an isolation level
    such as "snapshot isolation" for transactions. `limits` bounds the search for an order of the operations. With
    `write`, the result is saved as verdict.json, with any counterexample.json and lost-writes.csv. That is not done
    with `limits`, or with a claim that no workload of the run has. A stored result that differs moves to the run's
    `earlier/`, and a warning in the log says so. The result for another claim lists the run's claim as not checked.

    Missing or damaged records rule out "valid"; the check `records` names them. Raises RunDirectoryError if there is no
    such run, HistoryError if its history cannot be checked at all, and OSError if the result cannot be written.
    """
    run = run if isinstance(run, RunDirectory) else RunDirectory.open(run)
    verdict = judge_run(run, LatencyLoader(), limits=limits, claims=claims)
    is_checkable = not why_uncheckable(claims, [checked.workload for checked in verdict.claimed])
    if write and limits is None and is_checkable:
        with replacing(run.path) as new:
            if unlisted := draft_verdict(run, verdict, new):
                logger.error("%s", unlisted)
        if new.kept:
            logger.warning("%s", new.kept.text)
        if claims and replaced_claims(run, verdict):
            logger.warning("%s now has the result for %r; write=False prevents that", run.file(VERDICT_JSON), claims)
    return verdict


def judge_run(
    run: RunDirectory, loader: LatencyLoader, *, limits: Limits | None = None, claims: AnyClaim | None = None
) -> Verdict:
    """As `judge` without `write`, for a caller that needs the latencies too."""
    started = time.monotonic()
    verdict = verdict_of(Case.of_run(run, limits, claims, loader=loader))
    note_replaced_claims(run, verdict, claims)
    verdict.judged_in_s = time.monotonic() - started
    return verdict


def judge_under_locust(run: RunDirectory, loader: LatencyLoader) -> tuple[Verdict, int]:
    """As `judge_run`. Also return the exit code that the verdict has without the default limit."""
    started, case = time.monotonic(), Case.of_run(run, loader=loader)
    verdict = verdict_of(case)
    (declared,) = as_checks(_run_checks([partial(thresholds.assess, with_default=False)], case))
    checks = [declared if check.name == thresholds.NAME else check for check in verdict.checks]
    verdict.judged_in_s = time.monotonic() - started
    return verdict, replace(verdict, checks=checks).exit_code


def note_replaced_claims(run: RunDirectory, verdict: Verdict, claims: AnyClaim | None) -> None:
    """List as not checked the claims of the run whose place `claims` has taken."""
    replaced = replaced_claims(run, verdict) if claims else []
    verdict.omissions[:0] = [f"the run's claim {claim!r}: it was replaced by {claims!r}" for claim in replaced]


def replaced_claims(run: RunDirectory, verdict: Verdict) -> list[str]:
    """Return the claims of the run in whose place `verdict` has checked another one."""
    stated = stated_in(open_salvaged(run)[1].to_json())
    pairs = ((claim_for(checked.workload, stated), checked.claim) for checked in verdict.claimed)
    return sorted({original for original, checked in pairs if original != checked})


def write_verdict(run: RunDirectory, verdict: Verdict) -> None:
    """Write verdict.json and counterexample.json, where no earlier result is stored. Errors: OSError."""
    run.write_json(VERDICT_JSON, verdict.to_json())
    if (example := verdict.counterexample) is not None:
        run.write_json(COUNTEREXAMPLE_JSON, example)


def draft_lost_writes(verdict: Verdict, new: Replacement) -> str:
    """Write lost-writes.csv, if the checks can name a lost write. Returns why that failed, or "". Errors: OSError."""
    draft = new.drafts.file(LOST_WRITES_CSV)
    try:
        if lists := verdict.lost_write_lists:
            write_lost_writes(draft, lists)
    except OSError:
        raise
    except Exception as error:  # the verdict does not depend on the list
        draft.unlink(missing_ok=True)
        return f"{UNLISTED}: {error if isinstance(error, HistoryError) else bug_text(error, 'swarmproof')}"
    return ""


def draft_verdict(run: RunDirectory, verdict: Verdict, new: Replacement) -> str:
    """Let `verdict` replace the stored one. If only `judged_in_s` differs, it takes that. Errors: OSError.

    Returns why its lost writes could not be listed, or "".
    """
    write_verdict(new.drafts, verdict)
    unlisted = draft_lost_writes(verdict, new)
    new.outdated |= {COUNTEREXAMPLE_JSON, LOST_WRITES_CSV}
    with suppress(OSError, RunDirectoryError, LookupError, TypeError, ValueError):  # there is none, or it is damaged
        stored = run.read_json(VERDICT_JSON)
        if stored == new.drafts.read_json(VERDICT_JSON) | {"judged_in_s": stored["judged_in_s"]}:
            verdict.judged_in_s = float(stored["judged_in_s"])
            new.drafts.file(VERDICT_JSON).unlink()
    return unlisted


def check_history(
    operations: Iterable[Operation], *, limits: Limits | None = None, claims: Claim = LINEARIZABLE
) -> Verdict:
    """Check a history of key-value operations for linearizability, duplicates and, given final reads, durability.

        from swarmproof import check_history, read_jsonl
        verdict = check_history(read_jsonl("history.jsonl"))
        print(verdict.verdict, verdict.counterexample)

    The operations may come in any order. `claims` is "linearizable", "sequential" or "no lost writes". `limits` bounds
    the search, in steps and bytes for each key.

    In the returned `Verdict`, `verdict` is "valid", "invalid" or "unknown". `counterexample` is None, or a dict with a
    `sentence` and the few `operations` that contradict one another. Raises HistoryError for a malformed history.
    `judge_file` also uses the claim and the results stored in an export.
    """
    return judge_operations(operations, None if claims == LINEARIZABLE else claims, limits)


def judge_operations(operations: Iterable[Operation], stated: str | None, limits: Limits | None = None) -> Verdict:
    """`check_history` for a caller that knows whether the claim was stated."""
    started = time.monotonic()
    history = read_in_parts(operations, sessions=stated not in (None, LINEARIZABLE))
    case = Case(history, limits=limits, claim=stated)
    if isinstance(operations, JsonLines):
        if operations.has_other_models:
            raise HistoryError("the export has other workloads: `judge_file` or a plain `check` covers them all")
        case.unsalvaged_workers = list(operations.unsalvaged_workers)
        header = RunInfo.from_json(operations.header)
        case.facts, case.damage = header.only_final_reads().to_json(), dict(header.damaged_files)
    verdict = verdict_of(case, [], needs_final_reads=stated == NO_LOST_WRITES)
    verdict.judged_in_s = time.monotonic() - started
    return verdict


@reading_once()
def assess_run(case: Case) -> list[Assessment]:
    """The checks that cannot be repeated from a history."""
    return [
        *(_with_rulings(check, case) for check in invariants.assess(case)),
        *_run_checks(_OF_RUN, case),
        *(gaps.with_record_gaps(_with_rulings(check, case), case) for check in backlogs.assess(case)),
    ]


def verdict_of(case: Case, of_run: list[Check] | None = None, *, needs_final_reads: bool = True) -> Verdict:
    """Run every check. `of_run`: the results of `assess_run`, when the records behind them are not at hand."""
    of_keys = _run_checks(_OF_KEYS, case)
    if not needs_final_reads and not case.outline.final.any():
        of_keys = [check for check in of_keys if check.name != durability.NAME]
    by_workload = {name: _assess_workload(case, name, of_keys) for name in case.workloads}
    verdict = verdict_on_claims(by_workload, case.stated)
    answered = {check.name for check in verdict.checks}
    if LEDGER in by_workload:  # it covers both, so "not applicable" would mislead
        answered |= {durability.NAME, duplicates.NAME}
    checks = [*verdict.assessments, *(check for check in of_keys if check.name not in answered)]
    checks += assess_run(case) if of_run is None else _imported(of_run, case)
    if case.protocol is None:  # a history: most questions are not asked at all
        checks = [check for check in checks if check.verdict != NOT_APPLICABLE] or [linearizability.assess(case)]
    checks.sort(key=lambda check: (check.name != records.NAME, check.name != protocol.NAME))
    verdict.checks = as_checks(checks)
    verdict.invalid_keys = sorted({key for check in checks for key in check.invalid_keys})
    verdict.unknown_keys = sorted({key for check in checks for key in check.unknown_keys})
    verdict.operations = case.operations
    verdict.harness_problems = case.harness_problems()
    verdict.harness_kinds = _harness_kinds(case, verdict.harness_problems)
    verdict.omissions += [*(case.read_back.omissions if by_workload else ()), *case.scope_limits()]
    return verdict


def _assess_workload(case: Case, name: str, of_keys: list[Assessment]) -> list[Assessment]:
    found = of_keys
    if name != KEYS:
        found = [_with_rulings(check, case) for check in beside_keys.assess(case, name)]
        found = [gaps.with_history_damage(check, case.damage) for check in found]
    found = [gaps.with_tolerated_workers(check, case) for check in found]
    for listed in filter(None, (check.writes.listed for check in found)):
        listed.origin = Origin(listed.origin.name or name, case.start_ns, case.info.zero_time)
    return [with_loss_times(case.read_back.apply_to(check, name), case) for check in found]


def _imported(of_run: Sequence[Check], case: Case) -> list[Assessment]:
    checks = list(map(assessment_of, of_run))
    if all(check.name != records.NAME for check in of_run):  # an export's header can be damaged by itself
        checks += _run_checks([records.assess], case)
    return checks


def _harness_kinds(case: Case, problems: Sequence[str]) -> dict[str, str]:
    """A process that died is both a harness error and an observation. With one kind, they become one finding."""
    kind = FAILED_HARNESS if any(observed.kind == FAILED_HARNESS for observed in case.observations) else EXIT
    deaths = {problem: kind for problem in problems if problem in (case.info.unexpected_deaths or ())}
    causes = {observed.text: observed.kind for observed in records.observations_of_damage(case)}
    causes |= {observed.text: INTERNAL_ERROR for observed in case.observations if observed.kind == INTERNAL_ERROR}
    known = deaths | {problem: causes[problem] for problem in problems if problem in causes}
    if known or not case.info.load.lost_workers or case.info.tolerates_lost_workers:
        return known
    return dict.fromkeys(problems[:1], NO_WORKER_LEFT if case.info.load.lost_last_worker else LOST_WORKER)


def _run_checks(checks: Iterable[Callable[[Case], Assessment | None]], case: Case) -> list[Assessment]:
    answers = [answer for check in checks if (answer := check(case)) is not None]
    return [gaps.with_record_gaps(_with_rulings(answer, case), case) for answer in answers]


def _with_rulings(check: Assessment, case: Case) -> Assessment:
    return apply_rulings(check, Accounting(case).rule_on(check.observations))
