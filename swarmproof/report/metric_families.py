"""The series of a run's faults and result, and the labels of all series."""

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import cache
from typing import Any, Final

from prometheus_client.core import CounterMetricFamily, GaugeMetricFamily, Metric
from prometheus_client.samples import Sample

from swarmproof.core.exit_codes import EXIT_HARNESS, EXIT_INVALID, EXIT_THRESHOLD, EXIT_UNKNOWN, EXIT_VALID
from swarmproof.core.redaction import redact
from swarmproof.core.redaction.urls import without_path_tokens
from swarmproof.core.yielding import interruptible
from swarmproof.records.plain_text import printable
from swarmproof.records.run.faults import FaultRecord
from swarmproof.records.run.load_info import process_exit_code
from swarmproof.records.run.run_info import RunInfo
from swarmproof.report.result import result_of
from swarmproof.report.stored_verdict import StoredVerdict

PENDING: Final = "pending"
VERDICTS: Final = (PENDING, "valid", "invalid", "unknown")
#: The values of `swarmproof_result`, by exit code.
RESULTS: Final = {
    None: PENDING,
    EXIT_VALID: "passed",
    EXIT_INVALID: "invalid",
    EXIT_UNKNOWN: "unknown",
    EXIT_HARNESS: "harness_error",
    EXIT_THRESHOLD: "threshold_missed",
}
#: No check or threshold failed, but plain `locust` exits with another code than 0.
LOCUST_FAILED: Final = "locust_failed"
#: Labels with the script's names. The others hold fixed words, numbers, or the names of targets and nodes.
_TEXT_LABELS: Final = frozenset({"operation", "address", "metric", "group", "unit"})


def result_name(info: RunInfo, verdict: StoredVerdict) -> str:
    """Return the value of `swarmproof_result` that a run's records give."""
    result = result_of(verdict, info.harness_problems, info.load.locust_exit)
    if result.exit_code == EXIT_VALID and result.locust and process_exit_code(EXIT_VALID, result.locust):
        return LOCUST_FAILED
    return RESULTS[result.exit_code]


def outcome_families(records: Sequence[FaultRecord], verdict: object, result: str) -> Iterator[Metric]:
    """Yield the series that can still change when the load is over."""
    faults = Counter((one.kind, "seen" if one.took_effect else "none") for one in records)
    yield counters("swarmproof_faults", "Requested faults, by observed effect.", faults, "kind", "effect")
    active = sum(one.took_effect and one.healed_ns is None for one in records)
    yield GaugeMetricFamily("swarmproof_faults_active", "Faults that have taken effect and are not healed.", active)
    verdicts = GaugeMetricFamily(
        "swarmproof_verdict",
        "1 for the verdict of the checks. It ignores thresholds: see swarmproof_result.",
        labels=["verdict"],
    )
    for name in VERDICTS:
        verdicts.add_metric([name], float(name == (verdict if verdict in VERDICTS else PENDING)))
    yield verdicts
    results = GaugeMetricFamily(
        "swarmproof_result", "1 for the run's result; passed only if its exit code is 0.", labels=["result"]
    )
    for name in (*RESULTS.values(), LOCUST_FAILED):
        results.add_metric([name], float(name == result))
    yield results


def published(families: Iterable[Metric], run_labels: Mapping[str, str]) -> Iterator[Metric]:
    """Redact the labels, make them printable, and add those of the run to every series."""
    shared = {name: printable(redact(text)) for name, text in run_labels.items()}
    for family in families:
        family.samples = _publishable(family.samples, shared)
        yield family


def _publishable(samples: Iterable[Sample], shared: dict[str, str]) -> list[Sample]:
    """Series that become equal are merged: Prometheus refuses duplicates."""
    merged: dict[tuple[str, ...], Sample] = {}
    shown = cache(lambda text: without_path_tokens(redact(text)))  # each bucket repeats its name
    for sample in interruptible(samples):
        labels = {
            name: printable(shown(str(text)) if name in _TEXT_LABELS else str(text))
            for name, text in sample.labels.items()
        }
        series, value = (sample.name, *labels.values()), sample.value
        if earlier := merged.get(series):
            value = max(value, earlier.value) if "quantile" in labels else value + earlier.value
        merged[series] = sample._replace(labels=shared | labels, value=value)
    return list(merged.values())


def counters(name: str, text: str, counts: Mapping[Any, int], *labels: str) -> Metric:
    """Return a family with one counter for each key of `counts`, which has the values of `labels`."""
    family = CounterMetricFamily(name, text, labels=labels)
    for values, count in counts.items():
        family.add_metric(values, count)
    return family
