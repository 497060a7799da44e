"""Finds the clauses that one check needs.

Clauses that have often gone unnoticed are dropped together, and a group that fails is halved. Only a clause that fails
the check alone counts as noticed. Two that cancel each other can be missed, so the groups differ from check to check.
"""

import os
import pickle
import resource
import select
import signal
import time
import traceback
from collections.abc import Callable, Iterable, Iterator, Mapping
from random import Random
from typing import Any, NoReturn

from tests.judge.outages.clauses.instrumenting import Rules

#: Larger groups mostly fail, because they contain two clauses of which either suffices.
MAX_GROUP = 24
#: Without its clause, a loop may never end, or fill the memory. No usable test needs half of this time.
MAX_CPU_S = 4
MAX_MEMORY_BYTES = 4 << 30


def passes(rules: Rules, check: Callable[[], bool], dropped: list[str]) -> bool:
    def expire(*_: object) -> None:
        raise TimeoutError

    rules.drop(dropped)
    signal.signal(signal.SIGPROF, expire)
    signal.setitimer(signal.ITIMER_PROF, MAX_CPU_S, 1)
    try:
        return check()
    except Exception:
        return False
    finally:
        signal.setitimer(signal.ITIMER_PROF, 0)


def needed(rules: Rules, check: Callable[[], bool], misses: Mapping[str, int], rng: Random) -> list[str]:
    """Return the clauses without which the check fails. `misses` says how often each has gone unnoticed."""
    waiting, groups, found = sorted(misses, key=lambda clause: misses[clause] * rng.uniform(1, 2)), [], []
    while waiting:
        size = min(MAX_GROUP, 1 + misses[waiting[0]])
        groups.append(waiting[:size])
        del waiting[:size]
    while groups:
        group = groups.pop()
        if passes(rules, check, group):
            unreached = [clause for clause in group if clause not in rules.switches]
            if 0 < len(unreached) < len(group):  # dropping the others has bypassed them
                groups.append(unreached)
        elif len(group) == 1:
            found += group
        else:
            groups += group[::2], group[1::2]
    # A check that also fails with all clauses, for example when it is repeated, shows nothing.
    return found if found and passes(rules, check, []) else []


class Children:
    """Makes calls in forked processes, so that they leave no state behind. None starts after `until_s`."""

    def __init__(self, jobs: int, until_s: float) -> None:
        self._jobs, self._until_s = jobs, until_s
        #: False if a call was left out, or its process died.
        self.is_complete = True

    def map(self, function: Callable[[Any], Any], arguments: Iterable[Any]) -> Iterator[Any]:
        """Yield the results as they come. Later children see what the caller has done with them."""
        running: dict[int, int] = {}
        for argument in arguments:
            if len(running) >= self._jobs:
                yield from self._collect(running)
            if time.monotonic() > self._until_s:
                self.is_complete = False
                break
            reading, writing = os.pipe()
            running[reading] = os.fork() or _answer(function, argument, writing)
            os.close(writing)
        while running:
            yield from self._collect(running)

    def _collect(self, running: dict[int, int]) -> Iterator[Any]:
        for reading in select.select(running, (), ())[0]:
            with open(reading, "rb") as pipe:
                data = pipe.read()
            os.waitpid(running.pop(reading), 0)
            self.is_complete &= bool(data)
            if data:
                yield pickle.loads(data)  # noqa: S301 - our child wrote it


def _answer(function: Callable[[Any], Any], argument: Any, writing: int) -> NoReturn:
    try:
        resource.setrlimit(resource.RLIMIT_DATA, (MAX_MEMORY_BYTES, MAX_MEMORY_BYTES))
        with open(writing, "wb") as pipe:
            pickle.dump(function(argument), pipe)
    except Exception:
        traceback.print_exc()
    finally:
        os._exit(0)
