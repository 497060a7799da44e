"""Harm that the manual does not promise to find, by the server's log. Nothing here imports the product.

Each function is one limit that docs/reference/faults.md states.
"""

import math
from collections.abc import Iterator, Sequence
from itertools import pairwise

from tests.judge.outages.simulator.scenario import Effect, Harm, Scenario
from tests.judge.outages.simulator.server import SERVED, Entry
from tests.judge.outages.simulator.truth import MARGIN_S, Truth, truth_of

#: A run has many names and periods, so a smaller excess of failures occurs in too many healthy ones.
CHANCE = 1e-3
#: So many successes in a row show a recovery.
RECOVERED = 21


def evident_truth(scenario: Scenario, log: Sequence[Entry], end_s: float) -> Truth:
    """Return the truth without the harm in blind spots, and with the ordinary failures that seem to prolong it."""
    hidden = {entry for harm in scenario.harms for entry in _hidden(scenario, harm, log, end_s)}
    evident = [entry for entry in log if entry not in hidden]
    harms = tuple(harm for harm in scenario.harms if any(entry.harm == harm for entry in evident))
    truth = truth_of(scenario._replace(harms=harms), evident, end_s)
    seeming_s = max((_seems_longer_by_s(harm, log) for harm in scenario.harms), default=0)
    return truth._replace(troubled_for_s=truth_of(scenario, log, end_s).troubled_for_s + seeming_s)


def _hidden(scenario: Scenario, harm: Harm, log: Sequence[Entry], end_s: float) -> Iterator[Entry]:
    if not (met := [entry for entry in log if entry.harm == harm]):
        return
    is_failure = harm.effect in (Effect.FAIL, Effect.REFUSE)
    is_unremarkable = is_failure and (_is_like_ordinary_failures(harm, log) or _is_stray(scenario, met, log))
    if is_unremarkable or (not scenario.is_announced and _needs_a_fault(harm)):
        yield from met
    for session in {entry.session for entry in met} if harm.effect in (Effect.MUTE, Effect.REDIRECT) else ():
        of_user = [entry for entry in met if entry.session == session]
        is_late_logout = harm.effect is Effect.REDIRECT and len(of_user) == 1 and harm.end_s < end_s
        if is_late_logout or (harm.effect is Effect.MUTE and _is_ordinary_pause(of_user[0], log, end_s)):
            yield from of_user


def _needs_a_fault(harm: Harm) -> bool:
    """Without a fault, slow replies and few failures are left to thresholds, and pushes may cease on purpose."""
    return harm.effect in (Effect.SLOW, Effect.MUTE) or harm.share < 0.25


def _is_like_ordinary_failures(harm: Harm, log: Sequence[Entry]) -> bool:
    """Whether a server that fails anyway stayed within twice its share, or within chance (Fisher's exact test)."""
    exposed = [entry for entry in log if entry.name.startswith(harm.names) and entry.session < harm.sessions]
    during = [entry.status != SERVED for entry in exposed if harm.begin_s <= entry.sent_s < harm.end_s]
    others = (entry for entry in log if not entry.harm and not harm.begin_s <= entry.sent_s < harm.end_s)
    usual = [entry.status != SERVED for entry in others if entry.name.startswith(harm.names)]
    if not any(usual) or not during:
        return False
    failed, share = sum(during) + sum(usual), sum(usual) / len(usual)
    ways = sum(math.comb(len(during), k) * math.comb(len(usual), failed - k) for k in range(sum(during), failed + 1))
    is_tolerated = sum(during) / len(during) <= min(2 * share + 0.02, (1 + share) / 2)
    return is_tolerated or ways / math.comb(len(during) + len(usual), failed) > CHANCE


def _is_stray(scenario: Scenario, met: Sequence[Entry], log: Sequence[Entry]) -> bool:
    """Whether only one or two requests failed, after a recovery had been shown."""
    healed_s = max((fault.healed_s or 0 for fault in scenario.faults), default=0)
    served = sum(entry.status == SERVED and healed_s < entry.sent_s < met[0].sent_s for entry in log)
    return len(met) < 3 and served >= RECOVERED


def _is_ordinary_pause(missed: Entry, log: Sequence[Entry], end_s: float) -> bool:
    """Whether this listener's pushes were not regular yet, or paused for under three of their longest gaps."""
    pushes = (
        entry for entry in log if (entry.session, entry.name, entry.status) == (missed.session, missed.name, SERVED)
    )
    times_s = [entry.sent_s for entry in pushes]
    earlier_s = [at_s for at_s in times_s if at_s < missed.sent_s]
    gaps_s = [later_s - at_s for at_s, later_s in pairwise(earlier_s)]
    if sum(gaps_s) <= 2 * max(gaps_s, default=0):
        return True
    resumed_s = min((at_s for at_s in times_s if at_s > missed.sent_s), default=end_s)
    return resumed_s - earlier_s[-1] <= 3 * max(gaps_s)


def _seems_longer_by_s(harm: Harm, log: Sequence[Entry]) -> float:
    """Ordinary failures look like the outage if they follow it at once, or before their name has succeeded again."""
    down, longer_s = {entry.name for entry in log if entry.harm == harm}, 0.0
    for entry in (entry for entry in log if entry.sent_s >= harm.end_s and not entry.harm):
        if entry.status == SERVED:
            down.discard(entry.name)
        elif entry.name in down or entry.sent_s <= harm.end_s + MARGIN_S:
            longer_s = entry.sent_s - harm.end_s
    return longer_s
