"""Follows the child processes of one service, which can die or freeze while its main process looks healthy.

Healthy services end children all the time, so there are only three findings: a child is stopped; it is known to have
crashed, from the kernel or the service's log; or the service has fewer children than before the load. An end that
cannot be told from a planned one is listed as not checked.
"""

import re
import time
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from typing import Final

from swarmproof.core.units import NS_PER_S
from swarmproof.records.run.observations import Observation
from swarmproof.records.run.run_info import Absence
from swarmproof.records.run.service_kinds import (
    CRASHED_CHILD,
    FROZEN_CHILD,
    MISSING_CHILD,
    PAUSED_CHILD,
    UNREPLACED_CHILD,
)
from swarmproof.targets.runtime.exit_status import ExitStatus
from swarmproof.targets.runtime.node import Node, State
from swarmproof.targets.runtime.usage import Descendant, descendants

#: A child that ends sooner was a job, not a worker.
_LONG_LIVED_NS: Final = 2 * NS_PER_S
#: Profilers and CPU limiters stop a process for less.
_STOPPED_NS: Final = 1 * NS_PER_S
#: Celery looks for dead children every five seconds.
_REPLACED_WITHIN_NS: Final = 6 * NS_PER_S
#: How much of the log is searched for the end of a child.
_LOG_BYTES: Final = 256 * 1024
#: For each service, so that a long crash loop takes bounded memory.
_MAX_OBSERVATIONS: Final = 1000

#: Children that end in normal operation and need no successor.
_ROUTINE: Final = re.compile(
    r"postgres: |nginx: (cache loader|.* shutting down)|(redis|valkey)-(rdb|aof)-|(\S*/)?(sleep|inet_gethost)( |$)"
)
#: Exit codes after SIGINT or SIGTERM, and Celery's for a recycled worker.
_PLANNED_CODES: Final = frozenset({15, 130, 143, 155, 241})
#: SIGILL, SIGABRT, SIGBUS, SIGFPE, SIGKILL and SIGSEGV on Linux.
_FATAL_SIGNALS: Final = frozenset({4, 6, 7, 8, 9, 11})
# How gunicorn, nginx, Celery, PostgreSQL, PHP-FPM and Tornado report a crash, in a line with the child's process id.
_FATAL_SIGNAL: Final = re.compile(rb"\b(signal (4|6|7|8|9|11)|SIG(ILL|ABRT|BUS|FPE|KILL|SEGV))\b")
_ERROR_CODE: Final = re.compile(rb"\bexit(?:ed with '?(?:exit)?)? ?(?:code|status) ([1-9]\d{0,2})\b")


@dataclass(slots=True)
class WatchedChild:
    process: Descendant
    seen_ns: int
    #: The size of the log when it was last seen alive.
    log_bytes: int
    is_routine: bool = False
    stopped_ns: int | None = None
    status: ExitStatus | None = None
    wait_status: int | None = None

    @property
    def is_long_lived(self) -> bool:
        return self.seen_ns - self.process.born_ns >= _LONG_LIVED_NS


@dataclass(slots=True)
class _ChildSlot:
    """A child from before the load, or its successor: any other child that runs the same program."""

    program: str
    holder: WatchedChild | None
    is_original: bool = True
    vacant_ns: int = 0
    #: How the last holder crashed, if that is known.
    crash: str = ""
    #: Whether it seems to have been a job, such as one of a start script.
    has_finished: bool = False
    #: Whether the last holder ended while the service kept running.
    ended_alone: bool = False


class ChildWatch:
    """Call `poll` regularly during the load, then until `is_settled`, and then `observations`. Not thread-safe."""

    def __init__(self, node: Node, load_start_ns: int, follows_fault: Callable[[], bool], start_s: float) -> None:
        """`start_s` is how long the service took to start. The successor of a child may need as long."""
        self._start_s = start_s
        #: The latest children that the service has replaced. Any thread may read it.
        self.absences: list[Absence] = []
        self._node, self._load_start_ns, self._follows_fault = node, load_start_ns, follows_fault
        self._starts = node.starts
        self._children: dict[tuple[int, int], WatchedChild] = {}
        self._places: list[_ChildSlot] | None = None
        #: Those that had ended at the last poll, with their places. Their parent has until the next one to log why.
        self._ended: list[tuple[WatchedChild, _ChildSlot | None]] = []
        self._found: list[Observation] = []
        self._not_checked: dict[str, None] = {}
        self._polled_ns, self._is_running = 0, False

    def poll(self) -> None:
        node, now_ns = self._node, time.monotonic_ns()
        log_bytes, pid = self._log_size(), node.pid
        processes = None if pid is None or node.state is not State.RUNNING else descendants(pid)
        previous_ns, self._polled_ns, self._is_running = self._polled_ns, now_ns, processes is not None
        if processes is None or node.starts != self._starts:
            self._skip(now_ns)
        if processes is None:
            return
        self._explain_ends(previous_ns)
        known, self._children = self._children, {}
        for process in processes:
            child = known.get(process.key)
            if process.wait_status is None:
                self._children[process.key] = self._update(child, process, now_ns, log_bytes)
            elif child is not None:
                child.wait_status = process.wait_status
        if self._places is None:
            early = [one for one in self._children.values() if one.process.born_ns < self._load_start_ns]
            self._places = [_ChildSlot(one.process.program, one) for one in early if not one.is_routine]
        for key in known.keys() - self._children.keys():
            self._end_stop(known[key])
            self._ended.append((known[key], self._vacate(known[key], now_ns)))
        self._fill_places()

    def is_settled(self) -> bool:
        """Whether further polls would add nothing: no child is about to be replaced, or has only just been stopped."""
        stops = [one.seen_ns - one.stopped_ns for one in self._children.values() if one.stopped_ns is not None]
        vacancies = [self._polled_ns - one.vacant_ns for one in self._vacancies() if not one.has_finished]
        is_waiting = any(one < _STOPPED_NS for one in stops) or any(one < _REPLACED_WITHIN_NS for one in vacancies)
        return not (is_waiting or self._ended)

    def observations(self) -> list[Observation]:
        name, found = self._node.name, list(self._found)
        for child in self._children.values():
            if child.stopped_ns is not None and child.seen_ns - child.stopped_ns >= _STOPPED_NS:
                text = f"{self._title(child.process.program)} was still stopped at the end"
                found.append(Observation(FROZEN_CHILD, name, text, child.stopped_ns))
        for place in self._vacancies():
            if not place.has_finished and self._polled_ns - place.vacant_ns >= _REPLACED_WITHIN_NS:
                text = f"{self._title(place.program)} {place.crash or 'ended'} and was not replaced"
                kind = UNREPLACED_CHILD if place.crash else MISSING_CHILD
                found.append(Observation(kind, name, text, place.vacant_ns))
        return found

    def not_checked(self) -> list[str]:
        if self._places is None:
            return [f"the child processes of {self._node.name}: they could not be inspected"]
        finished = dict.fromkeys(self._title(one.program) for one in self._vacancies() if one.has_finished)
        return [*self._not_checked, *(f"whether {one} was meant to finish during the load" for one in finished)]

    def _vacancies(self) -> list[_ChildSlot]:
        """None if the service was down at the last poll: that is a finding of its own."""
        return [one for one in self._places or () if one.holder is None and self._is_running]

    def _skip(self, now_ns: int) -> None:
        """The service is paused, down or has been restarted. Its children share that fate, which is no finding."""
        self._ended.clear()
        for child in self._children.values():
            self._end_stop(child)
        if self._node.state is not State.PAUSED:
            self._starts, self._children = self._node.starts, {}
            for place in self._places or ():
                place.holder, place.vacant_ns, place.crash, place.ended_alone = None, now_ns, "", False

    def _update(self, child: WatchedChild | None, process: Descendant, now_ns: int, log_bytes: int) -> WatchedChild:
        child = child or WatchedChild(process, now_ns, log_bytes, status=ExitStatus(process.pid))
        if not process.is_stopped or process.cpu_ticks != child.process.cpu_ticks:
            self._end_stop(child)
        if process.is_stopped and child.stopped_ns is None:
            child.stopped_ns = now_ns
        child.process, child.seen_ns, child.log_bytes = process, now_ns, log_bytes
        child.is_routine |= bool(_ROUTINE.match(process.command))
        return child

    def _end_stop(self, child: WatchedChild) -> None:
        if child.stopped_ns is not None and child.seen_ns - child.stopped_ns >= _STOPPED_NS:
            self._note(PAUSED_CHILD, child, "was stopped for a while", child.stopped_ns, child.seen_ns)
        child.stopped_ns = None

    def _vacate(self, child: WatchedChild, now_ns: int) -> _ChildSlot | None:
        place = next((one for one in self._places or () if one.holder is child), None)
        if place is not None:
            place.holder, place.vacant_ns, place.crash, place.has_finished = None, now_ns, "", False
            place.ended_alone = True
        return place

    def _fill_places(self) -> None:
        held = {place.holder.process.key for place in self._places or () if place.holder}
        free = [child for key, child in self._children.items() if key not in held and not child.is_routine]
        for number, place in enumerate(self._places or (), 1):
            if place.holder is None:
                place.holder = next((one for one in free if one.process.program == place.program), None)
                if place.holder is not None:
                    free.remove(place.holder)
                    place.is_original = False
                    if place.ended_alone and (self.absences or self._follows_fault()):
                        self._note_absence(number, place.vacant_ns)

    def _note_absence(self, number: int, down_ns: int) -> None:
        absence = Absence(
            service=self._node.name, child=number, down_ns=down_ns, has_exited=True, start_s=self._start_s
        )
        self.absences = [*self.absences, absence][-_MAX_OBSERVATIONS:]

    def _explain_ends(self, ended_ns: int) -> None:
        ended, self._ended = [one for one in self._ended if one[1] or one[0].is_long_lived], []
        lines = self._log_lines(min(child.log_bytes for child, _ in ended)) if ended else []
        for child, place in ended:
            if child.wait_status is None and child.status is not None:
                child.wait_status = child.status.read()
            crash, is_known = crash_of(child, lines), child.wait_status is not None
            was_job = child.is_routine or not (crash or child.is_long_lived)
            if crash:
                self._note(CRASHED_CHILD, child, crash, ended_ns, ended_ns)
            elif not (was_job or is_known or self._follows_fault()):
                self._omit(f"why child processes of {self._node.name} ended: a silent crash looks like a planned exit")
            if place is not None and place.holder is None:
                place.crash, place.has_finished = crash, child.wait_status == 0 or (was_job and place.is_original)

    def _omit(self, phrase: str) -> None:
        self._not_checked[phrase] = None

    def _note(self, kind: str, child: WatchedChild, what: str, from_ns: int, to_ns: int) -> None:
        if len(self._found) < _MAX_OBSERVATIONS:
            text = f"{self._title(child.process.program)} {what}"
            self._found.append(Observation(kind, self._node.name, text, from_ns, to_ns))

    def _title(self, program: str) -> str:
        """Without the arguments, which may hold secrets."""
        return f"a child process of {self._node.name} ({program})"

    def _log_size(self) -> int:
        with suppress(OSError):
            return self._node.log_path.stat().st_size
        return 0

    def _log_lines(self, offset_bytes: int) -> list[bytes]:
        with suppress(OSError), self._node.log_path.open("rb") as file:
            file.seek(offset_bytes)
            return [one for one in file.read(_LOG_BYTES).splitlines() if _FATAL_SIGNAL.search(one) or b"exit" in one]
        return []


def crash_of(child: WatchedChild, lines: list[bytes]) -> str:
    """Return how the child crashed, such as "exited with code 1"; "" if nothing shows that it did.

    The log counts only where the kernel has no status, which before Linux 6.15 is for a child that is reaped at once.
    Without it, a pool that has lost a crashed worker for good would pass for one that shrinks. It can lead to UNKNOWN
    at worst, and only for a child that the kernel shows to be gone and not replaced.
    """
    if (status := child.wait_status) is not None:
        number, code = status & 0x7F, status >> 8  # see wait(2)
        if number in _FATAL_SIGNALS:
            return f"was killed by signal {number}"
        return f"exited with code {code}" if code and code not in _PLANNED_CODES and not child.is_routine else ""
    for line in filter(re.compile(rb"\b%d\b" % child.process.pid).search, lines):
        if found := _FATAL_SIGNAL.search(line):
            return f"was killed by {found[0].decode()}"
        if not child.is_routine and (found := _ERROR_CODE.search(line)) and int(found[1]) not in _PLANNED_CODES:
            return f"exited with code {found[1].decode()}"
    return ""
