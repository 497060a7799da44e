"""A node's wall clock is wrong: it jumps, or runs too fast or too slow. That of the machine stays right."""

import re
import time
from collections.abc import Sequence
from typing import Final

from swarmproof.faults.fault import Fault, Injection, NoEffect, names_of, not_running
from swarmproof.faults.kinds.servers import programs
from swarmproof.faults.kinds.survivors import survives
from swarmproof.faults.options import Option
from swarmproof.faults.recipes import Recipe
from swarmproof.records.periods import parse_duration_s, show_s
from swarmproof.targets.base import Member
from swarmproof.targets.clocks import NodeClock, why_unaffected
from swarmproof.targets.stores import systems

CLOCK: Final = "clock"
DEFAULT_JUMP = "1m"
MAX_JUMP_S = 10 * 365 * 86400.0
MAX_DRIFT = 1.0
#: A process that has only just started has not loaded its libraries yet.
_LOADS_WITHIN_S: Final = 0.2
_SHARE = re.compile(r"([+-]?)(\d+(?:\.\d+)?)\s*%")


def read_jump_s(text: str) -> float:
    """`-30s`: seconds before the right time, below 0 behind it. Errors: ValueError."""
    sign = -1 if text.startswith("-") else 1
    jump_s = parse_duration_s(text.lstrip("+-") if text[:2] not in ("--", "++", "+-", "-+") else text)
    if not 0 < jump_s <= MAX_JUMP_S:
        raise ValueError("it must be above 0 and at most 10 years")
    return sign * jump_s


def read_drift(text: str) -> float:
    """`-10%` as -0.1: what the clock gains in a second. Errors: ValueError."""
    found = _SHARE.fullmatch(text.strip())
    if found is None:
        raise ValueError(f"{text!r} is not a percentage such as 1% or -10%")
    drift = float(found[2]) / 100
    if not 0 < drift <= MAX_DRIFT:
        raise ValueError("it must be between -100% and 100%, and not 0")
    return -drift if found[1] == "-" else drift


JUMP: Final = Option("jump", read_jump_s, example="-30s", help="The clock offset; 1m unless `drift` is given.")
DRIFT: Final = Option("drift", read_drift, example="10%", help="How much faster the clock runs; slower if negative.")


class Clock(Fault):
    name = CLOCK
    summary = "clock skew: the node's wall clock jumps or drifts; the host's clock is not changed"
    recipes = (Recipe("{main} jump=60s", optional="a system may assume that its clock is right", rank=550),)
    accepts = (JUMP, DRIFT)
    silences = False
    requires = (systems.CLOCK,)
    effect_within_s = 10.0  # a program that has nothing to do asks rarely

    def before_injection(self, injection: Injection) -> None:
        for member in injection.members:
            if member.clock is not None and (why := _why_out_of_reach(member)):
                raise NoEffect(f"the clock of {member.name} cannot be skewed: {why}")

    def inject(self, injection: Injection) -> None:
        drift = injection.value(DRIFT) if "drift" in injection.options else 0.0
        jump = injection.options.get("jump", "" if drift else DEFAULT_JUMP)
        jump_s = read_jump_s(jump) if jump else 0.0
        injection.memory["told"] = told(jump_s, drift)
        for clock in [clock_of(member) for member in injection.choice.members]:
            clock.set(jump_s, drift)

    def evidence(self, injection: Injection) -> Sequence[str | None]:
        return [
            f"the clock of {member.name} {injection.memory['told']}" if _was_read(member) else None
            for member in injection.choice.members
        ]

    def why_unseen(self, injection: Injection) -> str:
        names = sorted({name for member in injection.members for name in _idle_servers(member)})
        return f"{' and '.join(names)} did not read the time through the C library" if names else ""

    def heal(self, victim: Member) -> None:
        if victim.clock is not None:
            victim.clock.set(0)

    def healed(self, members: Sequence[Member]) -> str:
        return f"the clock of {names_of(members)} is restored"


def _why_out_of_reach(member: Member) -> str:
    """Why a process that serves would keep the machine's time. Without a listener, any process may be the worker."""
    if survives(member):
        return "its server is not a process of its command (a container?)"
    running = programs(member.pids)
    if any(one.listens for one in running):
        running = [one for one in running if one.listens or one.uses_tcp]
    suspects = [one for one in running if why_unaffected(one.pid, one.name)]
    time.sleep(_LOADS_WITHIN_S if suspects else 0)
    return next(filter(None, (why_unaffected(one.pid, one.name) for one in suspects)), "")


def _idle_servers(member: Member) -> list[str]:
    """The listening programs that have not read the clock. One process speaks for all with its executable."""
    readers = member.clock.readers() if member.clock else frozenset()
    return [one.name for one in programs(member.pids) if one.listens and one.inode not in readers]


def _was_read(member: Member) -> bool:
    return clock_of(member).was_asked() and not _idle_servers(member)


def clock_of(victim: Member) -> NodeClock:
    """Errors: NoEffect without one, or without a process that could look at it."""
    if victim.clock is None:
        raise NoEffect(f"{victim.name} has no virtual clock")
    if victim.process.pid is None:
        raise NoEffect(not_running(victim))
    return victim.clock


def told(jump_s: float, drift: float) -> str:
    """`is 30 s behind and gains 100 ms a second`."""
    parts = []
    if jump_s:
        parts.append(f"is {show_s(abs(jump_s))} {'ahead' if jump_s > 0 else 'behind'}")
    if drift:
        parts.append(f"{'gains' if drift > 0 else 'loses'} {abs(drift) * 1000:g} ms a second")
    return " and ".join(parts)
