"""What the name in a limit's braces refers to: a request, or a metric or group. `compare --fail-if` uses it too."""

from collections.abc import Callable, Sequence
from typing import Final

from swarmproof.records._metric_store import MetricInfo, Values
from swarmproof.records._metrics import BUILT_IN, GROUP
from swarmproof.records.latency import LatencyStore

#: These say which is meant where a request and a metric have the same name.
METRIC_PREFIX: Final = "metric:"
REQUEST_PREFIX: Final = "request:"


def bare_name(wanted: str) -> str:
    """Return the name without its prefix."""
    prefix = next(filter(wanted.startswith, (METRIC_PREFIX, REQUEST_PREFIX)), "")
    return wanted.removeprefix(prefix).strip()


def find_operation(operations: Sequence[str], wanted: str) -> str | None:
    """By its name, or by the last word of it when that names one operation only."""
    if wanted in operations:
        return wanted
    ending = [name for name in operations if name.split()[-1:] == [wanted]]
    if not ending and wanted.startswith(REQUEST_PREFIX):
        return find_operation(operations, bare_name(wanted))
    return ending[0] if len(ending) == 1 else None


def find_metric(store: LatencyStore, wanted: str | None) -> MetricInfo | None:
    """Return the metric or group of this name. A built-in one yields to a request, as `connect` did before it."""
    if wanted is None:
        return None
    info = store.metrics.get(bare_name(wanted) if wanted.startswith(METRIC_PREFIX) else wanted)
    is_shadowed = info is not None and info.kind in BUILT_IN and find_operation(store.operations(), wanted)
    return None if is_shadowed else info


def why_hangs_may_fail(info: MetricInfo, values: Values, holds: Callable[[float], bool]) -> str:
    """Return why a group's `fail_ratio` is unknown: it would miss its limit if the hanging blocks failed; else ""."""
    hung = info.hung()
    count = min(hung.count, values.unfinished)
    if not count or holds((values.failed + count) / (values.complete.count + values.failed + count)):
        return ""
    return f"{count} of its blocks had neither completed nor failed after up to {hung.maximum:.1f} s"


def why_unusable(store: LatencyStore, wanted: str, info: MetricInfo, figure: str) -> str:
    """Return why this figure of the metric that `wanted` names cannot be evaluated, with a remedy; "" if it can."""
    if request := find_operation(store.operations(), wanted):
        return (
            f"{wanted} names both a {info.kind} and the request {request}; "
            f"write {{{METRIC_PREFIX}{wanted}}} or {{{REQUEST_PREFIX}{wanted}}}"
        )
    if info.name in store.metrics.incomplete:
        return f"values of {info.name} were dropped, because the script has too many metrics; use fewer names"
    if info.is_mixed:
        return f"{info.name} was recorded with different units or kinds"
    if figure == "unknown_ratio" or (figure == "fail_ratio" and info.kind != GROUP):
        return f"{info.name} has no {figure}; limit that of its requests"
    return ""
