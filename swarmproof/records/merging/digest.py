"""A worker's latencies in a form that the master can add up without looking at each row.

A digest has the same content as the deltas from which it is made. Their rows become a few arrays, and their evidence is
added up. Whatever cannot be summed over workers without changing a result stays as it is, under "unmerged".
"""

import struct
import zlib
from collections.abc import Sequence
from enum import IntEnum
from typing import Any, Final

import msgpack
import numpy as np

from swarmproof.records.measurements.bursts import to_bytes
from swarmproof.records.measurements.evidence import Evidence
from swarmproof.records.measurements.histogram import NO_TIMES, Packed
from swarmproof.records.measurements.latency_recorder import Delta, Extent, joined, recorded_in, requests_in
from swarmproof.records.measurements.quick_failures import split_times
from swarmproof.records.measurements.senders import Entries, by_sender, join_senders

#: The result of `DigestBuilder.pack`.
Digest = dict[str, Any]

_HISTOGRAM: Final = [("buckets", "<u2"), ("min_us", "<i8"), ("max_us", "<i8"), ("sum_us", "<i8")]
#: `name` is an index into the digest's names and senders. The buckets and bursts of all rows follow each other in
#: separate arrays.
ROW: Final = np.dtype(
    [
        ("name", "<u4"),
        ("kind", "u1"),
        ("second", "<i8"),
        ("outcomes", "<i4", 4),
        ("bursts", "<u2"),
        ("times", _HISTOGRAM, 2),
    ]
)
_ROW: Final = struct.Struct("<IBq4iH" + 2 * "H3q")

#: The keys of a delta whose values a digest collects in a list.
_LISTED: Final = ("metrics", "tasks")
#: The keys of a delta that a digest has in another form. Any other is passed on unchanged.
_DIGESTED: Final = {"clock", "span", "warm_up", "names", "operations", "bursts", "evidence", "untimed", *_LISTED}
#: The keys of a delta that `by_sender` reads, besides the digested ones.
_BY_SENDER: Final = {"waits", "refused", "senders", "shared"}
#: These keys of a digest travel as one compressed value. They shrink to a third, and their size is bounded at any rate.
_COMPRESSED: Final = ("names", "senders", "rows", "bursts", "tasks")


class RowKind(IntEnum):
    """Only rows of one kind are added up, so that `QuickFailures` finds the same times as in each worker's rows."""

    WITHOUT_FAILURES = 0
    #: The two parts of a row with quick failures.
    SUCCESSES = 1
    FAILURES = 2


class DigestBuilder:
    """Collects deltas that follow each other in one file, starting with `first` at `extent`."""

    def __init__(self, first: Delta, extent: Extent) -> None:
        self._setting = _setting_of(first)
        self._clock, self._is_warm_up = first["clock"], bool(first.get("warm_up"))
        self._extent = extent
        self._requests = self._recorded = 0
        self._span: tuple[int, int] | None = None
        self._name_limit: object = None
        self._numbers: dict[tuple[str, str], int] = {}  # by name and sender
        self._rows, self._indices, self._counts, self._bursts = bytearray(), bytearray(), bytearray(), bytearray()
        self._evidence = Evidence()
        self._listed: dict[str, list[Any]] = {key: [] for key in (*_LISTED, "untimed", "unmerged")}
        self.add(first, extent)

    def can_add(self, delta: Delta, extent: Extent) -> bool:
        return extent.begin == self._extent.end and _setting_of(delta) == self._setting

    def add(self, delta: Delta, extent: Extent) -> None:
        self._extent = extent._replace(begin=self._extent.begin)
        self._requests += requests_in(delta)
        self._recorded += recorded_in(delta)
        if delta["span"]:
            self._span = joined(self._span, delta["span"])
        self._name_limit = self._name_limit or delta.get("names")
        if "evidence" in delta:
            self._evidence.add(delta["evidence"])
        for key in delta.keys() & _LISTED:
            self._listed[key].append(delta[key])
        unmerged = {key: value for key, value in delta.items() if key not in _DIGESTED and key not in _BY_SENDER}
        unmerged |= join_senders({sender: self._add_part(sender, part) for sender, part in by_sender(delta).items()})
        if unmerged:
            frame = {"clock": self._clock, "span": delta["span"], "warm_up": self._is_warm_up, "operations": {}}
            self._listed["unmerged"].append(frame | unmerged)

    def _add_part(self, sender: str, part: Entries) -> Entries:
        """Add the entries of one sender, and return those that must stay apart."""
        apart = {key: by_name for key, by_name in part.items() if key not in _DIGESTED}
        if "untimed" in part:
            self._listed["untimed"].append((sender, part["untimed"]))
        for name, seconds in part.get("operations", {}).items():
            for second, row in seconds.items():
                bursts = part["bursts"][name][second]
                if not self._add_row((name, sender), second, row, bursts):
                    apart.setdefault("operations", {}).setdefault(name, {})[second] = row
                    apart.setdefault("bursts", {}).setdefault(name, {})[second] = bursts
        return apart

    def _add_row(self, key: tuple[str, str], second: int, row: Sequence[Any], bursts: list[list[int]]) -> bool:
        """Return False for a row that must stay apart."""
        outcomes, response, service = row
        ok, failed, unknown, cancelled = outcomes
        if (parts := split_times(outcomes, response, bursts)) is None:
            return False
        number = self._numbers.setdefault(key, len(self._numbers))
        kind = RowKind.SUCCESSES if failed or unknown else RowKind.WITHOUT_FAILURES
        self._append((number, kind, second, ok, 0, 0, cancelled, len(bursts)), parts[0], service)
        self._bursts += to_bytes(bursts, 0.0)
        if failed or unknown:
            self._append((number, RowKind.FAILURES, second, 0, failed, unknown, 0, 0), parts[1], NO_TIMES)
        return True

    def _append(self, fields: tuple[int, ...], response: Packed, service: Packed) -> None:
        self._rows += _ROW.pack(*fields, len(response[0]) // 2, *response[2:], len(service[0]) // 2, *service[2:])
        self._indices += response[0] + service[0]
        self._counts += response[1] + service[1]

    def pack(self) -> Digest:
        """Return plain data for a report. Call it once."""
        digest: Digest = {
            "clock": self._clock,
            "warm_up": self._is_warm_up,
            "extent": tuple(self._extent),
            "requests": self._requests,
            "recorded": self._recorded,
            "span": self._span,
            "name_limit": self._name_limit,
            "names": [name for name, _ in self._numbers],
            "senders": [sender for _, sender in self._numbers],
            "rows": bytes(self._rows),
            "indices": bytes(self._indices),
            "counts": bytes(self._counts),
            "bursts": bytes(self._bursts),
            "evidence": self._evidence.take(),
            "array_bytes": len(self._rows) + len(self._counts),
            **self._listed,
        }
        digest["compressed"] = zlib.compress(msgpack.packb([digest.pop(key) for key in _COMPRESSED]), 1)
        return digest


def decompressed(digest: Digest) -> Digest:
    """Return a digest with all its keys. Raises one of `INVALID_DELTA` for a malformed one."""
    try:
        values = msgpack.unpackb(zlib.decompress(digest["compressed"]), use_list=False)
    except zlib.error as error:
        raise ValueError("the digest is damaged") from error
    return digest | dict(zip(_COMPRESSED, values, strict=True))


def _setting_of(delta: Delta) -> tuple[int, bool]:
    """Return what all deltas of a digest share: the offset of their clock, and whether they are of the warm-up."""
    monotonic_ns, wall_ns = delta["clock"]
    return wall_ns - monotonic_ns, bool(delta.get("warm_up"))
