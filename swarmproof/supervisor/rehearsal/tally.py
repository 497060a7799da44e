"""Counts the steps of `swarmproof try`, and selects those of later users that show something new."""

import re
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator
from dataclasses import replace
from typing import Final

from swarmproof.core.listing import name_some
from swarmproof.records.examples.steps import Request, Step
from swarmproof.records.periods import show_s

#: So many distinct failures of one step are shown.
_MAX_FAILURES: Final = 3
#: Failures that differ only in ids and numbers count as one.
_NUMBERED: Final = re.compile(r"\b\w*\d\w*")


class StepTally:
    def __init__(self) -> None:
        #: By owner and name, how often a step was tried, and how often it failed.
        self.tried, self.failed = Counter[tuple[str, str]](), Counter[tuple[str, str]]()
        #: Those of `tried` that have a result. A hook that sends nothing and does not fail has none.
        self.counted: set[tuple[str, str]] = set()
        self._untried: dict[tuple[str, str], None] = {}
        self._may_need_others: set[tuple[str, str]] = set()
        #: The first unrelated page to which each step was redirected.
        self._diverted: dict[tuple[str, str], str] = {}
        self._causes: dict[tuple[str, str], set[frozenset[str]]] = defaultdict(set)
        #: By the script's line, the latest request of a step that passed.
        self._passed: dict[str, Request] = {}
        self._users: dict[str, int] = {}
        self._think_s: dict[str, tuple[float, float]] = {}

    @property
    def untried(self) -> list[tuple[str, str]]:
        return [key for key in self._untried if key not in self.tried]

    def add(self, step: Step) -> bool:
        """Count a step, and return whether it is to be shown."""
        key, is_first = (step.owner, step.name), step.user_number == 1
        if step.think_s:
            known = (*self._think_s.get(step.owner, ()), step.think_s)
            self._think_s[step.owner] = min(known), max(known)
        if step.may_need_others and (step.has_failed or not step.was_tried):
            self._may_need_others.add(key)
        pages = [request.diverted_to for request in step.requests if request.diverted_to]
        if is_newly_diverted := bool(pages) and key not in self._diverted:
            self._diverted[key] = pages[0]
        if not (step.was_tried or step.has_failed):
            is_new = key not in self._untried
            self._untried[key] = None
            return is_new or (is_first and bool(step.requests or not step.owner))
        if not (step.may_need_others or self.failed[key]):
            self._may_need_others.discard(key)
        self.tried[key] += 1
        if step.requests or step.problems or step.notes or not step.owner:
            self.counted.add(key)
        self._users[step.owner] = step.user_number
        if not step.has_failed:
            self._passed |= {request.place: request for request in step.requests if request.place}
            return is_first or is_newly_diverted or self.tried[key] - 1 == self.failed[key]
        self.failed[key] += 1
        causes, cause = self._causes[key], _cause(step)
        if is_new := cause not in causes and len(causes) < _MAX_FAILURES:
            causes.add(cause)
        return is_first or is_new

    def with_comparison(self, step: Step) -> Step:
        """For a step that fails only for some users, add what it sent when it passed."""
        if not step.has_failed and self.failed[step.owner, step.name]:
            bodies = [("sent ", request.sent) for request in step.requests if request.exchange.request_body]
            return replace(step, details=bodies)
        failed = next((request for request in step.requests if request.exchange.error), None)
        if (
            step.user_number > 1
            and failed
            and (passed := self._passed.get(failed.place))
            and passed.sent != failed.sent
        ):
            return replace(step, details=[*step.details, ("passed earlier:", passed.sent)])
        return step

    def lines(self, repeat: int, run_time_s: float | None) -> Iterator[str]:
        """Yield the counts and the think time of each class."""
        for owner in filter(None, self._users):
            if repeat > 1:
                failures = [
                    f"{key[1]} failed {count} of {self.tried[key]} times"
                    for key, count in self.failed.items()
                    if key[0] == owner
                ]
                yield "; ".join([f"{owner}: {self._users[owner]} of {repeat} users ran", *failures])
            if span := self._think_s.get(owner):
                text = f"{owner}: skipped a think time of {' to '.join(dict.fromkeys(map(show_s, span)))} after a task"
                if run_time_s and span[1] > run_time_s:
                    text += f"; that exceeds the run time of {show_s(run_time_s)} (wait_time is in seconds)"
                yield text

    def summary(self) -> Iterator[str]:
        """Yield the last lines of the output."""
        if alone := [key for key in (*self.failed, *self.untried) if key in self._may_need_others]:
            yield (
                "`try` has one user of each class, and no master or workers; "
                f"use `swarmproof run` if more is needed by {_names(alone)}"
            )
        diverted = [f"{'.'.join(key)} to {page}" for key, page in self._diverted.items() if key not in self.failed]
        remarks = [f"{len(diverted)} REDIRECTED: {name_some(diverted)}"] if diverted else []
        if self.untried:
            remarks.append(f"{len(self.untried)} could not be tried: {_names(self.untried)}")
        if self.failed:
            yield from remarks
            yield f"{len(self.failed)} of {_steps(len(self.counted))} failed: {_names(self.failed)}"
        else:
            yield "; ".join([f"{_steps(len(self.counted - self._diverted.keys()))} passed", *remarks])


def _steps(count: int) -> str:
    return f"{count} step{'s' * (count != 1)}"


def _names(keys: Iterable[tuple[str, str]]) -> str:
    return ", ".join(dict.fromkeys(name for _, name in keys))


def _cause(step: Step) -> frozenset[str]:
    failed = (request for request in step.requests if request.exchange.error)
    requests = (f"{one.place} {one.exchange.status} {_NUMBERED.sub('', one.exchange.error)}" for one in failed)
    return frozenset([*requests, *(_NUMBERED.sub("", problem) for problem in step.problems)])
