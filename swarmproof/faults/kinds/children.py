"""Killing one child process of a service, as the out-of-memory killer does with a worker."""

import math
import random
import re
import time
from collections.abc import Sequence
from typing import ClassVar

from swarmproof.faults.fault import Injection, NoEffect, not_running
from swarmproof.faults.kinds.processes import EndsTheProcess
from swarmproof.faults.options import Option
from swarmproof.faults.recipes import Recipe
from swarmproof.faults.selection import Choice
from swarmproof.records.periods import show_s
from swarmproof.targets.base import Member
from swarmproof.targets.runtime.node import Child, State

POLL_S = 0.1
#: Celery looks for dead children every five seconds. Until then an exit of the parent is attributed to the fault.
NOTICED_WITHIN_S = 10.0
#: Programs that only start the real parent of the workers.
_LAUNCHER = re.compile(r"^(\S*/)?((ba|da|z)?sh|uv|npm|tini|dumb-init|timeout)( |$)")
_BOOKKEEPER = re.compile(r"multiprocessing\.(resource|semaphore)_tracker")


def _read_pattern(text: str) -> re.Pattern[str]:
    try:
        return re.compile(text)
    except re.error as error:
        raise ValueError(f"{text!r} is not a regular expression: {error}") from error


MATCH = Option(
    "match", _read_pattern, example="worker", types=(str,), help="A regular expression for the child's command line."
)


def workers_among(family: Sequence[Child]) -> list[Child]:
    """The children of the main process, `family[0]`, or of the program that it merely launches."""

    def below(parent: Child) -> list[Child]:
        children = [one for one in family if one.parent == parent.pid and not _BOOKKEEPER.search(one.command)]
        launched = [one for child in children for one in below(child)] if _LAUNCHER.match(parent.command) else []
        return launched or children

    return below(family[0]) if family else []


class KillChild(EndsTheProcess):
    name = "kill-child"
    summary = "SIGKILL for one child process, such as a worker"
    recipes = (Recipe("{parent}", rank=140),)
    selectors: ClassVar[Sequence[str]] = ("leader", "follower", "node")
    accepts = (MATCH,)
    silences = False
    is_instant = True
    dates_from_injection = True

    def widen(self, choice: Choice, rng: random.Random) -> Choice:
        if len(choice.members) == 1:
            return choice
        running = [member for member in choice.members if member.process.state is State.RUNNING]
        return choice._replace(members=[rng.choice(running or choice.members)], why="an instance chosen at random")

    def why_in_vain(self, injection: Injection) -> str:
        return "" if self._children(injection) else _no_child(injection)

    def inject(self, injection: Injection) -> None:
        (member,) = injection.members
        if member.process.pid is None:
            raise NoEffect(not_running(member))
        children = self._children(injection)
        injection.memory.update(children=children, starts=member.process.starts)
        injection.may_exit.add(member)
        for pid in injection.rng.sample(children, len(children)):
            if member.process.kill_child(pid):
                injection.memory.update(killed=pid, killed_at=time.monotonic())
                return
        raise NoEffect(_no_child(injection))

    def withdraw(self, injection: Injection) -> bool:
        """The children may have ended by themselves since `why_in_vain` saw them."""
        return "killed" not in injection.memory

    def evidence(self, injection: Injection) -> Sequence[str | None]:
        (member,), pid = injection.members, injection.memory["killed"]
        if any(one.pid == pid for one in member.process.family()):
            return [None]
        return [f"child {pid} of {member.name} ended (1 of {len(injection.memory['children'])})"]

    def follow(self, injection: Injection) -> None:
        """The fault lasts until the parent has replaced the child, or until it is healed by a restart."""
        (member,), memory = injection.members, injection.memory
        heal_after_s = math.inf if injection.heal_after_s is None else injection.heal_after_s
        injection.is_held = injection.heal_after_s is None
        while member.process.starts == memory["starts"] and not injection.is_abandoned():
            passed_s = time.monotonic() - memory["killed_at"]
            if new := set(self._children(injection)) - set(memory["children"]):
                injection.figures["replaced_s"] = round(passed_s, 4)
                injection.report(f"{member.name} started child {min(new)} after {show_s(round(passed_s, 2))}")
                return
            if passed_s > NOTICED_WITHIN_S:
                injection.may_exit.discard(member)
            has_exited = member in injection.exited
            if passed_s >= heal_after_s or (injection.healing.is_set() and (has_exited or passed_s > NOTICED_WITHIN_S)):
                # A parent that another fault has killed or paused is healed by that fault.
                memory["restart"] = has_exited or member.process.state is State.RUNNING
                if memory["restart"] and injection.heal_after_s is None:
                    injection.figures["unreplaced_s"] = round(passed_s, 4)
                what = member.process.describe_end() if has_exited else "did not replace the child"
                injection.report(f"{member.name} {what}")
                return
            injection.wait(POLL_S)

    def heal_one(self, injection: Injection, member: Member) -> None:
        if injection.memory.get("restart") or member in injection.exited:
            has_exited = member in injection.exited
            member.process.stop()
            super().heal_one(injection, member)
            if not has_exited:  # the child has been away since the kill, not since this stop
                away_s = round(member.process.started_ns / 1e9 - injection.memory["killed_at"], 4)
                injection.figures["away_s"] = away_s
                injection.memory["after"] = f"; swarmproof restarted {member.name} {show_s(away_s)} after the kill"

    def healed(self, members: Sequence[Member]) -> str:
        return ""

    @staticmethod
    def _children(injection: Injection) -> list[int]:
        family = injection.members[0].process.family()
        if MATCH.name in injection.options:
            return sorted(one.pid for one in family[1:] if injection.value(MATCH).search(one.command))
        return sorted(one.pid for one in workers_among(family))


def _no_child(injection: Injection) -> str:
    matching = f" that matches {injection.options[MATCH.name]!r}" if MATCH.name in injection.options else ""
    return f"{injection.members[0].name} has no child process{matching}"
