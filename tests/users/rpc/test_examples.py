"""The examples of failed calls and handshakes."""

import uuid

import pytest
from gevent import getcurrent
from gevent.pywsgi import WSGIServer
from locust import constant

from swarmproof import JsonRpcUser
from swarmproof.client.recording.failures import ServerError
from swarmproof.load.script.exchanges import QuotedCredentials, RawExchange
from swarmproof.load.script.failure_examples import FailureExamples
from swarmproof.load.tracking.latest_reply import LATEST_REPLY
from swarmproof.load.tracking.recorder import recorder
from swarmproof.records.examples.exchange import LINE_CHARS
from swarmproof.records.measurements.evidence import Place
from tests.load.in_process import in_process


def exchange_of(request_type, name, exception):
    raw = RawExchange(request_type, name, exception=exception)
    return raw.redacted(raw.credentials())


def test_the_text_of_a_failure_hides_only_the_credentials_of_its_request():
    quoted = QuotedCredentials()

    def shown(member, value):
        error = ServerError(f"no {value} here", 7)
        error.sent = {"user": "anna", "password": "other", member: value}
        return str(quoted.hidden_in("login", error))

    assert [shown("user", name) for name in ("peter", "susan")] == ["error 7: no peter here", "error 7: no susan here"]
    assert {shown("password", value) for value in ("tulip", "daisy", "tulip", "Summer-2024!")} == {
        "error 7: no *** here"
    }


@pytest.mark.parametrize("server", ["ws"], indirect=True)
@pytest.mark.parametrize("think_s", [0, 1])
def test_a_failed_call_has_its_reply_without_its_password(server, think_s):
    with in_process(type("Caller", (JsonRpcUser,), {"wait_time": constant(think_s)}), server.url) as (user, _):
        user.client.call("echo", [1])
        user.client.call("raw", [{"error": {"code": 7, "message": "no", "data": "not tulip"}, "password": "tulip"}])
        error = exchange_of("jsonrpc", "raw", exception=user.client.last_failure)
        user.client.call("echo", [{"seats": 0}], expect={"seats": 1})
        wrong = exchange_of("jsonrpc", "echo", exception=user.client.last_failure)
    assert (error.status, error.content, error.request_body) == (
        "7",
        '{"code": 7, "message": "no", "data": "not ***"}',
        "",
    )
    assert "tulip" not in error.reply
    assert (wrong.content, list(dict(wrong.ids))) == ('{"seats": 0}', ["id"])


@pytest.mark.parametrize("server", ["ws"], indirect=True)
@pytest.mark.parametrize("think_s", [0, 1])
def test_an_exception_has_the_result_before_it_without_secrets(server, think_s, monkeypatch):
    examples = FailureExamples()
    with in_process(type("Caller", (JsonRpcUser,), {"wait_time": constant(think_s)}), server.url) as (user, _):
        user.client.call("echo", [1])
        user.client.call("echo", [{"password": "tulip", "said": "tulip", "t": "k8Zq3vXw71LmPd92", "seats": 0}])
        reply = LATEST_REPLY.before_exception(getcurrent())
    monkeypatch.setattr(recorder, "run", True)
    examples.add_exception(Place(False, "KeyError", "a.py:1", "Caller.book"), "'token'", reply)
    (record,) = examples.take()
    assert record["content"] == '{"password": "***", "said": "***", "t": "***", "seats": 0}'
    assert record["reply"].endswith(f'"result": {record["content"]}}}')


@pytest.mark.parametrize("server", ["ws"], indirect=True)
def test_no_part_of_a_token_remains_where_a_result_is_cut(server, monkeypatch):
    examples = FailureExamples()
    with in_process(JsonRpcUser, server.url) as (user, _):
        user.client.call("echo", [[" " * (LINE_CHARS - 20), "k8Zq3vXw71LmPd92Hj5Rt6Yu"]])
        reply = LATEST_REPLY.before_exception(getcurrent())
    monkeypatch.setattr(recorder, "run", True)
    examples.add_exception(Place(False, "KeyError", "a.py:1", "Caller.book"), "'token'", reply)
    (record,) = examples.take()
    assert "k8Z" not in str(record)


def test_a_refused_handshake_has_its_body_without_its_token():
    def refuse(environ, start_response):
        start_response("403 Forbidden", [])
        return [b"no seat for " + environ["QUERY_STRING"].partition("=")[2].encode()]

    server = WSGIServer(("127.0.0.1", 0), refuse, log=None)
    server.start()
    url = f"ws://127.0.0.1:{server.server_port}/?token=tulip"
    with server, in_process(type("Caller", (JsonRpcUser,), {}), url) as (user, _):
        user.client.connect_deadline_s = 0
        user.client.call("echo", [1])
        assert exchange_of("jsonrpc", "echo", exception=user.client.last_failure).reply == "no seat for ***"


def test_one_other_reason_is_noticed_among_thousands_with_ids(monkeypatch):
    monkeypatch.setattr(recorder, "run", True)
    examples = FailureExamples()
    for number in range(5_000):
        examples.add("rpc", "buy", ValueError(f"{'pool exhausted' if number == 4_000 else 'busy'} {uuid.uuid4()}"))
    assert ["pool exhausted" in record["error"] for record in examples.take()] == [False, False, False, True]
