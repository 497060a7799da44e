"""Adds users to a running load as quickly as they get through `on_start`, so that no burst of logins is measured."""

import math
from collections.abc import Callable
from typing import Final, NamedTuple

from swarmproof.records.measurements.evidence import USERS_PAST_ON_START, USERS_STARTED
from swarmproof.supervisor.search.capacity.bracket import GROWTH
from swarmproof.supervisor.search.capacity.goal import Goal
from swarmproof.supervisor.search.capacity.live_load import LiveLoad

#: So many users may always be in `on_start` at once.
FIRST_BATCH: Final = 8
#: If no user leaves `on_start` for so long, those in it are taken to do their work there.
_PATIENCE_S: Final = 30.0
#: A process notices a new user within this time, unless the user has already ended.
_NOTICED_WITHIN_S: Final = 2.0


class Joined(NamedTuple):
    level: float
    #: From when the load was at that level, with all users at their tasks (monotonic).
    at_s: float


class UserJoining:
    """Changes the level and the users of one load. It remembers how quickly they can join."""

    def __init__(self, load: LiveLoad, goal: Goal) -> None:
        self._load, self._goal = load, goal
        self._batch, self._patience_s = FIRST_BATCH, _PATIENCE_S
        #: The users that are expected in the records, and those that stay in `on_start`.
        self._expected, self._staying = 0 if goal.shares else load.users, 0
        self._joined_users, self._joining_s = 0, 0.0
        #: Users that are stopped leave `on_start` too.
        self._has_stopped_some = False

    @property
    def users_per_s(self) -> float:
        """How quickly they have joined so far."""
        return max(self._joined_users, 1) / max(self._joining_s, 1.0)

    def reach(self, level: float, users: int, spread_s: float = 0.0, stop: Callable[[], bool] = bool) -> Joined:
        """Return once all users are at their tasks, even if the level stays. In a closed load, it equals `users`.

        New users are spread over at least `spread_s`, or users who think alike would send in waves. After a long
        rise, `stop` is asked whether to add no more. Errors: LoadEnded, OutOfTime.
        """
        load = self._load
        if is_new := not load.changes:
            load.advance()
        users = max(users, load.users) if self._goal.by_rate else users  # spare ones do not change a rate
        first, began_s, at_s = load.users, load.known_s, load.changes[-1][0]
        most_at_once = math.ceil((users - first) / max(spread_s, 1.0))
        ordered_s, progress_s, starting = at_s, began_s, self._starting(at_s)
        may_add = bool(self._goal.shares) and level > load.level  # a `Load` adds users as its arrivals need them
        self._has_stopped_some = users < first
        if not is_new and (level, users) == (load.level, first):
            at_s = load.change(level, users)  # the earlier seconds and arrivals are those of another step
        while True:
            if users < load.users or self._goal.shares:
                asked = users
            else:
                asked = min(users, load.users + max(0, min(most_at_once, self._batch - starting)))
            if asked != load.users or (self._goal.by_rate and (level != load.level or starting)):
                added = 0 if self._goal.shares else max(0, asked - load.users)
                self._expected, starting = self._expected + added, starting + added
                at_s = load.change(level if self._goal.by_rate else asked, asked)  # it withdraws what waited for users
                ordered_s = at_s if added or may_add else ordered_s
            if not (starting or may_add) and load.users == users:
                break
            may_add = False
            load.advance()
            while load.known_s < ordered_s:
                load.advance()
            joined, starting = starting - (left := self._starting(ordered_s)), left
            at_s = max(at_s, load.known_s + 1) if starting else at_s
            progress_s = load.known_s if joined > 0 or not starting else progress_s
            if load.known_s - progress_s > self._patience_s:
                self._staying, self._patience_s = self._staying + starting, _NOTICED_WITHIN_S
                joined, starting, progress_s = starting, 0, load.known_s
            self._batch = max(FIRST_BATCH, 2 * joined) if starting else max(self._batch, round(GROWTH * joined))
            if (load.users > GROWTH * first or load.known_s - began_s > _PATIENCE_S) and stop():
                users = load.users
            if not starting and load.users == users:
                break
        if users > first:
            self._joined_users, self._joining_s = self._joined_users + users - first, self._joining_s + at_s - began_s
        return Joined(load.level, at_s)

    def _starting(self, ordered_s: float) -> int:
        """Count the users that are not yet at their tasks. The last ones were asked for at `ordered_s`."""
        activity = self._load.contents.latency.evidence.activity
        started, past = activity[USERS_STARTED].total(), activity[USERS_PAST_ON_START].total()
        if self._load.known_s > ordered_s + _NOTICED_WITHIN_S or started > self._expected:
            self._expected = started
        if started - past < self._staying and not self._has_stopped_some:  # they were only slow
            self._staying, self._patience_s = 0, _PATIENCE_S
        self._staying = min(self._staying, started - past)
        return self._expected - past - self._staying
