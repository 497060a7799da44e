"""Acquires that were refused although the lock was free.

A refusal is justified if another client may have held the lock, or was using it, at some moment of the call. Otherwise
it is a violation, unless a lease or an operation without an answer may have kept the lock taken.
"""

from bisect import bisect_right
from collections import defaultdict
from collections.abc import Sequence
from itertools import accumulate
from typing import Any, Final, NamedTuple

from swarmproof.judge.assessment import Assessment
from swarmproof.judge.data.loss_counts import end_ns
from swarmproof.judge.foreign.error_names import TAKEN, error_name
from swarmproof.judge.foreign.events import LARGEST, Event
from swarmproof.judge.models.answers import Assessor
from swarmproof.judge.verdict import plural
from swarmproof.records.histories.operations import FAIL, INFO, OK

#: A lock without a known holder may stay taken for two leases and this long before the result is in doubt.
_GRACE_NS: Final = 1_000_000_000
_UNJUDGED: Final = "refused acquires that an unanswered operation or an unreleased lease may explain"


class Grant(NamedTuple):
    """An acquire that gave the lock; the value of `event` is its token. From `lease_end_ns` on others may have it."""

    event: Event
    lease_end_ns: int
    #: False for a token that comes without a word on whether the lock expires.
    is_lease_known: bool = True

    @property
    def lease_ns(self) -> int:
        """The length of the lease; 0 without one."""
        return 0 if self.lease_end_ns == LARGEST else self.lease_end_ns - self.event.call_ns


def is_refusal(acquire: Event) -> bool:
    """Other failures, such as a refused connection, say nothing about the lock."""
    if acquire.status == FAIL:
        return acquire.error is None or TAKEN.fullmatch(error_name(acquire.error)) is not None
    return acquire.status == OK and acquire.value is False


def assess_refusals(assessor: Assessor, grants: Sequence[Grant], events: Sequence[Event]) -> Assessment:
    """Return the check of one lock's refusals."""
    if not grants:
        return assessor.passed("the lock was never granted")
    busy, doubts_ns, releases = _uses(grants, events)
    # Before the first grant, somebody outside the history may have held the lock.
    first_ns = min(end_ns(grant.event) for grant in grants)
    refused = [one for one in _unjustified(events, busy) if one.call_ns > first_ns]
    lease_ns = max(grant.lease_ns for grant in grants)
    doubt_ns = min(doubts_ns, default=LARGEST)
    free = [one for one in refused if end_ns(one) < doubt_ns]
    granted_ns = sorted(end_ns(grant.event) for grant in grants)
    for one in free:
        if one.call_ns > granted_ns[bisect_right(granted_ns, one.call_ns) - 1] + lease_ns:
            release = max((other for other in releases if end_ns(other) < one.call_ns), key=end_ns)
            sentence = (
                f"client {one.client} was refused the lock {assessor.at(one.call_ns)}, although client "
                f"{release.client} had released it {assessor.at(end_ns(release))} and no other client held or wanted it"
            )
            return assessor.violation("refused while free", sentence, release, one)
    if free:
        return assessor.unknown(
            f"the lock was refused {plural(len(free), 'time')} after its release, but before its lease had ended"
        )
    # These include refusals that overlap each other, as all do among many clients.
    since_ns = max([*doubts_ns, *(until_ns for _, until_ns in busy)])
    last = sorted(one.call_ns for one in events if one.call_ns > since_ns and _says_taken(one))
    if last and last[-1] - last[0] > 2 * lease_ns + _GRACE_NS:
        return assessor.unknown(
            f"the lock was refused {plural(len(last), 'time')} and never granted again, although no client is known "
            f"to have held it; the first refusal was {assessor.at(last[0])}"
        )
    return assessor.passed("no refusal is known to be wrong", *([_UNJUDGED] if refused else []))


def _uses(grants: Sequence[Grant], events: Sequence[Event]) -> tuple[list[tuple[int, int]], list[int], list[Event]]:
    """Return when the lock may have been held, the moments after which that is uncertain, and the sure releases."""
    granted = {(grant.event.client, grant.event.call_ns): grant for grant in grants}
    held: defaultdict[Any, list[Grant]] = defaultdict(list)
    failed_ns: dict[Any, int] = {}
    busy, doubts_ns, releases = [], [], []
    for event in sorted(events, key=lambda event: event.call_ns):
        own = held[event.client]
        if event.what == "acquire" and event.status == INFO:
            doubts_ns.append(event.call_ns)
        elif event.what == "acquire" and (grant := granted.get((event.client, event.call_ns))):
            own.append(grant)
        elif event.what == "release" and event.status != FAIL and own:
            acquire = own.pop().event
            busy.append((acquire.call_ns, end_ns(event)))
            # A lock may belong to a connection, and a release on a later one then does nothing.
            is_reconnected = event.node != acquire.node or failed_ns.get(event.client, -1) >= acquire.call_ns
            if event.status == OK and not is_reconnected:
                releases.append(event)
            else:
                doubts_ns.append(event.call_ns)
        elif event.status == INFO or (event.what == "release" and event.status == FAIL):
            failed_ns[event.client] = event.call_ns
    for grant in (grant for own in held.values() for grant in own):
        busy.append((grant.event.call_ns, max(grant.lease_end_ns, end_ns(grant.event))))
        doubts_ns.append(grant.event.call_ns)
    return busy, doubts_ns, releases


def _unjustified(events: Sequence[Event], busy: Sequence[tuple[int, int]]) -> list[Event]:
    """Return the explicit refusals that overlap neither a hold nor another operation, in order of time."""
    spans: list[tuple[int, int, Event | None]] = [(begin_ns, until_ns, None) for begin_ns, until_ns in busy]
    spans += [(event.call_ns, end_ns(event), event) for event in events]
    spans.sort(key=lambda span: span[:2])
    reached = [-1, *accumulate((until_ns for _, until_ns, _ in spans), max)]
    begins = [*(begin_ns for begin_ns, _, _ in spans[1:]), LARGEST]
    return [
        event
        for (begin_ns, until_ns, event), before_ns, next_ns in zip(spans, reached, begins, strict=False)
        if event is not None and before_ns < begin_ns and until_ns < next_ns and _says_taken(event)
    ]


def _says_taken(event: Event) -> bool:
    """A failure without an error may have had any cause."""
    return event.what == "acquire" and is_refusal(event) and (event.status == OK or event.error is not None)
