"""What can be done to a process: killed, asked to end, stopped for a while."""

import signal
from collections.abc import Callable, Mapping, Sequence
from typing import ClassVar

from swarmproof.faults.cuts import cut_off_first, read_cut_s
from swarmproof.faults.fault import PEER_LINKS, Fault, NoEffect, Strike, names_of, not_running, signal_to
from swarmproof.faults.survivors import survives
from swarmproof.records.periods import show_s
from swarmproof.runtime.process import KILL_WITHIN_S, State
from swarmproof.systems.pysyncobj.compaction import COMPACTS_WITHIN_S, wait_for_compaction
from swarmproof.targets.base import Member


class Signal(Fault):
    """Shared by the kinds that send a signal, which only reaches the processes of the target's own command."""

    def why_unseen(self, strike: Strike) -> str:
        if not any(map(survives, strike.choice.members)):
            return ""
        return (
            "its port still accepts connections, so the server is not a process of its command (a container?); "
            "use a fault of kind `command`"
        )


class EndsTheProcess(Signal):
    """Shared by the kinds after which the process is gone: the effect is its death, healing is a new start."""

    heal_word = "restart"
    is_deadly = True

    def observed(self, victim: Member) -> str | None:
        if victim.process.state is not State.EXITED or survives(victim):
            return None
        return f"{victim.name} is gone: it {victim.process.describe_end()}"

    def heal_one(self, strike: Strike, member: Member) -> None:
        process, ended_ns = member.process, member.process.ended_ns
        self.heal(member)
        if ended_ns is not None and process.started_ns > ended_ns:
            away_s = round((process.started_ns - ended_ns) / 1e9, 4)
            strike.figures["away_s"] = max(away_s, strike.figures.get("away_s") or 0.0)
            said = strike.memory.setdefault("away", [])
            said.append(f"{member.name} was started again after {show_s(away_s)}")
            strike.memory["after"] = f"; {', '.join(sorted(said))}"

    def heal(self, victim: Member) -> None:
        if victim.process.state is State.EXITED:
            victim.start()


class Kill(EndsTheProcess):
    name = "kill"
    summary = "SIGKILL: the process is gone at once, its disk stays"
    options: ClassVar[Mapping[str, str]] = {"cut_links": "50ms"}
    readers: ClassVar[Mapping[str, Callable[[str], object]]] = {"cut_links": read_cut_s}

    def links_for(self, options: Mapping[str, str]) -> str | None:
        return PEER_LINKS if "cut_links" in options else None

    def begin(self, strike: Strike) -> None:
        if "cut_links" not in strike.options:
            super().begin(strike)
            return
        with cut_off_first(strike, read_cut_s(strike.options["cut_links"])):
            super().begin(strike)
            for member in strike.choice.members:  # what is left of it must not reach anybody either
                member.process.wait_for_exit(KILL_WITHIN_S)

    def evidence(self, strike: Strike) -> Sequence[str | None]:
        gone = super().evidence(strike)
        return [*gone, strike.memory.get("cut")] if "cut_links" in strike.options else gone

    def unseen(self, strike: Strike, seen: Sequence[str | None]) -> str:
        if "cut_links" in strike.options and all(seen[:-1]):
            return f"the links of {names_of(strike.choice.members)}: nothing was sent over them"
        return super().unseen(strike, seen)

    def strike(self, victim: Member) -> None:
        signal_to(victim, signal.SIGKILL, ends_it=True)


class KillCompacting(Kill):
    name = "kill-compacting"
    summary = "SIGKILL as soon as a majority has written a new dump of its state: in the middle of a log compaction"
    kinds: ClassVar[Sequence[str]] = ("raft", "etcd", "pysyncobj")  # whose dumps compaction.py knows

    def await_moment(self, victims: Sequence[Member]) -> str | None:
        if not wait_for_compaction(victims):
            return f"no majority compacted its log at one moment within {COMPACTS_WITHIN_S:g} s"
        return None


class Term(EndsTheProcess):
    name = "term"
    summary = "SIGTERM: the process is asked to end and may drain"
    effect_within_s = 10.0  # a graceful end is allowed to take its time
    is_gradual = True

    def strike(self, victim: Member) -> None:
        signal_to(victim, victim.process.end_signal, ends_it=True)


class Pause(Signal):
    name = "pause"
    summary = "SIGSTOP: the process stands still, its connections stay open; SIGCONT ends it"
    heal_word = "for"

    def begin(self, strike: Strike) -> None:
        for member in strike.choice.members:  # at the same moment; what they have started follows one by one
            member.process.signal(signal.SIGSTOP)
        super().begin(strike)

    def strike(self, victim: Member) -> None:
        if victim.process.pid is None:
            raise NoEffect(not_running(victim))
        victim.process.pause()

    def observed(self, victim: Member) -> str | None:
        is_paused = victim.process.is_stopped_by_kernel() and not survives(victim)
        return f"{victim.name} stands still (SIGSTOP)" if is_paused else None

    def heal(self, victim: Member) -> None:
        victim.process.resume()
