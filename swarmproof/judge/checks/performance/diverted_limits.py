"""Decides whether requests that ended on another page can have changed the answer to a limit.

Such a request says nothing about the page that was asked for. That page might have failed, or taken any time.
So a figure has two bounds, and a limit is decided only if both are on the same side of it.
"""

import math
from collections import Counter
from collections.abc import Callable, Collection, Mapping
from dataclasses import dataclass, field
from functools import cached_property

import numpy as np

from swarmproof.core.message import TRY, Message
from swarmproof.core.units import US_PER_S
from swarmproof.judge.checks.performance.measuring import Samples
from swarmproof.judge.checks.performance.redirect_signs import (
    TOLERANCE,
    BySecond,
    is_only_of_start,
    is_unusual,
    reached_routes,
    recorded_diversions,
    total_of,
    turned_away,
)
from swarmproof.judge.limit_language.limits import DURING
from swarmproof.judge.verdict import grouped, plural
from swarmproof.records.measurements.histogram import (
    HIGHEST_US,
    Histogram,
    highest_equivalent_us,
    lowest_equivalent_us,
    merge,
)
from swarmproof.records.measurements.latency import OK
from swarmproof.records.measurements.metrics import BUILT_IN, GROUP
from swarmproof.records.measurements.task_times import split_operation
from swarmproof.records.run.observations import tolerate_options
from swarmproof.records.run.run_info import RunInfo
from swarmproof.records.service.diverted_samples import Block, Diversion
from swarmproof.records.service.routes import NEW_PAGES, route_of, shown_page

Figure = Callable[[Samples], float | None]


def why_redirects_may_decide(samples: Samples, info: RunInfo, figure: Figure) -> Message | None:
    """Return why a limit is unknown; None if it is met, or missed, whatever the diverted requests stand for.

    `figure` measures the samples, if that takes more than their worst window.
    """
    if (diverted := Diverted.of(samples, info)) is None or (measured := figure(samples)) is None:
        return None
    limit, holds = samples.limit, samples.limit.holds(measured)
    bound = diverted.bound(figure, is_highest=holds == limit.is_upper)
    is_decided = bound is not None and limit.holds(bound) == holds and not diverted.is_everything
    return None if is_decided else diverted.message


@dataclass(frozen=True)
class Diverted:
    """The requests behind some samples whose redirect raises doubt.

    That needs a sign that the user was turned away, unless the limit has no other requests.
    """

    samples: Samples
    rows: Mapping[Diversion, BySecond]
    #: The routes of all unusual redirects in the run, so that one step declares them for every limit.
    undeclared: list[str]

    @classmethod
    def of(cls, samples: Samples, info: RunInfo) -> Diverted | None:
        """Return None if there are none."""
        evidence = samples.store.evidence
        recorded, is_named = dict(recorded_diversions(evidence)), named_request(samples) is not None
        if not (behind := {diversion for diversion in recorded if _is_behind(samples, diversion)}):
            return None
        unusual = [one for one in recorded if is_unusual(evidence, info, one, is_named=is_named and one in behind)]
        rows: dict[Diversion, BySecond] = {}
        for diversion in filter(behind.__contains__, unusual):
            if seconds := {at_s: row for at_s, row in recorded[diversion].items() if _is_within(samples, at_s, row[1])}:
                rows[diversion] = seconds
        if not rows:
            return None
        doubtful = turned_away(samples.store, unusual)
        if not (doubtful >= rows.keys() or _reached_no_page(samples, rows)):
            rows = {diversion: seconds for diversion, seconds in rows.items() if diversion in doubtful}
        return cls(samples, rows, [route_of(diversion.operation) for diversion in unusual]) if rows else None

    @cached_property
    def _counts(self) -> Counter[tuple[str, str]]:
        """By route and page."""
        counts = Counter[tuple[str, str]]()
        for diversion, seconds in self.rows.items():
            counts[route_of(diversion.operation), diversion.page] += total_of(seconds)
        return counts

    @property
    def is_everything(self) -> bool:
        """Whether no sample is of the page that was asked for."""
        return not _is_of_blocks(self.samples) and self._counts.total() >= _size(self.samples)

    @property
    def message(self) -> Message:
        (((route, page), _),) = self._counts.most_common(1)
        routes, pages = (list(dict.fromkeys(key[place] for key, _ in self._counts.most_common())) for place in (0, 1))
        count, size = self._counts.total(), _size(self.samples)
        if _is_of_blocks(self.samples):
            share = plural(count, "request")
        else:
            share = f"{grouped(min(count, size))} of {plural(size, 'request')}"
        where = "other pages" if page == NEW_PAGES else shown_page(page) + " and other pages" * (len(pages) > 1)
        source = "" if self.samples.request else f" from {route}" + " and others" * (len(routes) > 1)
        tolerances = tolerate_options(TOLERANCE, dict.fromkeys([*routes, *sorted(self.undeclared)]))
        return Message(
            f"{share} {'was' if count == 1 else 'were'} redirected{source} to {where}",
            f"run {TRY} to see the redirect; if it is intended, add {tolerances}",
        )

    def bound(self, figure: Figure = Samples.figure, *, is_highest: bool) -> float | None:
        """Return the lowest or the highest figure that the pages which were asked for might have had.

        Return None if it has no such bound.
        """
        if self.samples.limit.statistic.is_unordered:
            return None
        by_second: dict[int, list[tuple[int, int]]] = {}
        for seconds in self.rows.values():
            for at_s, row in seconds.items():
                by_second.setdefault(at_s, []).append(row)
        samples = self.samples
        info = None if samples.limit.is_of_distribution else samples.info  # without it, all figures come from `times`
        classes = samples.store.evidence.load.classes
        running = [classes[name].running for name in {diversion.user_class for diversion in self.rows} & classes.keys()]
        return figure(
            samples.viewed_as(
                _Bound, info=info, recorded=samples, diverted=by_second, running=running, is_highest=is_highest
            )
        )


@dataclass(frozen=True)
class _Bound(Samples):
    """The samples with each diverted one at its lowest, or at its highest."""

    recorded: Samples = field(kw_only=True)
    diverted: Mapping[int, list[tuple[int, int]]] = field(kw_only=True)
    #: The running users by second, of each class that was redirected.
    running: list[Counter[int]] = field(kw_only=True)
    is_highest: bool = field(kw_only=True)

    @cached_property
    def _part(self) -> Samples:
        return self.recorded.within(*self.stretches)

    @cached_property
    def _rows(self) -> list[tuple[int, int]]:
        return [row for stretch in self.stretches for at_s in range(*stretch) for row in self.diverted.get(at_s, ())]

    @cached_property
    def times(self) -> Histogram:
        times = _times_of(self._part)
        if not (self._rows and times.total):
            return times
        if self.is_highest:
            count = min(sum(count for count, _ in self._rows), times.total)
            longest_us = HIGHEST_US
            if self.limit.statistic.is_average and count < times.total:  # no recorded request can outlast the load
                longest_us = min(max(round(self.store.span().length_s * US_PER_S), times.max_us), HIGHEST_US)
            return merge([times.highest(times.total - count), Histogram.of(np.array([longest_us]), np.array([count]))])
        # A block or a task takes longer than its request, by an unknown time.
        is_unbounded = _is_of_blocks(self.recorded)
        return _zeroed(times, [(count, HIGHEST_US if is_unbounded else longest_us) for count, longest_us in self._rows])

    def window_figure(self) -> float | None:
        part, count = self._part, sum(count for count, _ in self._rows)
        if count and self.limit.is_of_distribution:
            return self.figure_of(self.times) if self.times.total else None
        if (figure := part.window_figure()) is None or not count or not (size := _size(part)):
            return figure
        if not self.limit.statistic.is_ratio:
            return figure * self._speedup() if self.is_highest else figure * max(size - count, 0) / size
        if not self.is_highest:
            return figure  # they were counted as successes
        if self.limit.statistic.counts_failures and not part.info:
            return part.fail_ratio(among_successes=count)
        failed = part.values.failed if part.info else part.outcomes[2]
        return min((failed + count) / max(size + failed if part.info else size - part.untimed, 1), 1.0)

    def _speedup(self) -> float:
        """Return how many times as much the users might have sent if they had not waited for the other pages."""
        users_s = sum(map(self.total_of, self.running))
        left_s = users_s - sum(count * longest_us for count, longest_us in self._rows) / US_PER_S
        return 1.0 if not users_s else users_s / left_s if left_s > 0 else math.inf


def _zeroed(times: Histogram, diverted: list[tuple[int, int]]) -> Histogram:
    """Set the highest times to 0 that can be those of diverted requests, given as their number and longest time."""
    counts, longest_us = np.array(sorted(diverted, key=lambda row: row[1])).T
    at_least = np.append(np.cumsum(counts[::-1])[::-1], [0])
    # From the highest bucket down: how many times there are, and how many of them can belong to diverted requests.
    indices, present = times.indices[::-1], np.cumsum(times.counts[::-1])
    possible = at_least[np.searchsorted(longest_us, lowest_equivalent_us(indices))]
    removed = present + np.minimum.accumulate(np.minimum(possible - present, 0))
    left = np.append(np.diff(present - removed, prepend=0), removed[-1])
    values = np.append(np.minimum(highest_equivalent_us(indices), times.max_us), [0])
    return Histogram.of(values[left > 0], left[left > 0])


def _times_of(samples: Samples) -> Histogram:
    if not samples.info:
        return samples.times
    counted = samples.values.complete, samples.values.incomplete.above(samples.limit.value)
    times_us = (np.minimum(values.values() * US_PER_S, HIGHEST_US).round().astype(np.int64) for values in counted)
    return merge([Histogram.of(times, values.counts) for times, values in zip(times_us, counted, strict=True)])


def _size(samples: Samples) -> int:
    return samples.values.complete.count if samples.info else sum(samples.outcomes)


def _is_of_blocks(samples: Samples) -> bool:
    """Whether a sample may consist of several requests. Which ones is not recorded."""
    return bool(samples.task) or (samples.info is not None and samples.info.kind == GROUP)


def named_request(samples: Samples) -> str | None:
    """Return the request that the limit names, also through a built-in metric such as `first byte GET /`."""
    info = samples.info
    return info.name.removeprefix(info.kind).strip() if info and info.kind in BUILT_IN else samples.request


def _reached_no_page(samples: Samples, rows: Mapping[Diversion, BySecond]) -> bool:
    """Whether the limit has no success but these redirected requests, apart from those that begin a session."""
    if _is_of_blocks(samples):
        return _has_only_diverted_blocks(samples, rows)
    store = samples.store
    routes = {route_of(diversion.operation) for diversion in rows} - reached_routes(store, rows)
    others = (name for name in store.request_rows() if route_of(name) not in routes and store.outcomes(name)[OK])
    if named_request(samples) or all(is_only_of_start(store.evidence, name) for name in others):
        return True
    return sum(map(total_of, rows.values())) >= _size(samples)  # in the limit's phase


def _has_only_diverted_blocks(samples: Samples, rows: Collection[Diversion]) -> bool:
    """Whether each completed run of the task, or block of the group, consisted of such requests."""
    run, recorded = samples.store.whole_run, samples.store.evidence.diverted_samples
    if recorded.lacks_blocks or not recorded.seconds:
        return True
    if samples.info:
        blocks = {Block(samples.info.name, is_group=True)}
        completed = sum(count for _, count in run.metrics.counts_by_second(samples.info.name))
    else:
        sources = samples.store.sources()
        blocks = {Block(split_operation(operation)[1], is_group=False) for _, operation in sources}
        completed = run.restricted_to(sources, of=run.task_runs).outcomes()[OK]
    return 0 < sum(recorded.blocks[block, diversion] for block in blocks for diversion in rows) >= completed


def _is_behind(samples: Samples, diversion: Diversion) -> bool:
    """Whether these requests are among the samples, or may be part of them."""
    if (request := named_request(samples)) is not None:
        return diversion.operation in (request, route_of(request))
    if selection := samples.selection:
        classes = selection.classes if samples.task else (samples.user_class,)
        if diversion.user_class:
            return diversion.user_class in classes
        accounts = samples.store.evidence.load.classes
        sent = (name for one in accounts.keys() & classes for name in accounts[one].requests)
        return any(diversion.operation in (name, route_of(name)) for name in sent)
    # What a script's metric depends on is not known.
    return samples.info is None or _is_of_blocks(samples)


def _is_within(samples: Samples, at_s: int, longest_us: int) -> bool:
    """A request that ended after a fault counts as one during it if it had begun by then."""
    first_s = at_s - (longest_us // US_PER_S + 1 if samples.limit.phase == DURING else 0)
    return any(start <= at_s and first_s < end for start, end in samples.stretches)
