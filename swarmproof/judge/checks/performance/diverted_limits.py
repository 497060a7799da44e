"""Decides whether requests that ended on another page can have changed the answer to a limit.

Such a request says nothing about the page that was asked for. That page might have failed, or taken any time.
So a figure has two bounds, and a limit is decided only if both are on the same side of it.
"""

import math
from collections import Counter
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, field, fields
from fnmatch import fnmatchcase
from functools import cached_property
from typing import Final

import numpy as np

from swarmproof.core.message import TRY, Message
from swarmproof.core.units import US_PER_S
from swarmproof.judge.checks.performance.measuring import Samples
from swarmproof.judge.limit_language.limits import DURING
from swarmproof.judge.verdict import grouped, plural
from swarmproof.records.measurements.evidence import Evidence
from swarmproof.records.measurements.histogram import (
    HIGHEST_US,
    Histogram,
    highest_equivalent_us,
    lowest_equivalent_us,
    merge,
)
from swarmproof.records.measurements.latency import OK
from swarmproof.records.measurements.metrics import BUILT_IN, GROUP
from swarmproof.records.measurements.request_names import covers
from swarmproof.records.run.observations import split_tolerance, tolerate_options
from swarmproof.records.run.run_info import RunInfo
from swarmproof.records.service.diverted_samples import READING_METHODS, Diversion, RedirectKind
from swarmproof.records.service.routes import NEW_PAGES, route_of, shown_page

TOLERANCE: Final = "redirects"

#: By second: how many requests were diverted, and the longest of their response times in microseconds.
_BySecond = Mapping[int, tuple[int, int]]
Figure = Callable[[Samples], float | None]


def why_redirects_may_decide(samples: Samples, info: RunInfo, figure: Figure = Samples.figure) -> Message | None:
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
    """The requests behind some samples that ended on another page, without the usual and the declared redirects."""

    samples: Samples
    rows: Mapping[Diversion, _BySecond]
    #: The routes of all such requests in the run, so that one step declares them for every limit.
    undeclared: list[str]

    @classmethod
    def of(cls, samples: Samples, info: RunInfo) -> "Diverted | None":
        """Return None if there are none."""
        recorded = dict(_recorded(samples.store.evidence))
        behind = {diversion for diversion in recorded if _is_behind(samples, diversion)}
        rows, undeclared = {}, []
        for diversion, seconds in recorded.items() if behind else ():
            is_named = diversion in behind and _named_request(samples) is not None
            if _is_declared(diversion, info) or _is_usual(samples.store.evidence, diversion, is_named=is_named):
                continue
            undeclared.append(route_of(diversion.operation))
            if diversion in behind:
                rows[diversion] = {at_s: row for at_s, row in seconds.items() if _is_within(samples, at_s, row[1])}
        rows = {diversion: seconds for diversion, seconds in rows.items() if seconds}
        return cls(samples, rows, undeclared) if rows else None

    @cached_property
    def _counts(self) -> Counter[tuple[str, str]]:
        """By route and page."""
        counts = Counter[tuple[str, str]]()
        for diversion, seconds in self.rows.items():
            counts[route_of(diversion.operation), diversion.page] += sum(count for count, _ in seconds.values())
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
        shared = {column.name: getattr(self.samples, column.name) for column in fields(Samples)}
        if self.samples.limit.is_of_distribution:
            shared["info"] = None  # so that all figures come from `times`
        classes = self.samples.store.evidence.load.classes
        running = [classes[name].running for name in {diversion.user_class for diversion in self.rows} & classes.keys()]
        return figure(
            _Bound(**shared, recorded=self.samples, diverted=by_second, running=running, is_highest=is_highest)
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
    at_least = np.append(np.cumsum(counts[::-1])[::-1], 0)
    # From the highest bucket down: how many times there are, and how many of them can belong to diverted requests.
    indices, present = times.indices[::-1], np.cumsum(times.counts[::-1])
    possible = at_least[np.searchsorted(longest_us, lowest_equivalent_us(indices))]
    removed = present + np.minimum.accumulate(np.minimum(possible - present, 0))
    left = np.append(np.diff(present - removed, prepend=0), removed[-1])
    values = np.append(np.minimum(highest_equivalent_us(indices), times.max_us), 0)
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


def _named_request(samples: Samples) -> str | None:
    """Return the request that the limit names, also through a built-in metric such as `first byte GET /`."""
    info = samples.info
    return info.name.removeprefix(info.kind).strip() if info and info.kind in BUILT_IN else samples.request


def _recorded(evidence: Evidence) -> Iterator[tuple[Diversion, _BySecond]]:
    if evidence.diverted_samples.seconds:
        yield from evidence.diverted_samples.seconds.items()
        return
    # Releases up to 0.5.0 recorded the route, but no class, status or time.
    at_start = {route_of(name) for account in evidence.load.classes.values() for name in account.start_requests}
    for (route, page), seconds in evidence.redirects.seconds.items():
        kind = RedirectKind.TEMPORARY if route.startswith(READING_METHODS) else RedirectKind.AFTER_FORM
        diversion = Diversion(
            "", route, page, RedirectKind.FROM_ROOT if route == "GET /" else kind, route not in at_start
        )
        yield diversion, {at_s: (count, HIGHEST_US) for at_s, count in seconds.items()}


def _is_behind(samples: Samples, diversion: Diversion) -> bool:
    """Whether these requests are among the samples, or may be part of them."""
    if (request := _named_request(samples)) is not None:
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


def _is_declared(diversion: Diversion, info: RunInfo) -> bool:
    names = diversion.operation, route_of(diversion.operation)
    subjects = [subject for name, subject in map(split_tolerance, info.tolerate) if name == TOLERANCE]
    if any(subject is None or subject in names or covers(subject, diversion.operation) for subject in subjects):
        return True
    return any(fnmatchcase(diversion.page, pattern) for entry in info.invariants for pattern in entry.redirects)


def _is_usual(evidence: Evidence, diversion: Diversion, *, is_named: bool) -> bool:
    """Whether the other page is what the request is expected to lead to. `is_named`: by the limit."""
    if diversion.kind is RedirectKind.MOVED:
        return True
    classes = evidence.load.classes
    accounts = [classes[diversion.user_class]] if diversion.user_class in classes else list(classes.values())
    seconds = evidence.diverted_samples.seconds.get(diversion, {})
    count, sessions = sum(row[0] for row in seconds.values()), sum(one.visits or one.started for one in accounts)
    # A session often begins or ends with a redirect. More of them mean that `on_start` does the work.
    is_around_tasks = not diversion.is_in_task and (count <= sessions or not diversion.user_class)
    if diversion.kind not in (RedirectKind.AFTER_FORM, RedirectKind.FROM_ROOT):
        return is_around_tasks and not is_named
    # A form leads to its result and `/` to a start page, unless they lead back to a form that `on_start` submits.
    at_start = {route_of(name.partition("?")[0]) for account in accounts for name in account.start_requests}
    if is_around_tasks or f"POST {diversion.page}" not in at_start:
        return True
    # A logout leads there too: each time, and at most once in a session.
    sent = sum(one.requests[diversion.operation][OK] for one in accounts if diversion.operation in one.requests)
    return diversion.kind is RedirectKind.AFTER_FORM and 0 < sent <= count <= sessions
