"""Programs written against the names of earlier releases keep working."""

import inspect
import subprocess
import sys
from importlib import import_module
from operator import attrgetter
from unittest.mock import Mock

import pytest
from locust.env import Environment

from swarmproof.commands import cli
from swarmproof.compat.aliases.table import ARGUMENTS, NAMES
from swarmproof.load.connections.session import Session
from swarmproof.load.engine.state import Batch
from swarmproof.records.run_directory import RunDirectory
from swarmproof.targets.base import Surroundings
from swarmproof.targets.guard import Guard
from swarmproof.targets.kv_client import KvConnection
from swarmproof.targets.raft import RaftTarget
from swarmproof.targets.raft_watch import RaftWatch
from swarmproof.users.envelope.user import EnvelopeUser

OLD_PROGRAM = """
import sys
from locust.argument_parser import get_parser
from locust.env import Environment
from protocols.kv import GET, KvRequest
from users.engine.envelope import EnvelopeExchange
from users.envelope import EnvelopeUser
from users.raft_kv import RaftKvClient, RaftKvUser

class Raw(RaftKvClient):
    def _encode(self, request_id, request):
        return request_id, self.connection.session.codec.encode(request_id, request), None
    def _check(self, name, reply, expected):
        return None

class Kv(RaftKvUser):
    host = sys.argv[1]
    def _make_client(self, target):
        return Raw(self, target)

client = Kv(Environment()).client
assert client.put("key", "value")
assert client.perform("get", KvRequest(GET, "key")).reply.value == "value"
assert client.post("get", KvRequest(GET, "key"))

class Mine(EnvelopeExchange):
    pass

class Echo(EnvelopeUser):
    def exchange_class(self):
        assert super().exchange_class() is EnvelopeExchange
        return Mine

user = Echo(Environment(parsed_options=get_parser(default_config_files=[]).parse_args(["--engine"])))
assert type(user.exchange) is type(user.client.connection) is Mine
"""


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    run = RunDirectory.create(tmp_path_factory.mktemp("aliases"), "run")
    with Guard() as guard:
        target = RaftTarget(1, Surroundings(guard, run.nodes_dir, board=None))
        try:
            target.start()
            yield "127.0.0.1", target.members[0].port
        finally:
            target.stop()


@pytest.mark.parametrize("key", NAMES)
def test_every_old_name_leads_somewhere(key):
    module = import_module(f"swarmproof.{key}")
    assert [name for name in NAMES[key] if not hasattr(module, name)] == []
    assert not hasattr(module, "never_existed")


@pytest.mark.parametrize("key", ARGUMENTS)
def test_every_old_keyword_leads_to_a_parameter(key):
    for path, renamed in ARGUMENTS[key].items():
        function = attrgetter(path)(import_module(f"swarmproof.{key}"))
        assert set(renamed.values()) <= set(inspect.signature(function.__wrapped__).parameters)


def test_a_field_has_both_names():
    batch = Batch(b"", places=3, intended_ns=0, call_ns=0, notes=None)
    assert batch.size == batch.places == 3


def test_the_commands_are_functions_of_cli(capsys):
    cli.plans()
    cli.faults()
    assert {"raft-failover", "kill"} <= set(capsys.readouterr().out.split())
    assert callable(cli.run)


def test_an_override_counts_under_either_name():
    class Mixin:
        judge = "old"

    class Old(Mixin, Session):
        pass

    class New(Old):
        error_source = "new"

    assert (Old().error_source, New().judge) == ("old", "new")


def test_a_user_may_have_an_exchange_of_its_own():
    user = EnvelopeUser(Environment())
    user.exchange = "orders"
    assert (user.exchange, user.engine_connection) == ("orders", None)


def test_a_program_of_the_first_release_runs(node):
    subprocess.run([sys.executable, "-c", OLD_PROGRAM, "kv://{}:{}".format(*node)], check=True, timeout=60)


def test_raft_watch_takes_the_arguments_of_both_releases(node):
    ways = {1: lambda timeout_s: KvConnection(*node, timeout_s)}
    for watch in (RaftWatch({1: node}), RaftWatch({1: node}, KvConnection), RaftWatch(ways), RaftWatch(connect=ways)):
        try:
            assert watch.wait_for_leader(30).node == 1
        finally:
            watch.close()


def test_the_released_http_parsers_work():
    chunks = import_module("swarmproof.users.http.chunks").Chunks()
    for _ in range(2):
        chunks.begin()
        assert (chunks.feed(b"3\r\nab"), chunks.is_complete) == ((b"ab", b""), False)
        assert (chunks.feed(b"c\r\n0\r\n\r\nnext"), chunks.is_complete) == ((b"c", b"next"), True)
    heads, raw = import_module("swarmproof.users.http.heads"), b"HTTP/1.1 204 No Content\r\n\r\n"
    assert heads.head_of(raw) is heads.known_head(raw)
    assert heads.known_head(b"nonsense\r\n\r\n") is None
    base = import_module("swarmproof.users.http.urls").parse_base("http://127.0.0.1/api")
    assert (base.below("/a?b").target, base.below("/a b")) == ("/api/a?b", None)


def test_responses_and_verbs_keep_their_released_form():
    response = import_module("swarmproof.users.http.response").Response.of(None, None, b"head body", 5, 10**9)
    assert (response.content, response.elapsed.total_seconds()) == (b"body", 1)

    class Own(import_module("swarmproof.users.http.verbs").Verbs):
        def request(self, method, url, **arguments):
            return method, arguments.get("json")

    assert (Own().get("/"), Own().post("/", json=1)) == (("GET", None), ("POST", 1))


def test_a_released_report_keeps_its_response():
    recording, response = Mock(is_quiet=True), Mock(length=4, first_byte_ns=1, diverted_to="")
    report = import_module("swarmproof.users.http.reports").Report(recording, "/", (1, 2, 3), response, dict)
    report.send(None)
    assert [call.args[:5] for call in recording.count.call_args_list] == [("/", 1, 2, 3, 4)]
    assert report.meta()["response"] is response
