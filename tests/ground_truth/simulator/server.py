"""The simulated server, and its log. Nothing here imports the product."""

import heapq
from collections import Counter
from random import Random
from typing import NamedTuple

from tests.ground_truth.simulator.scenario import Effect, Harm, Scenario

REJECTION_S = 0.01
NO_RESPONSE, SERVED, LIMITED, ERROR = 0, 200, 429, 503


class Entry(NamedTuple):
    """A request, a connection attempt or a push."""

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


class RunningServer:
    """It must be called in the order of time."""

    def __init__(self, scenario: Scenario) -> None:
        self.log: list[Entry] = []
        self._settings, self._harms, self._rng = scenario.server, scenario.harms, Random(f"server {scenario.seed}")
        self._crashes = [harm for harm in self._harms if harm == Harm(Effect.REFUSE, harm.begin_s, harm.end_s)]
        self._free_s = [0.0] * scenario.server.workers
        self._admitted: Counter[float] = Counter()
        self._sessions = 0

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
        if crash := self.next_crash(now_s, entry.ended_s):
            entry = entry._replace(ended_s=crash.begin_s + REJECTION_S, status=NO_RESPONSE, harm=crash)
        self.log.append(entry)
        return entry

    def accepts(self, session: int, name: str, now_s: float) -> bool:
        return self._is_spared(session, name, now_s, Effect.REFUSE)

    def pushes(self, session: int, name: str, now_s: float) -> bool:
        return self._is_spared(session, name, now_s, Effect.MUTE, Effect.HOLD)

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
        settings, harm = self._settings, self._harm(session, name, now_s, _ON_REQUESTS)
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
        return begin_s + queued_s + took_s, ERROR if is_unlucky else SERVED, harm, queued_s, leads_to


_ON_REQUESTS = tuple(effect for effect in Effect if effect is not Effect.MUTE)
