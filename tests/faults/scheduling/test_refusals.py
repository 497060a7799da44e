"""A live fault that touched nothing is refused. A planned one, and one that may have touched something, still count."""

import os
import socket
import sys
import time
from contextlib import ExitStack

import pytest

from swarmproof.faults.catalogue import CATALOGUE
from swarmproof.faults.kinds import network
from swarmproof.faults.schedule import build_schedule, parse_fault
from swarmproof.faults.scheduling.engine import FaultRefused
from swarmproof.records.run.faults import read_faults
from swarmproof.records.run_directory import FAULTS_JSONL
from swarmproof.supervisor.plan.schema import parse_plan
from swarmproof.supervisor.testbed import Testbed
from tests.support.processes import wait_until

#: It has no child, ignores SIGTERM, handles SIGHUP, and echoes what it gets.
SERVER = """
import signal, socket, sys, threading
signal.signal(signal.SIGTERM, signal.SIG_IGN)
signal.signal(signal.SIGHUP, lambda *_: None)

def echo(connection):
    while data := connection.recv(999):
        connection.sendall(data)

listener = socket.create_server(("127.0.0.1", int(sys.argv[1])))
while True:
    threading.Thread(target=echo, args=(listener.accept()[0],), daemon=True).start()
"""


@pytest.fixture
def start(run, tmp_path, monkeypatch):
    for kind in ("link", "disconnect"):
        monkeypatch.setattr(CATALOGUE[kind], "effect_within_s", 0.2)
    monkeypatch.setattr(network, "RARE_WITHIN_S", 0.2)
    (tmp_path / "server.py").write_text(SERVER)
    with ExitStack() as stack:

        def started(*, links=False):
            plan = f"""
            load = {{locustfile = "envelope", run_time = "9s"}}
            [[target]]
            kind = "command"
            name = "app"
            command = "{sys.executable} -S {tmp_path}/server.py {{port}}"
            links = {str(links).lower()}
            """
            testbed = stack.enter_context(Testbed(run, parse_plan(plan, "plan").targets_to_start(), seed=1, say=print))
            testbed.start()
            stack.callback(testbed.targets[0].members[0].process.kill)  # it would ignore the stop
            return testbed

        yield started


def ask_for(testbed, words):
    kind, _, target = words.partition(" ")
    return testbed.handle({"command": "fault", "kind": kind, "target": target})


def assert_refused(testbed, words, reason):
    with pytest.raises(FaultRefused, match=reason):
        ask_for(testbed, words)
    assert read_faults(testbed.run) == []
    assert not any(testbed.engine.progress())
    assert not testbed.follows_fault()


def connect(testbed):
    return socket.create_connection(("127.0.0.1", int(testbed.targets[0].references()["port"])), timeout=30)


def test_what_cannot_work_on_a_process_is_refused_without_a_record(start, run):
    testbed = start()
    pid = testbed.targets[0].members[0].pid
    assert_refused(testbed, "kill-child app", "app has no child process")
    for words in ("term app", "term app main_only=yes", "signal app signal=TERM", "rolling-restart app", "restart app"):
        assert_refused(testbed, words, "ignores SIGTERM")
    assert not run.file(FAULTS_JSONL).exists()
    os.kill(pid, 0)
    assert ask_for(testbed, "pause app")["took_effect"]


def test_the_same_fault_in_a_plan_is_recorded_without_effect(start, run):
    testbed = start()
    testbed.engine.begin(build_schedule([parse_fault("kill-child app @0s")], 1, 9.0), time.monotonic_ns())
    wait_until(lambda: any(fault.error for fault in read_faults(run)), "the fault")
    assert [fault.took_effect for fault in read_faults(run)] == [False]


def test_a_signal_that_was_received_counts_although_the_process_stayed(start, run):
    assert not ask_for(start(), "term app signal=HUP exit_within=100ms")["took_effect"]
    assert [fault.took_effect for fault in read_faults(run)] == [False]


def test_children_that_end_before_the_kill_are_no_fault(start, monkeypatch):
    monkeypatch.setattr(CATALOGUE["kill-child"], "why_in_vain", lambda injection: "")
    assert_refused(start(), "kill-child app", "no child process")


@pytest.mark.further
def test_a_fault_that_meets_no_traffic_is_refused_and_undone(start):
    testbed = start(links=True)
    assert_refused(testbed, "disconnect app", "no open connection")
    for toxic in ("drop", "latency=1h", "status=503"):
        assert_refused(testbed, f"link app {toxic}", "no connection has used its link")
    with connect(testbed) as connection:
        connection.sendall(b"GET / HTTP/1.1\r\n\r\n")
        assert connection.recv(3) == b"GET"
        assert ask_for(testbed, "disconnect app")["took_effect"]


@pytest.mark.further
def test_a_fault_counts_if_a_part_of_it_met_traffic(start, run, monkeypatch):
    testbed, link = start(links=True), CATALOGUE["link"]
    inject = link.inject

    def inject_and_send(injection):
        inject(injection)
        with connect(testbed) as connection:
            connection.sendall(b"\0 is no HTTP")
            assert connection.recv(1)

    monkeypatch.setattr(link, "inject", inject_and_send)
    assert_refused(testbed, "link app status=503", "needs HTTP/1")
    assert not ask_for(testbed, "link app latency=1ms status=503")["took_effect"]
    assert [fault.took_effect for fault in read_faults(run)] == [False]
