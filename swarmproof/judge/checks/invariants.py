"""One check for each `@invariant` of the locustfile, from the outcomes in run.json."""

import json
import re
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, replace
from fnmatch import fnmatchcase
from functools import partial
from typing import Any, Final

from swarmproof.core.message import Message
from swarmproof.judge.assessment import Assessment
from swarmproof.judge.case import Case
from swarmproof.judge.checks.accounting import Accounting
from swarmproof.judge.finding import Finding
from swarmproof.judge.history import FAILED_CAS, GET, STATUS_OK
from swarmproof.judge.kinds import UNREAD_DATA
from swarmproof.judge.verdict import INVALID, INVARIANT, UNKNOWN, VALID, Examined, grouped
from swarmproof.records.histories.attempts import READING
from swarmproof.records.histories.ledgers import LEDGER, STALLED_LEDGER
from swarmproof.records.measurements.evidence import DIVERSIONS_KEPT
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.measurements.roles import Role
from swarmproof.records.run import old_texts
from swarmproof.records.run.invariants import BLIND, HELD, UNTESTED_INVARIANTS, VIOLATED, WORKER_ONLY_STATE
from swarmproof.records.run.load_kinds import SETUP_REMEDY
from swarmproof.records.run.observations import Observation
from swarmproof.records.run.run_info import InvariantOutcome, LoadEffects
from swarmproof.records.service.routes import shown_page
lazy from swarmproof.judge.checks.consistency import beside_keys

#: So few requests of one name can all fail by chance, as during a fault.
_FEW: Final = 3
#: The end of an object's path: a number, or a long hexadecimal id.
_ID: Final = re.compile(r"(/\d+|/[\da-f-]{16,})?/?$")


@dataclass(frozen=True, slots=True, kw_only=True)
class _Attempts:
    """What came of the requests that may have changed something. In a load that only reads, these are its reads."""

    are_writes: bool
    #: The counts by name. Each name either never succeeded, is doubtful, or works.
    sent: dict[str, int]
    failed: list[str]
    #: The names whose successes were all redirected to pages that may stand for a refusal, with those pages.
    doubtful: dict[str, set[str]]
    working: set[str]
    #: The working names that were always redirected to a new object, or to a page that an invariant reads.
    to_results: set[str]
    #: The pages that the invariants read.
    pages: set[str]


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
    if case.latency is None:
        return None, ""
    attempts, effects = _attempts(case, case.latency), case.info.load_effects
    if _is_tested(attempts, effects) or not attempts.sent or _has_recorded_changes(case):
        return None, _untested_part(attempts, effects)
    return _why_untested(attempts), ""


def _attempts(case: Case, latency: LatencyStore) -> _Attempts:
    rows = {name: latency.outcomes(name) for name in sorted(latency.rows_in(Role.REQUEST) or latency.operations())}
    writes = _writes_among(rows, case.info.load_effects)
    sent = {name: count for name in writes or rows if (count := sum(rows[name][:3]))}
    failed = [name for name in sent if not rows[name][0]]
    diverted = _always_diverted({name: rows[name][0] for name in sent}, latency, case.info.invariants)
    pages = {page for entry in case.info.invariants for page in entry.pages}
    to_results = {name for name, paths in diverted.items() if paths & pages or _are_new_objects(paths)}
    doubtful = {name: paths for name, paths in diverted.items() if name not in to_results}
    return _Attempts(
        are_writes=bool(writes),
        sent=sent,
        failed=failed,
        doubtful=doubtful,
        working=sent.keys() - {*failed, *doubtful},
        to_results=to_results,
        pages=pages,
    )


def _always_diverted(
    successes: Mapping[str, int], latency: LatencyStore, invariants: Iterable[InvariantOutcome]
) -> dict[str, set[str]]:
    """Return the destinations of the names whose successes were all redirected, unless an invariant declares one."""
    declared = [pattern for entry in invariants for pattern in entry.redirects]
    return {
        name: paths
        for name, count in successes.items()
        if 0 < count <= latency.evidence.diverted[name]
        for paths in [latency.evidence.diverted_to.get(name, set())]
        if not any(fnmatchcase(path, pattern) for path in paths for pattern in declared)
    }


def _is_tested(attempts: _Attempts, effects: LoadEffects | None) -> bool:
    """Whether the requests put the invariants to the test. A success is not enough: it may be a login or a search."""
    working = attempts.working
    if effects is None or not attempts.are_writes:
        return bool(working)
    if effects.has_changed_pages and (working or attempts.doubtful):
        return True
    has_results = bool(working & {*attempts.to_results, *effects.creating})
    failures = [attempts.sent[name] for name in attempts.failed]
    is_chance = max(failures, default=0) <= _FEW and 2 * sum(failures) < sum(attempts.sent[name] for name in working)
    return (is_chance and (has_results or not attempts.doubtful)) or _has_update(working, effects, attempts.pages)


def _untested_part(attempts: _Attempts, effects: LoadEffects | None) -> str:
    """Return a line for `not_checked` about the writes that did not work, or ""."""
    # If nothing else worked, then the redirected requests made the change.
    have_worked = effects is not None and effects.has_changed_pages and not attempts.working
    doubtful = () if have_worked else attempts.doubtful
    names = ", ".join([*attempts.failed, *doubtful][:3])
    how = "failed or was redirected each time" if doubtful else "never succeeded"
    return f"invariants under {names}, which {how}" if names and attempts.are_writes else ""


def _why_untested(attempts: _Attempts) -> Message:
    if attempts.doubtful:
        name, paths = next(iter(attempts.doubtful.items()))
        path = shown_page(min(paths, default=""))
        remedy = f'if that is the page for a success, add redirects=["{path}"] to @invariant' if path else ""
        return Message(f"{name} was always redirected to {path or 'another page'}, and no change was seen", remedy)
    if attempts.working:
        remedy = f"if {min(attempts.working)} changes what it reads, add --tolerate refusals"
        return Message(f"{attempts.failed[0]} never succeeded, and no change was seen", remedy)
    what, total = "write" if attempts.are_writes else "request", grouped(sum(attempts.sent.values()))
    return Message(f"no {what} succeeded ({total} failed, such as {attempts.failed[0]})")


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
