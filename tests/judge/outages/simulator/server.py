"""The simulated server, and its log. Nothing here imports the product."""

import heapq
import math
from collections import Counter
from random import Random
from typing import NamedTuple

from tests.judge.outages.simulator.scenario import EXPORT, JOB, JOB_READ, POLL, READ, WRITE, Effect, Harm, Scenario

REJECTION_S = 0.01
NO_RESPONSE, SERVED, EXPIRED, LIMITED, ERROR = 0, 200, 401, 429, 503


class Entry(NamedTuple):
    """A request, a connection attempt, a push or a job."""

    session: int
    name: str
    sent_s: float
    #: When the server answered, whether or not the client still waited. It may be infinite.
    ended_s: float
    status: int
    harm: Harm | None = None
    #: How long it waited for a worker, or would have if it was shed.
    queued_s: float = 0
    leads_to: str = ""
    #: The part of its time that is no trouble, beside the service time: a wait for news, or for a long list.
    usual_s: float = 0


class RunningServer:
    """It must be called in the order of time."""

    def __init__(self, scenario: Scenario) -> None:
        self.log: list[Entry] = []
        self.settings, self._harms, self._rng = scenario.server, scenario.harms, Random(f"server {scenario.seed}")
        self._crashes = [harm for harm in self._harms if harm == Harm(Effect.REFUSE, harm.begin_s, harm.end_s)]
        self._free_s = [0.0] * scenario.server.workers
        self._admitted: Counter[float] = Counter()
        self._sessions = self._stored = 0
        #: The sessions that have polled.
        self._polling: set[int] = set()
        self._follower, self._follower_free_s = scenario.follower, 0.0

    def new_session(self) -> int:
        self._sessions += 1
        return self._sessions - 1

    def next_crash(self, after_s: float, until_s: float) -> Harm | None:
        for crash in self._crashes:
            if after_s < crash.begin_s <= until_s:
                return crash
        return None

    def answer(self, session: int, name: str, now_s: float) -> Entry:
        entry = Entry(session, name, now_s, *self._treat(session, name, now_s))
        if entry.status == SERVED:
            entry = self._with_usual_wait(entry)
        if crash := self.next_crash(now_s, entry.ended_s):
            entry = entry._replace(ended_s=crash.begin_s + REJECTION_S, status=NO_RESPONSE, harm=crash, usual_s=0)
        self._stored += name == WRITE and entry.status == SERVED
        self.log.append(entry)
        return entry

    def _with_usual_wait(self, entry: Entry) -> Entry:
        settings = self.settings
        if entry.name != POLL:
            usual_s = {READ: self._stored * settings.grows_s, EXPORT: settings.export_s}.get(entry.name, 0)
            return entry._replace(ended_s=entry.ended_s + usual_s, usual_s=usual_s) if usual_s else entry
        if entry.session not in self._polling:  # the first poll gets the present state
            self._polling.add(entry.session)
            return entry
        usual_s = min(settings.poll_s, settings.news_s * self._rng.expovariate(1))
        due_s = entry.ended_s + usual_s
        if hold := self._harm(entry.session, POLL, due_s, (Effect.HOLD,)):
            return entry._replace(ended_s=hold.end_s + REJECTION_S, harm=hold, usual_s=usual_s)
        return entry._replace(ended_s=due_s, usual_s=usual_s)

    def queue_job(self, session: int, now_s: float) -> Entry:
        """Give the follower a job. It ends when its result can be read."""
        follower, turn_s = self._follower, max(now_s, self._follower_free_s)
        harm, begin_s = None, turn_s
        while halt := self._harm(session, JOB, begin_s, (Effect.HOLD, Effect.REFUSE)):
            harm, begin_s = halt, halt.end_s
        slow = self._harm(session, JOB, begin_s, (Effect.SLOW,))
        took_s = follower.takes_s * self._rng.uniform(0.9, 1.1) + (slow.delay_s if slow else 0)
        done_s = self._follower_free_s = begin_s + took_s
        usual_s = follower.lag_s
        if follower.batch_s and done_s < math.inf:
            usual_s = -done_s % follower.batch_s
        self.log.append(Entry(session, JOB, now_s, done_s + usual_s, SERVED, harm or slow, turn_s - now_s, "", usual_s))
        return self.log[-1]

    def can_read_jobs(self, now_s: float) -> bool:
        """Whether a read of the follower's results succeeds."""
        is_overwhelmed = self._follower_free_s - now_s > self._follower.unreadable_after_s
        return not (is_overwhelmed or self._harm(0, JOB_READ, now_s, (Effect.HOLD, Effect.REFUSE)))

    def accepts(self, session: int, name: str, now_s: float) -> bool:
        return self._is_spared(session, name, now_s, Effect.REFUSE)

    def pushes(self, session: int, name: str, now_s: float) -> bool:
        return self._is_spared(session, name, now_s, Effect.MUTE, Effect.HOLD)

    def breaks_off(self, session: int, name: str, now_s: float) -> bool:
        """Whether an open stream ends with an error."""
        if harm := self._harm(session, name, now_s, (Effect.FAIL,)):
            self.log.append(Entry(session, name, now_s, now_s, ERROR, harm))
        return bool(harm)

    def sends_heartbeat(self, session: int, name: str, now_s: float) -> bool:
        return self.settings.has_heartbeats and not self._harm(session, name, now_s, (Effect.HOLD,))

    def _is_spared(self, session: int, name: str, now_s: float, *effects: Effect) -> bool:
        harm = self._harm(session, name, now_s, effects)
        self.log.append(Entry(session, name, now_s, now_s, NO_RESPONSE if harm else SERVED, harm))
        return not harm

    def _harm(self, session: int, name: str, now_s: float, effects: tuple[Effect, ...]) -> Harm | None:
        for harm in self._harms:
            if harm.begin_s <= now_s < harm.end_s and harm.effect in effects:
                is_in_gap = harm.waves_s and (now_s - harm.begin_s) % sum(harm.waves_s) >= harm.waves_s[0]
                is_target = session < harm.sessions and name.startswith(harm.names) and not len(self.log) % harm.every
                if is_target and not is_in_gap and self._rng.random() < harm.share:
                    return harm
        return None

    def _treat(self, session: int, name: str, now_s: float) -> tuple:
        """Return the fields of an `Entry`, from `ended_s` on."""
        settings, harm = self.settings, self._harm(session, name, now_s, _ON_REQUESTS)
        effect = harm and harm.effect
        if effect in (Effect.REFUSE, Effect.FAIL):
            return now_s + REJECTION_S, ERROR if effect is Effect.FAIL else NO_RESPONSE, harm
        window = now_s // settings.limit_window_s
        self._admitted[window] += 1
        begin_s = harm.end_s if effect is Effect.HOLD else now_s
        if self._admitted[window] > settings.limit:
            return begin_s + REJECTION_S, LIMITED, harm if effect is Effect.HOLD else None
        took_s = settings.takes_s * self._rng.lognormvariate(0, settings.spread) + (harm.delay_s if harm else 0)
        queued_s = 0.0
        if self._free_s:
            if (queued_s := max(0.0, self._free_s[0] - begin_s)) > settings.sheds_after_s:
                return begin_s + REJECTION_S, ERROR, harm, queued_s
            crash = self.next_crash(now_s, free_s := begin_s + queued_s + took_s)
            heapq.heapreplace(self._free_s, crash.begin_s if crash else free_s)
        is_unlucky = name.startswith(settings.flaky_names) and self._rng.random() < settings.flaky
        leads_to = "/sign-in" if effect is Effect.REDIRECT else settings.leads_to * name.startswith("POST")
        status = SERVED if now_s < settings.tokens_expire_s else EXPIRED
        return begin_s + queued_s + took_s, ERROR if is_unlucky else status, harm, queued_s, leads_to


_ON_REQUESTS = tuple(effect for effect in Effect if effect is not Effect.MUTE)
