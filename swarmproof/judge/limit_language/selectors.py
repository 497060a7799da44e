"""The samples that a selector stands for. `selector_syntax` says how it is written.

A class or task becomes a view of the records, on which the rest of the limit is evaluated. `*` becomes one limit for
each name. A stage is a period, which `stages.locate` takes out of the selector before anything here applies.

Because of the views, phases, windows, stalls and hangs need no second set of rules.
"""

import re
from collections.abc import Collection, Iterable
from dataclasses import dataclass, replace
from functools import partial
from typing import Final

from swarmproof.core.lookups import lookup
from swarmproof.core.message import Message
from swarmproof.judge.limit_language import limit_names as names
from swarmproof.judge.limit_language.limits import Limit
from swarmproof.judge.limit_language.selector_syntax import Selector, parse_selector, why_not_by_class
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.measurements.roles import Role
from swarmproof.records.measurements.sender_pages import Source
from swarmproof.records.measurements.senders import NO_SENDER
from swarmproof.records.measurements.task_times import TaskScope, split_operation, whole_tasks
from swarmproof.records.service.failure_places import TaskFailure

_REPEAT: Final = "repeat the run with this release"
_NO_STAGE: Final = Message("the run has no such stage")


@dataclass(frozen=True)
class Selection:
    """The samples of a task, of one or more classes, or of one request name of a class."""

    selector: Selector
    store: LatencyStore
    #: Samples that may or may not belong to it; None without any.
    doubtful: LatencyStore | None = None
    #: Why the records cannot say which samples belong to it.
    obstacle: Message | None = None
    #: Whether only some runs of the task were timed.
    is_sampled: bool = False
    #: The runs of the task that sent no request. They are not among the samples.
    empty_runs: int = 0
    #: The classes that it is restricted to, or whose users have run the task.
    classes: tuple[str, ...] = ()
    #: The full name of the one request that it is restricted to.
    request: str | None = None

    @property
    def is_task(self) -> bool:
        return bool(self.selector.task)

    @property
    def has_samples(self) -> bool:
        """Without any, a limit was not measured, like one on a mistyped name."""
        return bool(self.store.operations() or self.store.refused.count(self.request) or self.doubtful)

    def why_unanswerable(self, limit: Limit) -> Message | None:
        """Return why the records cannot give this limit's figure; None if they can."""
        if self.obstacle or not self.is_task:
            return self.obstacle
        if self.is_sampled and limit.is_of_distribution:
            return Message(
                "the records do not have the time of each run of the task",
                f"repeat the run with a threshold on {limit.metric}{{{self.selector}}}, which times each run",
            )
        is_attributed = all(map(self.store.evidence.load.is_attributed, self.classes))
        if (limit.statistic.is_ratio and not is_attributed) or (self.empty_runs and not self.store.outcomes()[0]):
            return Message(
                "no run of the task both reported a request and succeeded"
                if is_attributed
                else "requests were reported outside the tasks, so their failures belong to none",
                "limit the requests by name, or put a group() around the task's work",
            )
        return None


@lookup
def selector_of(store: LatencyStore, wanted: str | None) -> Selector | None:
    """Return None for the name of a request or metric."""
    run = store.whole_run
    if (selector := parse_selector(wanted, partial(_is_name, run))) is None:
        return None
    tasks = {name: set(account.tasks) for name, account in run.evidence.load.classes.items()}
    for sender, operation in run.task_runs.sources() if selector.task else ():
        tasks.setdefault(sender, set()).add(split_operation(operation)[1])  # the accounts have no sequences
    return selector.as_defined(tasks)


def _is_name(run: LatencyStore, text: str) -> bool:
    is_name = names.find_metric(run, text) or names.find_request(run, text)
    return bool(is_name or names.all_names(run).why_ambiguous(text))


@lookup
def selection_of(store: LatencyStore, wanted: str | None) -> Selection | None:
    """Return the samples of a class or task; None for a mere name or `*`. `store` may be such a view itself."""
    selector, store = selector_of(store, wanted), store.viewed
    if selector is None:
        return None
    if selector.problem or selector.stage:
        return Selection(selector, store.restricted_to([]), obstacle=selector.problem or _NO_STAGE)
    if selector.task:
        return _of_task(store, selector)
    if not selector.user_class:
        return None
    selection = replace(_of_classes(store, (selector.user_class,)), selector=selector)
    return _of_name(store, selection) if selector.name and not selection.obstacle else selection


def selection_for(store: LatencyStore, limit: Limit) -> Selection | None:
    """As `selection_of`. A limit that names only a stage is on the classes which have that stage, like its row."""
    if limit.operation is None and limit.stage and limit.stage.classes:
        return _of_classes(store.viewed, limit.stage.classes)
    return selection_of(store, limit.operation)


@lookup
def store_for(store: LatencyStore, wanted: str | None) -> LatencyStore:
    """Return the store that has the samples of this name, class or task."""
    selection = selection_of(store, wanted)
    return selection.store if selection else store.with_listeners(names.find_request(store, wanted))


def is_each(store: LatencyStore, limit: Limit) -> bool:
    selector = None if limit.statistic.is_of_service else selector_of(store, limit.operation)
    return selector is not None and selector.is_each and not selector.stage


def is_of_task(store: LatencyStore, limit: Limit) -> bool:
    selector = selector_of(store, limit.operation)
    return selector is not None and bool(selector.task)


def each_name(store: LatencyStore) -> list[str]:
    """Return the names that `*` stands for: those that a limit without a name covers."""
    return store.request_rows()


def limits_by_name(store: LatencyStore, limit: Limit) -> dict[str, Limit]:
    """Return the same limit on each request that its `*` stands for."""
    own = store_for(store, limit.operation)
    found, evidence = each_name(own), store.evidence
    if limit.is_of_distribution:  # their times are not those of replies
        found = [name for name in found if name not in evidence.intervals and not _is_only_sent(own, name)]
    elif limit.statistic.is_ratio:
        found = sorted({*found, *own.rows_in(Role.PUSH)})
    return {name: limit_on(store, limit, name) for name in found}


def expanded(store: LatencyStore, limit: Limit) -> list[Limit]:
    """Return one limit for each name in place of `*`; any other limit as it is."""
    return list(limits_by_name(store, limit).values()) if is_each(store, limit) else [limit]


def limit_on(store: LatencyStore, limit: Limit, request: str) -> Limit:
    """Return the same limit on one request in place of `*`, or with "" on all of them together."""
    name = names.REQUEST_PREFIX + request if store.viewed.metrics.get(request) else request
    selector = replace(selector_of(store, limit.operation) or Selector(), name=name, is_each=False)
    shown = replace(selector, stage=limit.stage.number) if limit.stage else selector
    left = re.sub(r"\{.*\}", lambda _: f"{{{shown}}}", limit.left, count=1) if request else limit.left
    return replace(limit, operation=str(selector) or None, left=left)


def _is_only_sent(store: LatencyStore, name: str) -> bool:
    if name not in store.evidence.one_way or not (seconds := store.seconds(name)):
        return False
    return store.sends(name, seconds[0], seconds[-1] + 1) >= sum(store.outcomes(name)[:3])


def covered_requests(store: LatencyStore, wanted: Iterable[str | None]) -> set[str | None]:
    """Return the names all of whose requests limits on these names or selectors watch; None stands for all names."""
    found: set[str | None] = set()
    accounts, watched = store.evidence.load.classes, set[Source]()
    for name in wanted:
        if (selector := selector_of(store, name)) is None:
            found.add(names.find_request(store, name) or name)
        elif (selection := selection_of(store, name)) is None:
            found |= {None, *each_name(store)}
        elif selector.name:
            watched.add((selector.user_class, selection.request or ""))
        else:
            sources, runs = set(selection.store.sources()), store.task_runs
            for one in accounts.keys() & selection.classes:
                if not selector.task or sources >= {*whole_tasks(runs.sources(one))}:
                    watched |= {(one, request) for request in accounts[one].requests}
    if watched:
        sent = {(one, request) for one, account in accounts.items() for request in account.requests}
        found |= {request for _, request in sent & watched} - {request for _, request in sent - watched}
    return found


def counts_failure(store: LatencyStore, limit: Limit, failure: TaskFailure) -> bool:
    """Whether a limit counts a failed request, or the task that it has failed."""
    if (selection := selection_for(store, limit)) is None:
        if limit.operation is None or is_each(store, limit):
            return failure.operation in each_name(store)
        return names.find_request(store, limit.operation) == failure.operation
    selector = selection.selector
    if selector.stage or selector.problem:
        return False
    if selector.task:
        return is_in_task(selector, failure.class_name, (failure.task, failure.sequence), store.evidence.load.classes)
    requests = [selection.request] if selector.name else each_name(store)
    return failure.class_name in selection.classes and failure.operation in requests


def is_in_task(selector: Selector, user_class: str, tasks: Iterable[str], classes: Collection[str]) -> bool:
    """Whether a request that a user of this class sent within these tasks or sequences is part of the selected task."""
    is_named = any(names_task(selector.task, user_class, task, classes) for task in filter(None, tasks))
    return selector.user_class in ("", user_class) and (is_named or selector.task == user_class)


@lookup
def _of_classes(store: LatencyStore, classes: tuple[str, ...]) -> Selection:
    views = [view for name in classes if (view := store.of_class(name)) is not None]
    if len(views) < len(classes):
        obstacle = Message("this run's records do not say which class sent each request", _REPEAT)
        return Selection(Selector(), store.restricted_to([]), obstacle=obstacle, classes=classes)
    view = views[0]
    if views[1:]:
        view = store.restricted_to([source for part in views for source in part.sources()])
        view.refused = store.refused.of_senders(classes)
    # A thread of a third-party client may report the requests of any user.
    unattributed = [source for source in store.sources(NO_SENDER) if source[1] in store.evidence.custom]
    doubtful = store.restricted_to(unattributed) if unattributed and store.has_senders else None
    return Selection(Selector(), view, doubtful, classes=classes)


def _of_name(store: LatencyStore, of_class: Selection) -> Selection:
    """Narrow a class to one request. Only the names of that class count in finding it, also those of the warm-up."""
    selector, run = of_class.selector, store.whole_run
    sent = _names_of_class(store, selector.user_class)
    request = sent.find(selector.name)
    if request is None:
        is_metric = names.find_metric(run, selector.name)
        obstacle = why_not_by_class(selector.name) if is_metric else sent.why_ambiguous(selector.name)
        return replace(of_class, store=store.restricted_to([]), doubtful=None, obstacle=obstacle)
    view = store.restricted_to(of_class.store.sources_of(request))
    view.user_class, view.refused = selector.user_class, of_class.store.refused
    is_doubtful = of_class.doubtful and request in names.names_of_load(of_class.doubtful)
    doubtful = store.restricted_to([(NO_SENDER, request)]) if is_doubtful else None
    return replace(of_class, store=view, doubtful=doubtful, request=request)


@lookup
def _names_of_class(store: LatencyStore, user_class: str) -> names.NameIndex:
    of_class = _of_classes(store, (user_class,))
    own = (store.whole_run.of_class(user_class) or of_class.store).operations()
    return names.NameIndex({*own, *(of_class.doubtful.operations() if of_class.doubtful else ())})


def _of_task(store: LatencyStore, selector: Selector) -> Selection:
    runs, accounts = store.task_runs, store.evidence.load.classes
    if store.has_senders:
        sources = _task_sources(runs.sources(selector.user_class or None), selector.task, accounts.keys())
        classes = sorted({sender for sender, _ in sources})
    else:  # releases up to 0.5.0 recorded only functions, and not for each class
        sources = [source for source in runs.sources() if split_operation(source[1])[1] == selector.task]
        classes = [name for name, account in accounts.items() if selector.task in account.tasks]
        is_of_one_class = len(classes) == 1 and selector.user_class in ("", classes[0])
        if not sources or not is_of_one_class or accounts[classes[0]].visits:
            obstacle = Message("this run's records do not have the runs of that task", _REPEAT)
            return Selection(selector, store.restricted_to([]), obstacle=obstacle)
    view = store.restricted_to(sources, of=runs)
    view.user_class = classes[0] if len(classes) == 1 else ""
    view.refused = store.refused.of_senders(classes)
    unnamed = [
        source
        for source in runs.sources()
        if split_operation(source[1]) == (TaskScope.VISIT, "") and source[0] in classes and source not in sources
    ]
    return Selection(
        selector,
        view,
        store.restricted_to(unnamed, of=runs) if unnamed else None,
        is_sampled=not store.sampled_tasks.isdisjoint(sources),
        empty_runs=sum(store.empty_task_runs[source] for source in sources),
        classes=tuple(classes),
    )


def _task_sources(sources: list[Source], wanted: str, classes: Collection[str]) -> list[Source]:
    if wanted in classes:
        return whole_tasks([source for source in sources if source[0] == wanted])
    found = [source for source in sources if names_task(wanted, source[0], split_operation(source[1])[1], classes)]
    with_visits = {sender for sender, operation in found if split_operation(operation)[0] is TaskScope.VISIT}
    return [one for one in found if one[0] not in with_visits or split_operation(one[1])[0] is TaskScope.VISIT]


def names_task(wanted: str, user_class: str, task: str, classes: Collection[str]) -> bool:
    """Whether `wanted` refers to this task as this class runs it. `task` is a qualified name, such as "Base.buy".

    A name that begins with one of `classes` means only that class's users, wherever the task is defined.
    """
    prefix, dot, rest = wanted.partition(".")
    if dot and prefix in classes:
        return prefix == user_class and (task in (wanted, rest) or task.endswith(f".{rest}"))
    return task == wanted
