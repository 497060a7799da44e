"""Signals to a service's main process, as a service manager sends them: once, or to each instance in turn."""

import random
import time
from collections.abc import Mapping, Sequence
from dataclasses import replace
from signal import Signals
from typing import ClassVar

from swarmproof.faults._recipes import Hold, Recipe
from swarmproof.faults.fault import Fault, Injection, NoEffect, names_of, not_running
from swarmproof.faults.options import Option
from swarmproof.faults.processes import EXIT_WITHIN, SIGNAL, EndsTheProcess, signal_for
from swarmproof.faults.selection import Choice
from swarmproof.faults.sequences import BACK_WITHIN_S, wait_until_back
from swarmproof.faults.survivors import survives
from swarmproof.records.periods import parse_duration_s, show_s
from swarmproof.runtime.errors import TargetError
from swarmproof.runtime.node import Delivery
from swarmproof.targets.base import Member

POLL_S = 0.02
#: After these a process is expected to exit, and gets as long to drain as Kubernetes gives it.
STOP_SIGNALS = (Signals.SIGTERM, Signals.SIGINT, Signals.SIGQUIT, Signals.SIGKILL)
DRAIN_WITHIN_S = 30.0
#: After any other signal, a process that is still running by then has handled it.
SURVIVES_AFTER_S = 2.0

INTERVAL = Option(
    "interval", parse_duration_s, example="1s", default="0s", help="The wait between one ready instance and the next."
)


class _ToMainProcess(EndsTheProcess):
    is_instant = True
    dates_from_injection = True

    def why_unseen(self, injection: Injection) -> str:
        return injection.memory.get("undelivered") or super().why_unseen(injection)

    def _send(self, injection: Injection, member: Member) -> None:
        number = signal_for(injection, member)
        # Asked first, because a handler may ignore the signal from then on.
        if member.process.delivery_of(number) is Delivery.IGNORED:
            if not self._kills_later(injection, member):
                raise NoEffect(f"the main process of {member.name} ignores {number.name}")
            injection.memory.setdefault("ignoring", set()).add(member)
        injection.may_exit.add(member)
        if not member.process.signal_main(number):
            raise NoEffect(not_running(member))
        injection.memory["sent_ns"] = time.monotonic_ns()

    def _received(self, injection: Injection, member: Member) -> str | None:
        number = signal_for(injection, member)
        if member in injection.memory.get("ignoring", ()):
            return f"the main process of {member.name} ignores {number.name}, so SIGKILL follows"
        delivery = member.process.delivery_of(number)
        if delivery in (Delivery.PENDING, Delivery.UNKNOWN) and member.process.family():
            injection.memory["undelivered"] = f"the delivery of {number.name} is {delivery.value}"
            return None
        return f"the main process of {member.name} received {number.name}"

    def _exits(self, injection: Injection, member: Member) -> bool:
        """Wait for the exit that the signal may cause."""
        within_s = (member.stop_grace_s or DRAIN_WITHIN_S) if self._should_exit(injection, member) else SURVIVES_AFTER_S
        if EXIT_WITHIN.name in injection.options:
            within_s = injection.value(EXIT_WITHIN)
        while not member.process.wait_for_exit(POLL_S):
            # Without a family the main process has exited, and its children are draining.
            if injection.is_abandoned() or (_since_signal_s(injection) > within_s and member.process.family()):
                return False
        member.process.wait_until_reported()
        if survives(member):
            raise NoEffect(f"{member.name} exited, but {super().why_unseen(injection)}")
        return True

    def _should_exit(self, injection: Injection, member: Member) -> bool:
        return signal_for(injection, member) in (*STOP_SIGNALS, member.process.end_signal)

    def _kills_later(self, injection: Injection, member: Member) -> bool:
        return False


class SendSignal(_ToMainProcess):
    name = "signal"
    summary = "a signal to the main process only, such as HUP for a reload; if the process exits, healing restarts it"
    accepts = (replace(SIGNAL, required=True, example="HUP"), EXIT_WITHIN)
    is_deadly = False
    has_one_outage = False

    def inject(self, injection: Injection) -> None:
        for member in injection.members:
            self._send(injection, member)

    def evidence(self, injection: Injection) -> Sequence[str | None]:
        return [self._received(injection, member) for member in injection.members]

    def follow(self, injection: Injection) -> None:
        for member in injection.members:
            if self._exits(injection, member):
                exit_s = _since_signal_s(injection, member.process.ended_ns)
                injection.figures["exit_s"] = max(round(exit_s, 4), injection.figures.get("exit_s") or 0.0)
                injection.report(f"{member.name} {member.process.describe_end()}")
            else:
                injection.may_exit.discard(member)
                injection.report(f"{member.name} kept running")
        if "exit_s" in injection.figures:
            injection.healing.wait(injection.heal_after_s)

    def healed(self, members: Sequence[Member]) -> str:
        return f"{names_of(members)} {'is' if len(members) == 1 else 'are'} running"


class RollingRestart(_ToMainProcess):
    name = "rolling-restart"
    summary = "SIGTERM to the main process of each instance or node in turn, once the previous one is ready again"
    recipes = (Recipe("{several}", Hold.NONE, rank=80),)
    selectors: ClassVar[Sequence[str]] = ("all",)
    accepts = (SIGNAL, EXIT_WITHIN, INTERVAL)
    has_one_outage = False
    heal = Fault.heal  # `follow` restarts them
    heal_one = Fault.heal_one

    def takes_a_service(self, options: Mapping[str, str]) -> bool:
        return True

    def widen(self, choice: Choice, rng: random.Random) -> Choice:
        """The leader goes last, so that there is only one election."""
        if choice.cluster is None or (found := choice.cluster.leader()) is None:
            return choice
        leader = choice.cluster.member_of(found.node)
        return choice._replace(members=sorted(choice.members, key=lambda member: member is leader))

    def inject(self, injection: Injection) -> None:
        self._send(injection, injection.members[0])

    def evidence(self, injection: Injection) -> Sequence[str | None]:
        return [self._received(injection, injection.members[0])]

    def follow(self, injection: Injection) -> None:
        members = injection.members
        for done, member in enumerate(members):
            if done:
                if injection.healing.wait(injection.value(INTERVAL)):
                    raise NoEffect(f"the load ended, or the fault was healed, before the turn of {member.name}")
                self._send(injection, member)
            try:
                self._replace(injection, member)
            except TargetError as error:
                spared = f", so the restart stopped before {names_of(rest)}" if (rest := members[done + 1 :]) else ""
                raise NoEffect(f"{member.name} did not come back{spared}: {error}") from error
            injection.may_exit.discard(member)

    def _kills_later(self, injection: Injection, member: Member) -> bool:
        """Many containers ignore their stop signal, and every real deployment of them ends with SIGKILL."""
        return member.stop_grace_s > 0 and self._should_exit(injection, member)

    def _replace(self, injection: Injection, member: Member) -> None:
        process, cluster = member.process, injection.choice.cluster
        has_exited = self._exits(injection, member)
        if injection.is_abandoned():
            return
        if has_exited or self._should_exit(injection, member):
            process.kill()  # if it is still draining
            what = f"{process.describe_end()} after {show_s(round(_since_signal_s(injection, process.ended_ns), 2))}"
            injection.healing.wait(injection.heal_after_s or 0.0)
            if injection.is_abandoned():
                return
            member.start()
        elif self._received(injection, member):
            what = "kept running"
            process.wait_until(member.answers, BACK_WITHIN_S, "pass its readiness probe")
        else:
            raise NoEffect(f"{member.name}: {self.why_unseen(injection)}")
        if cluster is not None and (
            not wait_until_back(cluster, member, injection)
            or member.name in cluster.wait_until_all_answer(BACK_WITHIN_S, skip_the_dead=True)
        ):
            raise TargetError(f"it did not rejoin {cluster.name} within {show_s(BACK_WITHIN_S)}")
        injection.report(f"{member.name} {what} and was ready after {show_s(round(_since_signal_s(injection), 2))}")

    def healed(self, members: Sequence[Member]) -> str:
        return ""


def _since_signal_s(injection: Injection, until_ns: int | None = None) -> float:
    sent_ns: int = injection.memory["sent_ns"]
    return max((until_ns or time.monotonic_ns()) - sent_ns, 0) / 1e9
