"""Hands state to the greenlets and executor jobs that a greenlet starts."""

import functools
import weakref
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor
from typing import Any

from gevent import Greenlet, getcurrent

from swarmproof.load.locust_adapter.patches import Function, around
from swarmproof.load.tracking.greenlet_state import GreenletState, greenlet_state
from swarmproof.load.tracking.internal_errors import internal_errors

Job = Callable[[], Any]
Submit = Callable[[Job], Future[Any]]

_interceptors: list[Callable[[Submit, Job], Future[Any]]] = []


def intercept_jobs(interceptor: Callable[[Submit, Job], Future[Any]]) -> None:
    """Pass each job of a `ThreadPoolExecutor` through a function that submits it, or another in its place."""
    if not _interceptors:
        around(ThreadPoolExecutor, "submit")(_submit)
    _interceptors.append(interceptor)


def _submit(original: Function, executor: Any, function: Any, /, *arguments: Any, **named: Any) -> Future[Any]:
    submit: Submit = functools.partial(original, executor)
    for interceptor in _interceptors:
        submit = functools.partial(interceptor, submit)
    return submit(functools.partial(function, *arguments, **named))


@functools.cache
def inherit_state() -> None:
    """From now on, greenlets and executor jobs inherit from the `GreenletState` of the greenlet that starts them."""
    Greenlet.add_spawn_callback(_on_spawn)
    intercept_jobs(_submit_for_current)


def _on_spawn(greenlet: Any) -> None:
    try:
        greenlet_state(greenlet).inherit_from(greenlet_state(getcurrent()))
    except Exception as error:  # not raised again: ending the load needs new greenlets too
        internal_errors.add_and_log(error)


def _submit_for_current(submit: Submit, job: Job) -> Future[Any]:
    """An executor's thread works for whoever submitted its current job, not for the greenlet that caused its start."""
    submitter, at_submission = weakref.ref(getcurrent()), GreenletState()
    at_submission.inherit_from(greenlet_state(getcurrent()))

    def run() -> Any:
        state = greenlet_state(getcurrent())
        state.inherit_from(at_submission)
        state.job_submitter = submitter
        try:
            return job()
        finally:
            state.inherit_from(GreenletState())
            state.job_submitter = None

    return submit(run)
