"""An endless listener passes `swarmproof try` only while it receives something."""

import re
import sys
from contextlib import closing, contextmanager

import pytest

from swarmproof.core.units import NS_PER_S
from swarmproof.load.rehearsal.journal import PushTimes
from swarmproof.targets.runtime.sockets.loopback import accepts
from swarmproof.targets.runtime.sockets.ports import free_ports
from tests.supervisor.rehearsal.problems import failed
from tests.support.processes import Process, wait_until
from tests.support.real_runs import real_run

SCRIPT = r"""
import gevent, locust, swarmproof
from gevent.pywsgi import WSGIServer

def serve(environ, start):
    start("200 OK", [("Content-Type", "text/event-stream")])
    yield b"data: hello\n\n"
    for _ in range(600):
        gevent.sleep(0.2)
        yield b"data: tick\n\n" if environ["PATH_INFO"] == "/ticks" else b": heartbeat\n\n"

server = WSGIServer(("127.0.0.1", 0), serve, log=None)
server.start()
HOST = f"http://127.0.0.1:{server.server_port}"

class Caught(swarmproof.FastHttpUser):
    host = HOST

    @locust.task
    def caught(self):
        with self.client.get(PATH, stream=True, catch_response=True) as response:
            list(response.iter_events())

class Plain(swarmproof.FastHttpUser):
    host = HOST

    @locust.task
    def plain(self):
        list(self.client.get(PATH, stream=True).iter_events())

class Stock(locust.HttpUser):
    host = HOST

    @locust.task
    def stock(self):
        list(self.client.get(PATH, stream=True).iter_lines())
"""


@pytest.mark.extended
@pytest.mark.parametrize(("path", "code"), [("/ticks", 0), ("/heartbeats", 1)])
def test_an_endless_stream_passes_while_it_has_events(tmp_path, path, code):
    (tmp_path / "listeners.py").write_text(f"PATH = {path!r}\n{SCRIPT}")
    done = real_run(tmp_path, "listeners.py", "--task-timeout", "5s", command="try")
    output = done.console
    assert done.returncode == code, output
    assert failed(output) == {"caught", "plain", "stock"} if code else "3 steps passed" in output, output


PUSHING = r"""
import sys, time
from concurrent.futures import ThreadPoolExecutor
import grpc
from websockets.sync.server import serve

def names(path):
    # A greeting, and then ticks, or only the messages that nobody waits for.
    yield "tick"
    for _ in range(300):
        time.sleep(0.2)
        yield "tick" if path == "/ticks" else "other"

def push(connection):
    _, path, *is_filtered = connection.request.path.split("/")
    for name in names(f"/{path}"):
        if name == "tick" or is_filtered:
            connection.send('{"jsonrpc": "2.0", "method": "%s", "params": []}' % name)

def watch(path, _):
    return (b"tick" for name in names(path.decode()) if name == "tick")

server = grpc.server(ThreadPoolExecutor(2))
handlers = {"Watch": grpc.unary_stream_rpc_method_handler(watch)}
server.add_generic_rpc_handlers([grpc.method_handlers_generic_handler("Feed", handlers)])
server.add_insecure_port(f"127.0.0.1:{sys.argv[2]}")
server.start()
serve(push, "127.0.0.1", int(sys.argv[1])).serve_forever()
"""

LISTENERS = r"""
import locust, swarmproof

class Library(swarmproof.WebSocketClientUser):
    host = WS + PATH

    @locust.task
    def library(self):
        connection = self.client.connect()
        while True:
            connection.recv()

class Rpc(swarmproof.JsonRpcUser):
    host = WS + PATH + "/and-others"

    @locust.task
    def rpc(self):
        while True:
            next(self.client.pushes("tick"))

class Messages(swarmproof.WebSocketMessagesUser):
    host = WS + PATH

    def encode(self, request_id, message):
        return message

    def reply_to(self, received):
        return None

    @locust.task
    def messages(self):
        list(self.client.pushes())

class Stream(swarmproof.GrpcUser):
    host = GRPC

    @locust.task
    def stream(self):
        list(self.channel.unary_stream("/Feed/Watch")(PATH.encode()))
"""


@contextmanager
def listeners(folder, path):
    ports = free_ports(2)
    names = f"PATH, WS, GRPC = {path!r}, 'ws://127.0.0.1:{ports[0]}', 'grpc://127.0.0.1:{ports[1]}'"
    (folder / "listeners.py").write_text(names + LISTENERS)
    with closing(Process([sys.executable, "-c", PUSHING, *map(str, ports)], cwd=folder)):
        wait_until(lambda: accepts("127.0.0.1", ports[0]), "the server")
        yield


@pytest.mark.extended
@pytest.mark.parametrize(("path", "code"), [("/ticks", 0), ("/greeting", 1)])
def test_an_endless_listener_passes_while_it_gets_what_it_waits_for(tmp_path, path, code):
    with listeners(tmp_path, path):
        done = real_run(tmp_path, "listeners.py", "--task-timeout", "5s", command="try")
    assert done.returncode == code, done.console
    assert not code or failed(done.console) == {"library", "rpc", "messages", "stream"}, done.console
    assert not re.search(r"websocket message .* ms", done.console), "a push has no response time"


GREETED = r"""
import gevent, locust, swarmproof
from gevent.server import StreamServer
from websockets.server import ServerProtocol

def greet(sock, _):
    protocol = ServerProtocol()
    protocol.receive_data(sock.recv(65536))
    protocol.send_response(protocol.accept(protocol.events_received()[0]))
    protocol.send_text(b"hello")
    sock.sendall(b"".join(protocol.data_to_send()))
    sock.recv(1)

server = StreamServer(("127.0.0.1", 0), greet)
server.start()

class Greeted(swarmproof.WebSocketMessagesUser):
    host = f"ws://127.0.0.1:{server.server_port}"

    def encode(self, request_id, message):
        return message

    def reply_to(self, received):
        return None

    @locust.task
    def greeting(self):
        assert next(self.client.pushes()) == "hello"
"""


@pytest.mark.extended
def test_a_greeting_that_arrives_with_the_handshake_is_a_push(tmp_path):
    (tmp_path / "greeted.py").write_text(GREETED)
    done = real_run(tmp_path, "greeted.py", command="try")
    assert done.returncode == 0, done.console
    assert re.search(r"websocket message +ok *$", done.console, re.MULTILINE), done.console


@pytest.mark.extended
@pytest.mark.parametrize("name", ["Library", "Messages"])
def test_a_run_counts_pushes_as_no_replies(tmp_path, name):
    with listeners(tmp_path, "/ticks"):
        result = real_run(tmp_path, "listeners.py", name, "-u", "2", "-t", "2s", "--workers", "2", rate=None).fields
    evidence = result.checks["protocol"].evidence
    assert (result.exit_code, evidence["replies_checked"], evidence["pushes"]) == (0, 0, result.total.count)


@pytest.mark.parametrize(
    ("seconds", "expected"), [([], False), ([1], False), ([1, 2, 3], False), ([2, 5, 8], True), ([6], True)]
)
def test_pushes_count_until_they_are_overdue(seconds, expected):
    times = PushTimes(latest_ns=0)
    for second in seconds:
        times.add(second * NS_PER_S)
    assert times.is_flowing(10 * NS_PER_S) == expected
