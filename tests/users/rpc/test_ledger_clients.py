"""What a ledger learns from calls, and the client that its readers get."""

import contextlib
from types import SimpleNamespace

import pytest
from locust import HttpUser

from swarmproof import JsonRpcUser
from swarmproof.records.histories.operations import FAIL, INFO, OK
from swarmproof.records.run.invariants import HELD, UNDECIDED, VIOLATED
from swarmproof.workloads.invariants.invariant import Invariant, evaluate
from swarmproof.workloads.ledger.readers.read_client import BrokenReader, ReadClient, ReadError
from swarmproof.workloads.ledger.readers.reader import check_codes
from swarmproof.workloads.ledger.recording.attempts import outcome, writing_attempts
from swarmproof.workloads.ledger.recording.blocks import Block
from tests.load.in_process import in_process
from tests.users.rpc.guests.ledgers import REF, STATUSES
from tests.users.rpc.guests.tcp import Guest


@pytest.mark.further(keep=8)
@pytest.mark.parametrize(
    ("write", "expected"),
    [
        (lambda client: client.call("echo", [REF]), OK),
        (lambda client: client.call("fail", ["exists", REF]), OK),
        (lambda client: client.call("fail", [409, REF]), FAIL),
        (lambda client: client.call("fail", [409, REF], allow_errors=[409]), FAIL),
        (lambda client: client.call("fail", [200, REF], allow_errors=[200]), INFO),
        (lambda client: client.call("echo", [REF], expect=False), INFO),
        (lambda client: client.call("hang up", [REF]), INFO),
        (lambda client: client.notify("echo", [REF]), INFO),
        (lambda client: setattr(client.user, "password", "wrong") or client.call("echo", [REF]), FAIL),
    ],
)
def test_a_block_sees_the_call_but_not_the_connect_or_the_login(server, write, expected):
    with in_process(Guest, server.url) as (user, _), contextlib.closing(Block(REF)) as block:
        write(user.client)
    assert [attempt.refs for attempt in block.attempts] == [{REF}]
    assert outcome(writing_attempts(block.attempts, REF), STATUSES) == expected


def test_a_reader_logs_in_reads_a_long_list_and_leaves_no_statistics(server):
    server.stored += [REF] * 1000
    with in_process(Guest, server.url, max_message_bytes=100) as (user, events), ReadClient(user.environment) as reader:
        assert reader.call("private") == server.stored
        assert reader.call("fail", [404], allow_errors=[404]) is None
        reader.raise_caught_error()
        with contextlib.suppress(Exception):
            reader.call("fail", [500])
        with pytest.raises(ReadError):
            reader.raise_caught_error()
    assert server.connections == [["login", "private", "fail", "fail"]]
    assert not events.good + events.bad


def test_a_reader_must_choose_between_classes_with_different_hosts(server):
    with in_process(Guest, server.url) as (user, _):
        environment = user.environment
        environment.host = None
        environment.user_classes = [
            type("User", (JsonRpcUser,), {"host": host}) for host in ("tcp://[::1]:1", server.url)
        ]
        with pytest.raises(BrokenReader):
            ReadClient(environment).call("echo", [1])
        with ReadClient(environment, user=environment.user_classes[1]) as reader:
            assert reader.call("echo", [1]) == 1


@pytest.mark.parametrize(
    ("function", "expected"),
    [
        (lambda client: client.call("private") == [], HELD),
        (lambda client: client.call("private") == [1], VIOLATED),
        (lambda client: client.call("private", expect=[1]), VIOLATED),
        (lambda client: not client.call("fail", [500]), UNDECIDED),
    ],
)
def test_an_invariant_calls_methods_once(server, function, expected):
    with in_process(Guest, server.url) as (user, _):
        assert evaluate(Invariant(function, True, None, None, 20, {}), user.environment)[0] == expected
    assert [len(methods) for methods in server.connections] == [2]


def test_a_code_that_is_no_http_status_needs_an_rpc_user(server):
    ledger = SimpleNamespace(acknowledged_codes=set(), refused_codes={"42"})
    with in_process(Guest, server.url) as (user, _):
        check_codes(ledger, ReadClient(user.environment))
        user.environment.user_classes = [HttpUser]
        with pytest.raises(BrokenReader):
            check_codes(ledger, ReadClient(user.environment))
