"""Prometheus text on `--metrics-port`. Without that option, no library is imported for it.

A server keeps plain integers on its hot path; `ConnectionCollector` reads them when it is scraped. Metrics that have
a life of their own (labels, histograms) are prometheus_client objects in the same registry. One registry per server
process: runs do not see each other's counts.
"""

import argparse
import time
from collections.abc import Callable, Iterator
from itertools import islice

lazy import orjson
lazy from prometheus_client import CollectorRegistry
lazy from prometheus_client.core import CounterMetricFamily, GaugeMetricFamily, Metric
lazy from prometheus_client.exposition import CONTENT_TYPE_PLAIN_0_0_4, generate_latest

from swarmproof.servers.connection_group import ConnectionGroup
lazy from swarmproof.servers.side_door import METHOD_NOT_ALLOWED, NOT_FOUND, Answer, SideDoor
lazy from swarmproof.servers.worker_metrics import NOT_LISTED
lazy from swarmproof.servers.workers import Worker

MAX_LISTED_CLIENTS = 1000  # of GET /clients: more than anybody reads


def serve_metrics(
    arguments: argparse.Namespace, registry: CollectorRegistry, group: ConnectionGroup, worker: Worker | None
) -> None:
    """Serve the given `--metrics-port`, in a server that may be one of several workers. Raises CannotServe."""
    port = arguments.metrics_port
    if worker is None:
        serve_metrics_port(arguments.host, port, registry, group)
        return
    own_port = port and port + 1 + worker.number
    door = serve_metrics_port(arguments.host, own_port, registry, group, event="worker_metrics_listening")
    worker.metrics_address = door.address[:2]


def serve_metrics_port(
    host: str,
    port: int,
    registry: CollectorRegistry,
    group: ConnectionGroup | None = None,
    event: str = "metrics_listening",
) -> SideDoor:
    """Serve `registry` at GET /metrics, and who is connected at GET /clients.

    Logs `<event> address=HOST:PORT`. Raises CannotServe.
    """

    def respond(method: str, path: str, query: str, body: bytes) -> Answer:
        if path not in ("/metrics", "/clients"):
            return NOT_FOUND
        if method not in ("GET", "HEAD"):
            return METHOD_NOT_ALLOWED
        if path == "/clients":
            return "200 OK", "application/json", orjson.dumps(clients(group) if group is not None else [])
        return "200 OK", CONTENT_TYPE_PLAIN_0_0_4, generate_latest(registry)

    return SideDoor(event, host, port, respond)


def clients(group: ConnectionGroup) -> list[dict[str, object]]:
    """Counters of each connection; a metric label for each would never be forgotten again."""
    now_s = time.monotonic()
    listed: list[dict[str, object]] = [
        {
            "peer": connection.peer,
            "messages": connection.messages,
            "quiet_s": round(now_s - connection.last_message_s, 3),
            "pending_bytes": connection.pending_bytes,
        }
        for connection in islice(group.connections, MAX_LISTED_CLIENTS)
    ]
    if len(group.connections) > len(listed):
        listed.append({NOT_LISTED: len(group.connections) - len(listed)})
    return listed


class ConnectionCollector:
    """The counts of one ConnectionGroup, under `<prefix>_`."""

    def __init__(self, prefix: str, group: ConnectionGroup) -> None:
        self._prefix = prefix
        self._group = group

    def collect(self) -> Iterator[Metric]:
        prefix, group = self._prefix, self._group
        yield GaugeMetricFamily(
            f"{prefix}_connections_active", "Connections being served.", value=len(group.connections)
        )
        yield CounterMetricFamily(f"{prefix}_connections", "Connections accepted and served.", value=group.opened)
        yield CounterMetricFamily(
            f"{prefix}_connections_refused", "Connections refused at capacity.", value=group.refused
        )
        closed = CounterMetricFamily(f"{prefix}_connections_closed", "Connections ended, by reason.", labels=["reason"])
        for reason, count in sorted(group.closed.items()):
            closed.add_metric([reason], count)
        yield closed
        yield CounterMetricFamily(f"{prefix}_received_bytes", "Bytes received.", value=group.received_bytes)
        yield GaugeMetricFamily(
            f"{prefix}_held_bytes", "Bytes of replies buffered for slow readers.", value=group.held_bytes
        )


class CounterSource:
    """Counters read from a function: `{name: (help, value)}` at each scrape."""

    def __init__(self, read: Callable[[], dict[str, tuple[str, float]]]) -> None:
        self._read = read

    def collect(self) -> Iterator[Metric]:
        for name, (text, value) in self._read().items():
            yield CounterMetricFamily(name, text, value=value)
