"""The messages of a real master pass its filters, then its observers, and then reach Locust."""

import pytest
from locust import __version__
from locust.env import Environment
from locust.rpc import Message

from swarmproof.load.locust_adapter.channel.master_messages import master_messages
from swarmproof.load.locust_adapter.membership.last_worker import LastWorker
from swarmproof.load.locust_adapter.run_time import RunTimer


@pytest.fixture
def master():
    runner = Environment().create_master_runner("127.0.0.1", 0)
    yield runner
    runner.greenlet.kill()
    runner.server.socket.context.destroy(linger=0)  # Locust's `close` leaves the context


def receive(master, kind, worker):
    master.handle_message(worker, Message(kind, __version__, worker))


def test_observers_get_the_allowed_messages_before_locust(master):
    seen, messages = [], master_messages(master.environment)
    messages.observe("client_ready", lambda worker, _: seen.append((worker, worker in master.clients)))
    messages.add_filter(lambda worker, _: worker != "refused")
    receive(master, "client_ready", "refused")
    receive(master, "client_ready", "admitted")
    assert (seen, list(master.clients)) == ([("admitted", False)], ["admitted"])


def test_the_last_workers_quit_is_observed_once_when_it_is_delivered(master):
    seen, last = [], LastWorker(master, lambda _: True)
    master_messages(master.environment).observe("quit", lambda worker, _: seen.append(worker))
    receive(master, "client_ready", "first")
    receive(master, "quit", "first")
    assert (seen, list(master.clients)) == ([], ["first"])
    receive(master, "client_ready", "second")
    last.deliver()
    assert (seen, list(master.clients)) == (["first"], ["second"])


def test_the_run_timer_keeps_the_wrappers_of_a_plugin(master, monkeypatch):
    monkeypatch.setattr("swarmproof.load.locust_adapter.run_time.ENDINGS", {})
    seen, test_start = [], master.environment.events.test_start
    master.handle_message = lambda _, message: seen.append(message.type)
    test_start.fire = lambda **_: seen.append("test_start")
    RunTimer(master.environment, print, print).install()
    receive(master, "heartbeat", "worker")
    test_start.fire(environment=master.environment)
    assert seen == ["heartbeat", "test_start"]
