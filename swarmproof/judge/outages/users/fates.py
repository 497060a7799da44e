"""Decides whether a fault caused an interruption, and whether its users were served again.

A single failure samples an outage, which the timeline of its name measures better: the user may have slept before and
after it. So only users that kept failing or waiting set bounds on the recovery time.
"""

from collections.abc import Iterator, Sequence
from enum import Enum, auto
from functools import cached_property
from typing import Final, NamedTuple

from swarmproof.core.yielding import interruptible
from swarmproof.judge.outages.availability import GAP_S, HANGS_S
from swarmproof.judge.outages.baseline import BY_CHANCE
from swarmproof.judge.outages.detection import IN_FLIGHT_S, RELAPSE_S, Impact, only_slows
from swarmproof.judge.outages.periods import MIN_FAILURES
from swarmproof.judge.outages.request_timeline import STALL_FACTOR
from swarmproof.judge.outages.subjects import Requests
from swarmproof.judge.outages.users.background import Background, waits_again
from swarmproof.records.measurements.roles import Role
from swarmproof.records.service.interruptions import Activity, Interruption, InterruptionEnd, InterruptionKind
from swarmproof.records.service.rhythm import HISTORY
from swarmproof.records.service.routes import route_of

#: The kinds that consist of attempts. The others are pauses.
_ATTEMPTS: Final = frozenset({InterruptionKind.FAILURE, InterruptionKind.CONNECTION, InterruptionKind.REDIRECT})


class Outcome(Enum):
    SERVED = auto()
    UNSERVED = auto()
    #: The users left as planned, or did not ask again.
    UNTRIED = auto()
    #: They had a connection again, but got no reply or push on it.
    RECONNECTED = auto()
    #: They have had none of their regular pushes since the fault, but such a pause may be ordinary.
    WAITING = auto()


class Fate(NamedTuple):
    """An interruption that a fault caused. Times are monotonic seconds, and 0 if there is none."""

    row: Interruption
    outcome: Outcome
    #: When its users were served again, or connected again if that was earlier.
    served_s: float = 0.0
    #: Until when they were certainly denied, if they kept failing or waiting.
    denied_s: float = 0.0


class _Pause(NamedTuple):
    """An unusual pause, and what ties it to a fault."""

    length_s: float
    #: Until when its users certainly waited.
    denied_s: float
    #: Whether it began while any user may have met the fault.
    is_during: bool
    #: Whether it began by the deadline after another interruption, such as a reconnect.
    follows: bool
    #: Whether a request waited for longer than a recovery may take.
    is_long_hang: bool


class FaultWindow:
    """The time from one fault to the next, in which `present` users ran."""

    def __init__(self, impact: Impact, requests: Requests, present: int) -> None:
        self.impact, self.present, self._requests = impact, present, requests
        self._stalls = requests.latency.evidence.stalls
        ends_s = [outage.last_s + IN_FLIGHT_S for outage in impact.outages.values() if outage.has_ended]
        healed_s = impact.healed_s if impact.healed_s < requests.end_s else impact.injected_s + HANGS_S
        #: Until then, any user may have met the fault or its outage.
        self.over_s = min(max([healed_s, *ends_s]), impact.deadline_s)
        self._healed_s, self._down = healed_s, set(impact.unrecovered)

    def takes_over(self, row: Interruption) -> bool:
        """Whether it began with an ordinary failure just before this fault, and went on after it."""
        begin_s = self.impact.begin_s
        if row.kind not in _ATTEMPTS or not (row.was_regular and row.noticed_s < begin_s < row.last_s):
            return False
        # At an even pace, fewer than `MIN_FAILURES` of its attempts came before the fault.
        return _attempts(row) * (begin_s - row.noticed_s) < MIN_FAILURES * (row.last_s - row.noticed_s)

    def passes_on(self, row: Interruption) -> bool:
        """Whether its users failed after the next fault too, and tried too seldom to show that they did in between."""
        if row.kind not in _ATTEMPTS or row.last_s < self.impact.next_s:
            return False
        # Retries come in bursts, so the estimate below can find attempts at a time when nothing failed.
        if row.kind is InterruptionKind.FAILURE and self._was_calm_before_next_fault:
            return True
        between_s = self.impact.next_s - max(self.over_s, row.noticed_s)
        return (_attempts(row) - 1) * between_s <= MIN_FAILURES * (row.last_s - row.noticed_s)

    @cached_property
    def _was_calm_before_next_fault(self) -> bool:
        ok, *others = self._requests.latency.outcomes(None, int(self._healed_s) + 1, self.impact.stop)
        return ok > 0 and not any(others)

    def fates(self, rows: Sequence[Interruption], background: Background) -> Iterator[Fate]:
        """Yield those of one route's interruptions that this fault caused."""
        if rows[0].kind in _ATTEMPTS:
            is_lasting = self._is_lasting(rows, background)
            found = (self._of_attempts(row, background, is_lasting=is_lasting) for row in interruptible(rows))
        elif rows[0].kind is InterruptionKind.OLD_MESSAGES:
            # Without a fault, a script that reads finite streams slowly has them too.
            is_by_fault = background.is_clean and not only_slows(self.impact.fault)
            found = (self._of_old_messages(row) for row in interruptible(rows) if is_by_fault)
        else:
            found = (self._of_pause(row, background) for row in interruptible(rows))
        return filter(None, found)

    def lingers(self, row: Interruption, background: Background) -> bool:
        """Whether it may show that the server was not back yet, although its users had been served since the heal."""
        impact = self.impact
        if not background.is_clean or row.last_s > impact.next_s:
            return False
        if row.kind is InterruptionKind.REDIRECT:  # a user may meet the first one late, after a think time
            return row.last_s <= impact.deadline_s and (_attempts(row) > 1 or (row.previous_s or 0) > impact.healed_s)
        if row.kind is not InterruptionKind.WAIT or not impact.healed_s < row.first_s <= impact.deadline_s:
            return False
        length_s = row.last_s - row.first_s - self._stalls.delay_s(row.first_s, row.last_s)
        return length_s >= RELAPSE_S and not background.is_ordinary_pause(length_s)

    def last_attempts(self, pending: Sequence[Interruption], fates: Sequence[Fate]) -> Iterator[Fate]:
        """Yield the requests in which the end of the load found users that kept timing out.

        These are too short to prove anything, but they are the primary rows, which count such users across routes.
        """
        classes = {fate.row.class_name for fate in fates if fate.outcome is Outcome.UNSERVED}
        judged = {id(fate.row) for fate in fates}
        for row in pending:
            if row.class_name in classes and row.is_waiting and id(row) not in judged:
                was_affected = self.impact.begin_s <= (row.previous_s or 0) < self.impact.next_s
                if was_affected and 0 < (row.served_s or 0) < self.impact.healed_s:
                    yield Fate(row, Outcome.UNSERVED)

    def _of_attempts(self, row: Interruption, background: Background, *, is_lasting: bool) -> Fate | None:
        is_over = row.resumed_s is not None or row.ending is InterruptionEnd.SERVED
        if is_over and not (background.was_expected(row) or self._failed_only_during(row, background)):
            return None
        if self.passes_on(row):
            return Fate(row, Outcome.UNTRIED) if self._met_the_fault(row, background) else None
        is_persistent = self._is_persistent(row, background, MIN_FAILURES)
        denied_s = self._last_attempt_s(row) if is_persistent else 0.0
        if self._is_stray(row) and not self._has_ended(row) and not self._has_given_up(row, background):
            return Fate(row, Outcome.UNTRIED)
        if not self._has_ended(row) and self._keeps_failing(row, background, is_lasting=is_lasting):
            return Fate(row, Outcome.UNSERVED, denied_s=self._last_attempt_s(row))
        if not (self._met_the_fault(row, background) or (is_persistent and row.first_s <= self.impact.deadline_s)):
            return None
        if row.kind is InterruptionKind.CONNECTION and row.ending is InterruptionEnd.SERVED:
            return self._of_reconnection(row, denied_s)
        if row.resumed_s is not None:
            return Fate(row, Outcome.SERVED, row.resumed_s, denied_s)
        return Fate(
            row, Outcome.UNSERVED if self._has_given_up(row, background) else Outcome.UNTRIED, denied_s=denied_s
        )

    def _is_stray(self, row: Interruption) -> bool:
        """A route with ids has many names, each of which may fail only once."""
        is_whole_route = row.name in self.impact.stray_names and route_of(row.name) == row.name
        return row.kind is InterruptionKind.FAILURE and is_whole_route

    def _failed_only_during(self, row: Interruption, background: Background) -> bool:
        """A route needs no history for that. Locust even uses a new name when the request after a redirect fails."""
        is_during = row.kind is InterruptionKind.FAILURE and row.last_s <= min(self.impact.healed_s, self.over_s)
        return is_during and background.is_clean and not only_slows(self.impact.fault)

    def _of_reconnection(self, row: Interruption, denied_s: float) -> Fate:
        if not row.has_relapsed:
            return Fate(row, Outcome.SERVED if row.resumed_s else Outcome.RECONNECTED, row.end_s, denied_s)
        # If they soon lost the new connection too, the row of that loss has their outcome.
        is_final = row.end_s >= min(self.impact.next_s, max(self.impact.deadline_s, row.last_s + RELAPSE_S))
        return Fate(row, Outcome.RECONNECTED if is_final else Outcome.UNTRIED, row.last_s, denied_s)

    def _met_the_fault(self, row: Interruption, background: Background) -> bool:
        """A user that slept through the fault meets it with its next request, as when it was logged out."""
        if background.is_clean or self._has_given_up(row, background):
            return min(row.first_s, row.served_s or row.first_s) <= self.over_s
        periods = (period for outage in self.impact.outages.values() for period in outage.periods)
        return any(begin_s <= row.last_s and row.first_s <= end_s for begin_s, end_s in periods)

    def _is_persistent(self, row: Interruption, background: Background, least: int) -> bool:
        """Whether each user made so many attempts in vain, and not all at once."""
        length_s = row.last_s - row.noticed_s
        if _attempts(row) < least or row.last_s - row.last_noticed_s < HANGS_S:
            return False
        if not background.was_expected(row):
            return False
        # Those during the outage say nothing about whether the later ones are ordinary.
        share = min((row.last_s - self.over_s) / length_s, 1) if row.last_s > self.over_s else 1
        # A user has many series of failures, but only one that lasts from the fault past the deadline.
        spans_recovery = row.first_s <= self._healed_s and self._last_attempt_s(row) > self.impact.deadline_s
        luck = BY_CHANCE * (10 if spans_recovery else 1)
        return not background.is_chance(_attempts(row) * share, self.present, luck)

    def _keeps_failing(self, row: Interruption, background: Background, *, is_lasting: bool) -> bool:
        until_s = self.impact.deadline_s if self._has_left(row) else self.over_s
        if self._last_attempt_s(row) <= until_s or not background.was_expected(row):
            return False
        return is_lasting or self._is_persistent(row, background, MIN_FAILURES)

    def _is_lasting(self, rows: Sequence[Interruption], background: Background) -> bool:
        """Whether the users together show that it does not pass, although each may have tried only once."""
        late = [row for row in rows if self._last_attempt_s(row) > self.over_s and not self.passes_on(row)]
        if any(map(self._has_ended, late)):
            return False
        if any(row.name in self._down or self._is_persistent(row, background, 2) for row in late):
            return True
        attempts = sum(row.failures for row in late)
        is_clear = attempts >= MIN_FAILURES or any(self._met_the_fault(row, background) for row in late)
        return rows[0].kind is InterruptionKind.REDIRECT and is_clear and not background.is_chance(attempts, 1)

    def _has_given_up(self, row: Interruption, background: Background) -> bool:
        """Whether users that had been served stopped, idled or were stuck after their last failure."""
        if row.served_s is None or row.resumed_s is not None or row.ending is InterruptionEnd.SERVED:
            return False
        if row.ending is InterruptionEnd.STOPPED:
            return True
        if self._left_before_deadline(row):
            return False
        if row.activity is Activity.BUSY and background.was_pending:  # it may be in a long poll
            return False
        # A request that is still unanswered has a row of its own.
        patience_s = {Activity.IDLE: RELAPSE_S, Activity.BUSY: self.impact.bound_s}.get(row.activity)
        return patience_s is not None and row.end_s - max(row.last_s, self.over_s) >= patience_s

    def _last_attempt_s(self, row: Interruption) -> float:
        """When it was sent, if it took as long as the first: giving up says nothing about the server."""
        # Nobody gave up on a redirect, and only the first one may have waited for the server to start.
        is_answered = row.kind is InterruptionKind.REDIRECT and _attempts(row) > 1
        took_s = 0 if is_answered else max(row.noticed_s - row.first_s, 0)
        return row.last_s - took_s - self._stalls.lateness_s(row.last_s)

    def _of_old_messages(self, row: Interruption) -> Fate | None:
        """They show nothing about the server, so their users set no lower bound, and have not recovered by them."""
        if row.first_s > self.over_s:
            return None
        if self._has_ended(row):
            return Fate(row, Outcome.SERVED, row.end_s)
        # A user that got another reply afterwards may have left them for other work.
        until_s = self.impact.deadline_s if row.resumed_s or self._has_left(row) else self.over_s
        return Fate(row, Outcome.UNSERVED if row.last_s > until_s else Outcome.UNTRIED)

    def _of_pause(self, row: Interruption, background: Background) -> Fate | None:
        fate = None if row.kind is InterruptionKind.GAP else self._of_unusual_pause(row, background)
        is_undecided = fate is None or fate.outcome is Outcome.UNTRIED
        return Fate(row, Outcome.WAITING) if is_undecided and self._awaits_push(row, background) else fate

    def _awaits_push(self, row: Interruption, background: Background) -> bool:
        """Whether its users got a push regularly until the fault, and have listened for it in vain since then."""
        impact = self.impact
        if not row.is_waiting or self._left_before_deadline(row):
            return False
        if row.kind is not InterruptionKind.GAP:
            return row.kind is InterruptionKind.PUSH and (row.served_s or 0) < self.over_s and not background.runs_dry
        # A push during the fault will do until the next one is due.
        since_s = self.over_s if row.last_s - row.first_s > row.usual_s else impact.injected_s + IN_FLIGHT_S
        return row.noticed_s < since_s and impact.begin_s - HISTORY * row.usual_s <= row.first_s <= impact.deadline_s

    def _of_unusual_pause(self, row: Interruption, background: Background) -> Fate | None:
        length_s = self._unusual_length_s(row, background)
        if length_s is None or not self._was_regular(row, background):
            return None
        impact = self.impact
        pause = _Pause(
            length_s,
            denied_s=row.last_s - self._stalls.lateness_s(row.last_s),
            is_during=row.first_s <= self.over_s + row.usual_s,
            follows=(row.previous_s or 0) >= impact.begin_s and row.first_s <= impact.deadline_s,
            is_long_hang=row.kind is InterruptionKind.WAIT and length_s >= impact.bound_s,
        )
        has_resumed = not row.has_relapsed and 0 < (row.resumed_s or 0) <= self._requests.cutoff_s
        if self._has_ended(row) or has_resumed:
            return self._of_ended_pause(row, pause)
        return None if background.runs_dry else self._of_open_pause(row, pause)

    def _unusual_length_s(self, row: Interruption, background: Background) -> float | None:
        """Return the length of a pause without the generator's stalls; None if that is ordinary."""
        length_s = (row.resumed_s or row.last_s) - row.first_s
        if row.kind is InterruptionKind.PUSH and self._has_ceased_for_all(row, background):
            # The row omits a usual gap at each end. That margin is for the unluckiest of many users, not for all.
            length_s = max(length_s, row.last_s + row.usual_s - self.over_s)
        if self._stalls.long(row.first_s, row.last_s):
            length_s -= self._stalls.delay_s(row.first_s, row.last_s)
            if length_s < max(HANGS_S, STALL_FACTOR * row.usual_s):
                return None
        return None if background.is_ordinary_pause(length_s) else length_s

    def _of_ended_pause(self, row: Interruption, pause: _Pause) -> Fate | None:
        impact = self.impact
        is_continued = pause.length_s >= RELAPSE_S and waits_again(row, impact)
        if not (pause.is_during or is_continued or (pause.is_long_hang and row.first_s <= impact.deadline_s)):
            return None
        # Any request may be slow, and any feed quiet, at some time of a long fault.
        is_tied = row.first_s <= impact.injected_s + HANGS_S + row.usual_s or row.end_s >= impact.healed_s - GAP_S
        was_denied = (is_tied or pause.follows) and not only_slows(impact.fault)
        return Fate(row, Outcome.SERVED, row.resumed_s or row.end_s, pause.denied_s if was_denied else 0.0)

    def _of_open_pause(self, row: Interruption, pause: _Pause) -> Fate | None:
        if not (pause.is_during or pause.follows or pause.is_long_hang):
            return None
        until_s = self.impact.deadline_s if self._has_left(row) or only_slows(self.impact.fault) else self.over_s
        is_cut_short = row.last_s <= until_s or pause.length_s < RELAPSE_S
        if is_cut_short and row.ending is not InterruptionEnd.STOPPED:
            return Fate(row, Outcome.UNTRIED)
        was_denied = row.kind in (InterruptionKind.WAIT, InterruptionKind.PUSH)
        return Fate(row, Outcome.UNSERVED, denied_s=pause.denied_s if was_denied else 0)

    def _has_ceased_for_all(self, row: Interruption, background: Background) -> bool:
        is_counted = self._requests.latency.evidence.role_of(row.name) is Role.PUSH  # unlike the events of a stream
        return is_counted and max(background.last_served_s, row.served_s or 0) < self.over_s

    def _was_regular(self, row: Interruption, background: Background) -> bool:
        """Whether its users could expect the reply or push that they did not get."""
        if row.kind is InterruptionKind.SILENCE:  # regular pushes have rows of their own
            evidence = self._requests.latency.evidence
            has_listened = evidence.role_of(row.name) is Role.PUSH or row.name in evidence.streams.by_name
            if row.activity is Activity.IDLE:
                return has_listened or not self._has_finished(row)  # the last push may have been a greeting
            return not (has_listened or background.was_pending)
        if row.kind is InterruptionKind.PUSH and row.has_relapsed:
            # It consists of several gaps, each of which may be ordinary for other users.
            return not background.is_ordinary_pause(STALL_FACTOR * max(HANGS_S, STALL_FACTOR * row.usual_s))
        if row.was_regular:
            return True
        return not background.was_pending and (background.had_worked or background.is_quick_after(row))

    def _has_finished(self, row: Interruption) -> bool:
        """Whether idle users got a reply after the heal, and then had nothing more to do."""
        return row.first_s > self._healed_s and row.class_name not in self._classes_giving_up

    @cached_property
    def _classes_giving_up(self) -> set[str]:
        """Those whose users became idle with a route still failing. Their last reply may have been a login page."""
        idle = (row for row in self._requests.interruptions if row.activity is Activity.IDLE)
        return {row.class_name for row in idle if row.failures and row.last_s > self._healed_s}

    def _has_ended(self, row: Interruption) -> bool:
        return row.ending is InterruptionEnd.SERVED and row.end_s <= self._requests.cutoff_s

    def _has_left(self, row: Interruption) -> bool:
        """Whether its users were no longer needed, or their worker was lost, well before the load ended."""
        is_unended = row.ending in (InterruptionEnd.OPEN, InterruptionEnd.EXCUSED)
        return is_unended and row.end_s < self._requests.end_s - RELAPSE_S

    def _left_before_deadline(self, row: Interruption) -> bool:
        return self._has_left(row) and row.end_s < self.impact.deadline_s


def _attempts(row: Interruption) -> float:
    return row.failures / row.users
