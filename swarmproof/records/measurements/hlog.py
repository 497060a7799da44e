"""``latency.hlog``: the HdrHistogram interval log that standard tools open.

One line per second, operation and kind of time; values in microseconds; the tag is the operation's name with
spaces as underscores, service times under ``service/<name>``. Times count from the first second of the run.
"""

import heapq
from collections.abc import Callable, Iterator
from pathlib import Path

from swarmproof.records.measurements.hdr_encoding import encode
from swarmproof.records.measurements.latency import RESPONSE, SERVICE, LatencyStore
from swarmproof.records.plain_text import printable
from swarmproof.records.steps import advance

_SERVICE_PREFIX = "service/"
_WRITING = "writing latency.hlog"


def tag_of(operation: str, kind: str) -> str:
    """A tag may not hold commas or white space (HdrHistogram's log format)."""
    name = printable("_".join(operation.replace(",", " ").split()))
    return _SERVICE_PREFIX + name if kind == SERVICE else name


def write_hlog(
    store: LatencyStore,
    path: Path,
    start_time_s: float = 0.0,
    pause: Callable[[], None] | None = None,
    *,
    labels: str = "",
) -> None:
    """Write the whole store; ``start_time_s`` is the wall-clock time of its first second.

    `pause` is called after each line. A reader sees the old file or the whole new one.
    """
    unfinished = path.with_name(f".{path.name}.unfinished")
    try:
        with unfinished.open("w", encoding="utf-8") as file:
            file.write("#[Histogram log format version 1.3]\n")
            file.write(f"#[StartTime: {start_time_s:.3f} (seconds since epoch)]\n")
            if labels:
                file.write(f"#[Labels: {labels}]\n")
            file.write('"StartTimestamp","Interval_Length","Interval_Max","Interval_Compressed_Histogram"\n')
            for line in lines(store):
                file.write(line)
                if pause is not None:
                    pause()
        unfinished.replace(path)
    finally:
        unfinished.unlink(missing_ok=True)


def lines(store: LatencyStore) -> Iterator[str]:
    seconds = store.seconds()

    def lines_of(operation: str, kind: str) -> Iterator[tuple[int, str]]:
        tag = tag_of(operation, kind)
        for second, histogram, _ in store.by_second(operation, kind):
            if histogram.total:
                payload = encode(histogram)
                yield second, f"Tag={tag},{second - seconds[0]:.3f},1.000,{histogram.max_us:.3f},{payload}\n"

    each = [lines_of(operation, kind) for operation in store.operations() for kind in (RESPONSE, SERVICE)]
    for second, line in heapq.merge(*each, key=lambda pair: pair[0]):
        advance(_WRITING, (second - seconds[0]) / (seconds[-1] + 1 - seconds[0]))
        yield line
    advance(_WRITING, 1.0)
