"""One check for each `@invariant` of the locustfile, from the outcomes in run.json."""

import re
from dataclasses import replace
from typing import Any, Final

from swarmproof.judge.case import Case
from swarmproof.judge.checks.consistency import beside_keys
from swarmproof.judge.history import FAILED_CAS, GET, STATUS_OK
from swarmproof.judge.observations.accounting import Accounting
from swarmproof.judge.verdict import INVALID, INVARIANT, UNKNOWN, VALID, Check, Examined, grouped
from swarmproof.records.histories.ledgers import LEDGER, STALLED_LEDGER
from swarmproof.records.measurements.roles import Role
from swarmproof.records.run.invariants import BLIND, HELD, UNTESTED_INVARIANTS, VIOLATED, WORKER_ONLY_STATE
from swarmproof.records.run.load_kinds import SETUP_REMEDY
from swarmproof.records.run.observations import Observation
from swarmproof.records.run.run_info import InvariantOutcome

#: Requests that are taken to change nothing that an invariant is about: reads, by their method or name, and logins.
_NO_WRITE: Final = re.compile(
    r"^(?:GET|HEAD|OPTIONS|TRACE|QUERY|PROPFIND|SELECT) |^\S+ (?:select|query|get|read)\b"
    r"|\b(?:log[-_]?(?:in|on|out)|sign[-_]?(?:in|out)|o?auth2?|authenticate|sessions?|token|search)/?$",
    re.IGNORECASE,
)


def checks(case: Case) -> list[Check]:
    found = [_check(entry, lacked_setup=case.without_setup_ns is not None) for entry in case.info.invariants]
    found = [replace(check, family=INVARIANT) for check in found]
    stalled = _stalled_ledgers(case) if any(check.verdict == VALID for check in found) else []
    return [_with_load(check, case, stalled) if check.verdict == VALID else check for check in found]


def _stalled_ledgers(case: Case) -> list[str]:
    if LEDGER not in case.workloads:
        return []
    accounting = Accounting(case)
    observed = (one for check in beside_keys.checks(case, LEDGER) for one in check.observations)
    return [one.subject for one in observed if one.kind == STALLED_LEDGER and not accounting.explanation(one)]


def _with_load(check: Check, case: Case, stalled: list[str]) -> Check:
    """Qualify an invariant that held: if the load changed nothing, it merely still holds."""
    latency, history, activity = case.latency, case.history, case.events.activity
    outcomes = {}
    if latency is not None:
        names = latency.rows_in(Role.REQUEST) or latency.operations()
        outcomes = {name: latency.outcomes(name) for name in sorted(names)}
    writes = {name: counts for name, counts in outcomes.items() if not _NO_WRITE.search(name)}
    # A load that only reads has been tested if a read succeeded.
    tried = {name: counts for name, counts in (writes or outcomes).items() if any(counts[:3])}
    diverted = latency.evidence.diverted if latency is not None else {}
    failing = [name for name, (ok, *_) in tried.items() if ok <= diverted.get(name, 0)]
    changes_keys = (history.kind != GET) & (history.kind != FAILED_CAS) & (history.status == STATUS_OK)
    title = check.evidence["invariant"]
    if stalled:
        text = f"the invariant {title!r} was not put to the test: the writes of {stalled[0]} did not take effect"
        return replace(check, observations=(Observation(UNTESTED_INVARIANTS, title, text),))
    if not failing:
        return check
    if len(failing) < len(tried) or changes_keys.any() or (activity.changes & activity.is_ok).any():
        omission = f"invariants under {', '.join(failing[:3])}, which never succeeded"
        return replace(check, not_checked=(*check.not_checked, omission)) if writes else check
    failed = grouped(sum(sum(counts[:3]) for counts in tried.values()))
    how = (
        "failed or were redirected to a login or error page" if any(name in diverted for name in failing) else "failed"
    )
    text = (
        f"the invariant {title!r} was not put to the test: no {'write' if writes else 'request'} succeeded "
        f"({failed} {how}, such as {failing[0]})"
    )
    return replace(check, observations=(Observation(UNTESTED_INVARIANTS, title, text),))


def _check(entry: InvariantOutcome, *, lacked_setup: bool = False) -> Check:
    title, message = entry.name, entry.message
    name, evidence = f"invariant {title}", {"invariant": title, "message": message}
    examined = Examined(1, "final states")
    if entry.outcome == HELD:
        omitted = (f"the invariant {title!r} on other instances: {message}",) if message else ()
        text = f"the invariant {title!r} held after the load"
        return Check(name, VALID, text, evidence, examined=examined, not_checked=omitted)
    if entry.outcome == BLIND:
        text = (
            f"the invariant {title!r} runs in the master, but reads {message}, which only the workers have changed; "
            "run without workers, or ask the application or a Ledger instead"
        )
        return Check(name, UNKNOWN, text, evidence, observations=(Observation(WORKER_ONLY_STATE, title, text),))
    if entry.outcome != VIOLATED:
        return Check(name, UNKNOWN, f"the invariant {title!r} could not be checked: {message}", evidence)
    sentence = f"the invariant {title!r} is violated: {message}"
    if lacked_setup:
        return Check(name, UNKNOWN, f"{sentence}, but {SETUP_REMEDY}", evidence, examined=examined)
    example: dict[str, Any] = {"kind": "failed assert", "sentence": sentence, "operations": [], "fault": None}
    return Check(name, INVALID, sentence, evidence, example, examined=examined)
