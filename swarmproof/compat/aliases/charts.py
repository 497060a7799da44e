"""The data of the charts that the report's timeline replaced."""

import heapq
from collections.abc import Mapping
from typing import Any, Final

from swarmproof.records.measurements.histogram import highest_equivalent_us
from swarmproof.records.measurements.latency import RESPONSE, LatencyStore
from swarmproof.report.contents import Contents
from swarmproof.report.pages.series import ALL, charted_names, zero_of
from swarmproof.report.stored_verdict import StoredVerdict
from swarmproof.report.topics.ledgers import VIOLATION_LABELS

#: The scatter chart of a request name has at most so many points: the slowest above this percentile.
MAX_SLOW_POINTS: Final = 400
_SLOW_PERCENT: Final = 99.0


def slow_operations(contents: Contents) -> dict[str, dict[str, list[float]]]:
    """Return the slowest requests of each name and of all together, as columns ``t``, ``ms`` and ``count``.

    They come from the histograms, so ``t`` is the middle of the second in which they ended, and ``ms`` is within 0.1%.
    """
    store = contents.latency
    zero_s = zero_of(contents)
    return {name or ALL: _slow(store, name, zero_s) for name in charted_names(store)}


def _slow(store: LatencyStore, name: str | None, zero_s: float) -> dict[str, list[float]]:
    limit_us = store.histogram(name, RESPONSE).percentile_us(_SLOW_PERCENT)
    points: list[tuple[float, float, int]] = []
    # The slowest requests are in the seconds with the highest maxima.
    slowest = heapq.nlargest(MAX_SLOW_POINTS, store.counts_by_second(name), key=lambda found: found[1])
    for second, _, _ in sorted(slowest):
        histogram = store.histogram(name, RESPONSE, second, second + 1)
        values = highest_equivalent_us(histogram.indices)
        slow = values > limit_us
        middle_s = round(second + 0.5 - zero_s, 3)
        pairs = zip(values[slow].tolist(), histogram.counts[slow].tolist(), strict=True)
        points += [(middle_s, min(value, histogram.max_us) / 1000, number) for value, number in pairs]
    points = sorted(points, key=lambda point: -point[1])[:MAX_SLOW_POINTS]
    return {
        "t": [point[0] for point in points],
        "ms": [point[1] for point in points],
        "count": [point[2] for point in points],
    }


def ledger_marks(verdict: Mapping[str, Any]) -> list[dict[str, Any]]:
    """One row of the timeline for each ledger and kind of violation."""
    return [
        {"name": f"{name}: {label}", "kind": kind, "marks": marks}
        for name, ledger in StoredVerdict.from_json(verdict).ledgers.items()
        for kind, label in VIOLATION_LABELS.items()
        if (marks := [mark.to_json() for mark in ledger.marks if mark.kind == kind])
    ]
