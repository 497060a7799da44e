"""One check for each `@invariant` of the locustfile, from the outcomes in run.json."""

import json
import re
from collections.abc import Iterable
from dataclasses import replace
from fnmatch import fnmatchcase
from functools import partial
from typing import Any, Final

from swarmproof.core.message import Message
from swarmproof.judge.assessment import Assessment
from swarmproof.judge.case import Case
from swarmproof.judge.finding import Finding
from swarmproof.judge.history import FAILED_CAS, GET, STATUS_OK
from swarmproof.judge.kinds import UNREAD_DATA
from swarmproof.judge.observations.accounting import Accounting
from swarmproof.judge.verdict import INVALID, INVARIANT, UNKNOWN, VALID, Examined, grouped
from swarmproof.records.histories.ledgers import LEDGER, STALLED_LEDGER
from swarmproof.records.measurements.evidence import DIVERSIONS_KEPT
from swarmproof.records.measurements.roles import Role
from swarmproof.records.run import old_texts
from swarmproof.records.run.invariants import BLIND, HELD, UNTESTED_INVARIANTS, VIOLATED, WORKER_ONLY_STATE
from swarmproof.records.run.load_kinds import SETUP_REMEDY
from swarmproof.records.run.observations import Observation
from swarmproof.records.run.run_info import InvariantOutcome, LoadEffects
from swarmproof.records.service.routes import shown_page
from swarmproof.records.tracking.call_outcomes import READING
lazy from swarmproof.judge.checks.consistency import beside_keys

#: So few requests of one name can all fail by chance, as during a fault.
_FEW: Final = 3
#: The end of an object's path: a number, or a long hexadecimal id.
_ID: Final = re.compile(r"(/\d+|/[\da-f-]{16,})?/?$")


def assess(case: Case) -> list[Assessment]:
    found = [_of_outcome(entry, lacked_setup=case.without_setup_ns is not None) for entry in case.info.invariants]
    stalled = _stalled_ledgers(case) if any(check.verdict == VALID for check in found) else []
    return [_with_load(check, case, stalled) if check.verdict == VALID else check for check in found]


def _stalled_ledgers(case: Case) -> list[str]:
    if LEDGER not in case.workloads:
        return []
    accounting = Accounting(case)
    observed = (one for check in beside_keys.assess(case, LEDGER) for one in check.observations)
    return [one.subject for one in observed if one.kind == STALLED_LEDGER and not accounting.explanation(one)]


def _with_load(check: Assessment, case: Case, stalled: list[str]) -> Assessment:
    """Qualify an invariant that held: if the load changed nothing, it merely still holds."""
    title = check.headline.subject
    why, omission = (Message(f"the writes of {stalled[0]} did not take effect"), "") if stalled else _gaps_in_load(case)
    if why:
        text = why.with_prefix(f"the invariant {title!r} was not put to the test: ")
        return replace(check, observations=(Observation.from_message(UNTESTED_INVARIANTS, title, text),))
    return replace(check, not_checked=(*check.not_checked, omission)) if omission else check


def _gaps_in_load(case: Case) -> tuple[Message | None, str]:
    """Return why the load may have changed nothing; or else, as the second text, which part of it did not work."""
    latency, effects = case.latency, case.info.load_effects
    if latency is None:
        return None, ""
    rows = {name: latency.outcomes(name) for name in sorted(latency.rows_in(Role.REQUEST) or latency.operations())}
    writes = _writes_among(rows, effects)
    # A load that only reads has been tested if a read succeeded.
    sent = {name: count for name in writes or rows if (count := sum(rows[name][:3]))}
    failed = [name for name in sent if not rows[name][0]]
    declared = [pattern for entry in case.info.invariants for pattern in entry.redirects]
    diverted = {
        name: paths
        for name in sent
        if 0 < rows[name][0] <= latency.evidence.diverted[name]
        for paths in [latency.evidence.diverted_to.get(name, set())]
        if not any(fnmatchcase(path, pattern) for path in paths for pattern in declared)
    }
    pages = {page for entry in case.info.invariants for page in entry.pages}
    to_results = {name for name, paths in diverted.items() if paths & pages or _are_new_objects(paths)}
    doubtful = [name for name in diverted if name not in to_results]
    working = sent.keys() - {*failed, *doubtful}
    if effects is None or not writes:
        is_tested = bool(working)
    else:  # those that work may be logins or searches
        has_results = bool(working & {*to_results, *effects.creating})
        failures = [sent[name] for name in failed]
        is_chance = max(failures, default=0) <= _FEW and 2 * sum(failures) < sum(sent[name] for name in working)
        is_tested = (is_chance and (has_results or not doubtful)) or _has_update(working, effects, pages)
        if effects.has_changed_pages and (working or doubtful):
            is_tested, doubtful = True, doubtful if working else []
    if is_tested or not sent or _has_recorded_changes(case):
        names = ", ".join([*failed, *doubtful][:3])
        how = "failed or was redirected each time" if doubtful else "never succeeded"
        return None, f"invariants under {names}, which {how}" if names and writes else ""
    if doubtful:
        path = shown_page(min(diverted[doubtful[0]], default=""))
        remedy = f'if that is the page for a success, add redirects=["{path}"] to @invariant' if path else ""
        text = f"{doubtful[0]} was always redirected to {path or 'another page'}, and no change was seen"
        return Message(text, remedy), ""
    if working:
        remedy = f"if {min(working)} changes what it reads, add --tolerate refusals"
        return Message(f"{failed[0]} never succeeded, and no change was seen", remedy), ""
    total = grouped(sum(sent.values()))
    return Message(f"no {'write' if writes else 'request'} succeeded ({total} failed, such as {failed[0]})"), ""


def _writes_among(names: Iterable[str], effects: LoadEffects | None) -> list[str]:
    """Return the request names that may write. Those of the setup count only if the tasks have none."""
    if effects is None:
        return [name for name in names if not old_texts.is_read_or_login(name)]
    writes = [name for name in names if name.partition(" ")[0].upper() not in READING]
    return [name for name in writes if name not in effects.setup] or writes


def _has_update(names: Iterable[str], effects: LoadEffects, pages: set[str]) -> bool:
    """Logins and searches are not sent with PUT or PATCH, nor to a collection that an invariant reads."""
    collections = {_ID.sub("", page) for page in pages} - {""}
    return any(
        name.startswith(("PUT ", "PATCH "))
        or name.removeprefix("POST ") in pages
        or _ID.sub("", effects.addresses.get(name, "")) in collections
        for name in names
    )


def _are_new_objects(paths: set[str]) -> bool:
    return sum(any(map(str.isdigit, path)) for path in paths) >= DIVERSIONS_KEPT


def _has_recorded_changes(case: Case) -> bool:
    history, activity = case.outline, case.events.activity
    changes_keys = (history.kind != GET) & (history.kind != FAILED_CAS) & (history.status == STATUS_OK)
    return bool(changes_keys.any() or (activity.changes & activity.is_ok).any())


def _of_outcome(entry: InvariantOutcome, *, lacked_setup: bool = False) -> Assessment:
    title, message = entry.name, entry.message
    evidence = {"invariant": title, "message": message}
    answer = partial(Assessment, f"{INVARIANT} {title}", evidence=evidence, family=INVARIANT)
    examined = Examined(1, "final states")
    if entry.outcome == HELD:
        omitted = (f"the invariant {title!r} on other instances: {message}",) if message else ()
        text = f"the invariant {title!r} held after the load"
        return answer([Finding.of(INVARIANT, VALID, text, subject=title)], examined=examined, not_checked=omitted)
    if entry.outcome == BLIND:
        remedy = "run without workers, or ask the application or a Ledger instead"
        if entry.variables:
            remedy += f"; if its result does not depend on that, add shares={json.dumps(entry.variables)} to @invariant"
        text = f"the invariant {title!r} runs in the master, but reads {message}, which only the workers have changed"
        why = Message(text, remedy)
        observed = Observation.from_message(WORKER_ONLY_STATE, title, why)
        return answer([Finding.from_message(WORKER_ONLY_STATE, UNKNOWN, why, subject=title)], observations=(observed,))
    if entry.outcome != VIOLATED:
        why = Message.from_record(message, entry.next_step)
        why = why.with_prefix(f"the invariant {title!r} could not be checked: ")
        return answer([Finding.from_message(UNREAD_DATA, UNKNOWN, why, subject=title)])
    sentence = f"the invariant {title!r} is violated: {message}"
    if lacked_setup:
        why = SETUP_REMEDY.with_prefix(f"{sentence}, but ")
        return answer([Finding.from_message(INVARIANT, UNKNOWN, why, subject=title)], examined=examined)
    example: dict[str, Any] = {"kind": "failed assert", "sentence": sentence, "operations": [], "fault": None}
    return answer([Finding.of(INVARIANT, INVALID, sentence, subject=title)], counterexample=example, examined=examined)
