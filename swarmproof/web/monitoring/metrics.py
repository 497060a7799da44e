"""Prometheus metrics of all workers, at the web UI's `/metrics` (behind its login) and on `--metrics-port`.

A scrape reads the run's own records. A new run resets the counters, which Prometheus treats as a restart.
"""

import logging
import signal
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import Any, Final, Protocol, cast

import gevent.pool
import gevent.pywsgi
import numpy as np
from gevent.event import Event
from locust.env import Environment
from locust.runners import STATE_MISSING, MasterRunner
from locust.stats import StatsError
from prometheus_client import CollectorRegistry
from prometheus_client.core import CounterMetricFamily, GaugeMetricFamily, HistogramMetricFamily, Metric
from prometheus_client.exposition import CONTENT_TYPE_PLAIN_0_0_4, generate_latest
from prometheus_client.registry import Collector
from prometheus_client.samples import Sample

from swarmproof.core.exit_codes import EXIT_VALID
from swarmproof.core.redaction.urls import without_path_tokens
from swarmproof.core.yielding import interruptible
from swarmproof.load.control.environment_state import SCHEDULER
from swarmproof.load.locust_adapter.environment.parts import app_of
from swarmproof.load.locust_adapter.statistics import all_errors
from swarmproof.load.options.own import is_planned, own_option
from swarmproof.load.options.timeouts import METRICS_WAIT_S
from swarmproof.load.process.measuring.generator_health import GeneratorHealth
from swarmproof.load.process.output.metrics_options import metrics_port
from swarmproof.load.web_guard.origins import guarded, metrics_problem
from swarmproof.records.marks import as_of_now
from swarmproof.records.measurements.breakers import BREAKER_FILES, read_breakers
from swarmproof.records.measurements.histogram import Histogram, highest_equivalent_us
from swarmproof.records.measurements.latency import RESPONSE, SERVICE, LatencyStore
from swarmproof.records.measurements.metrics import GROUP
from swarmproof.records.measurements.offered import Offered
from swarmproof.records.measurements.violations import read_violations
from swarmproof.records.run.faults import read_faults
from swarmproof.records.run.leadership import Leader, read_leaders
from swarmproof.records.run.run_info import RunInfo
from swarmproof.records.run_directory import (
    FAULTS_JSONL,
    LEADERSHIP_JSONL,
    RUN_JSON,
    VERDICT_JSON,
    RunDirectory,
)
from swarmproof.records.run_files import RunFiles
from swarmproof.records.scrapers import Handover, Scrapers
from swarmproof.report.metric_families import (
    LOCUST_FAILED,
    PENDING,
    RESULTS,
    counters,
    outcome_families,
    published,
    result_name,
)
from swarmproof.report.published.error_kinds import error_kind
from swarmproof.report.stored_verdict import StoredVerdict
from swarmproof.targets.runtime.ending import handling
from swarmproof.web.monitoring.page_work import in_slices

logger = logging.getLogger("swarmproof.fleet")

#: The histogram's upper bounds, from a round trip on loopback to a typical timeout.
BUCKETS_S: Final = (
    *(0.0001, 0.00025, 0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05),
    *(0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 10.0),
)
QUANTILES: Final = (0.5, 0.9, 0.95, 0.99, 0.999, 0.9999)
#: Of a script's metric, a small value may be the bad one.
_METRIC_QUANTILES: Final = (0.01, 0.05, 0.1, 0.5, 0.9, 0.95, 0.99)
_BLOCK_OUTCOMES: Final = (
    "completed",
    "failed",
    "unfinished",
)  # in the order of swarmproof.records.measurements.metrics
OUTCOME_NAMES: Final = (
    "ok",
    "failed",
    "unknown",
    "cancelled",
)  # in the order of swarmproof.records.measurements.latency.OUTCOMES
#: Each state of a circuit breaker, and the name of the counter of transitions to it.
BREAKER_STATES: Final = {"closed": "closes", "open": "opens", "half-open": "half_opens"}
WORKER_STATES: Final = ("ready", "spawning", "running", "missing")

#: Each kind of error of each name is a series, and a locustfile may put ids into its names.
MAX_ERRORS: Final = 100

#: Concurrent connections to the metrics port; further ones wait.
SCRAPERS: Final = 8


class ScrapedRun(Protocol):
    """The attributes that a scrape reads from the extension of a master or local runner."""

    environment: Environment

    @property
    def run(self) -> RunDirectory | None: ...

    @property
    def store(self) -> LatencyStore: ...

    @property
    def health(self) -> GeneratorHealth: ...

    @property
    def offered(self) -> Offered: ...

    @property
    def lost_workers(self) -> set[str]: ...


class RunCollector(Collector):
    """Reads a run whenever it is scraped."""

    def __init__(self, of: ScrapedRun) -> None:
        self._of = of
        self._files = RunFiles()
        #: The code with which Locust is exiting, after a test that gets no verdict.
        self.exit_code: int | None = None

    def describe(self) -> Iterable[Metric]:
        """Describe no metrics. Without this method, the registry would scrape once to discover them."""
        return ()

    def collect(self) -> Iterator[Metric]:
        yield from published(self._of_load(), self._labels())
        if (run := self._of.run) is not None:
            records = as_of_now(self._files.read(run, FAULTS_JSONL, read_faults))
            verdict = self._files.json(run, VERDICT_JSON).get("verdict")
            yield from published(outcome_families(records, verdict, self.result()), self._labels())

    def without_outcome(self) -> str:
        """Return the text of the series that are final when Locust exits."""
        return generate_latest(_InterruptibleSamples(published(self._of_load(), self._labels()))).decode()

    def result(self) -> str:
        """Return the value of `swarmproof_result`."""
        if (run := self._of.run) is None:
            return PENDING
        recorded = result_name(self._info(run), StoredVerdict.from_json(self._files.json(run, VERDICT_JSON)))
        if recorded != PENDING or self.exit_code is None:
            return recorded
        return LOCUST_FAILED if self.exit_code else RESULTS[EXIT_VALID]

    def _info(self, run: RunDirectory) -> RunInfo:
        return RunInfo.from_json(self._files.json(run, RUN_JSON))

    def _labels(self) -> Mapping[str, str]:
        run = self._of.run
        return {} if run is None else self._info(run).labels

    def _of_load(self) -> Iterator[Metric]:
        yield from self._requests()
        yield from self._metrics()
        yield from self._load()
        if (run := self._of.run) is not None:
            counts, _ = self._files.read(run, "violations/*", read_violations)
            yield counters("swarmproof_violations", "Replies that violated the protocol.", counts, "kind", "operation")
            yield from self._cluster(run)
            yield from self._circuit_breakers(run)

    def _requests(self) -> Iterator[Metric]:
        store = self._of.store
        requests = CounterMetricFamily(
            "swarmproof_requests", "Completed requests, by operation and outcome.", labels=["operation", "outcome"]
        )
        families = {
            RESPONSE: HistogramMetricFamily(
                "swarmproof_response_time_seconds",
                "From when a request was meant to be sent until its reply was parsed.",
                labels=["operation"],
            ),
            SERVICE: HistogramMetricFamily(
                "swarmproof_service_time_seconds",
                "From the first byte sent until the reply was parsed.",
                labels=["operation"],
            ),
        }
        quantiles = Metric(
            "swarmproof_response_time_quantile_seconds",
            "Percentiles of response times over the whole run.",
            "summary",
        )
        for operation in store.operations():
            for outcome, count in zip(OUTCOME_NAMES, store.outcomes(operation), strict=True):
                requests.add_metric([operation, outcome], count)
            for kind, family in families.items():
                histogram = store.histogram(operation, kind)
                family.add_metric([operation], buckets=cumulative_buckets(histogram), sum_value=histogram.sum_us / 1e6)
            histogram = store.histogram(operation)
            for quantile in QUANTILES:
                labels = {"operation": operation, "quantile": f"{quantile:g}"}
                quantiles.add_sample(quantiles.name, labels, histogram.percentile_us(quantile * 100) / 1e6)
            quantiles.add_sample(f"{quantiles.name}_sum", {"operation": operation}, histogram.sum_us / 1e6)
            quantiles.add_sample(f"{quantiles.name}_count", {"operation": operation}, histogram.total)
        by_labels: Counter[tuple[str, str]] = Counter()  # GET and POST of one name are one series
        for error in interruptible(all_errors(self._of.environment)):
            series = without_path_tokens(str(error.name)), error_kind(StatsError.parse_error(error.error))
            if series in by_labels or len(by_labels) < MAX_ERRORS:
                by_labels[series] += error.occurrences
        yield from (requests, *families.values(), quantiles)
        yield counters("swarmproof_errors", "Locust's failures by kind.", by_labels, "operation", "error")

    def _metrics(self) -> Iterator[Metric]:
        metrics = self._of.store.metrics
        summary = Metric("swarmproof_metric", "Metrics and groups over the whole run; times in seconds.", "summary")
        blocks: dict[tuple[str, str], int] = {}
        for info in interruptible(metrics.all()):
            values = info.values()
            labels = {"metric": info.name, "unit": "seconds" if info.is_time else info.unit}
            for quantile in _METRIC_QUANTILES if values.complete.count else ():
                value = values.complete.percentile(quantile * 100)
                summary.add_sample(summary.name, labels | {"quantile": f"{quantile:g}"}, value)
            summary.add_sample(f"{summary.name}_sum", labels, values.complete.sum)
            summary.add_sample(f"{summary.name}_count", labels, values.complete.count)
            if info.kind == GROUP:
                blocks |= {(info.name, name): count for name, count in zip(_BLOCK_OUTCOMES, info.counts, strict=True)}
        dropped = {(kind,): count for kind, count in metrics.dropped.items()}
        families = (
            summary,
            counters("swarmproof_group_blocks", "Blocks of groups, by outcome.", blocks, "group", "outcome"),
            counters("swarmproof_metric_dropped_values", "Values of names beyond the limit.", dropped, "kind"),
        )
        yield from (family for family in families if family.samples)

    def _load(self) -> Iterator[Metric]:
        of, runner = self._of, self._of.environment.runner
        yield GaugeMetricFamily("swarmproof_users", "Running users.", runner.user_count if runner is not None else 0)
        workers = GaugeMetricFamily(
            "swarmproof_workers", "Workers by state; empty in a standalone run.", labels=["state"]
        )
        if isinstance(runner, MasterRunner):
            # Locust lists a silent worker as running for as long as it keeps its users.
            states = Counter(
                STATE_MISSING if node.id in of.lost_workers else node.state for node in runner.clients.values()
            )
            for state in WORKER_STATES:
                workers.add_metric([state], states[state])
        yield workers
        yield CounterMetricFamily(
            "swarmproof_workers_lost", "Workers that went missing in this run.", len(of.lost_workers)
        )
        of_classes = scheduler.class_arrivals() if (scheduler := SCHEDULER.get(of.environment)) else Offered()
        arrivals = {
            (outcome,): getattr(of.offered, outcome) + getattr(of_classes, outcome)
            for outcome in ("issued", "dropped", "unissued")
        }
        yield counters("swarmproof_arrivals", "Open-loop arrivals, by outcome.", arrivals, "outcome")
        yield GaugeMetricFamily(
            "swarmproof_generator_lag_seconds",
            "Event loop lag of the worst process (p99).",
            of.health.lag_p99_s(),
        )
        if of.health.knows_unread:
            yield GaugeMetricFamily(
                "swarmproof_generator_unread_seconds",
                "How long replies waited in the kernel until the worst process read them (p99 of the run).",
                of.health.unread_p99_s(),
            )
        yield GaugeMetricFamily(
            "swarmproof_generator_cpu_ratio", "Share of one core that the busiest process uses.", of.health.cpu_share()
        )

    def _cluster(self, run: RunDirectory) -> Iterator[Metric]:
        changes = self._files.read(run, LEADERSHIP_JSONL, read_leaders)
        term = GaugeMetricFamily("swarmproof_cluster_term", "The term of the last known leader.", labels=["cluster"])
        leads = GaugeMetricFamily(
            "swarmproof_cluster_leader",
            "1 for the leader, 0 for other nodes.",
            labels=["cluster", "node"],
        )
        elected = CounterMetricFamily(
            "swarmproof_cluster_elections", "Observed leaders, one per term.", labels=["cluster"]
        )
        for cluster in sorted({change.cluster for change in changes}):
            of_it: Sequence[Leader] = [change for change in changes if change.cluster == cluster]
            term.add_metric([cluster], max(change.term for change in of_it))
            for node in sorted({change.leader for change in of_it if change.leader is not None}):
                leads.add_metric([cluster, node], float(of_it[-1].leader == node))
            elected.add_metric([cluster], len({(one.term, one.leader) for one in of_it if one.leader is not None}))
        yield from (term, leads, elected)

    def _circuit_breakers(self, run: RunDirectory) -> Iterator[Metric]:
        found = self._files.read(run, BREAKER_FILES, read_breakers)
        standing, entered = found.standing(), found.entered()
        state = GaugeMetricFamily(
            "swarmproof_circuit_breaker_state",
            "Circuit breakers by address and state, excluding those that never changed state.",
            labels=["address", "state"],
        )
        for name, counted in BREAKER_STATES.items():
            for address in found.addresses():
                state.add_metric([address, name.replace("-", "_")], standing[address, name])
            counts = {(address,): entered[address, name] for address in found.addresses()}
            yield counters(f"swarmproof_circuit_breaker_{counted}", f"Transitions to {name}.", counts, "address")
        yield state
        refused = {(address,): found.refused[address] for address in found.addresses()}
        text = "Calls that circuit breakers refused. They are not among the requests."
        yield counters("swarmproof_circuit_breaker_refused", text, refused, "address")


def cumulative_buckets(histogram: Histogram) -> list[tuple[str, float]]:
    """Return the cumulative count for each bound in `BUCKETS_S`, exact to the histogram's three digits."""
    tops_us = highest_equivalent_us(histogram.indices)
    ends = np.searchsorted(tops_us, [round(bound * 1e6) for bound in BUCKETS_S], side="right")
    running = np.concatenate([[0], np.cumsum(histogram.counts)])
    buckets = [(f"{bound:g}", float(running[end])) for bound, end in zip(BUCKETS_S, ends, strict=True)]
    return [*buckets, ("+Inf", float(histogram.total))]


class _InterruptibleSamples(Collector):
    """Lets `generate_latest` give way between samples. It passes over them once."""

    def __init__(self, families: Iterable[Metric]) -> None:
        self._families = families

    def collect(self) -> Iterator[Metric]:
        for family in self._families:
            family.samples = cast("list[Sample]", interruptible(family.samples))
            yield family


@in_slices()
def scrape(registry: CollectorRegistry) -> bytes:
    return generate_latest(_InterruptibleSamples(registry.collect()))


class MetricsServer:
    """Serves one registry over HTTP, at ``/metrics`` only."""

    def __init__(
        self, registry: CollectorRegistry, host: str, port: int, options: Any = None, run: RunCollector | None = None
    ) -> None:
        """`options` are Locust's, and `run` is the registry's collector. Errors: OSError if the port is taken."""
        self._registry, self._run, self._host = registry, run, host
        self._scrapers = Scrapers(own_option(options, "metrics_wait", METRICS_WAIT_S))
        # Later tests of the web UI change the option.
        self._supervisor = RunDirectory(Path(own_option(options, "run_dir"))) if is_planned(options) else None
        application = guarded(self._application, options, metrics_problem)
        self._server = gevent.pywsgi.WSGIServer(
            (host, port), application, spawn=gevent.pool.Pool(SCRAPERS), log=None, error_log=logger
        )
        self._server.start()
        self.port: int = self._server.server_port

    def _application(self, environ: dict[str, Any], start_response: Any) -> Iterator[bytes]:
        if environ["PATH_INFO"] != "/metrics" or environ["REQUEST_METHOD"] not in ("GET", "HEAD"):
            start_response("404 Not Found", [("Content-Type", "text/plain")])
            yield b"metrics are at /metrics\n"
            return
        has_result = self._run is None or self._run.result() != PENDING
        body = scrape(self._registry)
        start_response("200 OK", [("Content-Type", CONTENT_TYPE_PLAIN_0_0_4), ("Content-Length", str(len(body)))])
        yield body
        if environ["REQUEST_METHOD"] == "GET":
            self._scrapers.note(environ, has_result=has_result)

    @contextmanager
    def ending(self, run: RunDirectory | None, exit_code: int | None) -> Iterator[None]:
        """Enclose the last work on `run`, during which no scrape is answered. Then serve the result, and stop.

        `exit_code` is Locust's, if that is the result of a test without a verdict.
        """
        awaited = self._scrapers.awaited()
        try:
            yield
            if awaited and run is not None and self._run is not None and self._scrapers.wait_s:
                self._scrapers.excuse(awaited)
                self._run.exit_code = exit_code
                self._serve_result(run, self._run)
        finally:
            self.stop()

    def _serve_result(self, run: RunDirectory, collector: RunCollector) -> None:
        if self._supervisor:
            text = collector.without_outcome()
            try:
                Handover(self._host, self.port, str(run.path.absolute()), text, self._scrapers).write(self._supervisor)
            except OSError as error:
                logger.warning("cannot keep the final metrics: %s", error.strerror or error)
        elif collector.result() != PENDING:
            skipped = Event()  # an exception could be raised in the greenlet of a scrape, and end only that
            with handling((signal.SIGINT, signal.SIGTERM), lambda *_: skipped.set()):
                self._scrapers.wait(logger.info, logger.warning, skipped.is_set)

    def stop(self) -> None:
        self._server.stop(timeout=0)


def serve(of: ScrapedRun) -> MetricsServer | None:
    """Add ``/metrics`` to the web UI, and open a port for it if one is asked for."""
    registry = CollectorRegistry()
    registry.register(collector := RunCollector(of))
    environment = of.environment
    options = environment.parsed_options
    if (web_ui := environment.web_ui) is not None:
        path = f"{(getattr(options, 'web_base_path', '') or '').rstrip('/')}/metrics"
        headers = {"Content-Type": CONTENT_TYPE_PLAIN_0_0_4}
        view = web_ui.auth_required_if_enabled(lambda: (scrape(registry), headers))
        app_of(web_ui).add_url_rule(path, "metrics", view, provide_automatic_options=False)
    text = metrics_port(environment)
    if not text:
        return None
    if not text.isdecimal() or int(text) > 65_535:
        logger.error("--metrics-port %s is not a port; give a number from 0 to 65535", text)
        return None
    host = own_option(options, "metrics_host")
    try:
        server = MetricsServer(registry, host, int(text), options, collector)
    except OSError as error:
        logger.error("cannot serve metrics at %s:%s: %s; choose another --metrics-port", host, text, error.strerror)
        return None
    logger.info("metrics at http://%s:%d/metrics", host, server.port)
    return server
