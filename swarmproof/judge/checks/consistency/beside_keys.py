"""Runs the checker of each workload in a run, except the keys."""

from collections.abc import Collection
from dataclasses import replace
from functools import partial

from swarmproof.core.registry import PluginError
from swarmproof.judge.case import Case
from swarmproof.judge.checker import Asked, Checker, checker_of
from swarmproof.judge.claims import KEYS, NO_LOST_WRITES, claim_for
from swarmproof.judge.counterexamples.store_terms import explain_behind_application, explain_gone, explain_transactions
from swarmproof.judge.gaps import lost_workers, of_other_writers, replaced_replies
from swarmproof.judge.kinds import FAILED_CHECKER, UNREAD_DATA
from swarmproof.judge.observations.accounting import Accounting
from swarmproof.judge.verdict import INVALID, UNKNOWN, Check, plural
from swarmproof.judge.weighing import Doubt, stating, weigh
from swarmproof.records.histories.ledgers import LEDGER
from swarmproof.records.histories.operations import OK, HistoryError
from swarmproof.records.run.faults import InjectedStatus
from swarmproof.records.workloads import SPECS, installed


def checks(case: Case, workload: str | None = None) -> list[Check]:
    """`workload`: one of `case.workloads`, but not the keys; by default all of those."""
    if workload is None:
        return [check for one in case.workloads if one != KEYS for check in checks(case, one)]
    if workload not in case.workload_checks:
        case.workload_checks[workload] = _run_checker(case, workload)
    return list(case.workload_checks[workload])


def _run_checker(case: Case, workload: str) -> list[Check]:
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
    )
    windows = [(begin, end) for begin, end, _ in Accounting(case).windows]
    asked = replace(asked, faults=case.fault_periods, lost_workers=case.unsalvaged_workers, fault_windows=windows)
    asked = replace(asked, injected=InjectedStatus.all_of(case.faults), split_folders=case.split_folders)
    rest_of = partial(_rest_of, case, checker, asked)
    try:
        with SPECS.blaming(workload):
            found = checker.check_run(case.events, asked)
            doubted = [of_other_writers(check, case, workload, rest_of) for check in found]
    except PluginError as error:
        return _failed(workload, str(error))
    except (HistoryError, TypeError, ValueError, AttributeError, OverflowError) as error:
        # A user's own store may return anything.
        return _failed(workload, f"unexpected results for the {workload} workload: {error}")
    except MemoryError:
        raise
    except Exception as error:  # a checker's bug must not cost the run its other checks and its report
        return _failed(workload, f"the checker failed: {error!r}")
    of_run = [] if workload == LEDGER else list(replaced_replies(case))  # a ledger knows the status of each write
    of_run += lost_workers(() if checker.handles_gaps else case.unsalvaged_workers)
    return [
        weigh(_explained(case, check, checker), [*doubts, *_unread(case, workload, check), *of_run])
        for check, doubts in doubted
    ]


def _failed(workload: str, why: str, next_step: str = "") -> list[Check]:
    return [stating(Check(workload, UNKNOWN, why), kind=FAILED_CHECKER, next_step=next_step)]


def _rest_of(case: Case, checker: Checker, asked: Asked, check: Check, names: Collection[str]) -> Check | None:
    """Repeat a violated check without these names. Transactions have no key, and cannot be checked in part."""
    events = case.events.others.get(checker.name, ())
    others = [event for event in events if event.key is not None and event.key not in names]
    repeated = checker.check_events(others, asked) if others else []
    return next((again for again in repeated if (again.name, again.verdict) == (check.name, INVALID)), None)


def _unread(case: Case, workload: str, check: Check) -> list[Doubt]:
    """Only complete final reads establish "no lost writes". Checks that count losses account for that themselves."""
    establishing = installed()[workload].claims.get(NO_LOST_WRITES, ())
    if check.name not in establishing or "acknowledged_writes" in check.evidence:
        return []
    if claim_for(workload, case.stated) != NO_LOST_WRITES:
        return []
    was_read = any(event.final and event.status == OK for event in case.events.others.get(workload, ()))
    why = case.read_back.why_incomplete or ("" if was_read else "there was no final read")
    return [Doubt(UNREAD_DATA, why)] if why else []


def _explained(case: Case, check: Check, checker: Checker) -> Check:
    """With what the store's documentation says about this loss, or this counterexample of transactions."""
    if checker.name == LEDGER:
        # A failover explains neither races nor duplicates, nor work that is late or was never started.
        facts = check.evidence
        is_loss = "race" not in facts and facts["lost"] and not (facts["follows"] or facts["within_s"])
        return replace(check, explanation=explain_behind_application(case, f"{check.reason}.")) if is_loss else check
    if check.verdict == INVALID and (lost := check.evidence.get("lost_writes")):
        unit = check.examined.what.removesuffix("s") if check.examined else "acknowledged write"
        least = "At least " if check.evidence.get("lost_at_least") else ""
        gone = f"{least}{plural(lost, unit)} {'is' if lost == 1 else 'are'} gone."
        check = replace(check, explanation=explain_gone(case, gone))
    if check.explanation is not None or check.counterexample is None:
        return check
    return replace(check, explanation=explain_transactions(case, check.counterexample, checker.advice))
