"""Runs the checker of each workload in a run, except the keys."""

from collections.abc import Collection
from dataclasses import replace
from functools import partial

from swarmproof.core.registry import PluginError
from swarmproof.judge.assessment import Assessment
from swarmproof.judge.case import Case
from swarmproof.judge.checker import Asked, Checker, checker_of, results_of_events, results_of_run
from swarmproof.judge.checks.accounting import Accounting
from swarmproof.judge.checks.availability.backlogs import without_backlog
from swarmproof.judge.checks.delivery.nodes import advice_for_failing_nodes
from swarmproof.judge.checks.gaps import with_other_writers, with_replaced_replies
from swarmproof.judge.claims import KEYS, NO_LOST_WRITES, claim_for
from swarmproof.judge.counterexamples.store_terms import explain_behind_application, explain_gone, explain_transactions
from swarmproof.judge.finding import Finding
from swarmproof.judge.kinds import FAILED_CHECKER, UNREAD_DATA
from swarmproof.judge.kinds.table import kind_of_check
from swarmproof.judge.lost_workers import with_lost_workers
from swarmproof.judge.verdict import INVALID, UNKNOWN, plural
from swarmproof.judge.weighing import doubt_pass
from swarmproof.records.histories.ledgers import LEDGER, STALLED_LEDGER
from swarmproof.records.histories.operations import OK, HistoryError
from swarmproof.records.run.faults import FaultPeriod, FaultRecord, InjectedStatus
from swarmproof.records.workloads import SPECS, installed


def assess(case: Case, workload: str | None = None) -> list[Assessment]:
    """`workload`: one of `case.workloads`, but not the keys; by default all of those."""
    if workload is None:
        return [check for one in case.workloads if one != KEYS for check in assess(case, one)]
    if workload not in case.workload_checks:
        case.workload_checks[workload] = _run_checker(case, workload)
    return list(case.workload_checks[workload])


def _run_checker(case: Case, workload: str) -> list[Assessment]:
    try:
        checker = checker_of(workload)
    except PluginError as error:
        return _failed(workload, str(error), "install the workload's plugin")
    asked = Asked(
        claim_for(workload, case.stated),
        start_ns=case.start_ns,
        outdated=case.read_back.outdated,
        is_stated=bool(case.stated),
        why_outdated=case.read_back.late_leaders,
        without_setup_ns=case.without_setup_ns,
        down_until_ns={FaultPeriod.of(fault): _down_until_ns(fault) for fault in case.faults if fault.ends_nodes},
        fault_traits={FaultPeriod.of(fault): fault.traits for fault in case.faults},
    )
    windows = [(begin, end) for begin, end, _ in Accounting(case).windows]
    asked = replace(asked, faults=case.fault_periods, lost_workers=case.unsalvaged_workers, fault_windows=windows)
    asked = replace(asked, injected=InjectedStatus.all_of(case.faults), split_folders=case.split_folders)
    rest_of = partial(_rest_of, case, checker, asked)
    try:
        with SPECS.blaming(workload):
            found = results_of_run(checker, case.events, asked)
            found = [with_other_writers(check, case, workload, rest_of) for check in found]
    except PluginError as error:
        return _failed(workload, str(error))
    except (HistoryError, TypeError, ValueError, AttributeError, OverflowError) as error:
        # A user's own store may return anything.
        return _failed(workload, f"unexpected results for the {workload} workload: {error}")
    except MemoryError:
        raise
    except Exception as error:  # a checker's bug must not cost the run its other checks and its report
        return _failed(workload, f"the checker failed: {error!r}")
    found = [_unless_unread(case, workload, _explained(case, check, checker)) for check in found]
    if workload != LEDGER:  # a ledger knows the status of each write
        found = [with_replaced_replies(check, case) for check in found]
    return found if checker.handles_gaps else [with_lost_workers(check, case.unsalvaged_workers) for check in found]


def _down_until_ns(fault: FaultRecord) -> int | None:
    """Return the earliest that its only victim can have been started again. The heal ends when that is ready."""
    away_s = fault.times.away_s
    return fault.requested_ns + int(away_s * 1e9) if away_s is not None and len(fault.members) == 1 else None


def _failed(workload: str, why: str, next_step: str = "") -> list[Assessment]:
    finding = Finding(kind_of_check(workload).question, FAILED_CHECKER, "", UNKNOWN, why)
    return [Assessment(workload, [finding.with_diagnosis(next_step)])]


def _rest_of(
    case: Case, checker: Checker, asked: Asked, check: Assessment, names: Collection[str]
) -> Assessment | None:
    """Repeat a violated check without these names. Transactions have no key, and cannot be checked in part."""
    events = case.events.others.get(checker.name, ())
    others = [event for event in events if event.key is not None and event.key not in names]
    repeated = results_of_events(checker, others, asked) if others else []
    return next((again for again in repeated if (again.name, again.verdict) == (check.name, INVALID)), None)


def _unless_unread(case: Case, workload: str, check: Assessment) -> Assessment:
    """Only complete final reads establish "no lost writes". Checks that count losses account for that themselves."""
    establishing = installed()[workload].claims.get(NO_LOST_WRITES, ())
    if check.name not in establishing or check.writes.acknowledged is not None:
        return check
    if claim_for(workload, case.stated) != NO_LOST_WRITES:
        return check
    was_read = any(event.final and event.status == OK for event in case.events.others.get(workload, ()))
    why = case.read_back.why_incomplete or ("" if was_read else "there was no final read")
    return doubt_pass(check, Finding.of(UNREAD_DATA, UNKNOWN, why)) if why else check


def _with_failing_nodes(case: Case, check: Assessment) -> Assessment:
    """Writes that fail only at some nodes must go to the others. No declaration of the ledger would achieve that."""
    if not (step := advice_for_failing_nodes(case)):
        return check
    advised = (
        replace(found, next_step=step) if found.kind == STALLED_LEDGER else found for found in check.observations
    )
    return replace(check, observations=tuple(advised))


def _explained(case: Case, check: Assessment, checker: Checker) -> Assessment:
    """With what the store's documentation says about this loss, or this counterexample of transactions."""
    if checker.name == LEDGER:
        check = without_backlog(case, _with_failing_nodes(case, check))
        # A failover explains neither races nor duplicates, nor work that is late or was never started.
        is_loss = check.writes.lacks_stored_entries
        return check.with_explanation(explain_behind_application(case, f"{check.reason}.")) if is_loss else check
    if check.verdict == INVALID and (lost := check.writes.lost):
        unit = check.examined.what.removesuffix("s") if check.examined else "acknowledged write"
        least = "At least " if check.writes.is_lower_bound else ""
        gone = f"{least}{plural(lost, unit)} {'is' if lost == 1 else 'are'} gone."
        check = check.with_explanation(explain_gone(case, gone))
    if check.explanation is not None or check.counterexample is None:
        return check
    return check.with_explanation(explain_transactions(case, check.counterexample, checker.advice))
