"""The fault `spike`. The generator multiplies its load (`load.scheduling.spikes`), so no target is involved."""

import time
from collections.abc import Sequence
from typing import ClassVar, Final

from swarmproof.core.units import NS_PER_S
from swarmproof.faults.fault import Fault, Injection, NoEffect
from swarmproof.faults.options import Option
from swarmproof.records.run.fault_traits import SPIKE
from swarmproof.records.run.faults import DELIVERED, SPIKE_FACTOR, SPIKE_TARGET
from swarmproof.records.run.read_protocol import load_ended_file
from swarmproof.records.run.spike_protocol import MAX_DURATION_S, MAX_FACTOR, MIN_DURATION_S, SpikeFiles, SpikeRequest
from swarmproof.records.run_directory import RunDirectory
from swarmproof.targets.base import Member

#: The generator must accept a request within this time, and report within twice that after the end.
_ANSWER_WITHIN_S: Final = 5
_LOOK_EVERY_S: Final = 0.05


def _read_factor(text: str) -> int:
    if not (text.isdecimal() and 2 <= int(text) <= MAX_FACTOR):
        raise ValueError(f"{text!r} is not a whole number from 2 to {MAX_FACTOR}")
    return int(text)


FACTOR: Final = Option(
    "factor", _read_factor, example="5", default="3", help=f"Multiplies the users and rates; from 2 to {MAX_FACTOR}."
)


def why_invalid_spike(target: str, duration_s: float | None) -> str:
    """Return "" if a spike can have this target and duration."""
    example = f'as in "{SPIKE} {SPIKE_TARGET} factor=3 @10s for 5s"'
    if target != SPIKE_TARGET:
        return f"a spike multiplies the whole load, so its target is `{SPIKE_TARGET}`, {example}"
    if duration_s is None or not MIN_DURATION_S <= duration_s <= MAX_DURATION_S:
        return f"a spike needs a duration from {MIN_DURATION_S:g} s to {MAX_DURATION_S:g} s, {example}"
    return ""


class Spike(Fault):
    name = SPIKE
    summary = f"multiplies the users and rates for a time, against any host; its target is `{SPIKE_TARGET}`"
    is_spike = True
    acts_in_turn = True  # it may overload the server at any moment
    selectors: ClassVar[Sequence[str]] = ()
    accepts = (FACTOR,)
    hits_members = False
    silences = False
    heals_from_injection = True
    recipes = ()  # `explore` tries it at a fixed rate, and not for each service

    def inject(self, injection: Injection) -> None:
        files = SpikeFiles(_run_of(injection))
        expires_ns = time.monotonic_ns() + _ANSWER_WITHIN_S * NS_PER_S
        factor, duration_s = injection.value(FACTOR), injection.heal_after_s or 0.0
        files.ask(SpikeRequest(id=injection.owner, factor=factor, duration_s=duration_s, expires_ns=expires_ns))
        while not (reply := files.reply_to(injection.owner)):
            if time.monotonic_ns() > expires_ns or _is_load_over(injection):
                raise NoEffect("the load generator did not begin the spike")
            injection.wait(_LOOK_EVERY_S)
        if reply.refusal:
            raise NoEffect(reply.refusal)
        injection.postponed_to_ns, injection.figures[SPIKE_FACTOR] = reply.begin_ns, factor
        injection.wait(max(reply.begin_ns - time.monotonic_ns(), 0) / NS_PER_S)

    def evidence(self, injection: Injection) -> Sequence[str | None]:
        return [f"{injection.value(FACTOR)} times the load was asked for"]

    def withdraw(self, injection: Injection) -> bool:
        files = SpikeFiles(_run_of(injection))
        if is_refused := bool(files.reply_to(injection.owner).refusal):
            files.withdraw()
        return is_refused

    def end(self, injection: Injection) -> str:
        files, latest_s = SpikeFiles(_run_of(injection)), time.monotonic() + 2 * _ANSWER_WITHIN_S
        files.withdraw()
        while not (reply := files.reply_to(injection.owner)).end_ns:
            if not reply.begin_ns or time.monotonic() > latest_s or _is_load_over(injection):
                return ""
            injection.wait(_LOOK_EVERY_S)
        injection.over_ns, injection.figures[DELIVERED] = reply.end_ns, reply.delivered
        return f"; {reply.delivered:.0%} of it was delivered"

    def healed(self, members: Sequence[Member]) -> str:
        return "the spike is over"


def _run_of(injection: Injection) -> RunDirectory:
    if injection.run is None:
        raise NoEffect("there is no load to multiply")
    return injection.run


def _is_load_over(injection: Injection) -> bool:
    return injection.is_abandoned() or load_ended_file(_run_of(injection)).exists()
