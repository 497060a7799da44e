"""Calls that were written for the last build of 0.1.0 and for 0.2.0 both work."""

import dataclasses
import inspect
import subprocess
from importlib import import_module
from unittest.mock import Mock

import pytest
import redis
from locust import log
from locust.env import Environment
from locust.event import EventHook

from swarmproof.locust_adapter.listeners import report_listener_errors
from swarmproof.records.run_directory import RunDirectory
from swarmproof.runtime.ports import free_ports
from swarmproof.search.capacity.goal import Goal
from swarmproof.search.capacity.step import Step
from swarmproof.systems.redis.safety import Withheld, reserve_memory
from swarmproof.users.kv.reading import Reading
from swarmproof.workloads.ledger.read_trace import Trace
from tests.load.web.guarded_ui import listens
from tests.support.components import require
from tests.support.processes import wait_until

STEP = (10.0, 2, "search", None, [], "", "", 9.5)


def released(path):
    module, _, name = path.rpartition(".")
    return getattr(import_module(f"swarmproof.{module}"), name)


@pytest.mark.filterwarnings("error")
@pytest.mark.parametrize(
    ("cls", "first", "rest"),
    [
        (Goal, ((), True), {"faults": ("kill",)}),
        (Goal, ((), True), {"faults": [], "arrivals": "poisson", "max_rate_per_s": 50, "max_users": 7}),
        (Goal, ((), True), {"unit": "tasks", "faults": ("kill",), "arrivals": None}),
        (Trace, (1, 200, set(), []), {"_body": b"a", "_repeated_body": b"b"}),
        (Trace, (1, 200, set(), []), {"has_turned_page": True, "_url": "/a"}),
        (Reading, dataclasses.astuple(Reading())[:9], {"_writes": {"keys": {}}}),
        (Reading, dataclasses.astuple(Reading())[:9], {"leaders": [2]}),
        (Step, STEP, {"standard_error_per_s": 0.5, "fail_ratio": None}),
        (
            Step,
            STEP,
            {"standard_error_per_s": 0.5, "fail_ratio": 0.1, "p50_s": 1, "p99_s": 2, "latency_s": 3, "response_s": 4}
            | {"service_s": 5, "queued_s": 6, "cpu_percent": {"app": 7}, "shares_busy_cores": True},
        ),
    ],
)
def test_positional_fields_have_the_order_of_either_release(cls, first, rest):
    assert cls(*first, *rest.values()) == cls(*first, **rest)


def test_a_call_that_fits_both_orders_says_how_it_is_read(recwarn):
    assert Step(*STEP, 0.5, task_s=2).requests_per_s == 0.5
    assert not recwarn
    with pytest.warns(UserWarning, match="requests_per_s"):
        assert Step(*STEP, 0.5).requests_per_s == 0.5


@pytest.mark.parametrize("keyword", ["audit", "phase"])
def test_final_readers_take_either_keyword(keyword, tmp_path, monkeypatch):
    phase = Mock(run=RunDirectory.create(tmp_path, "run"), environment=Environment())
    for path in ("fleet.audit.Auditor", "workloads.ledger.invariants.InvariantAuditor"):
        assert released(path)(**{keyword: phase}).audit is phase
    cls = released("workloads.ledger.reading.LedgerAuditor")
    monkeypatch.setattr(cls, "ledgers", {})
    monkeypatch.setattr("swarmproof.workloads.ledger.reading.Proof", Mock())
    monkeypatch.setattr(cls, "_open_log", None)
    reader = cls(**{keyword: phase})
    reader._log.close()
    assert reader.audit is phase
    proof = released("workloads.ledger.proof.Proof")
    monkeypatch.setattr(proof, "_run", lambda self, until: self._has_baseline.set())
    assert proof(**{keyword: phase}, readers=[Mock(ledger=Mock(within_s=0))], log=None)._phase is phase


@pytest.mark.parametrize(("source", "plan", "context"), [("whose", "told", "around"), ("source", "context", "context")])
def test_startup_functions_take_either_keyword(source, plan, context, tmp_path):
    settings = released("fleet.planned_locust.Settings")
    built_in = released("fleet.planned_locust.BUILT_IN")
    assert not settings(**{source: built_in}, report=tmp_path / "report").applies("tags", "locust.conf")
    refusals, endless = [], released("fleet.own_locustfile.Told")([], False, {})
    released("fleet.own_locustfile.suit")(Environment(), **{plan: endless}, refuse=refusals.append)
    assert len(refusals) == 1
    surroundings = released("targets.base.Context")(None, tmp_path, None)
    assert released("running.building.build_targets")([], **{context: surroundings}) == []


@pytest.mark.parametrize(("old", "new"), [("reckon", "tick"), ("hand_on", "flush")])
def test_renamed_methods_can_be_called_unbound_and_overridden(old, new):
    loading = released("fleet.loading.Loading")
    assert inspect.isfunction(getattr(loading, old))
    for name in (old, new):
        subclass = type("Subclass", (loading,), {name: lambda self: "overridden"})
        assert getattr(subclass, old)(None) == getattr(subclass, new)(None) == "overridden"


def test_a_packet_is_marked():
    assert released("systems.compose.network.filters.marked")(bytes(10)).hex() == "0000000053500000fb00"


def test_listener_errors_are_reported_with_one_argument(monkeypatch):
    monkeypatch.setattr(EventHook, "fire", EventHook.fire)
    monkeypatch.setattr(log, "unhandled_greenlet_exception", False)
    errors, hook = [], EventHook()
    report_listener_errors(errors.append)
    hook.add_listener(Mock(side_effect=ValueError))
    hook.add_listener(Mock(side_effect=SystemExit))
    with pytest.raises(SystemExit):
        hook.fire()
    assert list(map(type, errors)) == [ValueError]


def test_memory_is_reserved_without_a_mark(tmp_path):
    (port,) = free_ports(1)
    command = [require("redis-server"), "--bind", "127.0.0.1", "--port", str(port), "--maxmemory", "100mb"]
    with subprocess.Popen(command, cwd=tmp_path) as server, redis.Redis("127.0.0.1", port) as client:
        try:
            wait_until(lambda: listens(port), "Redis")
            reserve_memory(client, 10)
            with pytest.raises(Withheld):
                reserve_memory(client, size=10**9)
        finally:
            server.kill()


def test_a_ledgers_attempts_keep_their_fields():
    attempt, describe, outcome, statuses = (
        released(f"workloads.ledger.attempts.{name}") for name in ("Attempt", "describe", "outcome", "Statuses")
    )
    retried = [attempt("POST", "/orders", unsent=True), attempt("POST", "/orders", status=201)]
    assert describe(retried) == "POST /orders -> not sent, 201"
    assert [outcome(retried[:count], statuses((), (), False)) for count in (1, 2)] == ["fail", "ok"]
    scope = released("workloads.ledger.blocks.Scope")([])
    scope.begin("PUT", "/orders?key=1").status = 504
    assert describe(scope.attempts) == "PUT /orders -> 504"
