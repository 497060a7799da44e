"""A lock: ``acquire`` and ``release``; with fencing tokens also ``write``, which the protected resource accepts or not.

Two clients must never surely hold it at once: from the answer to acquire to the call of release. What acquire gives is
nothing, a token, or ``{"token": 5, "lease_s": 2.0}`` with one of these or both. Its holder has it no longer than the
lease, counted from the call. A client that is paused may then write without having the lock. So tokens must rise, and
the resource must refuse old ones. With a token, ``"expires": false`` says that there is no lease. If nothing is said,
holds that overlap prove nothing either way. A lock that nobody asked for while it was held has not been
tested. `refusals` judges the acquires that were refused.
"""

from bisect import bisect_left, bisect_right
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from functools import partial
from itertools import accumulate
from typing import Any, Final

from swarmproof.core.message import Message
from swarmproof.core.units import NS_PER_S
from swarmproof.judge.assessment import Assessment
from swarmproof.judge.checker import Asked, Checker
from swarmproof.judge.data.loss_counts import end_ns
from swarmproof.judge.finding import Finding
from swarmproof.judge.foreign.events import LARGEST, Event
from swarmproof.judge.foreign.independent import with_keys_unpacked
from swarmproof.judge.models.answers import Assessor, Sum, assess_each_key, by_key
from swarmproof.judge.verdict import INVALID, UNKNOWN, VALID, plural
from swarmproof.records.histories.operations import FAIL, OK, HistoryError
from swarmproof.workloads.lock.refusals import Grant, assess_refusals, is_refusal

_OPERATIONS: Final = ("acquire", "release", "write", "read")


def assess(events: Sequence[Event], *, start_ns: int | None = None) -> Assessment:
    """Errors: HistoryError for a token that is no whole number, or a lease that is no time."""
    assessor = Assessor("lock", events, _OPERATIONS, start_ns)
    grants = _grants(events)
    if not grants:
        return assessor.unknown("no client acquired the lock")
    tokens = [grant.event for grant in grants]
    is_fenced = any(event.value is not None for event in tokens)
    writes = [event for event in events if event.what == "write" and event.status == OK]
    if wrong := (is_fenced and _wrong_token(assessor, tokens, writes)) or _held_twice(assessor, grants, events):
        return wrong
    if is_fenced and not writes:
        return assessor.unknown("no write with a token was accepted, so fencing was not tested")
    if not (contended := _contended(grants, events)):
        return assessor.unknown("no client asked for the lock while another held it, so exclusion was not tested")
    if not is_fenced:
        counts = f"{plural(len(grants), 'time')}, with {plural(contended, 'contended acquire')}"
        return assessor.passed(f"it had one holder at a time, {counts}")
    reason = f"{plural(len(grants), 'token')} increased, and {plural(len(writes), 'write')} respected them"
    if any(_overlaps(grants, events)):
        return assessor.passed(reason, "whether two clients held a lock at once (its lease is not known)")
    return assessor.passed(reason)


def _grants(events: Sequence[Event]) -> list[Grant]:
    return [
        _grant(event) for event in events if event.what == "acquire" and event.status == OK and not is_refusal(event)
    ]


def _grant(event: Event) -> Grant:
    if not isinstance(event.value, dict):
        event = event._replace(value=None) if event.value is True else event
        return Grant(event, LARGEST, is_lease_known=event.value is None)
    lease_s, is_permanent = event.value.get("lease_s"), event.value.get("expires") is False
    event = event._replace(value=event.value.get("token"))
    if lease_s is None:
        return Grant(event, LARGEST, is_lease_known=is_permanent or event.value is None)
    if type(lease_s) not in (int, float) or not lease_s >= 0:
        raise HistoryError(f"a lease must be a number of seconds, not {lease_s!r}")
    return Grant(event, min(event.call_ns + round(min(lease_s * NS_PER_S, LARGEST)), LARGEST))


def in_all(events: Sequence[Event]) -> Sum:
    """How often two clients had one of these locks at once."""
    number = sum(len(list(_overlaps(_with_known_lease(_grants(one)), one))) for one in by_key(events).values())
    return Sum(f"held by two at once, {plural(number, 'time')}" * bool(number), {"held_by_two": number})


def _with_known_lease(grants: Iterable[Grant]) -> list[Grant]:
    return [grant for grant in grants if grant.is_lease_known]


def _held_twice(assessor: Assessor, grants: Iterable[Grant], events: Sequence[Event]) -> Assessment | None:
    for holder, until_ns, grant in _overlaps(_with_known_lease(grants), events):
        begin_ns = grant.return_ns or 0
        until = "had not released it" if until_ns == LARGEST else f"held it until {assessor.at(until_ns)[3:]}"
        sentence = f"client {grant.client} got the lock {assessor.at(begin_ns)} while client {holder.client} {until}"
        return assessor.violation("held twice", sentence, holder, grant)
    return None


def _contended(grants: Iterable[Grant], events: Sequence[Event]) -> int:
    """Count the acquires that were refused during another client's hold, or that began during it and were granted."""
    held = _holds(grants, events)
    begins = [begin_ns for begin_ns, _, _ in held]
    longest = list(accumulate(held, partial(max, key=lambda hold: hold[1])))
    count = 0
    for event in events:
        if event.what == "acquire" and (event.status == OK or is_refusal(event)):
            begun = bisect_right(begins, end_ns(event)) if is_refusal(event) else bisect_left(begins, event.call_ns)
            if begun:
                _, until_ns, holder = longest[begun - 1]
                count += event.call_ns < until_ns and holder.client != event.client
    return count


def _holds(grants: Iterable[Grant], events: Sequence[Event]) -> list[tuple[int, int, Event]]:
    """From when and until when each grant was held, in the order of time."""
    releases: defaultdict[Any, list[int]] = defaultdict(list)
    for event in sorted(events, key=lambda event: event.call_ns):
        if event.what == "release" and event.status != FAIL:
            releases[event.client].append(event.call_ns)
    held = []
    for grant, lease_end_ns, _ in grants:
        begin_ns, own = grant.return_ns or 0, releases[grant.client]
        number = bisect_left(own, begin_ns)
        held.append((begin_ns, min(lease_end_ns, *own[number : number + 1], LARGEST), grant))
    return sorted(held, key=lambda span: span[:2])


def _overlaps(grants: Iterable[Grant], events: Sequence[Event]) -> Iterator[tuple[Event, int, Event]]:
    """Who held the lock, until when, and who got it before that."""
    until_ns, holder = -1, None
    for begin_ns, ends_ns, grant in _holds(grants, events):
        if holder is not None and begin_ns < until_ns and grant.client != holder.client:
            yield holder, until_ns, grant
        if ends_ns > until_ns:
            until_ns, holder = ends_ns, grant


def _wrong_token(assessor: Assessor, grants: Sequence[Event], writes: Sequence[Event]) -> Assessment | None:
    first: dict[Any, Event] = {}
    for event in (*grants, *writes):
        if type(event.value) is not int:
            raise HistoryError(f"a fencing token must be an integer, not {event.value!r}")
    for event in grants:
        if event.value in first:
            return assessor.violation(
                "token twice", f"token {event.value} was granted twice", first[event.value], event
            )
        first[event.value] = event
    if pair := _older_after_newer(grants):
        sentence = f"token {pair[1].value} was granted after token {pair[0].value}"
        return assessor.violation("tokens fall", sentence, *pair)
    if pair := _older_after_newer(writes):
        sentence = f"a write with token {pair[1].value} was accepted after one with token {pair[0].value}"
        return assessor.violation("old token accepted", sentence, *pair)
    return None


def _older_after_newer(events: Sequence[Event]) -> tuple[Event, Event] | None:
    """An operation with a lower token than one that had returned before it was called."""
    ended = sorted(events, key=lambda event: event.return_ns or 0)
    greatest: Event | None = None
    number = 0
    for event in sorted(events, key=lambda event: event.call_ns):
        while (ended[number].return_ns or 0) < event.call_ns:
            if greatest is None or ended[number].value > greatest.value:
                greatest = ended[number]
            number += 1
        if greatest is not None and event.value < greatest.value:
            return greatest, event
    return None


def _with_refusals_and_overlaps(found: Assessment, events: Sequence[Event], asked: Asked) -> Assessment:
    """Add what counts for all locks: one that passed does not make up for a doubt about another."""

    def of_lock(own: Sequence[Event]) -> Assessment:
        return assess_refusals(Assessor("lock", own, _OPERATIONS, asked.start_ns), _grants(own), own)

    refusals = assess_each_key(events, of_lock)
    if refusals.verdict == INVALID:
        return refusals
    if count := sum(len(list(_overlaps(_grants(own), own))) for own in by_key(events).values()):
        reason = Message(
            f"a lock was granted {plural(count, 'time')} before its holder had released it, and its lease is not known",
            "set lease_s, to math.inf if the lock never expires",
        )
        return Assessment(found.name, [Finding.from_message(found.name, UNKNOWN, reason)], {"overlapping_holds": count})
    if refusals.verdict != VALID:
        return refusals
    return replace(found, not_checked=found.not_checked + refusals.not_checked)


class LockChecker(Checker):
    signs = ("acquire", "release")

    def assess(self, events: Sequence[Event], asked: Asked) -> list[Assessment]:
        found = assess_each_key(events, partial(assess, start_ns=asked.start_ns), one_is_enough=True)
        if found.verdict == INVALID:
            reason, evidence = in_all(events)
            return [replace(found.reworded(reason) if reason else found, evidence=evidence)]
        # Other tools record failures that say nothing about the lock, and cannot declare a lease.
        return [found if asked.is_foreign else _with_refusals_and_overlaps(found, events, asked)]

    def normalize(self, events: Iterator[Event]) -> Iterable[Event]:
        return with_keys_unpacked(list(events), values_may_be_pairs=True)
