"""Adds up the digests of many workers. The result has a few rows for each name and second, however many they are."""

from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from itertools import pairwise
from typing import Any, Final

import numpy as np
from numpy.typing import NDArray

from swarmproof.core.units import NS_PER_S
from swarmproof.records.clock import Reading, shift_ns
from swarmproof.records.measurements.bursts import BURST, TOUCHING_S, Ending
from swarmproof.records.measurements.distribution import DistributionSum, checked
from swarmproof.records.measurements.evidence import Evidence
from swarmproof.records.measurements.histogram import Ints
from swarmproof.records.measurements.latency_recorder import Delta, joined
from swarmproof.records.measurements.senders import join_senders
from swarmproof.records.measurements.task_times import summed_tasks
from swarmproof.records.merging.digest import ROW, Digest, RowKind, decompressed

#: Counting in a table is quicker than sorting while the table has at most so many cells for each value.
_CELLS_PER_VALUE: Final = 8


def merge_digests(digests: Sequence[Digest], clock: Reading) -> list[Delta]:
    """Return deltas with the content of all digests. Raises one of `INVALID_DELTA` for a malformed one."""
    deltas = []
    for is_warm_up in (True, False):
        if chosen := [decompressed(digest) for digest in digests if bool(digest["warm_up"]) is is_warm_up]:
            deltas.append(_sum_of(chosen, clock) | {"warm_up": is_warm_up})
            deltas += [delta for digest in chosen for delta in digest["unmerged"]]
    return deltas


def _sum_of(digests: Sequence[Digest], clock: Reading) -> Delta:
    shifts_ns = [shift_ns(digest["clock"], clock) for digest in digests]
    shifts_s = [round(exact_ns / NS_PER_S) for exact_ns in shifts_ns]
    evidence, span, blur_ns = Evidence(), None, 0
    untimed: dict[str, dict[str, Any]] = defaultdict(lambda: defaultdict(Counter))
    for digest, exact_ns, shift_s in zip(digests, shifts_ns, shifts_s, strict=True):
        blur_ns = max(blur_ns, abs(exact_ns - shift_s * NS_PER_S))
        evidence.add(digest["evidence"], exact_ns / NS_PER_S)
        if digest["span"]:
            span = joined(span, (digest["span"][0] + exact_ns, digest["span"][1] + exact_ns))
        for sender, by_name in digest["untimed"]:
            for name, seconds in by_name.items():
                for second, count in seconds.items():
                    untimed[sender][name][second + shift_s] += count
    sums = list(_summed_rows(digests, shifts_ns, shifts_s))
    delta = {
        "clock": clock,
        "span": span,
        "blur_ns": blur_ns,
        "operations": {},
        "sums": [row for _, row in sums],
        "sum_senders": [sender for sender, _ in sums],
        "evidence": evidence.take(),
        "metrics": _summed_metrics(digests, shifts_s),
        **join_senders({sender: {"untimed": by_name} for sender, by_name in untimed.items()}),
        "tasks": summed_tasks(
            (rows, shift_s) for digest, shift_s in zip(digests, shifts_s, strict=True) for rows in digest["tasks"]
        ),
    }
    if name_limit := next(filter(None, (digest["name_limit"] for digest in digests)), None):
        delta["names"] = name_limit
    return delta


def _summed_metrics(digests: Sequence[Digest], shifts_s: Sequence[int]) -> dict[str, Any]:
    dropped: Counter[str] = Counter()
    incomplete: set[str] = set()
    booleans: set[str] = set()
    parts: dict[tuple[Any, ...], dict[int, DistributionSum]] = defaultdict(lambda: defaultdict(DistributionSum))
    for digest, shift_s in zip(digests, shifts_s, strict=True):
        for taken in digest["metrics"]:
            dropped.update(taken.get("dropped", {}))
            incomplete.update(taken.get("incomplete", ()))
            booleans.update(taken.get("booleans", ()))
            for *key, seconds in taken.get("series", ()):
                sums = parts[tuple(key)]  # also without values: a limit must find an unused counter
                for second, packed in seconds:
                    sums[second + shift_s].add(checked(packed))
    series = [[*key, [[second, total.pack()] for second, total in sums.items()]] for key, sums in parts.items()]
    return {"dropped": dropped, "incomplete": sorted(incomplete), "booleans": sorted(booleans), "series": series}


def _column(digests: Sequence[Digest], key: str, dtype: Any) -> NDArray[Any]:
    return np.frombuffer(bytearray().join([digest[key] for digest in digests]), dtype)


def _summed_rows(
    digests: Sequence[Digest], shifts_ns: Sequence[int], shifts_s: Sequence[int]
) -> Iterator[tuple[str, list[Any]]]:
    """Yield the senders and entries of a delta's "sums". A *group* is the rows of one name, sender, second and kind."""
    rows = _column(digests, "rows", ROW)
    if not len(rows):
        return
    sizes = [len(digest["rows"]) // ROW.itemsize for digest in digests]
    numbers: dict[tuple[str, str], int] = {}
    sources = (source for digest in digests for source in zip(digest["senders"], digest["names"], strict=True))
    renumbered = np.array([numbers.setdefault(source, len(numbers)) for source in sources])
    first_names = np.cumsum([0, *(len(digest["names"]) for digest in digests[:-1])])
    name_of = renumbered[rows["name"] + np.repeat(first_names, sizes)]
    second_of = rows["second"] + np.repeat(shifts_s, sizes)

    keys = (second_of * len(numbers) + name_of) * len(RowKind) + rows["kind"]
    order = np.argsort(keys)
    starts = _starts(np.diff(keys[order]) != 0)
    firsts = order[starts]
    group_of = np.searchsorted(keys[firsts], keys)

    outcomes = np.add.reduceat(rows["outcomes"][order].astype(np.int64), starts).tolist()
    reductions = ((np.minimum, "min_us"), (np.maximum, "max_us"), (np.add, "sum_us"))
    figures = np.stack([how.reduceat(rows["times"][field][order], starts) for how, field in reductions], -1).tolist()
    histogram_of = np.repeat(2 * group_of[:, None] + np.arange(2), rows["times"]["buckets"].ravel())
    indices, counts = _column(digests, "indices", "<u2"), _column(digests, "counts", "<u4")
    buckets = _summed_buckets(histogram_of, indices, counts, 2 * len(starts))

    bursts = _column(digests, "bursts", BURST)
    zeros_s = rows["second"] + np.repeat([exact_ns / NS_PER_S for exact_ns in shifts_ns], sizes)
    bursts["times_s"] += np.repeat(zeros_s, rows["bursts"])[:, None]
    stored = _joined_bursts(np.repeat(group_of, rows["bursts"]), bursts, len(starts))

    numbered = list(numbers)
    heads = zip(name_of[firsts].tolist(), second_of[firsts].tolist(), rows["kind"][firsts].tolist(), strict=True)
    for group, (number, second, kind) in enumerate(heads):
        sender, name = numbered[number]
        times = ([*buckets[2 * group + which], *figures[group][which]] for which in range(2))
        yield sender, [name, second, kind == RowKind.WITHOUT_FAILURES, outcomes[group], *times, stored[group]]


def _summed_buckets(histogram_of: Ints, indices: Ints, counts: Ints, histograms: int) -> list[tuple[bytes, bytes]]:
    """Return the packed indices and counts of each histogram."""
    width = int(indices.max(initial=0)) + 1
    cell_of = histogram_of * width + indices
    if histograms * width <= _CELLS_PER_VALUE * len(cell_of):
        table = np.bincount(cell_of, weights=counts)
        cells = np.flatnonzero(table)
        sums = table[cells]
    else:
        cells, inverse = np.unique(cell_of, return_inverse=True)
        sums = np.bincount(inverse, weights=counts)
    owners, kept = np.divmod(cells, width)
    parts = _split(kept.astype("<u2"), owners, histograms), _split(sums.astype("<u4"), owners, histograms)
    return list(zip(*parts, strict=True))


def _joined_bursts(group_of: Ints, bursts: NDArray[Any], groups: int) -> list[bytes]:
    """Return the stored bursts of each group.

    Quick successes are joined where the search for outages would join them: if they begin in one second, and touch.
    Failures and waits stay as they are, because each is dated by its own times.
    """
    first_s, _, first_sent_s, _ = bursts["times_s"].T
    is_quick = np.isin(bursts["ending"], (Ending.SUCCEEDED, Ending.UNTIMED)) & (first_sent_s == first_s)
    kept, owners = bursts[~is_quick], group_of[~is_quick]
    if is_quick.any():
        sort_of = group_of * len(Ending) + bursts["ending"]
        order = np.flatnonzero(is_quick)[np.lexsort((first_s[is_quick], sort_of[is_quick]))]
        first_s, last_s = first_s[order], bursts["times_s"][order, 1]
        is_apart = (np.diff(sort_of[order]) != 0) | (np.diff(np.floor(first_s)) != 0)
        reached_s = np.concatenate([np.maximum.accumulate(part) for part in np.split(last_s, _starts(is_apart)[1:])])
        starts = _starts(is_apart | (first_s[1:] > reached_s[:-1] + TOUCHING_S))
        quick = bursts[order[starts]]
        quick["requests"] = np.add.reduceat(bursts["requests"][order], starts)
        quick["times_s"][:, 1::2] = np.maximum.reduceat(last_s, starts)[:, None]
        kept, owners = np.concatenate([kept, quick]), np.concatenate([owners, group_of[order[starts]]])
    order = np.argsort(owners, kind="stable")
    return _split(kept[order], owners[order], groups)


def _starts(differs_from_next: NDArray[np.bool_]) -> Ints:
    """Return the position at which each series of alike values begins."""
    return np.flatnonzero(np.append(True, differs_from_next))


def _split(values: NDArray[Any], sorted_owners: Ints, owners: int) -> list[bytes]:
    data, edges = values.tobytes(), np.searchsorted(sorted_owners, np.arange(owners + 1)) * values.itemsize
    return [data[begin:end] for begin, end in pairwise(edges.tolist())]
