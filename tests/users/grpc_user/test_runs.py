"""Whole runs with GrpcUser. Counts and verdicts are compared with what the server logged or stored."""

import json
import shutil
import sys

import pytest

from swarmproof.targets.runtime.sockets.ports import free_ports
from tests.support.certificates import make_certificates
from tests.support.real_runs import RealRun, count_in

IMPORTS = """
import itertools, os, gevent, grpc
from locust import constant, task
from sample_pb2 import Wish
from sample_pb2_grpc import SampleStub
from swarmproof import GrpcUser, Ledger, invariant

class Base(GrpcUser):
    abstract = True
    wait_time = constant(0.05)

    def on_start(self):
        self.stub = SampleStub(self.channel)
"""
LEDGER = """
def listed(client):
    return (reply.key for reply in SampleStub(client.channel).ListKeys(Wish()))

def look_up(client, key):
    try:
        return SampleStub(client.channel).GetKey(Wish(key=key)).key
    except grpc.RpcError:
        return None

def carelessly(client):
    try:
        yield from (reply.key for reply in SampleStub(client.channel).ListKeys(Wish(count=5, code=14)))
    except grpc.RpcError:
        pass

keys = Ledger("keys", read=listed, refused=grpc.StatusCode.FAILED_PRECONDITION)
copies = Ledger("copies", lookup=look_up, follows=keys)
numbers = itertools.count()

@invariant
def keys_are_listed(client):
    assert list(listed(client))

class Writer(Base):
    @task
    def put(self):
        with keys.write() as ref:
            self.stub.Put(Wish(key=ref, code=9 if next(numbers) % 10 == 9 else 0, delay_s=0.01))
"""
WATCHER = """
class Watcher(Base):
    @task
    def watch(self):
        for reply in self.stub.Count(Wish(key="w", count=10_000, delay_s=0.05)):
            pass
"""
PUT, COUNT, ECHO = (f"grpc /sample.Sample/{name}" for name in ("Put", "Count", "Echo"))
#: Four users make that many calls in about a second and a half.
WHEN = "after 100 operations"
KILL = f"kill app {WHEN} restart 500ms"
#: An open stream is no finished operation, so the test injects these.
CUT, PAUSE = ("kill app", 0.5), ("pause app", 3)


@pytest.fixture
def run(stubs, tmp_path):
    def run(script, *faults, server="", target=None, lines=300, meanwhile=None, thresholds=None, **load):
        """The load ends when the server has logged so many `lines` since the last heal; with 0, by itself."""
        shutil.copytree(stubs, tmp_path, dirs_exist_ok=True)
        (tmp_path / "script.py").write_text(IMPORTS + script)
        command = f"{sys.executable} {tmp_path}/server.py {{port}} {tmp_path} {server}"
        plan = {
            "target": [{"kind": "command", "name": "app", "command": command, "ready": "tcp:{port}"} | (target or {})],
            "load": {"locustfile": str(tmp_path / "script.py"), "users": 4, "spawn_rate": 100} | load,
            "thresholds": thresholds or {},
            "tolerate": [f"failures{{{PUT}}}"] if LEDGER in script else [],  # its Writer has every tenth refused
        }
        with RealRun(tmp_path) as live:
            live.start(plan, *(f"--fault={fault}" for fault in faults), rate=None, until_stopped=bool(lines))
            live.wait_for_heals(len(faults))
            live.after(lines, count_in(tmp_path / "calls.log"))
            if meanwhile:
                meanwhile(live)
            return (live.stop() if lines else live.finish()).fields

    run.logged = lambda start: sum(line.startswith(start) for line in (tmp_path / "calls.log").read_text().splitlines())
    return run


@pytest.mark.further
@pytest.mark.slow
@pytest.mark.extended(keep=["healthy"])
@pytest.mark.parametrize(
    ("faults", "load"),
    [
        pytest.param([], {}, id="healthy"),
        pytest.param([KILL], {"lines": 450, "workers": 2}, id="kill"),
        pytest.param([f"rolling-restart app {WHEN} restart 2s"], {"lines": 450}, id="restart"),
        pytest.param(
            [f"link app drop {WHEN} for 3s"],
            {"lines": 450, "options": {"timeout": 1, "depth": 2}},
            id="link",
        ),
    ],
)
def test_counts_agree_with_the_servers_log(run, faults, load):
    result = run(LEDGER, *faults, **load)
    keys, puts, stored = result.ledgers["keys"], result.requests[PUT], run.logged("put ")
    assert result.exit_code == 0, result.output
    assert result.ledgers["copies"].verdict == "valid", result.output
    assert 20 < keys.acknowledged <= stored == keys.found <= keys.acknowledged + keys.indeterminate
    assert puts.count - puts.failed == keys.acknowledged
    in_flight = 8
    assert 0 <= keys.refused + keys.indeterminate - puts.failed <= in_flight
    if faults:
        assert result.outages[0].outage_s > 0
    else:
        assert 0 <= run.logged("echo ") - stored - keys.refused <= in_flight
    assert "RpcError" not in result.output


@pytest.mark.further
def test_lost_writes_are_found_and_a_caught_error_is_no_absence(run):
    # Writes that the stop interrupts are stored but not acknowledged, and could outnumber the losses of a slow run.
    script = """
    def on_start(self):
        super().on_start()
        self.environment.stop_timeout = 20

careless = Ledger("careless", read=carelessly, follows=keys)
"""
    result = run(LEDGER + script, server="--loses 7")
    keys = result.ledgers["keys"]
    assert (result.verdict, result.ledgers["careless"].verdict) == ("invalid", "unknown"), result.output
    assert 0 < keys.acknowledged - run.logged("put ") <= keys.lost <= run.logged("echo ") // 7


@pytest.mark.extended
@pytest.mark.parametrize(("is_stored", "verdict"), [(True, "valid"), (False, "unknown")])
def test_a_stream_from_before_the_first_block_acknowledges_nothing(run, is_stored, verdict):
    script = f"""
from queue import Queue

keys = Ledger("keys", read=lambda client: (one.key for one in SampleStub(client.channel).ListKeys(Wish())))
numbers = itertools.count()

class Chatter(Base):
    def on_start(self):
        super().on_start()
        self.wishes = Queue()
        self.replies = self.stub.Chat(iter(self.wishes.get, None))

    @task
    def chat(self):
        with keys.write() as ref:
            self.wishes.put(Wish(key=ref))
            next(self.replies)
        if {is_stored} or next(numbers) % 5 < 4:
            self.stub.Put(Wish(key=ref))
        with keys.write() as ref:
            self.stub.Put(Wish(key=ref))
"""
    keys = run(script).ledgers["keys"]
    assert (keys.verdict, keys.lost or 0) == (verdict, 0)
    assert 0 < keys.acknowledged <= keys.indeterminate


@pytest.mark.extended
def test_a_plans_host_has_tls_and_a_link_for_the_users_and_the_reader(run, tmp_path):
    files = make_certificates(tmp_path / "tls")
    script = f"Base.tls_cert, Base.tls_key = '{files.client_cert}', '{files.client_key}'\n{LEDGER}"
    server = f"--tls {files.ca} {files.server_cert} {files.server_key}"
    load = {"host": "grpcs://127.0.0.1:{app.port}", "options": {"tls_ca": str(files.ca)}}
    result = run(script, f"link app latency=300ms {WHEN} for 2s", server=server, **load)
    assert (result.verdict, result.ledgers["keys"].found) == ("valid", run.logged("put ")), result.output
    assert result.requests[PUT].percentiles.max_ms >= 300


@pytest.mark.extended
def test_a_ledger_can_listen_to_a_stream(run):
    script = """
def watching(skipped):
    return lambda client: (reply.key for reply in SampleStub(client.channel).WatchKeys(Wish(count=skipped)))

Ledger("all", listen=watching(0), follows=keys, within="2s")
Ledger("late", listen=watching(3), follows=keys, within="2s")
"""
    result = run(LEDGER + script)
    assert (result.ledgers["all"].verdict, result.ledgers["late"].lost) == ("valid", 3), result.output


@pytest.mark.extended
def test_a_stream_that_is_silent_at_the_end_misses_a_limit_on_its_gaps(run):
    def meanwhile(live):
        live.hold(2)
        live.fault("pause app")
        live.hold(3)

    result = run(WATCHER, lines=4, meanwhile=meanwhile, thresholds={f"max{{event gap {COUNT}}}": "< 2s"})
    assert [row["holds"] for row in result.checks["thresholds"].evidence["results"]] == [False], result.output


@pytest.mark.extended
@pytest.mark.parametrize("fault", [None, CUT, PAUSE], ids=["open", "cut", "stalled"])
def test_a_stream_is_open_cut_or_stalled(run, fault):
    limits = {f"p50{{event gap {COUNT}}}": ["> 40ms", "< 200ms"]} if fault is None else {}

    def meanwhile(live):
        live.hold(2)
        if fault:
            live.fault(fault[0], for_s=fault[1])
            live.wait_for_heals()
            live.wait_for(lambda: fault is PAUSE or run.logged("count ") >= 8, "new streams")
        live.hold(3)

    result = run(WATCHER, lines=4, meanwhile=meanwhile, thresholds=limits)
    streams = result.requests[COUNT]
    assert (result.verdict, result.exit_code, result.unplanned_outages) == ("valid", 0, ()), result.output
    if fault is CUT:
        assert streams.failed >= 4
        assert (streams.count - streams.failed, run.logged("count ")) == (4, 8)
    else:
        assert (streams.count, streams.failed, run.logged("count ")) == (4, 0, 4)
    if fault is PAUSE:
        assert 2 <= result.outages[0].outage_s <= 5


@pytest.mark.extended
@pytest.mark.parametrize(("delay_s", "is_valid"), [(0, True), (100, False)], ids=["flowing", "unread"])
def test_an_upload_that_is_open_at_the_end_is_unanswered_only_if_the_server_holds_it_up(run, delay_s, is_valid):
    script = f"""
class Uploader(Base):
    @task
    def upload(self):
        self.stub.Sum(iter([Wish()]))
        wishes = (gevent.sleep(0.05) or Wish(data=bytes(500_000), delay_s={delay_s}) for _ in range(1_000))
        self.stub.Sum(wishes, timeout=60)
"""
    result = run(script, users=1, lines=0, run_time=7, thresholds={"max": "< 2s"})
    assert result.ok == is_valid, result.output


@pytest.mark.extended
def test_a_rate_counts_calls_and_waiting_for_a_free_lane_counts_too(run):
    script = "class Caller(Base):\n    @task\n    def echo(self):\n        self.stub.Echo(Wish(delay_s={}))\n"
    easy = run(script.format(0.1), users=2, options={"rate": 40, "depth": 8}, lines=0, run_time=4).requests[ECHO]
    assert 100 <= easy.count <= run.logged("echo ") <= 165
    assert 100 <= easy.percentiles.p50_ms < 300
    assert (
        run(script.format(0.1), users=2, options={"rate": 40}, lines=0, run_time=4).requests[ECHO].percentiles.p50_ms
        > 500
    )


@pytest.mark.extended
def test_a_pause_between_calls_is_no_response_time_and_a_failed_start_or_shared_stub_is_reported(run):
    script = """
class Caller(Base):
    @task
    def echo(self):
        call = self.stub.Echo.future(Wish())
        gevent.spawn(list, self.stub.Count(Wish(count=5, delay_s=0.1)))
        gevent.sleep(0.5)
        call.result()
        self.stub.Echo(Wish())

class Denied(Caller):
    def on_start(self):
        SampleStub(self.channel).Put(Wish(code=16))

class Sharing(Caller):
    def on_start(self):
        Sharing.stub = getattr(Sharing, "stub", None) or SampleStub(self.channel)
        self.stub.Echo(Wish())
"""
    result = run(script, users=6, lines=45)
    assert 0 < result.requests[ECHO].percentiles.min_ms <= result.requests[ECHO].percentiles.p90_ms < 250
    assert (result.verdict, result.checks["user code"].evidence["exceptions"]) == ("unknown", 3), result.output


ETCD = """
from etcd_pb2 import PutRequest, RangeRequest
from etcd_pb2_grpc import KVStub

def entries(client):
    found = KVStub(client.channel).Range(RangeRequest(key=b"o/", range_end=b"o0")).kvs
    return {one.key[2:].decode(): one.value.decode() for one in found}

orders = Ledger("orders", entries=entries)

class Writer(Base):
    @task
    def put(self):
        kv = KVStub(self.channel)
        with orders.write(value="new") as ref:
            kv.Put(PutRequest(key=f"o/{ref}".encode(), value=b"new"), timeout=2)
        with orders.change(ref, "paid"):
            kv.Put(PutRequest(key=f"o/{ref}".encode(), value=b"paid"), timeout=2)
        found = kv.Range(RangeRequest(key=f"o/{ref}".encode()), timeout=2).kvs
        orders.saw(ref, found[0].value.decode() if found else None)
"""


@pytest.mark.extended
@pytest.mark.skipif(not shutil.which("etcd"), reason="etcd is not installed")
@pytest.mark.parametrize(
    ("data", "verdict"), [("{data}/etcd", "valid"), ("{data}/etcd-$$", "invalid")], ids=["kept", "wiped"]
)
def test_a_ledger_on_etcd(run, data, verdict):
    client, peer = "http://127.0.0.1:{port}", f"http://127.0.0.1:{free_ports(1)[0]}"
    command = f"exec etcd --data-dir={data} --listen-client-urls={client} --advertise-client-urls={client}"
    command += f" --listen-peer-urls={peer} --initial-advertise-peer-urls={peer} --initial-cluster=default={peer}"
    target = {"command": f"sh -c {json.dumps(command)}", "ready": f"{client}/health"}
    result = run(ETCD, KILL, target=target, lines=0)
    orders = result.ledgers["orders"]
    assert (result.verdict, orders.lost > 0, orders.changes > 20) == (verdict, verdict == "invalid", True), (
        result.output
    )


UNCONFIRMED = """
def listed(client):
    return (reply.key for reply in SampleStub(client.channel).ListKeys(Wish()))

ledgers = {name: Ledger(name, read=listed) for name in ("left", "future", "named", "deleted")}

class Writer(Base):
    @task
    def put(self):
        for ledger in ledgers.values():
            with ledger.write() as ref:
                self.stub.Put(Wish(key=ref))
        # The server confirms each of these, and stores none.
        with ledgers["left"].write() as ref:
            next(self.stub.Count(Wish(key=ref, count=2, delay_s=0.2)))
        with ledgers["future"].write() as ref:
            future = self.stub.Echo.future(Wish(key=ref, delay_s=0.05))
        future.result()
        with ledgers["named"].write() as ref:
            list(self.stub.ListKeys(Wish(key=ref, count=1)))
        with ledgers["deleted"].write() as ref:
            self.stub.Echo(Wish(key=ref))
        with ledgers["deleted"].delete(ref):
            self.stub.Echo(Wish(key=ref, code=5))
"""


@pytest.mark.extended
def test_no_confirmed_write_is_lost_under_a_valid_verdict(run):
    verdicts = {name: one.verdict for name, one in run(UNCONFIRMED, users=1, lines=120).ledgers.items()}
    assert verdicts == {"left": "unknown", "future": "unknown", "named": "unknown", "deleted": "invalid"}
