"""What can be done to a process: killed, asked to end, stopped for a while."""

import signal
import time
from collections.abc import Mapping, Sequence

from swarmproof.faults.fault import PEER_LINKS, Fault, Injection, NoEffect, names_of, not_running, signal_to
from swarmproof.faults.kinds.cuts import cut_off_first, read_cut_s
from swarmproof.faults.kinds.survivors import survives
from swarmproof.faults.options import Option, read_yes
from swarmproof.faults.recipes import ALL_DOWN, MAJORITY_DOWN, Hold, Recipe
from swarmproof.records.periods import parse_duration_s, show_s
from swarmproof.targets.base import Member
from swarmproof.targets.runtime.node import Delivery
from swarmproof.targets.runtime.process import KILL_WITHIN_S, State

MAX_PAUSE_DELAY_S = 2.0
PAUSE_POLL_S = 0.02
CUT_LINKS = Option("cut_links", read_cut_s, example="50ms", help="How long the node is isolated before it is killed.")


def read_signal(text: str) -> signal.Signals:
    """`HUP`, `sighup` or `1`. Errors: ValueError."""
    name = f"SIG{text.upper().removeprefix('SIG')}"
    try:
        number = signal.Signals(int(text)) if text.isdecimal() else signal.Signals[name]
    except KeyError, ValueError:
        raise ValueError(f"{text!r} is not a signal such as HUP, INT, QUIT, TERM or USR1") from None
    if number in (signal.SIGSTOP, signal.SIGCONT):
        raise ValueError("use the fault `pause` to stop and continue a process")
    return number


SIGNAL = Option("signal", read_signal, example="QUIT", types=(str, int), help="The signal, by name or number.")
MAIN_ONLY = Option(
    "main_only", read_yes, example="yes", default="no", types=(bool,), help="Signal only the main process."
)
EXIT_WITHIN = Option("exit_within", parse_duration_s, example="60s", help="How long the process may take to exit.")


def signal_for(injection: Injection, member: Member) -> signal.Signals:
    """The chosen signal, or else the one that asks this program to shut down."""
    return injection.value(SIGNAL) if SIGNAL.name in injection.options else member.process.end_signal


def why_ignored(injection: Injection, member: Member) -> str:
    """Return a sentence if the member's main process ignores the signal, and otherwise ""."""
    number = signal_for(injection, member)
    is_ignored = member.process.delivery_of(number) is Delivery.IGNORED
    return f"the main process of {member.name} ignores {number.name}" if is_ignored else ""


class Signal(Fault):
    """Shared by the kinds that send a signal, which only reaches the processes of the target's own command."""

    def why_in_vain(self, injection: Injection) -> str:
        """No program can pass on SIGKILL or SIGSTOP. The kinds that send other signals override this."""
        return Signal.why_unseen(self, injection)

    def why_unseen(self, injection: Injection) -> str:
        if not any(map(survives, injection.choice.members)):
            return ""
        return (
            "its port still accepts connections, so the server is not a process of its command (a container?); "
            "use a fault of kind `command`"
        )


class EndsTheProcess(Signal):
    """Shared by the kinds after which the process is gone: the effect is its death, healing is a new start."""

    heal_word = "restart"
    is_deadly = True

    def inject_one(self, victim: Member) -> None:
        signal_to(victim, signal.SIGKILL, ends_it=True)

    def observed(self, victim: Member) -> str | None:
        if victim.process.state is not State.EXITED or survives(victim):
            return None
        return f"{victim.name} {victim.process.describe_end()}"

    def heal_one(self, injection: Injection, member: Member) -> None:
        process, ended_ns = member.process, member.process.ended_ns
        self.heal(member)
        if ended_ns is not None and process.started_ns > ended_ns:
            away_s = round((process.started_ns - ended_ns) / 1e9, 4)
            injection.figures["away_s"] = max(away_s, injection.figures.get("away_s") or 0.0)
            said = injection.memory.setdefault("away", [])
            said.append(f"{member.name} was restarted after {show_s(away_s)}")
            injection.memory["after"] = f"; {', '.join(sorted(said))}"

    def heal(self, victim: Member) -> None:
        if victim.process.state is State.EXITED:
            victim.start()


class Kill(EndsTheProcess):
    name = "kill"
    summary = "SIGKILL: crashes the process; its data is kept"
    effect_within_s = 10.0  # on a busy machine, even a killed process takes seconds to exit
    recipes = (
        Recipe("{main}", rank=10),  # first of all: it measures how long a failover takes
        Recipe("{leader} cut_links=300ms", rank=40),
        Recipe("{follower}", rank=50),
        Recipe("{leader}", Hold.BRIEF, rank=90),
        Recipe("{companion}", rank=250),
        Recipe("{several}", optional=ALL_DOWN, rank=510),
        Recipe("{majority}", optional=MAJORITY_DOWN, rank=530),
    )
    accepts = (CUT_LINKS,)
    is_crash = True

    def links_for(self, options: Mapping[str, str]) -> str | None:
        return PEER_LINKS if "cut_links" in options else None

    def inject(self, injection: Injection) -> None:
        if "cut_links" not in injection.options:
            super().inject(injection)
            return
        with cut_off_first(injection, injection.value(CUT_LINKS)):
            super().inject(injection)
            for member in injection.choice.members:  # what is left of it must not reach anybody either
                member.process.wait_for_exit(KILL_WITHIN_S + member.observation_lag_s)

    def evidence(self, injection: Injection) -> Sequence[str | None]:
        gone = super().evidence(injection)
        return [*gone, injection.memory.get("cut")] if "cut_links" in injection.options else gone

    def unseen(self, injection: Injection, seen: Sequence[str | None]) -> str:
        if "cut_links" in injection.options and all(seen[:-1]):
            return f"the links of {names_of(injection.choice.members)}: nothing was sent over them"
        return super().unseen(injection, seen)


class Term(EndsTheProcess):
    name = "term"
    summary = "SIGTERM to the whole process group, workers included; with main_only=yes, to the main process alone"
    recipes = (Recipe("{main} main_only=yes", rank=150),)
    accepts = (SIGNAL, MAIN_ONLY, EXIT_WITHIN)
    effect_within_s = 10.0  # a graceful end is allowed to take its time
    is_gradual = True
    is_shutdown = True

    def why_in_vain(self, injection: Injection) -> str:
        """A process that ignores the signal may still exit with its children, or be killed after a grace period."""
        members = [member for member in injection.members if not member.stop_grace_s]
        alone = (member for member in members if injection.value(MAIN_ONLY) or not member.process.family()[1:])
        return "; ".join(filter(None, (why_ignored(injection, member) for member in alone)))

    def inject(self, injection: Injection) -> None:
        if not injection.options:
            super().inject(injection)
            return
        missed = []
        for member in injection.members:
            send = member.process.signal_main if injection.value(MAIN_ONLY) else member.process.signal
            if not send(signal_for(injection, member), ends_it=True):
                missed.append(not_running(member))
        if missed:
            raise NoEffect("; ".join(missed))

    def window_s(self, injection: Injection) -> float:
        if EXIT_WITHIN.name in injection.options:
            return injection.value(EXIT_WITHIN)
        return self.effect_within_s + max((member.stop_grace_s for member in injection.members), default=0.0)

    def inject_one(self, victim: Member) -> None:
        signal_to(victim, victim.process.end_signal, ends_it=True)


class Pause(Signal):
    name = "pause"
    summary = "SIGSTOP: pauses the process until SIGCONT; its connections stay open"
    recipes = (
        Recipe("{main}", rank=20),  # it returns with its connections and an outdated role
        Recipe("{follower}", rank=170),
    )

    def before_injection(self, injection: Injection) -> None:
        deadline = time.monotonic() + MAX_PAUSE_DELAY_S
        while not all(member.can_pause_now() for member in injection.members) and time.monotonic() < deadline:
            time.sleep(PAUSE_POLL_S)

    def inject(self, injection: Injection) -> None:
        for member in injection.choice.members:  # at the same moment; what they have started follows one by one
            member.process.signal(signal.SIGSTOP)
        super().inject(injection)

    def inject_one(self, victim: Member) -> None:
        if victim.process.pid is None:
            raise NoEffect(not_running(victim))
        victim.process.pause()

    def observed(self, victim: Member) -> str | None:
        is_paused = victim.process.is_stopped_by_kernel() and not survives(victim)
        return f"{victim.name} is paused ({victim.paused_by})" if is_paused else None

    def heal(self, victim: Member) -> None:
        victim.process.resume()
