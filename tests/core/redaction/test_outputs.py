"""Outputs that take their text from Locust or from a peer rather than from the redacted records."""

from types import SimpleNamespace

from locust.stats import RequestStats
from prometheus_client import CollectorRegistry, generate_latest
from prometheus_client.parser import text_string_to_metric_families

from swarmproof.core.redaction import remember_secret
from swarmproof.load.process.measuring.generator_health import GeneratorHealth
from swarmproof.protocols.websocket import WebSocketClient
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.measurements.offered import Offered
from swarmproof.web.monitoring.metrics import RunCollector


def test_metrics_hide_secrets_and_merge_the_series_that_differ_only_in_them():
    remember_secret("Made1upValue")
    stats = RequestStats()
    for number in range(3):
        stats.log_error("GET", f"/a?token=t{number}", ValueError(f"bad Made1upValue postgres://u:p{number}@db"))
    environment = SimpleNamespace(runner=SimpleNamespace(errors=stats.errors, user_count=0))
    run = SimpleNamespace(
        environment=environment,
        run=None,
        store=LatencyStore(),
        health=GeneratorHealth(),
        offered=Offered(),
        lost_workers=set(),
    )
    registry = CollectorRegistry()
    registry.register(RunCollector(run))
    families = {one.name: one for one in text_string_to_metric_families(generate_latest(registry).decode())}
    assert [(one.labels, one.value) for one in families["swarmproof_errors"].samples] == [
        ({"operation": "/a?token=***", "error": "ValueError"}, 3)
    ]


def test_a_websocket_error_is_redacted_before_it_is_cut():
    remember_secret("Made1upValue")
    details = []
    for padding in range(130, 200):
        client = WebSocketClient("ws://127.0.0.1/")
        upgrade = "x" * padding + "Made1upValue"
        client.receive_data(f"HTTP/1.1 101 OK\r\nConnection: Upgrade\r\nUpgrade: {upgrade}\r\n\r\n".encode())
        details.append(client.error.detail)
    assert any(detail.endswith("x***") for detail in details)
    assert not [detail for detail in details if "xM" in detail]
