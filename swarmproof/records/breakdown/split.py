"""``split.json``: the times of HTTP requests by name and by the value of a reply's header (`--split-by`).

The master adds up what the processes send, and writes the file at the end. No check reads it.
"""

import base64
import json
import re
from collections import Counter, defaultdict
from dataclasses import dataclass, field
from enum import IntEnum
from typing import Any, Final

from swarmproof.records.examples.exchange import safe_line
from swarmproof.records.measurements.histogram import Histogram, HistogramSum, checked, merge
from swarmproof.records.run_directory import RunDirectory, write_atomically
from swarmproof.records.service.routes import Redirects
from swarmproof.records.storage.formats import SPLIT_FORMAT

#: Of a process, and of a run. It is enough for the instances of a service, and bounds a header with an id.
MAX_VALUES: Final = 50
VALUE_CHARS: Final = 60
#: A token of RFC 9110.
_HEADER_NAME: Final = re.compile(r"[\w!#$%&'*+.^`|~-]{1,100}", re.ASCII)


class Rest(IntEnum):
    """The rows of requests that have no value of their own."""

    OTHER_VALUES = 0
    NO_HEADER = 1
    NO_REPLY = 2


Value = str | Rest


def header_name(text: str) -> str:
    """Return the argument of `--split-by`. Errors: ValueError."""
    if not _HEADER_NAME.fullmatch(text):
        raise ValueError("must be the name of one header of the replies, such as X-Served-By")
    return text


@dataclass(frozen=True, slots=True)
class Times:
    """The service times of some requests."""

    succeeded: Histogram
    failed: Histogram

    @property
    def count(self) -> int:
        return self.succeeded.total + self.failed.total

    @classmethod
    def sum_of(cls, parts: list[Times]) -> Times:
        return cls(merge([part.succeeded for part in parts]), merge([part.failed for part in parts]))


@dataclass(frozen=True, slots=True)
class Split:
    header: str
    #: By request name and value.
    times: dict[str, dict[Value, Times]] = field(default_factory=dict)
    #: By route, the successes that were redirected. The value of their last reply has the time of all their steps.
    redirected: dict[str, int] = field(default_factory=dict)


def _value(stored: Any) -> Value:
    return safe_line(stored, VALUE_CHARS) if isinstance(stored, str) else Rest(stored)


class SplitWriter:
    def __init__(self, header: str) -> None:
        self._header = header
        self._values: set[str] = set()
        #: By name, value, and whether they failed.
        self._sums = defaultdict[tuple[str, Value, bool], HistogramSum](HistogramSum)

    def add(self, rows: list[list[Any]]) -> None:
        """Each row has a name, a value, whether its requests failed, and a packed histogram. Errors: ValueError."""
        for name, value, has_failed, packed in rows:
            if isinstance(value, str) and len(self._values) < MAX_VALUES:
                self._values.add(value)
            is_surplus = isinstance(value, str) and value not in self._values
            self._sums[name, Rest.OTHER_VALUES if is_surplus else value, has_failed].add(checked(packed))

    def write(self, run: RunDirectory, redirects: Redirects | None = None) -> None:
        """Replace the file. Errors: OSError."""
        counts = Counter[Value]()
        for (_, value, _), times in self._sums.items():
            counts[value] += times.histogram().total
        # With too many values, one that came only once is an id or a token.
        ids = {value for value in self._values if counts[value] == 1} if counts[Rest.OTHER_VALUES] else set()
        rows = [
            [name, Rest.OTHER_VALUES if value in ids else value, has_failed, _encoded(times.histogram())]
            for (name, value, has_failed), times in self._sums.items()
        ]
        redirected = Counter[str]()
        for (route, _), seconds in redirects.seconds.items() if redirects else ():
            redirected[route] += seconds.total()
        record = SPLIT_FORMAT.stamp({"header": self._header, "rows": rows, "redirected": redirected})
        write_atomically(run.file(SPLIT_FORMAT.files), json.dumps(record) + "\n")


def _encoded(times: Histogram) -> list[object]:
    return [base64.b64encode(part).decode() if isinstance(part, bytes) else part for part in times.pack()]


def read_split(run: RunDirectory) -> Split | None:
    """Return None if the run was not divided, or its file cannot be read."""
    parts: dict[str, dict[Value, list[Times]]] = {}
    try:
        record = json.loads(run.file(SPLIT_FORMAT.files).read_bytes())
        SPLIT_FORMAT.check(record, "the division", ValueError)
        values = {value: _value(value) for value in {row[1] for row in record["rows"]}}
        for name, value, has_failed, (indices, counts, *extremes) in record["rows"]:
            times = Histogram.unpack([base64.b64decode(indices), base64.b64decode(counts), *extremes])
            part = Times(Histogram(), times) if has_failed else Times(times, Histogram())
            parts.setdefault(name, {}).setdefault(values[value], []).append(part)
        return Split(
            safe_line(record["header"]),
            {safe_line(name): {value: Times.sum_of(one) for value, one in row.items()} for name, row in parts.items()},
            {safe_line(route): int(count) for route, count in record.get("redirected", {}).items()},
        )
    except OSError, ValueError, LookupError, TypeError, AttributeError, RecursionError:
        return None
