"""`--split-by`: divides the times of this process's HTTP requests by the value of a reply's header."""

from collections import defaultdict
from collections.abc import Callable
from typing import Any, Final

import numpy as np

from swarmproof.core.redaction import HIDDEN
from swarmproof.core.redaction.names import is_secret
from swarmproof.core.script_objects import attribute_of
from swarmproof.core.units import NS_PER_US
from swarmproof.load.locust_adapter.http_clients.responses import header_reader, header_value
from swarmproof.load.script.exchanges import RawExchange
from swarmproof.records.breakdown.split import MAX_VALUES, VALUE_CHARS, Rest, Value
from swarmproof.records.examples.exchange import safe_line
from swarmproof.records.measurements.histogram import GrowingHistogram, Histogram
from swarmproof.records.measurements.roles import is_http

#: From so many times on, NumPy counts them faster.
_MANY: Final = 100


class SplitTimes:
    """Those of one test."""

    def __init__(self, header: str) -> None:
        self.header = header
        self._read = header_reader(header.lower())
        #: The redacted form of each value that has a row.
        self._values: dict[str, str] = {}
        #: By name, value and whether they failed. The lists stay, because `adder` keeps them.
        self._times_ns = defaultdict[tuple[str, Value, bool], list[int]](list)

    def adder(self, operation: str) -> Callable[[int, Any, Any], None]:
        """Return the function that counts a request of this name, given its service time, response and error."""
        read, known = self._read, dict[str | None, list[int]]()

        def add(service_ns: int, response: Any, error: Any) -> None:
            found = read(response)
            if not error and found in known:
                known[found].append(service_ns)
            elif (value := self._row(operation, found, response)) is not None:
                times_ns = self._times_ns[operation, value, bool(error)]
                times_ns.append(service_ns)
                if not error and found in self._values:
                    known[found] = times_ns

        return add

    def _row(self, operation: str, found: str | None, response: Any) -> Value | None:
        """Return None for a request of another protocol."""
        if found is None:
            if attribute_of(response, "status_code") and attribute_of(response, "headers") is not None:
                return Rest.NO_HEADER
            return Rest.NO_REPLY if is_http(operation) else None
        if found not in self._values and len(self._values) < MAX_VALUES:
            self._values[found] = self._redacted(found, response)
        return self._values.get(found, Rest.OTHER_VALUES)

    def _redacted(self, value: str, response: Any) -> str:
        if is_secret(self.header, value):
            return HIDDEN
        return safe_line(value.strip(), VALUE_CHARS, RawExchange("", "", response).credentials())

    def value_of(self, response: Any) -> str:
        """Return the redacted value of this reply, even if it has no row; "" without one."""
        found = header_value(response, self.header.lower())
        return self._redacted(found, response) if found else ""

    def take(self) -> list[list[Any]]:
        """Return the rows for `SplitWriter.add` since the last call."""
        rows = []
        for (operation, value, has_failed), times_ns in self._times_ns.items():
            if times_ns:
                rows.append([operation, value if isinstance(value, str) else int(value), has_failed, _packed(times_ns)])
                times_ns.clear()
        return rows


def _packed(times_ns: list[int]) -> list[object]:
    if len(times_ns) >= _MANY:
        return Histogram.of(np.array(times_ns, dtype=np.int64) // NS_PER_US).pack()
    few = GrowingHistogram()
    for time_ns in times_ns:
        few.add(int(time_ns) // NS_PER_US)
    return few.pack()
