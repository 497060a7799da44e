"""`user_number` and `iteration_number`. A number is assigned when it is first read, so unread ones leave no gaps.

Only a test that imports this module follows iterations. It is also recorded, because the records identify the users.
"""

from typing import Any, Final

from gevent import getcurrent
from gevent.event import AsyncResult
from locust import events
from locust.env import Environment
from locust.runners import MasterRunner, WorkerRunner

from swarmproof.load.api.numbering.sources import Counters, RemoteCounters
from swarmproof.load.locust_adapter.task_starts import follow_iterations
from swarmproof.load.process import always_record  # noqa: F401  (attaches itself, and records every test)
from swarmproof.load.tracking.greenlet_state import greenlet_state
from swarmproof.load.tracking.iterations import Numbers, iteration_numbers, user_numbers
from swarmproof.load.tracking.user_life import UserLife

_USER: Final = "user"
_ITERATION: Final = "iteration"

_source: Counters | RemoteCounters | None = None


def user_number(*, per_class: bool = False) -> int:
    """Return the number of the current user. No other user of this test has it, in any worker.

    Users are numbered from 0, in the order in which they first ask. A number is never reused, and each visit of
    `fresh_session` is a new user. With `per_class`, each user class counts separately. In a worker, the first call
    waits for the master. Errors: RuntimeError outside a user's hooks, its tasks and the greenlets that they start.
    """
    life = _current_user(_USER)
    return _number(user_numbers(life), _USER, life.class_name if per_class else "")


def iteration_number(*, per_class: bool = False) -> int:
    """Return the number of the current iteration. No other iteration of this test has it, in any worker.

    An iteration is one task, or one pass through a `SequentialTaskSet`. A user's `on_start` belongs to its first
    iteration, and `on_stop` to its last. Iterations are numbered from 0, in the order in which they first ask.
    With `per_class`, each user class counts separately. In a worker, the first call in each iteration waits for the
    master. Errors: as for `user_number`.
    """
    life = _current_user(_ITERATION)
    return _number(iteration_numbers(life), _ITERATION, life.class_name if per_class else "")


def _current_user(kind: str) -> UserLife:
    if (life := greenlet_state(getcurrent()).life) is None:
        raise RuntimeError(f"{kind}_number() needs a running user: call it in on_start or in a task")
    return life


def _number(numbers: Numbers, kind: str, class_name: str) -> int:
    if _source is None:
        raise RuntimeError(f"import {kind}_number at the top of the locustfile, so that it is set up before the test")
    counter = f"{kind} {class_name}"
    if (number := numbers.get(counter)) is None:
        # It is stored before the wait, so that several greenlets of one task get the same number.
        number = numbers[counter] = AsyncResult()
        _source.assign(counter, number)
    if isinstance(_source, RemoteCounters) and not number.ready():
        _source.wait_for(number)
    return int(number.value)


def _on_init(environment: Environment, **_: Any) -> None:
    global _source
    follow_iterations()
    if isinstance(runner := environment.runner, WorkerRunner):
        _source = RemoteCounters(runner)
        return
    counters = _source = Counters()
    environment.events.test_start.add_listener(counters.restart)
    if isinstance(runner, MasterRunner):
        counters.serve(runner)


events.init.add_listener(_on_init)
