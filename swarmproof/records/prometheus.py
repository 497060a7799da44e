"""``prometheus.json``: what a Prometheus server answered to the plan's queries after the load.

Times are seconds since the start of the load, and are negative before it. Values are stored as text, as in the API,
because JSON has no NaN or infinity.
"""

import json
import math
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from functools import cache, partial
from typing import Any, Final, NamedTuple

from swarmproof.records.run_directory import RunDirectory, RunDirectoryError, write_atomically
from swarmproof.records.storage.formats import PROMETHEUS_FORMAT
from swarmproof.records.storage.salvage import SalvagedRun, salvaging

PROMETHEUS_JSON: Final = PROMETHEUS_FORMAT.files
#: Fewer values show no level: one or two may be those of the load's start and end.
MIN_SCRAPES: Final = 3


def is_hint(warning: str) -> bool:
    """Thanos and Prometheus 2.48 to 2.53 put remarks on the query among the warnings. No data is missing."""
    return warning.startswith("PromQL info:")


class Gap(NamedTuple):
    """Scrapes of one target that did not come, from when the first was due until the next one or the end."""

    target: str
    from_s: float
    to_s: float
    missed: int

    def missed_between(self, begin_s: float, end_s: float) -> int:
        """Return how many of its scrapes were due in this period."""
        if (spacing_s := (self.to_s - self.from_s) / max(self.missed, 1)) <= 0:
            return 0
        first, stop = (math.ceil((at_s - self.from_s) / spacing_s) for at_s in (begin_s, end_s))
        return max(min(stop, self.missed) - max(first, 0), 0)


@dataclass(frozen=True)
class Series:
    """One series of a query's answer."""

    labels: Mapping[str, str]
    #: The time of each scrape, with the query's value after it. Values that the server only repeated are left out.
    points: tuple[tuple[float, float], ...]
    #: The usual time between two scrapes of its slowest target.
    interval_s: float
    gaps: tuple[Gap, ...] = ()


@dataclass(frozen=True)
class QueryAnswer:
    """The answer to one query. If it has no series, `problem` says why."""

    query: str
    series: tuple[Series, ...] = ()
    problem: str = ""
    next_step: str = ""
    #: The server's warnings, which mean that data may be missing unless they are hints.
    warnings: tuple[str, ...] = ()
    #: The number of series beyond the limits of the record.
    omitted: int = 0

    def name_of(self, series: Series) -> str:
        """Return the labels that tell this series from the others, such as `instance=b`; "" for the only one."""
        labels = series.labels.items()
        own = (f"{key}={value}" for key, value in labels if any(one.labels.get(key) != value for one in self.series))
        return ", ".join(own)


@dataclass(frozen=True)
class Answers:
    """By the name of each query."""

    by_name: Mapping[str, QueryAnswer] = field(default_factory=dict)
    #: How far the server's clock was ahead of this machine's. The times are corrected for it.
    clock_offset_s: float = 0.0


def write_answers(run: RunDirectory, answers: Answers) -> None:
    """The texts must be redacted already. Errors: OSError."""
    queries = {
        name: vars(answer) | {"series": list(map(_stored, answer.series))} for name, answer in answers.by_name.items()
    }
    record = PROMETHEUS_FORMAT.stamp({"clock_offset_s": answers.clock_offset_s, "queries": queries})
    write_atomically(run.file(PROMETHEUS_JSON), json.dumps(record, separators=(",", ":")) + "\n")


def _stored(series: Series) -> dict[str, Any]:
    return vars(series) | {"points": [(at_s, repr(value)) for at_s, value in series.points]}


def read_answers(run: RunDirectory) -> Answers:
    """Return no answers if the file is missing, or in a `SalvagedRun` damaged. Errors: RunDirectoryError, OSError."""
    path = run.file(PROMETHEUS_JSON)
    if isinstance(run, SalvagedRun) and PROMETHEUS_JSON in run.damage:
        return Answers()
    with salvaging(run, path, RunDirectoryError):
        try:
            if (record := run.read_json(PROMETHEUS_JSON, partial(_as_series, cache(float)))) is not None:
                PROMETHEUS_FORMAT.check(record, path)
                by_name = {name: _answer(one) for name, one in record["queries"].items()}
                return Answers(by_name, float(record["clock_offset_s"]))
        except (KeyError, TypeError, ValueError, AttributeError, OverflowError) as error:
            raise RunDirectoryError(f"{path} is damaged: it does not hold the answers to queries") from error
    return Answers()


def _as_series(time_of: Callable[[Any], float], parsed: dict[str, Any]) -> Series | dict[str, Any]:
    """Convert each series as soon as it is parsed, which halves the memory. Series share their times."""
    if not isinstance(parsed.get("points"), list):
        return parsed
    return Series(
        {key: str(value) for key, value in parsed["labels"].items()},
        tuple([(time_of(at_s), float(value)) for at_s, value in parsed["points"]]),
        float(parsed["interval_s"]),
        tuple(Gap(str(target), float(begin), float(end), int(missed)) for target, begin, end, missed in parsed["gaps"]),
    )


def _answer(stored: Mapping[str, Any]) -> QueryAnswer:
    series = tuple(stored["series"])
    if not all(isinstance(one, Series) for one in series):
        raise TypeError("a series has no points")
    problem, next_step, warnings = str(stored["problem"]), str(stored["next_step"]), map(str, stored["warnings"])
    return QueryAnswer(str(stored["query"]), series, problem, next_step, tuple(warnings), int(stored["omitted"]))
