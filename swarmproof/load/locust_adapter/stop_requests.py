"""Notices the `StopTest` of a user, which `User.run` catches as if it were `StopUser`."""

import sys
from collections.abc import Callable
from typing import Any

from locust import User
from locust.exception import StopTest
from locust.runners import Runner, WorkerRunner

from swarmproof.load.locust_adapter import patches
from swarmproof.load.locust_adapter.users import unwrap_on_stop, wrap_on_stop

_on_stop_test: Callable[[StopTest], None] | None = None


def watch_stop_requests(runner: Runner, on_stop_test: Callable[[StopTest], None]) -> None:
    """Call `on_stop_test` when a user of this process has raised `StopTest`, after its `on_stop`."""
    global _on_stop_test
    _on_stop_test = on_stop_test
    patches.unwrap(User, "run")
    patches.wrap(User, "run", _watching_run)
    if isinstance(runner, WorkerRunner):  # for a constructor's `StopTest`, Locust would stop only this worker
        patches.replace(runner, "spawn_users", _reporting(runner.spawn_users))


def report_stop_test(error: BaseException | None) -> bool:
    """Pass on an exception that has ended a user or a part of one. Returns whether it will end the test."""
    if not (isinstance(error, StopTest) and _on_stop_test):
        return False
    _on_stop_test(error)
    return True


def _watching_run(original: patches.Function) -> patches.Function:
    def run(self: User) -> None:
        wrap_on_stop(self, _stop_and_report)
        try:
            original(self)
        except StopTest as error:  # raised by `on_stop`
            report_stop_test(error)
        finally:
            unwrap_on_stop(self)

    return run


def _stop_and_report(on_stop: Callable[..., Any], *arguments: Any, **named: Any) -> Any:
    """Locust calls `on_stop` while it handles the exception that has stopped the user."""
    cause = sys.exception()
    try:
        return on_stop(*arguments, **named)
    finally:
        report_stop_test(cause)


def _reporting(spawn_users: patches.Function) -> patches.Function:
    def spawn(*arguments: Any, **named: Any) -> Any:
        try:
            return spawn_users(*arguments, **named)
        except StopTest as error:
            report_stop_test(error)
            return []

    return spawn
