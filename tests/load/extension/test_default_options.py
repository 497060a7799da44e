"""A worker that is told to spawn users goes on with its load at once."""

from collections.abc import Iterator
from importlib.metadata import version
from types import SimpleNamespace
from typing import Any

import pytest
from gevent.pool import Group
from locust import argument_parser
from locust.rpc import Message
from locust.runners import WorkerRunner

from swarmproof.load.locust_adapter.default_options import remember_default_options

Parsers = list[str]


@pytest.fixture
def parsers(monkeypatch: pytest.MonkeyPatch) -> Parsers:
    """A line for each command line parser that is built; Locust answers as it does without us."""
    asked = argument_parser.default_args_dict
    monkeypatch.setattr(argument_parser, "default_args_dict", getattr(asked, "__wrapped__", asked))
    built: Parsers = []
    build = argument_parser.get_empty_argument_parser

    def count(*arguments: Any, **named: Any) -> Any:
        built.append("a parser")
        return build(*arguments, **named)

    monkeypatch.setattr(argument_parser, "get_empty_argument_parser", count)
    return built


def spawn_messages() -> Iterator[Message]:
    options = {**argument_parser.default_args_dict(), "keys": 7, "tags": ["mine"]}
    for timestamp in (1.0, 2.0, 3.0):
        job = {"timestamp": timestamp, "host": "tcp://127.0.0.1:1", "stop_timeout": 0, "parsed_options": options}
        yield Message("spawn", job | {"user_classes_count": {}}, None)


def handle(messages: list[Message]) -> Any:
    """What a worker makes of them; its options."""
    options = SimpleNamespace(keys=1, tags=None, loglevel="DEBUG")
    worker: Any = object.__new__(WorkerRunner)
    worker.client = SimpleNamespace(send=lambda message: None)
    worker.client_id, worker.worker_state, worker.last_received_spawn_timestamp = "worker", "running", 0
    worker.environment = SimpleNamespace(parsed_options=options, parsed_locustfiles=None, host="", stop_timeout=0)
    worker.greenlet, worker.spawning_greenlet, worker.start_worker = Group(), None, lambda users: None
    for message in messages:
        worker.handle_message(message)
    return options


@pytest.mark.extended
def test_a_spawn_message_builds_no_command_line_parser(parsers: Parsers) -> None:
    messages = list(spawn_messages())
    remember_default_options()
    remember_default_options()  # by another locustfile
    parsers.clear()
    options = handle(messages)
    assert len(parsers) <= 1, "the first one asks, and none after it"
    assert (options.keys, options.tags, options.loglevel) == (7, ["mine"], "DEBUG"), "and only custom ones are taken"


@pytest.mark.extended
@pytest.mark.skipif(not version("locust").startswith("2.47."), reason="later versions build one parser per message")
def test_without_it_each_message_builds_dozens(parsers: Parsers) -> None:
    """When Locust does this no more, `default_options.py` can go."""
    messages = list(spawn_messages())
    parsers.clear()
    handle(messages)
    assert len(parsers) > 100


def test_the_answer_is_the_callers_own(parsers: Parsers) -> None:
    remember_default_options()
    argument_parser.default_args_dict().clear()
    assert "num_users" in argument_parser.default_args_dict()
