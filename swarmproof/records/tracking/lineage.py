"""Relates the greenlets and executor jobs that a task has started to the task and its user."""

import functools
import weakref
from collections.abc import Callable, Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from typing import Any, Final

from greenlet import getcurrent

#: How far the chain of spawning greenlets is followed from a request to its user.
_ANCESTORS: Final = 4

Job = Callable[[], Any]
Submit = Callable[[Job], Future[Any]]

#: By the name of a greenlet's attribute, what turns its value into that of the work which the greenlet starts.
_inherited: dict[str, Callable[[Any], Any]] = {}


def lineage(greenlet: Any) -> Iterator[Any]:
    """Yield a greenlet, the one that spawned it or submitted its job, and so on, up to `_ANCESTORS` greenlets."""
    for _ in range(_ANCESTORS):
        yield greenlet
        spawner = getattr(greenlet, "job_submitter", None) or getattr(greenlet, "spawning_greenlet", None)
        if spawner is None or (greenlet := spawner()) is None:
            return


def intercept_jobs(interceptor: Callable[[Submit, Job], Future[Any]]) -> None:
    """Pass each job of a `ThreadPoolExecutor` through a function that submits it, or another in its place."""
    submit: Any = ThreadPoolExecutor.submit

    @functools.wraps(submit)
    def intercepted(executor: Any, function: Any, /, *arguments: Any, **named: Any) -> Future[Any]:
        return interceptor(functools.partial(submit, executor), functools.partial(function, *arguments, **named))

    ThreadPoolExecutor.submit = intercepted  # type: ignore[method-assign]


def inherit(attribute: str, derive: Callable[[Any], Any] = lambda value: value) -> None:
    """From now on, greenlets and executor jobs get this attribute from the greenlet that starts them."""
    if not _inherited:
        from gevent import Greenlet  # the supervisor and plugins import this module, and must not load gevent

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


def note_failure(greenlet: Any, at_ns: int) -> None:
    """Note a failed request of this greenlet, for the groups that it or its spawners have open."""
    for one in lineage(greenlet):
        one.last_failure_ns = at_ns


def last_failure_ns(greenlet: Any) -> int:
    """Return when a request of this greenlet, or of one that it spawned, last failed; 0 if none has."""
    return getattr(greenlet, "last_failure_ns", 0)
