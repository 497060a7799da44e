"""Ends a test after a number of tasks, in whichever process they ran."""

from typing import Any

import gevent
from locust import events
from locust.runners import WorkerRunner

TASKS = 12


@events.init.add_listener
def count_tasks(runner: Any, **_: Any) -> None:
    done: list[None] = []

    def on_task(**_: Any) -> None:
        done.append(None)
        if len(done) == TASKS:
            gevent.spawn(runner.quit)

    if not isinstance(runner, WorkerRunner):
        runner.register_message("task", on_task)


def task_done(user: Any) -> None:
    user.environment.runner.send_message("task")
