"""Makes Locust run each task of a user once. Its loop still runs them: only the choice of the next one is replaced."""

from collections import deque
from collections.abc import Callable, Iterable, Iterator
from contextlib import AbstractContextManager
from functools import partial
from typing import Any, Final, Protocol, cast

from gevent import getcurrent
from locust import MarkovTaskSet, SequentialTaskSet, TaskSet, User
from locust.dispatch import UsersDispatcher
from locust.env import Environment
from locust.exception import InterruptTaskSet, RescheduleTask, RescheduleTaskImmediately, StopUser
from locust.user.task import DefaultTaskSet
from locust.user.users import PytestUser

from swarmproof.core.script_objects import attribute_of
from swarmproof.load.locust_adapter import patches
from swarmproof.load.locust_adapter.task_lists import is_task_set
from swarmproof.load.locust_adapter.task_starts import in_iteration
from swarmproof.load.locust_adapter.users import enclosing_sets
from swarmproof.load.locust_adapter.visits.slots import VisitOver
from swarmproof.load.tracking.greenlet_state import greenlet_state
from swarmproof.load.tracking.iterations import begin_iteration

#: The longest `self.wait()` within a task. Without any, a task that polls would flood the server.
BRIEF_WAIT_S: Final = 0.1

#: A user or task set class, and one of its tasks.
TaskKey = tuple[type, Any]


class WalkObserver(Protocol):
    def begin(self, name: str, function: Any, *, is_optional: bool = False) -> None:
        """A task set's hook begins. An optional one is left out if nothing happens in it."""

    def begin_task(self, name: str, function: Any, key: TaskKey) -> None:
        """A task begins."""

    def note_return(self) -> None:
        """The task has ended without an exception."""

    def skip_wait(self, seconds: float) -> None:
        """The think time after a task is skipped."""

    def stoppable(self) -> AbstractContextManager[None]:
        """The context of a task or task set, which is left early when a step takes too long."""

    def after_tasks(self) -> bool:
        """Wait for the other classes. Return True after a call of `retry`, or False when the user is to stop."""


class NoUsers:
    """A dispatcher that starts no users."""

    dispatch_in_progress = False

    def __init__(self, **_: Any) -> None:
        pass

    def new_dispatch(self, *_: Any, **__: Any) -> None:
        pass

    def __iter__(self) -> Iterator[Any]:
        return iter(())


def dispatch_no_users(environment: Environment) -> None:
    """Keep Locust from starting any users, with or without a shape."""
    environment.shape_class, environment.dispatcher_class = None, cast(type[UsersDispatcher], NoUsers)


def walk_task_sets() -> None:
    """From now on, the task sets of a user that `TaskWalk.run` runs follow that walk."""

    @patches.around(TaskSet, "__init__")
    def adopting(initialize: patches.Function, self: Any, parent: Any) -> None:
        initialize(self, parent)
        if walk := vars(self.user).get("swarmproof_walk"):
            walk.adopt(self)


class TaskWalk:
    """The tasks that remain for one user class. `selected` is the name of the only task to run, or "".

    With `fresh_session`, each user stops after one task or sequence.
    """

    def __init__(self, user_class: type, selected: str, observer: WalkObserver, *, fresh_session: bool = False) -> None:
        self._user_class, self._selected, self._observer = user_class, selected, observer
        self.begun: set[TaskKey] = set()
        #: The tasks of the latest `retry`, and how many entries all its calls took from `begun`.
        self._retried: set[TaskKey] = set()
        self._reopened = 0
        #: The tasks that ended without an exception, such as that of `interrupt()`.
        self._returned: set[TaskKey] = set()
        self._scheduled: set[str] = set()
        self._entered: list[type] = []
        self._fresh_session = fresh_session
        #: Whether the current user has begun a task.
        self.has_task = False
        self._is_in_step = False

    @property
    def progress(self) -> int:
        """Grows whenever a task that was due begins."""
        return len(self.begun) + self._reopened

    def retry(self, user: User, tasks: set[TaskKey]) -> bool:
        """Make these tasks due again, and return whether any is."""
        leaves = _leaves(type(user), _tasks_of(user), set())
        self._retried = {key for key in leaves if key in tasks and not self._only_ends_sequence(*key)}
        enclosing = {
            (holder, task)
            for holder, task in self.begun
            if is_task_set(task) and self._retried.intersection(_leaves(task, _tasks_of(task), set()))
        }
        reopened = self.begun & (self._retried | enclosing)
        self.begun -= reopened
        self._reopened += len(reopened)
        return bool(self._retried)

    def _only_ends_sequence(self, holder: type, task: Any) -> bool:
        """A final `interrupt()` has already run after the others, and is no reason to repeat them."""
        is_last = issubclass(holder, SequentialTaskSet) and task is _tasks_of(holder)[-1]
        return is_last and (holder, task) not in self._returned

    def names(self, user: User) -> list[str]:
        """Return the names of all tasks of a user."""
        return list(dict.fromkeys(self._name(*pair) for pair in _leaves(type(user), _tasks_of(user), set())))

    def remaining(self, user: User) -> list[str]:
        pairs = _leaves(type(user), _tasks_of(user), set())
        return list(dict.fromkeys(self._name(*pair) for pair in pairs if self._is_due(*pair)))

    def run(self, user: Any, on_error: Callable[[Exception], None]) -> None:
        """Run the user in place of `user.run()`. `on_error` gets the exceptions for which Locust has no event."""
        self.has_task = False
        if not isinstance(user, PytestUser):
            user.swarmproof_walk = self
            type(user).run(user)
            return
        for function in filter(partial(self._is_due, type(user)), _tasks_of(user)):
            self._begin(type(user), function)
            begin_iteration(greenlet_state(getcurrent()))
            with self._observer.stoppable():
                try:
                    function.obj(next(function.fixturedef.func(user)))
                except Exception as error:
                    on_error(error)

    def adopt(self, task_set: Any) -> None:
        is_root = isinstance(task_set, DefaultTaskSet)
        holder = self._user_class if is_root else type(task_set)
        order, sleep, chosen = self._order(task_set, holder), task_set._sleep, list[Any]()
        is_in_sequence = any(isinstance(one, SequentialTaskSet) for one in enclosing_sets(task_set))

        if isinstance(task_set, SequentialTaskSet):
            vars(task_set)["swarmproof_step"] = 1  # for `has_steps_left`: its only pass lasts until it is interrupted
        execute, is_executing = task_set.execute_task, False

        def get_next_task() -> Any:
            nonlocal order
            if (task := next(order, None)) is not None:
                if self._fresh_session and self.has_task and not is_in_sequence:
                    raise VisitOver
                chosen[:] = [task]
                return task
            if not is_root:
                raise InterruptTaskSet
            if not self._observer.after_tasks():
                raise StopUser
            order = self._order(task_set, holder)
            return get_next_task()

        def execute_task(task: Any) -> None:
            nonlocal is_executing
            if is_executing:  # a task calls another
                execute(task)
                return
            if not (chosen and chosen.pop() is task):  # from `schedule_task`, with which a task can repeat itself
                if (name := self._name(holder, task)) in self._scheduled:
                    return
                self._scheduled.add(name)
            is_executing = True
            try:
                self._execute(execute, holder, task)
            finally:
                is_executing = False

        def sleep_briefly(seconds: float) -> None:
            if not self._is_in_step:
                self._observer.skip_wait(seconds)
            task_set.user._cp_last_wait_time = 0  # or `constant_pacing` would add the skipped time to its next wait
            sleep(min(seconds, BRIEF_WAIT_S) if self._is_in_step else 0)

        patches.replace(task_set, "get_next_task", get_next_task)
        patches.replace(task_set, "execute_task", execute_task)
        if is_root or type(task_set).execute_next_task is TaskSet.execute_next_task:
            step = in_iteration(lambda _: execute_task(task_set._task_queue.popleft()))
            patches.replace(task_set, "execute_next_task", partial(step, task_set))
        else:
            name, override = f"{holder.__name__}.execute_next_task", task_set.execute_next_task
            patches.replace(task_set, "execute_next_task", partial(self._call_hook, name, override, is_optional=True))
        patches.replace(task_set, "_sleep", sleep_briefly)
        self._is_in_step = True
        for hook in ("on_start", "on_stop"):
            if not is_root and getattr(holder, hook) is not getattr(TaskSet, hook):
                announced = partial(self._call_hook, f"{holder.__name__}.{hook}", getattr(task_set, hook))
                patches.replace(task_set, hook, announced)

    def _call_hook(self, name: str, hook: Callable[[], None], *, is_optional: bool = False) -> None:
        self._observer.begin(name, hook, is_optional=is_optional)
        hook()

    def _execute(self, execute: Callable[[Any], None], holder: type, task: Any) -> None:
        if is_task_set(task):
            self.begun.add((holder, task))
        else:
            self._begin(holder, task)
        self._entered.append(holder)
        try:
            with self._observer.stoppable():
                execute(task)
                self._returned.add((holder, task))
                self._observer.note_return()
        except RescheduleTask, RescheduleTaskImmediately:
            pass  # they differ only in the think time
        finally:
            self._entered.pop()
            self._is_in_step = False

    def _begin(self, holder: type, task: Any) -> None:
        self.begun.add(key := (holder, attribute_of(task, "__func__", task)))
        self._is_in_step = self.has_task = True
        self._observer.begin_task(self._name(holder, task), task, key)

    def _order(self, task_set: Any, holder: type) -> Iterator[Any]:
        is_due = partial(self._is_due, holder)
        tasks = _tasks_of(task_set.user if holder is self._user_class else task_set)
        if not tasks:  # the script chooses them itself, or Locust raises its error
            choose = type(task_set).get_next_task
            if not any("get_next_task" in vars(base) for base in holder.__mro__ if not _is_locusts(base)):
                self._observer.begin("tasks" if holder is self._user_class else f"{holder.__name__}.tasks", choose)
            yield choose(task_set)
        elif isinstance(task_set, MarkovTaskSet):
            yield (current := tasks[0])
            while path := next((path for path in _paths(holder, current) if is_due(path[-1])), None):
                yield from path
                current = path[-1]
        elif isinstance(task_set, SequentialTaskSet):
            for place, task in enumerate(tasks):
                if task not in self._entered and (not self._selected or any(map(is_due, tasks[place:]))):
                    yield task
        else:
            returned = [task for task in tasks if (holder, task) in self._returned]
            if holder is not self._user_class and any(map(is_due, returned)):
                # A task is retried in a new instance of its set, which lacks what the others had stored.
                yield from [task for task in returned if (holder, task) not in self._retried]
            for task in tasks:
                before = -1
                # A task set that interrupted itself is entered again, but a sequence would only repeat its start.
                while is_due(task) and before < len(self.begun):
                    before = len(self.begun)
                    yield task

    def _is_due(self, holder: type, task: Any) -> bool:
        is_new = (holder, attribute_of(task, "__func__", task)) not in self.begun
        if not is_task_set(task):
            name = self._name(holder, task)
            return is_new and (
                not self._selected or f".{self._user_class.__name__}.{name}".endswith(f".{self._selected}")
            )
        entered = {holder, *self._entered}
        if task in entered or (not is_new and issubclass(task, SequentialTaskSet | MarkovTaskSet)):
            return False
        if not (tasks := _tasks_of(task)):
            return is_new and not self._selected
        return any(self._is_due(*pair) for pair in _leaves(task, tasks, entered))

    def _name(self, holder: type, task: Any) -> str:
        task = attribute_of(task, "func", task)  # functools.partial
        name = str(attribute_of(task, "__name__", None) or attribute_of(task, "name", type(task).__name__))
        return name if holder is self._user_class else f"{holder.__name__}.{name}"


def _is_locusts(kind: type) -> bool:
    return kind.__module__.startswith("locust.")


def _tasks_of(holder: Any) -> list[Any]:
    """`holder` is a user, a task set or its class."""
    kind: Any = holder if isinstance(holder, type) else type(holder)
    if issubclass(kind, MarkovTaskSet):
        return list(dict.fromkeys([kind.current, *(path[-1] for path in _paths(kind, kind.current))]))
    tasks = holder.functions if issubclass(kind, PytestUser) else holder.tasks or ()
    return list(tasks if issubclass(kind, SequentialTaskSet) else dict.fromkeys(tasks))


def _leaves(holder: type, tasks: Iterable[Any], seen: set[type]) -> Iterator[tuple[type, Any]]:
    seen.add(holder)
    for task in tasks:
        if not is_task_set(task):
            yield holder, task
        elif task not in seen:
            yield from _leaves(task, _tasks_of(task), seen)


def _paths(chain: type, start: Any) -> Iterator[list[Any]]:
    """Yield the shortest series of transitions to each other task of a Markov chain, the nearest first."""
    waiting, seen = deque([[start]]), {start}
    while waiting:
        path = waiting.popleft()
        names = path[-1].weighted_transitions  # `transitions` also has those with a weight of 0
        for task in (getattr(chain, name) for name in names):
            if task not in seen:
                seen.add(task)
                waiting.append([*path, task])
                yield [*path[1:], task]
