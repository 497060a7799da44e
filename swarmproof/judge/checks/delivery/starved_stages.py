"""Judges a lack of rows within one stage. A shortage that is small for the whole run can be most of a stage."""

import math
from collections import Counter
from collections.abc import Iterator, Mapping
from itertools import accumulate

from swarmproof.core.listing import name_some
from swarmproof.core.message import Message
from swarmproof.core.units import NS_PER_S
from swarmproof.judge.checks.delivery.deviations import MAX_MISSING_SHARE
from swarmproof.judge.checks.delivery.empty_feeds import remedy_for_feeds
from swarmproof.judge.checks.delivery.queues import USUAL_BACKLOG, Takers, advice_on_queue
from swarmproof.judge.checks.delivery.undelivered import is_tolerated
from swarmproof.judge.kinds import EMPTY_QUEUE_TOLERANCE
from swarmproof.judge.verdict import grouped, plural
from swarmproof.records.breakdown.stage_period import StagePeriod
from swarmproof.records.loads.demand import arrivals_until
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.run.observations import tolerate_options
from swarmproof.records.run.run_info import RunInfo


def why_stage_lacked_rows(store: LatencyStore, info: RunInfo, stage: StagePeriod) -> Message | None:
    """Say that a queue or feed spared the server over a tenth of a class's load in the period of this stage."""
    return next(_of_queues(store, info, stage), None) or next(_of_feeds(store, info, stage), None)


def _of_queues(store: LatencyStore, info: RunInfo, stage: StagePeriod) -> Iterator[Message]:
    for group in info.load.rate_groups:
        takers = Takers(store, info.load, group)
        if not takers.accounts or is_tolerated(info, EMPTY_QUEUE_TOLERANCE, takers.queue):
            continue
        missing, asked = _arrivals_without_row(takers, stage)
        if missing > max(MAX_MISSING_SHARE * asked, USUAL_BACKLOG):
            part = f"{grouped(round(min(missing, asked)))} of the {plural(round(asked), 'arrival')}"
            text = f"the queue {takers.queue} had no row for {part} in stage {stage.number}"
            yield Message(text, advice_on_queue(takers.queue, sorted(takers.accounts)))


def _arrivals_without_row(takers: Takers, stage: StagePeriod) -> tuple[float, float]:
    """Return by how many arrivals the takers fell behind within the stage, and how many were due in it.

    They are counted at the end of each second. In a second that the stage shares, the other stage is blamed first.
    """
    start_s = (takers.load.start_ns or 0) / NS_PER_S

    def due(at_s: float) -> float:
        return arrivals_until(takers.group, max(at_s - start_s, 0))

    begin_s, end_s = stage.span.begin_s, stage.span.end_s
    seconds = range(math.floor(begin_s) - 1, math.ceil(end_s))
    waiting = takers.waiting + takers.backlog if takers.have_held_back(seconds) else takers.waiting
    behind = [
        waiting[at_s] + lost for at_s, lost in zip(seconds, accumulate(map(takers.lost_in, seconds)), strict=True)
    ]
    behind[0] += due(begin_s) - due(seconds[0] + 1)
    behind[-1] -= due(seconds.stop) - due(end_s)
    missing = max(count - least for count, least in zip(behind, accumulate(behind, min), strict=True))
    return missing, due(end_s) - due(begin_s)


def _of_feeds(store: LatencyStore, info: RunInfo, stage: StagePeriod) -> Iterator[Message]:
    """A user that got no row before the stage is still missing in it."""
    first, stop = stage.seconds
    within = range(first, stop)

    def total(by_second: Mapping[int, int]) -> int:
        return sum(by_second.get(at_s, 0) for at_s in within)

    for name, account in store.evidence.load.classes.items():
        refusals = {
            feed: seconds for feed, seconds in account.refused_rows.items() if min(seconds, default=stop) < stop
        }
        if not refusals or is_tolerated(info, "early-end", name):
            continue
        lacks_users = total(account.asked) - total(account.running) + total(account.waiting) > (
            MAX_MISSING_SHARE * total(account.asked)
        )
        starts = total(account.task_starts)
        lacks_tasks = total(sum(refusals.values(), Counter[int]())) > MAX_MISSING_SHARE * starts > 0
        if lacks_users or lacks_tasks:
            text = f"{name_some(sorted(refusals))} had no row for over a tenth of {name}'s load in stage {stage.number}"
            option = tolerate_options("early-end", [name])
            yield Message(text, f"{remedy_for_feeds(info.load)}; if that is intended, add {option}")
