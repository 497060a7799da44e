"""Where the requests of a failed step waited. A step's run does not know the limits, so the search asks by itself."""

from functools import partial
from typing import Final

from swarmproof.core.units import NS_PER_S, US_PER_S
from swarmproof.report.contents import Contents
from swarmproof.report.hops.waiting import WaitingPlace, WaitingQuestion
from swarmproof.report.topics.waiting import load_period, time_and_share, waiting_or_problem, waiting_with_state
from swarmproof.supervisor.search.capacity.goal import Goal
from swarmproof.supervisor.search.capacity.window import MeasuredWindow

#: Without a missed time limit, a request has waited if it took this multiple of the p99 of a step that passed.
_SLOWER: Final = 2
#: Shorter times come and go with the load on the machine.
_LEAST_WAIT_S: Final = 0.2


def waiting_in(
    contents: Contents, window: MeasuredWindow, goal: Goal, usual_p99_s: float | None
) -> WaitingPlace | None:
    """`usual_p99_s` is the lowest of the steps that have passed. Return None if the run has no record of its hops.

    A service that is always slow is not the limit, so calls count only beyond a time limit or their usual time.
    """
    if contents.hops is None:
        return None
    load = load_period(contents)
    limit_s, share = _missed_time_limit(window, goal) or (_unusual_time_s(window, usual_p99_s), 1.0)
    question = WaitingQuestion(
        load, [(window.start * NS_PER_S, min(window.until * NS_PER_S, load[1]))], limit_s, share=share
    )
    return waiting_or_problem(partial(waiting_with_state, contents, contents.hops, question))


def _missed_time_limit(window: MeasuredWindow, goal: Goal) -> tuple[float, float] | None:
    missed = (one for limit in goal.latency_limits for one, value in window.figures(limit) if not one.holds(value))
    for limit in missed:
        if samples := window.samples(limit):
            return time_and_share(window.store, limit, samples, [(window.start, window.until)])
    return None


def _unusual_time_s(window: MeasuredWindow, usual_p99_s: float | None) -> float | None:
    """Return None if the step's times rise and the usual ones are not known."""
    if usual_p99_s is None:
        if window.growth() or not window.times().total:
            return None
        usual_p99_s = window.times().percentile_us(99) / US_PER_S
    return max(_SLOWER * usual_p99_s, _LEAST_WAIT_S)
