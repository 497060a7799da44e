"""Faults on an application's services, checked against what the services themselves log and receive."""

import json
import socket
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from pathlib import Path

import pytest

from swarmproof.faults.kinds.children import workers_among
from swarmproof.faults.schedule import FaultMistake, ScheduledFault, parse_fault
from swarmproof.faults.selection import candidates
from swarmproof.records.run.faults import FaultRecord
from swarmproof.records.run_directory import RunDirectory
from swarmproof.supervisor.plan.errors import PlanError
from swarmproof.supervisor.plan.overrides import Overrides, override
from swarmproof.supervisor.plan.schema import Plan, parse_plan
from swarmproof.supervisor.testbed import Testbed
from swarmproof.targets.runtime.node import Child
from tests.support.components import require

LOAD = 'load = {locustfile = "raft_kv", run_time = "9s"}\n'
SHOP = """target = [
    {kind = "redis", nodes = 1},
    {kind = "command", name = "app", instances = 2, command = "sh -c 'sleep 300' {redis.url}", ready = "log:^"},
    {kind = "command", name = "worker", command = "sh -c 'sleep 300' {redis.port}", ready = "log:^"},
    {kind = "command", name = "cron", command = "sh -c 'sleep 300' {redis.host}", ready = "log:^"},
]
"""
Start = Callable[..., Testbed]


def planned(targets: str, *faults: str) -> Plan:
    return override(parse_plan(LOAD + targets, "plan"), Overrides(faults=[f"{text} @1s" for text in faults]))


@pytest.fixture
def start(run: RunDirectory) -> Iterator[Start]:
    with ExitStack() as stack:

        def started(targets: str, *faults: str) -> Testbed:
            tables = planned(targets, *faults).targets_to_start()
            supervisor = stack.enter_context(Testbed(run, tables, seed=1, say=print))
            supervisor.start()
            return supervisor

        yield started


def prefork(folder: Path, option: str = "plain") -> str:
    command = json.dumps(
        [sys.executable, "-S", str(Path(__file__).with_name("prefork.py")), "{name}", "{port}", option]
    )
    return f'[[target]]\nkind = "command"\nname = "app"\ninstances = 2\ncwd = "{folder}"\ncommand = {command}\n'


def events(folder: Path) -> list[str]:
    """Since both instances were ready."""
    return (folder / "events").read_text().splitlines()[2:]


def restart_of(name: str, cause: str = "SIGTERM") -> list[str]:
    return [f"{name} {event}" for event in (cause, "drained", "drained", "ready")]


def completed(supervisor: Testbed, text: str) -> FaultRecord:
    record = supervisor.engine.inject_spec(parse_fault(f"{text} @0s"))
    deadline = time.monotonic() + 60
    while supervisor.engine.active():
        assert time.monotonic() < deadline
        time.sleep(0.01)
    assert supervisor.deaths == []
    return record


def starts(supervisor: Testbed) -> list[int]:
    return [member.process.starts for member in supervisor.targets[0].members]


def test_a_rolling_restart_drains_each_instance_and_waits_until_it_is_ready(start: Start, tmp_path: Path) -> None:
    record = completed(start(prefork(tmp_path)), "rolling-restart app")
    assert events(tmp_path) == restart_of("app1") + restart_of("app2")
    assert (record.took_effect, record.error, record.effect_ns) == (True, "", record.requested_ns)


@pytest.mark.further
def test_a_rolling_restart_stops_at_an_instance_that_does_not_come_back(start: Start, tmp_path: Path) -> None:
    supervisor = start(prefork(tmp_path))
    (tmp_path / "broken-app1").touch()
    assert completed(supervisor, "rolling-restart app").error
    assert events(tmp_path) == restart_of("app1")[:-1]


@pytest.mark.extended
def test_a_rolling_restart_that_is_cut_short_is_incomplete(start: Start, tmp_path: Path) -> None:
    supervisor = start(prefork(tmp_path))
    record = supervisor.engine.inject_spec(parse_fault("rolling-restart app interval=5min @0s"))
    supervisor.engine.end_load()
    assert record.error
    assert events(tmp_path) == restart_of("app1")


@pytest.mark.extended
def test_only_a_stop_signal_is_followed_by_a_kill(start: Start, tmp_path: Path) -> None:
    supervisor = start(prefork(tmp_path, "stubborn"))
    assert completed(supervisor, "rolling-restart app signal=HUP exit_within=0.1s").error == ""
    assert starts(supervisor) == [1, 1]
    assert completed(supervisor, "rolling-restart app exit_within=0.1s").error == ""
    assert starts(supervisor) == [2, 2]
    for member in supervisor.targets[0].members:
        member.process.kill()


@pytest.mark.extended
def test_a_rolling_restart_of_a_cluster_takes_the_leader_last(start: Start) -> None:
    supervisor = start('target = [{kind = "raft"}]')
    record = completed(supervisor, "rolling-restart raft")
    assert (record.error, starts(supervisor)) == ("", [2, 2, 2])
    assert record.chosen.endswith(record.before["leader"])


@pytest.mark.extended
def test_signals_reach_only_the_main_process(start: Start, tmp_path: Path) -> None:
    supervisor = start(prefork(tmp_path))
    assert not completed(supervisor, "signal app1 signal=USR2").took_effect
    assert not completed(supervisor, "signal app1 signal=TSTP").took_effect
    assert completed(supervisor, "signal node 1 of app signal=HUP exit_within=0.1s").took_effect
    assert "exit_s" in completed(supervisor, "signal app1 signal=TERM restart 0s").figures
    assert completed(supervisor, "term app2 main_only=yes restart 0s").took_effect
    assert events(tmp_path) == ["app1 SIGHUP", *restart_of("app1"), *restart_of("app2")]


@pytest.mark.further
def test_term_signals_the_whole_group_by_default(start: Start, tmp_path: Path) -> None:
    supervisor = start(prefork(tmp_path))
    assert not completed(supervisor, "term random of app signal=HUP exit_within=0.1s").took_effect
    deadline = time.monotonic() + 30
    while sum(event.endswith("child-signalled") for event in events(tmp_path)) != 2:
        assert time.monotonic() < deadline
        time.sleep(0.01)


@pytest.mark.further
@pytest.mark.extended(keep=["plain-0"])
@pytest.mark.parametrize(("option", "restarts"), [("plain", 0), ("careless", 1), ("fragile", 1)])
def test_a_killed_child_is_replaced_by_its_parent_or_by_a_restart(
    start: Start, tmp_path: Path, option: str, restarts: int
) -> None:
    supervisor = start(prefork(tmp_path, option))
    assert not completed(supervisor, "kill child of app match=no-such-child").took_effect
    record = completed(supervisor, "kill child of app" + " restart 0.5s" * restarts)
    assert (record.took_effect, record.error, "replaced_s" in record.figures) == (True, "", not restarts)
    assert "unreplaced_s" not in record.figures  # the restart was planned
    assert option != "careless" or (record.figures["away_s"] or 0) >= 0.5
    assert sum(starts(supervisor)) == 2 + restarts
    assert [len(member.process.family()) for member in supervisor.targets[0].members] == [3, 3]
    assert restarts or events(tmp_path) == [f"{record.chosen} SIGCHLD"]


def test_workers_are_found_below_a_shell() -> None:
    tracker = Child(5, 2, "python -c from multiprocessing.resource_tracker import main")
    family = [Child(1, 0, "/bin/sh run.sh"), Child(2, 1, "celery"), Child(3, 2, "celery"), Child(4, 3, "job"), tracker]
    assert workers_among(family) == workers_among(family[1:]) == [family[2]]


def ping(supervisor: Testbed, name: str, timeout_s: float) -> bool:
    """Whether Redis answers at the address that this process, or the load, was given."""
    targets = supervisor.targets
    address = targets[0].address if name == "load" else candidates(targets, name)[0].process.command[-1]
    with socket.create_connection(("127.0.0.1", int(address.rpartition(":")[2]))) as connection:
        connection.sendall(b"PING\r\n")
        connection.settimeout(timeout_s)
        try:
            return connection.recv(16) == b"+PONG\r\n"
        except TimeoutError:
            return False


@pytest.mark.extended
@pytest.mark.parametrize(
    ("text", "affected"),
    [
        ("partition redis from=app", {"app1", "app2"}),
        ("link redis latency=5s from=app2", {"app2"}),
        ("link redis drop", {"app1", "app2", "worker", "load"}),
    ],
)
def test_a_fault_between_two_services_spares_other_clients(start: Start, text: str, affected: set[str]) -> None:
    require("redis-server")
    supervisor, clients = start(SHOP, text), {"app1", "app2", "worker", "load"}
    with pytest.raises(FaultMistake):
        supervisor.engine.inject_spec(parse_fault("partition redis from=cron @0s"))
    supervisor.engine.begin([ScheduledFault(1, 0.0, parse_fault(f"{text} @0s for 5min"))], time.monotonic_ns())
    deadline = time.monotonic() + 30
    while not any(record.took_effect for record in supervisor.engine.active()):
        assert time.monotonic() < deadline
        ping(supervisor, "app2", 0.2)
    assert {name for name in clients if not ping(supervisor, name, 0.2 if name in affected else 4)} == affected
    supervisor.engine.end_load()
    assert all(ping(supervisor, name, 4) for name in clients)


@pytest.mark.further(keep=8)
@pytest.mark.parametrize(
    "text",
    [
        *(f"partition redis from={name}" for name in ("cron", "redis", "nobody", "all", "app from=worker", "")),
        *("partition app from=worker", "partition app", "link redis peers drop from=app", "kill redis from=app"),
        *("signal app", "signal app signal=NONE", "signal app signal=0", "signal app signal=STOP"),
        *("rolling-restart leader", "rolling-restart nobody", "kill app3", "kill child of app match=("),
    ],
)
def test_an_impossible_fault_is_refused_before_the_start(text: str) -> None:
    with pytest.raises(PlanError):
        planned(SHOP, text)


@pytest.mark.parametrize(
    ("text", "table"),
    [
        ("partition redis from app", 'kind = "partition", target = "redis", from = "app"'),
        ("kill-child worker", 'kind = "kill", target = "child of worker"'),
        ("rolling-restart app signal=HUP", 'kind = "rolling-term", target = "app", signal = "HUP"'),
        ("term app1 main_only=yes", 'kind = "term", target = "app1", main_only = true'),
    ],
)
def test_a_table_and_a_text_mean_the_same(text: str, table: str) -> None:
    assert parse_plan(f'{LOAD}{SHOP}fault = [{{{table}, at = "1s"}}]', "plan").faults() == planned(SHOP, text).faults()
