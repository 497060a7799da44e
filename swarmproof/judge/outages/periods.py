"""Turns unusual failures and waits into outages, each with the least and the most that it can have lasted."""

import heapq
import math
from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from typing import Final

from swarmproof.core.intervals import joined
from swarmproof.core.yielding import interruptible
from swarmproof.judge.outages.availability import GAP_S, HANGS_S, STALLED_S, Availability, Sign, count_of
from swarmproof.judge.outages.baseline import BY_CHANCE, LUCK
from swarmproof.judge.outages.doubts import Doubt
from swarmproof.records.measurements.bursts import Ending
from swarmproof.records.measurements.generator_stalls import Stalls

#: Begin and end, in seconds of the monotonic clock.
Period = tuple[float, float]

FAILED: Final = "failed"
HUNG: Final = "hung"
SILENT: Final = "silent"
STALLED: Final = "stalled"
#: A stream got no data until the end, and nothing shows how often it should.
IDLE: Final = "idle"
#: A name failed after the deadline, as others had before the faults, and has too few requests to judge.
TOO_RARE: Final = "too rare"

#: Failures that no fault announced must be at least so many.
MIN_FAILURES: Final = 3
#: A response that comes later than this after the load, as under --stop-timeout, is no recovery.
LATE_S: Final = 2.0
#: A hang includes the requests that its end released, if they were sent up to this long before it.
_HELD_S: Final = 10.0
#: Each outage is compared with so many of the longest of other names.
_MAX_WITNESSES: Final = 200


@dataclass(frozen=True, slots=True)
class Incident:
    """One outage or silence of one request name, in seconds of the monotonic clock."""

    name: str
    symptom: str
    #: The successes around it, or else the begin and the end of the load.
    begin_s: float
    end_s: float
    #: From when to when requests failed or waited.
    first_s: float
    last_s: float
    has_ended: bool
    #: When the series of outages began to which it belongs, as those of a server that keeps crashing.
    series_s: float = math.inf
    #: Whether some requests succeeded in it, so that its end is only probable.
    is_partial: bool = False
    #: Whether too little shows that it was unusual, or how long it lasted.
    is_suspicion: bool = False
    #: Whether it began before the name had worked for a second.
    is_cold_start: bool = False
    #: What was seen, if it may be no outage. Such an incident passes no limit.
    doubt: Doubt | None = None
    #: Whether the users were seen to try. False for a silence that may be the script's.
    was_tried: bool = True
    #: With a `doubt` about the closing window: how likely its failures are for a server that has recovered.
    chance: float = 1.0
    #: Whether it is a silence that began when users became blocked in their client.
    has_blocked_users: bool = False
    #: From when on its only sign is the lack of irregular pushes; 0 if it has no other.
    idle_since_s: float = math.inf
    #: From when on a stall of the generator may have kept the users from seeing its end.
    unobserved_since_s: float = math.inf
    #: Whether most of the time after its last sign had successes, which may have been on their way before it.
    has_replies_in_flight: bool = False

    @property
    def proven_until_s(self) -> float:
        """Until when it is known to have lasted; 0 if the server may have been idle throughout."""
        return min(self.last_s, self.idle_since_s, self.unobserved_since_s)

    @property
    def is_doubtful(self) -> bool:
        """Whether it may be no outage."""
        return self.doubt is not None

    @property
    def sign_text(self) -> str:
        """What was seen, as a clause."""
        return self.doubt.text if self.doubt else self.symptom

    @property
    def length_s(self) -> float:
        """How long it lasted at most, within the load."""
        return self.end_s - self.begin_s

    @property
    def at_least_s(self) -> float:
        """How long it lasted at least."""
        return 0.0 if self.is_doubtful else max(self.proven_until_s - self.first_s, 0.0)

    def with_stalls(self, stalls: Stalls) -> Incident:
        """Widen its bounds if a stall of the generator may have delayed the success before it, or its last sign."""
        begin_s, late_s = self.begin_s, stalls.lateness_s(self.last_s)
        if stalls.long(begin_s - GAP_S, begin_s):
            begin_s -= stalls.lateness_s(begin_s, GAP_S)
        return replace(self, begin_s=begin_s, unobserved_since_s=self.last_s - late_s if late_s else math.inf)

    def lies_within(self, begin_s: float, end_s: float, spare_s: float = STALLED_S) -> bool:
        """Whether all its requests failed or waited in this period."""
        return begin_s - spare_s <= min(self.first_s, self.last_s) and max(self.first_s, self.last_s) <= end_s + spare_s


def failures_within(line: Availability, seconds: Iterable[tuple[int, int]]) -> list[Period]:
    """Return the time from the first failure to the last in each range of seconds."""
    ranges = (line.failures_in(first, stop if stop <= line.end_s else math.inf) for first, stop in joined(seconds))
    return [(failures[0].first_s, _last_s(failures)) for failures in ranges if failures]


def outages_around(
    name: str,
    line: Availability,
    troubles: Collection[Period],
    cuts_s: Sequence[float] = (),
    whole: Availability | None = None,
) -> Iterator[Incident]:
    """Yield the outages that contain these unusual periods. Each takes in all that went wrong up to the next successes.

    At `cuts_s` other trouble began, so that two failures long before and after it need not be one outage. `whole` is
    the timeline of all names.
    """
    successes, blur_s = line.successes, line.blur_s
    for signs in _series(line, troubles, whole or line):
        parts = _split(line, signs, cuts_s)
        for part in parts:
            first_s, last_s, needed = part[0].first_s, _last_s(part), successes_needed(line, part, LUCK)
            # One success does not show that a server has stopped crashing.
            proof = max(needed, successes_needed(line, signs, LUCK)) if part is parts[-1] else 1
            has_ended = _resumed_s(line, first_s, last_s + blur_s * (proof > 1), proof) < line.end_s + LATE_S
            has_failed = not all(sign.has_stalled for sign in part)
            end_s = max(line.end_s, last_s)
            if has_ended:
                resumed_s = min(_resumed_s(line, first_s, last_s, needed), successes.lasts[-1])
                # After refusals, the server was back when it took the next request. A held one may be answered at once.
                end_s = max(last_s, resumed_s - line.quickest_s * all(sign.ending is None for sign in part))
                end_s += blur_s
            # If only some requests hang, it takes a while until all users wait.
            if not has_failed and last_s - first_s >= HANGS_S:
                earlier = line.waits_in(first_s - _HELD_S, first_s)
                first_s = min([first_s, *(wait.first_s for wait in earlier if abs(wait.ended_s - last_s) < STALLED_S)])
            begin_s = max(successes.before(first_s, needed) - blur_s, min(line.begin_s, first_s))
            down_s = max(first_s, _down_s(part))
            bounds = begin_s, end_s, first_s + blur_s, down_s - blur_s
            found = Incident(name, FAILED if has_failed else HUNG, *bounds, has_ended, signs[0].first_s, needed > 1)
            in_flight_until_s = first_s + line.in_flight_s
            if 2 * in_flight_until_s > last_s + end_s and successes.between(last_s + GAP_S, in_flight_until_s):
                found = replace(found, has_replies_in_flight=True)
            found = found.with_stalls(line.stalls)
            proven = [sign for sign in part if not line.may_be_idle(sign)]
            yield found if len(proven) == len(part) else replace(found, idle_since_s=max(_down_s(proven) - blur_s, 0))


def _down_s(signs: Iterable[Sign]) -> float:
    """Return when these last show the server down; 0 without any. A slow failure shows that only when it was sent."""
    return max((sign.sent_s if sign.ending is None else sign.last_s for sign in signs), default=0.0)


def _series(line: Availability, troubles: Collection[Period], whole: Availability) -> Iterator[list[Sign]]:
    """Yield the failures and waits between the successes around each trouble.

    A name that nobody requested is not down. So a slow success does not continue an earlier trouble if only other names
    were requested in between, and worked.
    """
    reaches = [(line.successes.before(first_s), _resumed_s(line, first_s, last_s)) for first_s, last_s in troubles]
    for reach in joined(reaches, touching=False):
        signs = sorted([*line.failures_in(*reach), *line.waits_in(*reach)], key=lambda sign: sign.first_s)
        failures = [sign for sign in signs if sign.ending != Ending.SUCCEEDED]
        worked_s = whole.successes.after(_last_s(failures)) if failures else math.inf
        earlier = [sign for sign in signs if sign.first_s <= worked_s]
        later = signs[len(earlier) :]
        if later and _last_s(earlier) + HANGS_S < later[0].sent_s < line.successes.after(worked_s):
            for part in earlier, later:
                if any(first_s <= _last_s(part) and part[0].first_s <= last_s for first_s, last_s in troubles):
                    yield part
        elif signs:
            yield signs


def _resumed_s(line: Availability, first_s: float, last_s: float, nth: int = 1) -> float:
    """Return the time of the `nth` success after a trouble. One right at its begin was already on its way."""
    return line.successes.after(max(last_s, first_s + line.in_flight_s - line.blur_s), nth)


def _split(line: Availability, signs: list[Sign], cuts_s: Sequence[float]) -> list[list[Sign]]:
    """Divide failures and waits where the successes between them are too many to be luck."""
    needed = successes_needed(line, signs, BY_CHANCE)
    parts, reached_s = [[signs[0]]], signs[0].last_s
    for sign in signs[1:]:
        pause_s = sign.first_s - reached_s - 2 * line.blur_s
        has_worked = pause_s >= STALLED_S and line.successes.between(reached_s, sign.first_s) >= needed
        has_new_cause = pause_s > HANGS_S and any(reached_s < at_s <= sign.first_s + GAP_S for at_s in cuts_s)
        if has_worked or has_new_cause:
            parts.append([])
        parts[-1].append(sign)
        reached_s = max(reached_s, sign.last_s)
    if line.usual.failed:  # its ordinary failures go on around an outage
        return [part for part in parts if count_of(part) >= MIN_FAILURES] or parts
    return parts


def successes_needed(line: Availability, signs: Sequence[Sign], luck: float) -> int:
    """Return how many successes in a row are less likely than `luck` while this trouble lasts."""
    ok = line.successes.between(signs[0].first_s + line.in_flight_s, _last_s(signs) - GAP_S)
    share = ok / (ok + sum(sign.requests for sign in signs))
    return math.ceil(math.log(luck) / math.log(share)) if 0 < share < 1 else 1


def _last_s(signs: Iterable[Sign]) -> float:
    return max(sign.last_s for sign in signs)


def narrowed(outages: Sequence[Incident], others: Iterable[Incident] = ()) -> list[Incident]:
    """Give each outage the bounds of those among `outages` and `others` within which all its requests failed or waited.

    A name that nobody requested is not down. So if it failed only while other names did, its outage ended with theirs.
    """
    ended = (other for other in (*outages, *others) if other.has_ended and other.symptom != STALLED)
    witnesses = heapq.nlargest(_MAX_WITNESSES, ended, key=lambda other: (other.at_least_s, -other.length_s))
    found = []
    for outage in interruptible(outages):
        late_s = GAP_S * (outage.symptom == HUNG and outage.has_ended)  # held requests are answered one by one
        shared = [other for other in witnesses if outage.lies_within(other.begin_s - GAP_S, other.end_s + late_s, 0)]
        is_bounded = any(outage.has_ended or not other.is_partial for other in shared)
        if not is_bounded or outage.symptom == STALLED:
            found.append(outage)
            continue
        shared += [outage] * outage.has_ended
        begin_s = min(outage.first_s, max(other.begin_s for other in (outage, *shared)))
        end_s = max(outage.last_s, min(other.end_s for other in shared))
        alike = [outage, *(other for other in shared if other.lies_within(begin_s - GAP_S, end_s, 0))]
        first_s, last_s = max(begin_s, min(other.first_s for other in alike)), max(other.last_s for other in alike)
        bounded = replace(outage, begin_s=begin_s, end_s=end_s, first_s=first_s, last_s=last_s, has_ended=True)
        observed_s = max(min(other.last_s, other.unobserved_since_s) for other in alike)
        found.append(replace(bounded, unobserved_since_s=observed_s if observed_s < last_s else math.inf))
    return found
