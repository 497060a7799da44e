"""GrpcUser's channel against grpcio's server."""

import json
import os
import signal
import subprocess
import sys
import time
from contextlib import contextmanager
from itertools import count

import gevent
import grpc
import pytest
from gevent.queue import Queue
from grpc import StatusCode
from locust.exception import RescheduleTask

from swarmproof import GrpcUser
from swarmproof.load.options import OptionMistake
from swarmproof.load.tracking.recorder import recorder
from swarmproof.load.tracking.stream_life import open_streams
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.measurements.metrics import MetricRecorder
from swarmproof.records.measurements.stream_waits import StreamWaits
from swarmproof.targets.runtime.sockets.ports import free_ports
from swarmproof.users.grpc.server import tls_context
from tests.load.in_process import in_process
from tests.support.certificates import make_certificates
from tests.support.programs import LOCUST
from tests.users.grpc_user import scripts
from tests.users.grpc_user.conftest import serving, wait_until

ECHO, COUNT = "/sample.Sample/Echo", "/sample.Sample/Count"


@pytest.fixture(autouse=True)
def fresh_metrics(monkeypatch):
    """Earlier tests in this process may have reached the limit on metric names."""
    monkeypatch.setattr(recorder, "metrics", MetricRecorder())


@contextmanager
def raising(code):
    with pytest.raises(grpc.RpcError) as raised:
        yield
    assert raised.value.code() == code, raised.value


def settled(measure):
    """Return what `measure` gives once that has stopped changing."""
    values = []
    wait_until(lambda: values.append(measure()) or (values[-1] and values[-5:] == values[-1:] * 5), "a standstill")
    return values[-1]


@pytest.mark.extended
def test_scripts_have_the_same_results_as_with_grpcio(server, stubs, sample):
    command = [sys.executable, "-P", scripts.__file__, f"127.0.0.1:{server.port}"]
    theirs = subprocess.run(
        command, env={**os.environ, "PYTHONPATH": str(stubs)}, capture_output=True, check=True, timeout=120
    )
    with in_process(GrpcUser, server.host, timeout=60) as (user, _):
        ours = scripts.results(user.channel, sample.Stub, sample.Wish)
    theirs = json.loads(theirs.stdout)
    for name in theirs:
        assert ours[name] == theirs[name], name


def test_a_status_is_a_failure_unless_it_is_expected(server, sample):
    with in_process(GrpcUser, server.host) as (user, told):
        stub = sample.Stub(user.channel)
        with user.expect_status(StatusCode.NOT_FOUND):
            stub.Echo(sample.Wish())
            with raising(StatusCode.ABORTED), user.expect_status(StatusCode.INTERNAL):
                stub.Echo(sample.Wish(code=10, details="try 17"))
            stub.Echo(sample.Wish(code=5))
            pytest.fail("the call must still raise")
        with raising(StatusCode.NOT_FOUND):
            stub.Echo(sample.Wish(code=5))
    assert (told.good, told.bad) == ({ECHO: 2}, {(ECHO, "status ABORTED: try N"): 1, (ECHO, "status NOT_FOUND"): 1})


def test_only_a_recorded_failure_ends_its_task_quietly(server, sample):
    with in_process(GrpcUser, server.host) as (user, _):
        stub = sample.Stub(user.channel)
        with user.expect_status(StatusCode.NOT_FOUND):
            expected, failed = (stub.Echo.future(sample.Wish(code=code)) for code in (5, 6))
        assert [isinstance(call.exception(), RescheduleTask) for call in (expected, failed)] == [False, True]


def test_a_missing_server_is_never_expected_and_can_be_waited_for(stubs, sample, tmp_path):
    (port,) = free_ports(1)
    with in_process(GrpcUser, f"grpc://127.0.0.1:{port}") as (user, told):
        stub = sample.Stub(user.channel)
        with raising(StatusCode.UNAVAILABLE), user.expect_status(StatusCode.UNAVAILABLE):
            stub.Echo(sample.Wish())
        with raising(StatusCode.DEADLINE_EXCEEDED), user.expect_status(StatusCode.DEADLINE_EXCEEDED):
            stub.Echo(sample.Wish(), timeout=0.1, wait_for_ready=True)
        given_up, waiting = (stub.Echo.future(sample.Wish(key=key), timeout=60, wait_for_ready=True) for key in "ab")
        assert given_up.cancel()
        with serving(stubs, tmp_path, port=port) as server:
            assert waiting.result().key == "b"
            assert server.logged("echo") == ["echo b"]
    assert (told.good.total(), told.bad.total()) == (1, 2)


@pytest.mark.further
def test_a_call_without_a_deadline_has_the_timeout_of_the_load_but_a_stream_has_none(server, sample):
    def slowly():
        gevent.sleep(0.7)
        yield sample.Wish(data=b"a")

    with in_process(GrpcUser, server.host, timeout=0.5) as (user, _):
        stub = sample.Stub(user.channel)
        late = [stub.Echo.future(sample.Wish(delay_s=3)), stub.Sum.future(iter([sample.Wish(delay_s=3)]))]
        upload, stream = stub.Sum.future(slowly()), stub.Count(sample.Wish(count=1, delay_s=0.7))
        assert [call.code() for call in late] == [StatusCode.DEADLINE_EXCEEDED] * 2
        assert (upload.result().number, len(list(stream))) == (1, 1)


@pytest.mark.parametrize(
    ("options", "error"),
    [
        ({"credentials": object()}, ValueError),
        ({"compression": "br"}, ValueError),
        ({"metadata": [("grpc-timeout", "1S")]}, ValueError),
        ({"metadata": {"ab": "c"}}, TypeError),
        ({"metadata": [("X", "a")]}, ValueError),
        ({"metadata": [("x", "a\r\nb")]}, ValueError),
        ({"metadata": [("x-bin", "a")]}, TypeError),
        ({"retries": 3}, TypeError),
    ],
)
def test_an_unsupported_argument_is_refused(server, sample, options, error):
    with in_process(GrpcUser, server.host) as (user, told):
        stub = sample.Stub(user.channel)
        for method, request in ((stub.Echo, sample.Wish()), (stub.Chat, iter([]))):
            with pytest.raises(error):
                method(request, **options)
    assert not told.good | told.bad


def test_an_unread_stream_holds_up_its_server_but_no_other_call(server, sample):
    with in_process(GrpcUser, server.host) as (user, _):
        stub = sample.Stub(user.channel)
        call = stub.Count(sample.Wish(key="unread", count=200, size=100_000))
        assert settled(lambda: len(server.logged("sent unread"))) < 50
        assert stub.Echo(sample.Wish(key="a")).key == "a"
        assert [reply.number for reply in call] == list(range(200))


def test_requests_are_taken_no_faster_than_the_server_reads(stubs, sample, tmp_path):
    taken = []
    wishes = (taken.append(1) or sample.Wish(data=bytes(100_000), delay_s=3) for _ in range(2_000))
    # By default, grpcio adapts its window to the round-trip time. On a busy machine it has offered 64 MiB.
    with serving(stubs, tmp_path, "--fixed-window") as server, in_process(GrpcUser, server.host) as (user, _):
        call = sample.Stub(user.channel).Sum.future(wishes)
        assert settled(taken.__len__) < 500
        assert call.cancel()


def test_a_conversation_can_wait_for_each_reply(server, sample):
    with in_process(GrpcUser, server.host) as (user, _):
        wishes = Queue()
        call = sample.Stub(user.channel).Chat(iter(wishes.get, None))
        for key in "abc":
            wishes.put(sample.Wish(key=key))
            assert next(call).key == key
        wishes.put(None)
        assert (list(call), call.code()) == ([], StatusCode.OK)


def test_a_stream_that_is_dropped_or_open_at_the_end_is_no_failure(server, sample):
    with in_process(GrpcUser, server.host) as (user, told):
        stub, wish = sample.Stub(user.channel), sample.Wish(count=1_000, delay_s=0.02)
        before = len(open_streams())
        next(stub.Count(wish))
        wait_until(lambda: len(open_streams()) == before, "the dropped stream's end")
        reader = gevent.spawn(list, stub.Count(wish))
        wait_until(lambda: told.good[COUNT] == 2, "the head")
    assert isinstance(reader.get(timeout=10), gevent.GreenletExit)
    assert (told.bad, user.environment.stats.errors, len(open_streams())) == ({}, {}, before)


@pytest.mark.extended
def test_a_killed_server_cuts_a_stream_and_a_restarting_one_fails_no_call_that_it_took(stubs, sample, tmp_path):
    with serving(stubs, tmp_path) as old, in_process(GrpcUser, old.host) as (user, told):
        stub, answered = sample.Stub(user.channel), []

        def work(name):
            for number in count():
                answered.append(f"echo {stub.Echo(sample.Wish(key=f'{name}{number}'), wait_for_ready=True).key}")
                if is_done:
                    return

        is_done = False
        workers = [gevent.spawn(work, name) for name in "abc"]
        wait_until(lambda: answered, "a reply")
        with serving(stubs, tmp_path, port=old.port) as new:  # grpcio shares its port
            old.signal(signal.SIGTERM)
            wait_until(lambda: not old.running, "the old server's end")
            is_done = True
            gevent.joinall(workers)
            # grpcio itself cancels the calls that wait for one of its threads when it stops.
            assert {text.split(":")[0] for _, text in told.bad} <= {"status CANCELLED"}
            assert sorted(answered) == sorted(new.logged("echo"))
            call = stub.Count(sample.Wish(count=1_000, delay_s=0.02))
            next(call)
        with raising(StatusCode.UNAVAILABLE):
            list(call)
    assert user.environment.stats.get(COUNT, "grpc").num_failures == 1


@pytest.mark.further
def test_tls_checks_the_server_and_presents_a_certificate(stubs, sample, tmp_path):
    files = make_certificates(tmp_path, "DNS:shop.test")
    right = {"tls_cert": files.client_cert, "tls_key": files.client_key, "authority": "shop.test"}
    with serving(stubs, tmp_path, "--tls", files.ca, files.server_cert, files.server_key) as server:

        def code(ca=files.ca, scheme="grpcs", **changes):
            user_class = type("Secure", (GrpcUser,), right | changes)
            with in_process(user_class, f"{scheme}://127.0.0.1:{server.port}", tls_ca=str(ca)) as (user, _):
                return sample.Stub(user.channel).Echo.future(sample.Wish()).code()

        refused = [
            code(files.other_ca),
            code(""),
            code(authority=None),
            code(tls_cert=None, tls_key=None),
            code(scheme="grpc"),
        ]
        assert (code(), refused) == (StatusCode.OK, [StatusCode.UNAVAILABLE] * 5)
        assert len(server.logged("echo")) == 1
    with pytest.raises(OptionMistake):
        tls_context(str(files.ca), str(files.client_cert), str(files.server_key))


@pytest.mark.extended
def test_without_grpcio_the_user_says_what_to_install(tmp_path):
    script = tmp_path / "shop.py"
    script.write_text(
        "import sys\nsys.modules['grpc'] = None\nfrom locust import task\nfrom swarmproof import GrpcUser, Ledger\n"
        "class Shop(GrpcUser):\n    @task\n    def look(self): pass\n"
    )
    arguments = ["-f", script, "--headless", "-t1", "-H", "grpc://127.0.0.1:1"]
    ended = LOCUST.run(*arguments, cwd=tmp_path, timeout=120)
    assert (ended.returncode, "swarmproof[grpc]" in ended.stderr, "Traceback" in ended.stderr) == (1, True, False)


def test_a_call_that_the_script_gives_up_is_a_failure_and_a_plain_cancel_is_none(server, sample):
    with in_process(GrpcUser, server.host) as (user, told):
        stub, slow = sample.Stub(user.channel), sample.Wish(delay_s=2)
        with gevent.Timeout(0.2, False):
            stub.Echo(slow)
        overdue, hedged = stub.Echo.future(slow), stub.Echo.future(slow)
        with pytest.raises(grpc.FutureTimeoutError):
            overdue.result(timeout=0.05)
        assert (overdue.cancel(), hedged.cancel()) == (True, True)
        with raising(StatusCode.DEADLINE_EXCEEDED), user.expect_status(StatusCode.DEADLINE_EXCEEDED):
            stub.Echo(slow, timeout=0.1)
    assert (told.good.total(), sorted(told.bad.values())) == (0, [1, 2])


def test_a_secret_of_the_metadata_is_hidden_where_the_server_quotes_it(server, sample):
    key = "correcthorsebattery"
    with in_process(GrpcUser, server.host) as (user, told), raising(StatusCode.UNAUTHENTICATED):
        sample.Stub(user.channel).Echo(sample.Wish(code=16, details=f"rejected {key}"), metadata=[("x-api-key", key)])
    ((_, text),) = told.bad
    assert ("rejected" in text, key in text) == (True, False)


def test_a_deadline_has_one_text_and_an_earlier_status_keeps_its_own(server, sample):
    with in_process(GrpcUser, server.host) as (user, told):
        stub = sample.Stub(user.channel)
        calls = [stub.Echo.future(sample.Wish(delay_s=0.4), timeout=0.1 + number / 997) for number in range(20)]
        assert {call.code() for call in calls} == {StatusCode.DEADLINE_EXCEEDED}
        flowing = stub.Count(sample.Wish(count=100, delay_s=0.02), timeout=0.3)
        with raising(StatusCode.DEADLINE_EXCEEDED):
            list(flowing)
        with raising(StatusCode.DEADLINE_EXCEEDED):
            stub.Echo(sample.Wish(code=4), timeout=60)
    own = flowing.rpc.failure.text
    assert own.startswith("DEADLINE_EXCEEDED")
    assert {text: count for (name, text), count in told.bad.items() if name == ECHO} == {
        own: 20,
        "status DEADLINE_EXCEEDED": 1,
    }


@pytest.mark.extended
def test_a_stream_without_a_head_leaves_values_missing(server, sample, monkeypatch):
    def missing(call):
        monkeypatch.setattr(recorder.evidence, "streams", StreamWaits())
        call.code()
        return sorted(name.partition(" grpc")[0] for name in recorder.evidence.streams.missing)

    with in_process(GrpcUser, server.host) as (user, _):
        stub = sample.Stub(user.channel)
        assert missing(stub.Count(sample.Wish(count=1))) == []
        assert missing(stub.Count(sample.Wish(count=0))) == ["first event"]
        assert missing(stub.Chat(iter(Queue().get, None), timeout=0.1)) == ["first event", "stream"]


@pytest.mark.parametrize(
    ("method", "has_early_head"),
    [
        ("Chat", False),
        pytest.param("Chat", True, marks=pytest.mark.extended),
        pytest.param("Sum", False, marks=pytest.mark.extended),
    ],
)
def test_a_streamed_request_has_the_servers_time_without_think_time(server, sample, method, has_early_head):
    name, outbox, round_trips_s, store = f"grpc /sample.Sample/{method}", Queue(), [], LatencyStore()
    with in_process(GrpcUser, server.host) as (user, _):
        stub = sample.Stub(user.channel)
        stub.Echo(sample.Wish())
        recorder.gather()
        recorder.flush()
        start = stub.Chat if method == "Chat" else stub.Sum.future
        call = start(iter(outbox.get, None), metadata=[("x-early", "1")] * has_early_head)
        for is_last in (False, True) if method == "Chat" else (True,):
            gevent.sleep(0.4)
            sent_s = time.monotonic()
            outbox.put(sample.Wish(delay_s=0.1))
            if is_last:
                outbox.put(None)
            call.code() if is_last else next(call)
            round_trips_s.append(time.monotonic() - sent_s)
        recorder.gather()
        store.add(recorder.flush())
    times_s = [] if has_early_head else [store.histogram(name).max_us / 1e6]
    if method == "Chat":
        times_s.append(store.metrics.get(f"first event {name}").values().complete.maximum)
        times_s.append(max(waits.total_s for waits in store.evidence.streams.by_name[name].values()))
    assert all(0.09 <= took_s <= max(round_trips_s) + 0.3 for took_s in times_s), times_s
