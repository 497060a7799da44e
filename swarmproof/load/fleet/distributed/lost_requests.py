"""The requests that lost workers never reported.

A worker on the master's machine writes into the run directory, so the master reads them from its file, for the live
figures and for Locust's statistics. Those of a remote worker are gone; their number is estimated from the average size
of its earlier reports.
"""

from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass
from itertools import islice
from typing import Any, Final

from locust.stats import RequestStats, StatsEntry, StatsError, bucket_response_time

from swarmproof.core.units import NS_PER_S
from swarmproof.records.measurements.histogram import Histogram, lowest_equivalent_us
from swarmproof.records.measurements.latency import Delta, LatencyStore
from swarmproof.records.measurements.latency.files import deltas_with_share
from swarmproof.records.measurements.latency_recorder import Extent, listeners_in
from swarmproof.records.merging.digest import Digest
from swarmproof.records.run.load_info import LoadInfo
from swarmproof.records.run_directory import RunDirectory

#: The records have the outcome of each request, but only reports have the texts of failures.
UNKNOWN_REASON: Final = "the worker was lost before it reported the reason"


@dataclass
class _Reported:
    """What has arrived from one worker."""

    process: str = ""
    #: The offsets in its file are those of its current recording, so they are wrong after the first.
    recordings: int = 0
    reports: int = 0
    requests: int = 0
    end_offset: int = 0
    #: How many deltas after that offset the master has read; None while it relies on the reports.
    salvaged: int | None = None


class Unreported:
    """Keeps the extent of each worker's reports during one run, in the master."""

    def __init__(self) -> None:
        self.start()

    def start(self) -> None:
        self._workers: dict[str, _Reported] = {}

    def note_recording(self, worker: str, process: str) -> None:
        reported = self._workers.setdefault(worker, _Reported())
        reported.process = process
        reported.recordings += 1

    def heard(self, worker: str, digests: Sequence[Digest]) -> None:
        """Note the latencies in a report from `worker`."""
        reported = self._workers.setdefault(worker, _Reported())
        reported.reports += 1
        for digest in digests:
            reported.requests += digest["requests"]
            reported.end_offset = Extent(*digest["extent"]).end

    def is_salvaged(self, worker: str) -> bool:
        """Whether the worker's file has taken the place of its reports, should any more arrive."""
        return worker in self._workers and self._workers[worker].salvaged is not None

    def salvage(self, worker: str, run: RunDirectory) -> Iterator[Delta]:
        """Yield the deltas in a worker's file that neither a report nor an earlier call has passed on."""
        if (reported := self._workers.get(worker)) is None or reported.recordings != 1:
            return
        reported.salvaged = reported.salvaged or 0
        with suppress(OSError):  # the judge reports a file that cannot be read
            for path in (path for path in run.latency_dir.iterdir() if path.name == f"{reported.process}.msgpack"):
                for delta, _ in islice(deltas_with_share(path, reported.end_offset), reported.salvaged, None):
                    reported.salvaged += 1
                    yield delta

    def facts(
        self, live: LatencyStore, recorded: LatencyStore, lost: list[str], unsalvaged: list[str]
    ) -> dict[str, Any]:
        """Return the counts for run.json, or {} if no worker was lost.

        `live` holds the requests that were reported or salvaged, and `recorded` those in the run's files. `unsalvaged`
        names the lost workers whose files were on another machine.
        """
        if not lost:
            return {}
        remote = filter(None, map(self._workers.get, unsalvaged))
        return LoadInfo(
            unreported_requests=max(0, sum(recorded.outcomes()) - sum(live.outcomes())),
            unsalvaged_requests_about=round(sum(one.requests / one.reports for one in remote if one.reports)),
        ).to_json()


def statistics_in(delta: Delta, known: RequestStats) -> RequestStats:
    """Return the requests of a delta as Locust would have counted them, with the average sizes of the `known` rows."""
    found = RequestStats(use_response_times_cache=False)
    rows = {f"{method} {name}": row for (name, method), row in known.entries.items()}
    monotonic_ns, wall_ns = delta["clock"]
    for part in filter(None, (delta, listeners_in(delta))):
        for operation, seconds in part["operations"].items():
            row = rows.get(operation)
            method, _, name = (row.method, " ", row.name) if row else operation.partition(" ")
            for second, ((ok, failed, unknown, _), response, _) in seconds.items():
                entry = _entry_of(found, ok + failed + unknown, failed + unknown, Histogram.unpack(response))
                entry.total_content_length = round(row.avg_content_length * entry.num_requests) if row else 0
                entry.last_request_timestamp = wall_ns / NS_PER_S
                at_s = int(second) + (wall_ns - monotonic_ns) // NS_PER_S
                entry.num_reqs_per_sec[at_s], entry.num_fail_per_sec[at_s] = entry.num_requests, entry.num_failures
                found.get(name, method).extend(entry)
                found.total.extend(entry)
                if entry.num_failures:
                    key = StatsError.create_key(method, name, UNKNOWN_REASON)
                    error = found.errors.setdefault(key, StatsError(method, name, UNKNOWN_REASON))
                    error.occurrences += entry.num_failures
    return found


def _entry_of(stats: RequestStats, requests: int, failures: int, times: Histogram) -> Any:
    """Locust annotates its times as integers, although they are floats."""
    entry: Any = StatsEntry(stats, "", "")
    entry.num_requests, entry.num_failures, entry.num_none_requests = requests, failures, requests - times.total
    if times.total:
        entry.total_response_time = times.sum_us / 1000
        entry.min_response_time, entry.max_response_time = times.min_us / 1000, times.max_us / 1000
    for time_us, count in zip(lowest_equivalent_us(times.indices).tolist(), times.counts.tolist(), strict=True):
        entry.response_times[bucket_response_time(time_us / 1000)] += count
    return entry
