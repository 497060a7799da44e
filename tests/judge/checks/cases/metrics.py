"""Synthetic runs with metrics, and limits on them."""

from collections.abc import Iterable, Sequence
from pathlib import Path

import numpy as np

from swarmproof.judge.limit_language.limits import Limit, read_limit, split_limit
from swarmproof.records.measurements.distribution import Distribution
from swarmproof.records.measurements.latency import LatencyRecorder, LatencyStore
from swarmproof.records.measurements.metrics import COMPLETE, METRIC
from swarmproof.records.run_directory import RunDirectory
from swarmproof.report.contents import Contents

S = 10**9
SECONDS = range(1000, 1020)


def run(*requests: str) -> LatencyStore:
    """Twenty seconds in which these requests take 1 ms."""
    recorder, store = LatencyRecorder(), LatencyStore(None, SECONDS.start * S, SECONDS.stop * S)
    for second in SECONDS:
        for name in requests or ["GET /"]:
            recorder.record(name, second * S, second * S, second * S + 10**6)
    store.add(recorder.take())
    return store


def add(
    store: LatencyStore,
    name: str,
    values: Sequence[float],
    kind: tuple[str, str, int] = ("", METRIC, COMPLETE),
    *,
    at: Iterable[int] = SECONDS,
) -> LatencyStore:
    packed = Distribution.of(np.array(values, dtype=float)).pack()
    store.metrics.add({"series": [[name, *kind, [(second, packed) for second in at]]]})
    return store


def limit(text: str) -> Limit:
    return read_limit(*split_limit(text))


def contents(store: LatencyStore) -> Contents:
    return Contents(RunDirectory(Path("run")), latency=store)
