"""Declarations, values and the client, with a runner in this process."""

import copy
import json
import sys
from collections import OrderedDict, namedtuple
from types import SimpleNamespace

import gevent
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from locust.env import Environment

from swarmproof import Feed, setup
from swarmproof.client.recording.expectations import is_match, wrong_result
from swarmproof.core.read_only import ReadOnlyDict
from swarmproof.core.redaction import known, redact
from swarmproof.load.locust_adapter.run_time import RunTimer
from swarmproof.load.process.processes import setup_phase as phase
from swarmproof.load.setups.registry import SETUPS, SetupError
from swarmproof.load.setups.values import MAX_BYTES, decode, encode
from swarmproof.workloads.setups.client import UnexpectedResponse

SCALARS = st.none() | st.booleans() | st.integers() | st.floats(allow_nan=False) | st.text() | st.binary()
PLAIN = st.recursive(SCALARS, lambda inner: st.lists(inner) | st.dictionaries(SCALARS, inner), max_leaves=10)


@pytest.fixture
def start(monkeypatch):
    """Return a function that starts a test with the setups declared so far, and returns its `SetupPhase`."""
    for table in ("declared", "encoded", "_values"):
        monkeypatch.setattr(SETUPS, table, {})
    monkeypatch.setattr(phase, "READERS", set())
    for table in ("_names", "_feeds", "_sources"):
        monkeypatch.setattr(f"swarmproof.load.feeds.feed._fleet.{table}", {})
    monkeypatch.setattr("swarmproof.load.feeds.feed._fleet._runner", None)

    def start_test(host=None):
        environment, starts = Environment(host=host, parsed_options=SimpleNamespace()), []
        runner = environment.create_local_runner()
        runner.start = lambda: starts.append(True)
        setups = phase.SetupPhase(environment, RunTimer(environment, print, print), bool)
        runner.start()
        runner.quit()
        assert bool(starts) != bool(setups.status.failure)
        return setups

    yield start_test
    known.forget()


@given(PLAIN | st.just(-(2**200)) | st.just("\ud800"))
@settings(derandomize=True, max_examples=50, deadline=None)
def test_plain_data_keeps_its_types(value):
    assert repr(decode(encode(value), is_read_only=True)) == repr(value)


@pytest.mark.parametrize(
    "value",
    [{"canary"}, ["canary", object()], {("canary", 1): 2}, namedtuple("Row", "a")("canary"), [bytes(MAX_BYTES)]],
)
def test_other_values_are_refused_without_being_shown(start, value):
    setup(lambda: value)
    failure = start().status.failure
    assert failure
    assert "canary" not in failure


def test_a_value_is_read_only_and_its_copies_and_rows_are_not(start):
    rows = setup(lambda: ({"tags": [1]}, 7))
    supply = Feed(rows)
    start()
    for change in (rows().pop, rows().reverse, rows()[0].clear, rows()[0]["tags"].pop):
        with pytest.raises(TypeError):
            change()
    copy.deepcopy(rows())[0]["tags"].pop()
    supply.next()["tags"].pop()
    assert list(supply) == [7]
    assert json.dumps(rows()) == '[{"tags": [1]}, 7]'


@pytest.mark.parametrize("value", [[], {"rows": [1]}, "text", None])
def test_a_feed_needs_a_list_before_the_load(start, value):
    Feed(setup(lambda: value))
    assert start().status.failure


def test_secrets_in_a_value_are_hidden_and_names_are_not(start):
    setup(lambda: [{"password": "open-sesame", "id": "9f8a7b6c5d4e3f2a", "name": "blue-mug"}])
    start()
    assert redact("open-sesame 9f8a7b6c5d4e3f2a blue-mug") == "*** *** blue-mug"


def test_wrong_declarations_and_calls_are_refused(start):
    async def waiting(client): ...

    @setup
    def token():
        return 1

    for function in (waiting, lambda self: 1, lambda client, other: 1, lambda token: 1, "name"):
        with pytest.raises(TypeError):
            setup(function)
    with pytest.raises(SetupError):
        token()
    start()
    for mistake in (lambda: token("client"), lambda: f"Bearer {token}"):
        with pytest.raises(SetupError):
            mistake()


def test_setups_that_need_each_other_fail(start):
    @setup
    def hen():
        return egg()

    @setup
    def egg():
        return hen()

    assert "hen -> egg -> hen" in start().status.failure


def test_concurrent_callers_share_one_execution(start):
    calls = []

    @setup
    def first():
        return [job.get() for job in [gevent.spawn(second), gevent.spawn(second)]]

    @setup
    def second():
        calls.append(gevent.sleep(0.001))
        return len(calls)

    start()
    assert first() == [1, 1]


def test_a_refused_value_is_cleaned_up(start):
    done = []

    @setup
    def wrong():
        yield object()
        done.append(True)

    assert start().status.failure
    assert done


def test_a_second_yield_fails_the_clean_up(start):
    @setup
    def rows():
        yield from (1, 2)

    assert list(map(type, start().clean_up())) == [SetupError]


def caught(client, path, decide):
    with client.get(path, catch_response=True) as response:
        decide(response)


def test_an_error_status_fails_unless_it_is_expected(start, run, server):
    (run.folder / "fail-bad").touch()
    url = server.start()
    accepted = [
        lambda client: client.get("/bad", expect={200, 422}),
        lambda client: caught(client, "/bad", lambda response: response.success()),
        lambda client: pytest.raises(UnexpectedResponse, client.get, "/bad"),  # noqa: RUF061
    ]
    refused = [
        lambda client: client.get("/bad"),
        lambda client: client.get("/bad", expect={"error": str}),
        lambda client: client.get("/bad", catch_response=True),
        lambda client: client.get("/good", expect=201),
        lambda client: client.get("/good").json()["missing"],
        lambda client: caught(client, "/bad", bool),
        lambda client: caught(client, "/good", lambda response: response.failure("wrong")),
        lambda client: gevent.spawn(client.get, "/bad").join(),
        lambda client: sys.exit(client.get("/good") and 0),
    ]
    for action in accepted + refused:
        SETUPS.declared.clear()
        setup(lambda client, action=action: bool(action(client)))
        failure = start(url).status.failure
        assert f"GET /{server.names()[-1]}" in failure if action in refused else not failure


@pytest.mark.parametrize(("kind", "fits"), [(dict, True), (ReadOnlyDict, True), (OrderedDict, False)])
def test_a_value_is_a_plain_dict_for_an_expectation(kind, fits):
    expected, result = kind(id=1), {"id": 1, "name": "mug"}
    assert (wrong_result(expected, result) is None, is_match(expected, result)) == (fits, fits)
