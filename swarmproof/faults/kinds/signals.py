"""Signals to a service's main process, as a service manager sends them: once, or to restart its instances.

A restart is also how a version is deployed: migration, rollout, and perhaps a rollback.
"""

import random
import time
from collections.abc import Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from signal import Signals
from typing import ClassVar

from swarmproof.faults.fault import Fault, Injection, NoEffect, Unreached, names_of, not_running
from swarmproof.faults.kinds.deploy_options import DEPLOY_OPTIONS, ROLLBACK_AFTER
from swarmproof.faults.kinds.deployment import Deployment
from swarmproof.faults.kinds.processes import EXIT_WITHIN, SIGNAL, EndsTheProcess, signal_for, why_ignored
from swarmproof.faults.kinds.sequences import BACK_WITHIN_S, wait_until_back
from swarmproof.faults.kinds.servers import programs
from swarmproof.faults.kinds.survivors import survives
from swarmproof.faults.options import Option
from swarmproof.faults.recipes import Hold, Recipe
from swarmproof.faults.selection import Choice
from swarmproof.records.periods import parse_duration_s, show_s
from swarmproof.records.run.deploys import MIGRATION, ROLLBACK, ROLLOUT
from swarmproof.targets.base import Member
from swarmproof.targets.runtime.errors import TargetError
from swarmproof.targets.runtime.node import Delivery
from swarmproof.targets.runtime.process import describe_ending

POLL_S = 0.02
#: After these a process is expected to exit, and gets as long to drain as Kubernetes gives it.
STOP_SIGNALS = tuple(one for one in Signals if one.name in ("SIGTERM", "SIGINT", "SIGQUIT", "SIGKILL"))
DRAIN_WITHIN_S = 30.0
#: After any other signal, a process that is still running by then has handled it.
SURVIVES_AFTER_S = 2.0
#: Programs that are known to pass signals on to their child.
_FORWARDERS = ("tini", "tini-static", "dumb-init", "uv")
_ENDED = "the load ended, or the fault was healed,"

INTERVAL = Option(
    "interval", parse_duration_s, example="1s", default="0s", help="The wait between one ready instance and the next."
)


class _ToMainProcess(EndsTheProcess):
    is_instant = True
    dates_from_injection = True

    def why_in_vain(self, injection: Injection) -> str:
        members = (member for member in injection.members if not self._kills_later(injection, member))
        return "; ".join(filter(None, (why_ignored(injection, member) for member in members)))

    def why_unseen(self, injection: Injection) -> str:
        return injection.memory.get("undelivered") or super().why_unseen(injection)

    def _send(self, injection: Injection, member: Member) -> None:
        number = signal_for(injection, member)
        # Asked first, because a handler may ignore the signal from then on.
        if ignored := why_ignored(injection, member):
            if not self._kills_later(injection, member):
                raise NoEffect(ignored)
            injection.memory.setdefault("ignoring", set()).add(member)
        injection.memory.setdefault("wrapped", {})[member] = _wrapped_servers(member)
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

    def _require_reload(self, injection: Injection, member: Member) -> None:
        """For a node that kept running. Errors: NoEffect if only its start script is known to have had the signal."""
        servers = injection.memory.get("wrapped", {}).get(member)
        if servers and not injection.is_abandoned() and servers == _wrapped_servers(member):
            raise Unreached(
                f"the main process of {member.name} is not its server, and nothing shows that it passed "
                f"{signal_for(injection, member).name} on; start the server with `exec`"
            )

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
            raise Unreached(f"{member.name} exited, but {super().why_unseen(injection)}")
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
    has_one_outage = False  # it may cause none
    acts_in_turn = False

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
                self._require_reload(injection, member)
                injection.report(f"{member.name} kept running")
        if "exit_s" in injection.figures:
            injection.is_held = injection.heal_after_s is None
            injection.healing.wait(injection.heal_after_s)

    def healed(self, members: Sequence[Member]) -> str:
        return f"{names_of(members)} {'is' if len(members) == 1 else 'are'} running"


class RollingRestart(_ToMainProcess):
    name = "rolling-restart"
    summary = "SIGTERM to the main process of each instance or node in turn, once the previous one is ready again"
    recipes = (Recipe("{several}", Hold.NONE, rank=80),)
    selectors: ClassVar[Sequence[str]] = ("all",)
    accepts: ClassVar[Sequence[Option[object]]] = (SIGNAL, EXIT_WITHIN, INTERVAL, *DEPLOY_OPTIONS)
    is_deployment = True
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

    def before_injection(self, injection: Injection) -> None:
        deployment = injection.memory["deployment"] = Deployment(injection)
        injection.deploy = deployment.record if deployment.is_deploy or deployment.controller else None

    def inject(self, injection: Injection) -> None:
        deployment = _deployment(injection)
        if deployment.version.migration:
            deployment.begin(MIGRATION)
            injection.memory["seen"] = "the migration begins"
        else:
            self._begin(injection, ROLLOUT, injection.members)

    def evidence(self, injection: Injection) -> Sequence[str | None]:
        if seen := injection.memory.get("seen"):
            return [seen]
        return [self._received(injection, member) for member in self._turns(injection.members)[0]]

    def follow(self, injection: Injection) -> None:
        deployment = _deployment(injection)
        if deployment.version.migration:
            deployment.migrate()
            if injection.healing.is_set():
                raise NoEffect(f"{_ENDED} during the migration")
            self._begin(injection, ROLLOUT, injection.members)
        try:
            self._finish(injection, injection.members, is_new=True)
            if ROLLBACK_AFTER.name in injection.options and deployment.watch(injection.value(ROLLBACK_AFTER)):
                raise NoEffect(f"{_ENDED} before the rollback")
        except TargetError as error:
            if not deployment.version.changes or injection.is_abandoned():
                raise
            raise NoEffect(f"the new version failed, {self._recover(injection)}: {error}") from error
        if ROLLBACK_AFTER.name in injection.options:
            injection.report("the rollback begins")
            try:
                self._begin(injection, ROLLBACK, injection.members)
                self._finish(injection, injection.members, is_new=False)
            except TargetError as error:
                raise NoEffect(f"the rollback failed: {error}") from error

    def healed(self, members: Sequence[Member]) -> str:
        return ""

    def _turns(self, members: Sequence[Member]) -> list[Sequence[Member]]:
        """The groups that are restarted together."""
        return [[member] for member in members]

    def _recover(self, injection: Injection) -> str:
        """Roll a failed deploy back, even after the load, so that the final reads find a working service."""
        deployment = _deployment(injection)
        members = deployment.changed[::-1]  # the one that failed is first
        injection.memory["is_recovering"] = True
        injection.report("the new version failed, so the rollback begins")
        try:
            for member in injection.may_exit.intersection(members):
                if not member.answers():
                    member.process.kill()
            self._begin(injection, ROLLBACK, members)
            self._finish(injection, members, is_new=False)
        except (TargetError, NoEffect) as error:
            return f"and so did the rollback ({error})"
        return "and was rolled back"

    def _begin(self, injection: Injection, phase: str, members: Sequence[Member]) -> None:
        deployment = _deployment(injection)
        deployment.begin(phase)
        if deployment.controller:
            injection.memory["seen"] = deployment.controller.begin(is_new=phase == ROLLOUT)
            deployment.record.phases[-1].from_ns = deployment.controller.requested_ns
            injection.postponed_to_ns = deployment.record.phases[0].from_ns
        elif members:
            self._ask_to_stop(injection, self._turns(members)[0])

    def _finish(self, injection: Injection, members: Sequence[Member], *, is_new: bool) -> None:
        """Complete what `_begin` began. Errors: TargetError if an instance is not ready, NoEffect."""
        deployment, is_recovering = _deployment(injection), "is_recovering" in injection.memory
        with deployment.ending_phase():
            if deployment.controller:
                deployment.controller.follow(deployment.record.instances, injection.report, injection.is_abandoned)
                if injection.healing.is_set() and not is_recovering:
                    raise NoEffect(f"{_ENDED} before all pods were replaced")
                return
            turns, wait = self._turns(members), deployment.watch if is_new else injection.healing.wait
            for done, turn in enumerate(turns):
                if done:
                    if injection.is_abandoned() or (not is_recovering and wait(injection.value(INTERVAL))):
                        raise NoEffect(f"{_ENDED} before the turn of {names_of(turn)}")
                    self._ask_to_stop(injection, turn)
                try:
                    self._replace(injection, turn, is_new=is_new)
                except TargetError as error:
                    rest = [member for later in turns[done + 1 :] for member in later]
                    spared = f", so the restart stopped before {names_of(rest)}" if rest else ""
                    raise TargetError(f"{names_of(turn)} did not come back{spared}: {error}") from error
                injection.may_exit.difference_update(turn)
            wait(0.0)  # an instance may have exited while another was starting

    def _ask_to_stop(self, injection: Injection, members: Sequence[Member]) -> None:
        deployment = _deployment(injection)
        is_under_way = len(deployment.record.phases) > 1 or bool(deployment.changed)
        for member in members:
            deployment.note_stop(member)
            if is_under_way and member.process.pid is None:  # a migration or the new version has made it crash
                member.process.wait_until_reported()
                injection.may_exit.add(member)
                injection.memory["sent_ns"] = time.monotonic_ns()
            else:
                self._send(injection, member)

    def _should_exit(self, injection: Injection, member: Member) -> bool:
        """A reload would leave the old version running."""
        return bool(_deployment(injection).version.changes) or super()._should_exit(injection, member)

    def _kills_later(self, injection: Injection, member: Member) -> bool:
        """Many containers ignore their stop signal, and every real deployment of them ends with SIGKILL."""
        return member.stop_grace_s > 0 and self._should_exit(injection, member)

    def _replace(self, injection: Injection, members: Sequence[Member], *, is_new: bool) -> None:
        ends = {member: self._await_stop(injection, member) for member in members}
        if any(ends.values()):
            injection.healing.wait(injection.heal_after_s or 0.0)
        if injection.is_abandoned():
            return
        # The nodes of a cluster may need each other to become ready.
        with ThreadPoolExecutor(len(members), "restart") as pool:
            starts = [pool.submit(self._bring_back, injection, member, ends[member], is_new) for member in members]
        for start in starts:
            start.result()

    def _await_stop(self, injection: Injection, member: Member) -> str:
        """Return how it ended; "" if it has only reloaded."""
        process = member.process
        has_exited = self._exits(injection, member)
        if injection.is_abandoned():
            return ""
        if has_exited or self._should_exit(injection, member):
            process.kill()  # if it is still draining
            _deployment(injection).note_exit(member)
            return f"{process.describe_end()} after {show_s(round(_since_signal_s(injection, process.ended_ns), 2))}"
        if not self._received(injection, member):
            raise NoEffect(f"{member.name}: {self.why_unseen(injection)}")
        self._require_reload(injection, member)
        return ""

    def _bring_back(self, injection: Injection, member: Member, end: str, is_new: bool) -> None:
        deployment, cluster = _deployment(injection), injection.choice.cluster
        if end:
            deployment.start(member, is_new=is_new)
        else:
            member.process.wait_until(member.answers, BACK_WITHIN_S, "pass its readiness probe")
        if cluster is not None and (
            not wait_until_back(cluster, member, injection)
            or member.name in cluster.wait_until_all_answer(BACK_WITHIN_S, skip_the_dead=True)
        ):
            log = describe_ending(member.process)
            raise TargetError(f"it did not rejoin {cluster.name} within {show_s(BACK_WITHIN_S)}; {log}")
        version = f" in the {'new' if is_new else 'old'} version" if deployment.version.changes else ""
        after = show_s(round(_since_signal_s(injection), 2))
        injection.report(f"{member.name} {end or 'kept running'} and was ready{version} after {after}")


class Restart(RollingRestart):
    name = "restart"
    summary = "SIGTERM to the main process of all instances at once, which are started again when all have exited"
    stops_all_first = True
    accepts = (SIGNAL, EXIT_WITHIN, *DEPLOY_OPTIONS)

    def _turns(self, members: Sequence[Member]) -> list[Sequence[Member]]:
        return [members]


def _wrapped_servers(member: Member) -> set[int]:
    """The listening processes, if the main process is another program that may keep a signal to itself."""
    running = programs(member.pids)
    main = next((one for one in running if one.pid == member.pid), None)
    servers = [one for one in running if one.listens]
    if main is None or main.name in _FORWARDERS or any(one.inode == main.inode for one in servers):
        return set()
    return {one.pid for one in servers}


def _deployment(injection: Injection) -> Deployment:
    deployment: Deployment = injection.memory["deployment"]
    return deployment


def _since_signal_s(injection: Injection, until_ns: int | None = None) -> float:
    sent_ns: int = injection.memory["sent_ns"]
    return max((until_ns or time.monotonic_ns()) - sent_ns, 0) / 1e9
