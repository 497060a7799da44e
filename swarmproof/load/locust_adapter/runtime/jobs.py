"""Hands state to the greenlets and executor jobs that a greenlet starts."""

import functools
import weakref
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor
from typing import Any

from gevent import Greenlet, getcurrent

from swarmproof.load.locust_adapter.patches import Function, around

Job = Callable[[], Any]
Submit = Callable[[Job], Future[Any]]

#: By the name of a greenlet's attribute, what turns its value into that of the work which the greenlet starts.
_inherited: dict[str, Callable[[Any], Any]] = {}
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


def inherit(attribute: str, derive: Callable[[Any], Any] = lambda value: value) -> None:
    """From now on, greenlets and executor jobs get this attribute from the greenlet that starts them."""
    if not _inherited:
        Greenlet.add_spawn_callback(_on_spawn)
        intercept_jobs(_submit_for_current)
    _inherited[attribute] = derive


def _inheritance() -> dict[str, Any]:
    state = vars(getcurrent())
    return {name: derive(state[name]) for name, derive in _inherited.items() if state.get(name)}


def _on_spawn(greenlet: Any) -> None:
    vars(greenlet).update(_inheritance())


def _submit_for_current(submit: Submit, job: Job) -> Future[Any]:
    """An executor's thread works for whoever submitted its current job, not for the greenlet that caused its start."""
    state = _inheritance() | {"job_submitter": weakref.ref(getcurrent())}

    def adopt(values: dict[str, Any]) -> None:
        for name in (*_inherited, "job_submitter"):
            setattr(getcurrent(), name, values.get(name))

    def run() -> Any:
        adopt(state)
        try:
            return job()
        finally:
            adopt({})

    return submit(run)
