"""Reads the deltas that the processes of a run have written, and the clock that they are placed on."""

from collections import Counter
from collections.abc import Callable, Iterator
from pathlib import Path

import msgpack

from swarmproof.records.clock import Reading
from swarmproof.records.measurements.latency.merged_file import MergedLatency
from swarmproof.records.measurements.latency_recorder import (
    INVALID_DELTA,
    Delta,
    recorded_in,
)
from swarmproof.records.run.load_info import LoadInfo
from swarmproof.records.run.run_info import read_run_info
from swarmproof.records.run_directory import RunDirectory, RunDirectoryError
from swarmproof.records.steps import advance
from swarmproof.records.storage.salvage import files_in, salvaging

_READING = "reading latencies"


def read_run(
    run: RunDirectory,
    clock: Reading,
    add_delta: Callable[[Delta], None],
    on_damage: Callable[[Path], None] | None,
    pause: Callable[[], None] | None,
) -> Counter[str]:
    """Pass on all deltas of a run, as `LatencyStore.load` describes. Return the count of requests by process."""
    by_process: Counter[str] = Counter()
    paths = files_in(run, run.latency_dir, "*.msgpack")
    merged = MergedLatency(run, clock, paths)
    merged_files = len(merged.coverage)

    def add(delta: Delta, files_done: float) -> None:
        add_delta(delta)
        advance(_READING, files_done / (merged_files + len(paths)))
        if pause is not None:
            pause()

    for delta, share in merged.deltas():
        add(delta, share * merged_files)
    for done, path in enumerate(paths, merged_files):
        covered = merged.coverage[path.stem]
        by_process[path.stem] += covered.requests
        with salvaging(run, path, RunDirectoryError):
            try:
                for begin, end in (*covered.gaps, (covered.end, None)):
                    for delta, share in deltas_with_share(path, begin, end):
                        add(delta, done + share)
                        by_process[path.stem] += recorded_in(delta)
            except INVALID_DELTA as error:
                if on_damage is None:
                    raise RunDirectoryError(f"{path} is damaged: it contains invalid latency data") from error
                on_damage(path)
    advance(_READING, 1.0)
    return by_process


def read_deltas(path: Path) -> Iterator[Delta]:
    """The deltas of one file; ends quietly at a record that was cut off."""
    return (delta for delta, _ in deltas_with_share(path))


def deltas_with_share(path: Path, begin: int = 0, end: int | None = None) -> Iterator[tuple[Delta, float]]:
    """Yield the deltas between two offsets, each with the share of the file that has been read."""
    with path.open("rb") as file:
        size_bytes = path.stat().st_size
        file.seek(begin)
        unpacker = msgpack.Unpacker(file, strict_map_key=False, max_buffer_size=1 << 26)
        try:
            for delta in unpacker:
                offset = begin + unpacker.tell()
                yield delta, offset / max(size_bytes, offset)  # it may still grow
                if offset == end:
                    return
        except msgpack.UnpackException, ValueError:
            return


def clock_of_run(run: RunDirectory) -> Reading | None:
    """The clock that the run was timed by, as it was read at its start; None when the run does not say."""
    return clock_of(load_of_run(run))


def load_of_run(run: RunDirectory) -> LoadInfo:
    """The part `load` of run.json; empty if the file cannot be read."""
    try:
        return read_run_info(run).load
    except RunDirectoryError, OSError:
        return LoadInfo()


def clock_of(load: LoadInfo) -> Reading | None:
    return list(load.clock) if load.clock else None
