"""A script's private helpers do not replace the internals of the user class that it extends."""

from typing import Any

import gevent
import pytest
from locust import task

from swarmproof import FastHttpUser
from tests.load.in_process import in_process
from tests.users.store.small_store import Node, serving
from tests.users.store.small_user import Small


def test_helpers_and_internals_of_the_same_name_both_work() -> None:
    names = ("_read", "_mix", "_workload", "_payload_bytes")
    script: Any = type("Script", (Small,), dict.fromkeys(names, lambda _: "helper"))
    with serving(Node()) as host, in_process(script, host) as (user, requests):
        user.put_register()
        user.read_register()
        assert (requests.good["put"], requests.good["get"]) == (1, 1)
        assert {getattr(user, name)() for name in names} == {"helper"}


@pytest.mark.parametrize(
    ("base", "method", "is_refused"),
    [
        (Small, lambda _: object(), True),
        (Small, lambda _, _node: object(), True),
        (Small, Small._make_client, False),
        (FastHttpUser, FastHttpUser._make_client, False),
    ],
)
def test_a_helper_that_replaces_the_client_is_refused(base: Any, method: Any, is_refused: bool) -> None:
    script: Any = type("Script", (base,), {"_make_client": method})
    with serving(Node()) as host, in_process(base, f"http://{host.partition('://')[2]}") as (user, _):
        other = script(user.environment)
        assert ("_make_client" in other.mistake) == (other.client is None) == is_refused
        if is_refused:
            running = gevent.spawn(other.run)
            gevent.sleep(0)
            running.kill()
            running.get()  # raises if the refusal could not be reported


@pytest.mark.parametrize(
    ("method", "is_refused"),
    [(lambda _: None, True), (task(lambda _, _size=1: None), True), (Small.configure, False)],
)
def test_a_task_or_helper_named_configure_is_refused(method: Any, is_refused: bool) -> None:
    script: Any = type(Small)("Script", (Small,), {"configure": method})
    with serving(Node()) as host, in_process(Small, host) as (user, _):
        other = script(user.environment)
        assert ("Script.configure" in other.mistake) == (other.client is None) == is_refused
