"""One fault from injection to heal, in a thread of its own, with everything that is seen of it in its record.

    inject -> effect observed -> (new leader, first acknowledged write) ... heal due -> healed -> the victims are back

The outage is observed while the heal time runs: a majority that was killed has no leader before it is healed.
"""

import threading
import time
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import Any

from swarmproof.faults.catalogue import CATALOGUE
from swarmproof.faults.fault import EndedEarly, Fault, Injection, NoEffect, Unreached, traits_of
from swarmproof.faults.kinds.commands import DIES_WITHIN_S
from swarmproof.faults.kinds.sequences import BACK_WITHIN_S, LOOK_AGAIN_S, wait_until_back
from swarmproof.faults.kinds.sources import FROM
from swarmproof.faults.scheduling.probe import Probe
from swarmproof.faults.scheduling.triggers import await_commits, hides_commits
from swarmproof.records.periods import show_s
from swarmproof.records.run.faults import FaultRecord, describe_originals
from swarmproof.targets.base import Member
from swarmproof.targets.cluster import ClusterMember, ClusterTarget
from swarmproof.targets.leader_watch import ClusterWatch
from swarmproof.targets.runtime.errors import TargetError, TargetNotStarted
from swarmproof.targets.runtime.memory import OUT_OF_MEMORY, join, start_or_run

# A healed cluster whose old leader still leads after this much has not elected another one, and will not.
SETTLED_AFTER_HEAL_S = 2.0
# An outage that lasts longer is reported without a new leader; the liveness of the cluster is judged elsewhere.
OBSERVE_AFTER_HEAL_S = 15.0
# A server that `heal` starts in the background gets this long to answer.
REPLACED_WITHIN_S = 3.0


class ActiveFault:
    """One injection whose nodes are chosen. `run` injects it, and returns when it is healed and recorded."""

    def __init__(
        self,
        record: FaultRecord,
        fault: Fault,
        injection: Injection,
        *,
        load_start_ns: int | None,
        probe: Probe | None,
        write: Callable[[FaultRecord], None],
        say: Callable[[str], None],
        is_live: bool = False,
    ) -> None:
        self.record = record
        self._is_live = is_live
        self._is_recorded = False
        record.is_deadly, record.only_slows = fault.is_deadly, fault.only_slows
        record.declared_traits, record.declared_wording = traits_of(fault), fault.wording
        settings = (word for toxic in injection.toxics for word in toxic.split())  # as in the plan: up:latency=5ms
        record.toxic_names = [setting.partition("=")[0].rpartition(":")[2] for setting in settings]
        self.choice = injection.choice
        self.effect_seen = threading.Event()  # or given up
        self.done = threading.Event()
        self.fault = fault
        self._injection = injection
        # Such a link is impaired at once, but the evidence comes only with its next request.
        self._is_between_services = FROM.name in injection.options
        injection.figures = record.figures
        self._abandoned = threading.Event()
        injection.is_abandoned = self._abandoned.is_set
        injection.wait = self._abandoned.wait
        self._load_start_ns = injection.load_start_ns = load_start_ns
        self._probe = probe
        self._write_record = write
        self._say = say
        self._lock = threading.Lock()
        self._heal_now = injection.healing
        injection.report, injection.on_kept = self._report, self._on_kept
        self._healed = threading.Event()
        #: For a problem whose cause the supervisor prints, what to print in its place.
        self._in_brief: dict[str, str] = {}
        self._injected_at: float | None = None
        self._ended: list[Member] = []

    def start(self) -> None:
        """Carry it out in a thread of its own. If no thread can be started, the record gets the error."""
        try:
            threading.Thread(target=self.run, name=f"fault-{self.record.id}", daemon=True).start()
        except RuntimeError, MemoryError:
            self.record.error = OUT_OF_MEMORY
            self._write()
            self._say(f"{self.record.kind} {self.record.target}: not injected, {OUT_OF_MEMORY}")
            self.effect_seen.set()
            self.done.set()

    def run(self) -> None:
        """Never raises: what goes wrong is in the record, and healing is tried in any case."""
        observer: threading.Thread | None = None
        try:
            self._inject()
            if self.record.is_withdrawn:
                return
            timed = self.silences and self.fault.has_one_outage
            if self.record.took_effect and self.choice.cluster is not None and timed:
                observer = threading.Thread(target=self._observe_outage, args=(self.choice.cluster,), daemon=True)
                observer.start()
            if self.record.took_effect:
                self.fault.follow(self._injection)
            self._wait_for_heal_time()
        except (Exception, SystemExit) as error:  # even after a bug in the fault, it must be healed
            self.record.took_effect &= not isinstance(error, Unreached)
            self.record.ended_early = isinstance(error, EndedEarly)
            self.record.error = _message(self.record.kind, error)
            self._say(f"{self._describe()}: {self.record.error}")
        finally:
            try:
                if not self.record.is_withdrawn:
                    self._finish(observer)
                elif self._is_recorded:
                    self._write()
            except OSError as error:  # a full disk: the fault is healed, its record is not complete
                self._say(f"the record of {self._describe()} could not be written: {error.strerror or error}")
            finally:
                self.done.set()  # somebody waits for it
                self.effect_seen.set()

    def _finish(self, observer: threading.Thread | None) -> None:
        self.effect_seen.set()
        self._heal()
        if observer is not None:
            join(observer)
        self.record.after = self.record.after or cluster_state(self.choice.cluster)
        self._write()

    @property
    def silences(self) -> bool:
        """Whether the victims cannot do their work meanwhile."""
        return self.fault.silences_in(self._injection)

    @property
    def is_held(self) -> bool:
        """Whether it stays until the load ends."""
        return self._injection.is_held

    def explains_death(self, member: Member) -> bool:
        """Whether this fault may have ended the member. If so, healing starts the member again."""
        if member in self._injection.may_exit:
            self._injection.exited.add(member)
            return True
        if self.fault.hits_members or self.fault.is_spike or self._healed.is_set():
            return False
        names = {one.name for target in self._injection.targets for one in target.members}
        homes = {target.name for target in self._injection.targets if member in target.members}
        is_named = self.record.target in {member.name, *homes}
        is_recent = self._injected_at is None or time.monotonic() - self._injected_at < DIES_WITHIN_S
        if not is_named and (self.record.target in names or not is_recent):
            return False
        self._ended.append(member)
        self._injection.exited.add(member)
        self._say(f"{member.name} {member.process.describe_end()} during the command")
        return True

    def heal_now(self) -> None:
        """Heal without waiting for the time."""
        self._heal_now.set()

    def abandon(self) -> None:
        """Heal now, but restart no process, because the targets are about to be stopped."""
        self._abandoned.set()
        self._heal_now.set()

    def _inject(self) -> None:
        record, members = self.record, self.choice.members
        record.chosen_names = [member.name for member in members] or [record.target]
        record.chosen = ", ".join(record.chosen_names)
        if missed := self._prepare():
            if self._is_live:
                self._refuse(missed)
                return
            record.error = missed
            self._write()
            self._say(f"{record.kind} {record.chosen}: {missed}")
            return
        can_wait = self._load_start_ns is not None and not self.fault.has_happened
        if can_wait and self.fault.is_deadly and self.choice.cluster is not None:
            waited = await_commits(self.choice.cluster, self._abandoned.is_set)
            if waited:
                record.why += f"; {waited}"
                self._say(f"the fault was delayed so that it would interrupt writes: {waited}")
        record.before = cluster_state(self.choice.cluster)
        if self.fault.is_deadly and hides_commits(self.choice.cluster):
            record.before["hides_commits"] = True
        self._date(time.monotonic_ns())
        self._write()  # known before it happens: a harness that dies now leaves a trace
        try:
            self.fault.inject(self._injection)
        except NoEffect as error:
            if not self._withdraws(str(error)):
                raise
            return
        self._date(self._injection.postponed_to_ns or record.requested_ns)
        self._await_effect()

    def _prepare(self) -> str | None:
        """Do what precedes the injection, and return why that cannot follow, if so."""
        try:
            self.fault.before_injection(self._injection)
        except NoEffect as error:
            if not self._is_live:
                raise
            return str(error) or "it cannot be injected here"
        self.record.deploy = self._injection.deploy
        in_vain = self.fault.why_in_vain(self._injection) if self._is_live else ""
        return in_vain or self.fault.await_moment(self.choice.members)

    def _withdraws(self, reason: str) -> bool:
        """Refuse a live fault that had no effect, if it is known to have touched nothing."""
        if self._is_live and self.fault.withdraw(self._injection):
            self._injection.may_exit.clear()
            if not self._injection.exited:  # an exit was attributed to it, and so is not recorded anywhere else
                self._refuse(reason)
        return self.record.is_withdrawn

    def _refuse(self, reason: str) -> None:
        self.record.error, self.record.is_withdrawn = reason, True
        self._say(f"{self._describe()} was refused: {reason}")

    def _await_effect(self) -> None:
        record = self.record
        lag_s = max((member.observation_lag_s for member in self.choice.members), default=0.0)
        exit_lag_s = lag_s if self.fault.is_deadly else 0.0
        window_s = self.fault.window_s(self._injection) + exit_lag_s
        deadline = time.monotonic() + window_s
        seen: list[str | None] = []
        while time.monotonic() < deadline:
            seen = list(self.fault.evidence(self._injection))
            if all(seen) or self._abandoned.is_set():
                break
            if self._heal_now.is_set():  # not by its time: the load is over, or somebody heals it
                deadline = min(deadline, time.monotonic() + self.fault.effect_within_s + exit_lag_s)
            time.sleep(LOOK_AGAIN_S)
        self._injected_at = time.monotonic()
        record.observed = record.seen_first = "; ".join(text for text in seen if text)
        record.seen_later = ""
        if seen and all(seen):
            record.took_effect = True
            # Nobody knows when a command of the user's took effect; it may go on long after that.
            record.effect_ns = time.monotonic_ns() if self.fault.hits_members else record.requested_ns
            if self.fault.is_gradual:
                record.figures["exit_s"] = round((record.effect_ns - record.requested_ns) / 1e9, 4)
            if self.fault.is_gradual or self.fault.dates_from_injection or self._is_between_services or lag_s:
                record.effect_ns = record.requested_ns
            record.effect_ns = self._injection.in_force_ns or record.effect_ns
            record.was_checked = not self._injection.memory.get("unseen_effect", False)
        else:
            record.error = f"no effect was seen on {self.fault.unseen(self._injection, seen)} within {window_s:g} s"
            if why := self.fault.why_unseen(self._injection):
                record.error += f": {why}"
            if self._withdraws(record.error):
                return
        self._write()
        what = record.observed if record.took_effect else record.error
        self._say(f"{self._describe()}: {what}")
        self.effect_seen.set()

    def _date(self, requested_ns: int) -> None:
        self.record.requested_ns = requested_ns
        if self._load_start_ns is not None:
            self.record.elapsed_s = round((requested_ns - self._load_start_ns) / 1e9, 3)

    def _observe_outage(self, cluster: ClusterTarget) -> None:
        """Record the seconds from the injection to the next leader, and to the next acknowledged write."""
        watch = cluster.watch
        if watch is None:
            return
        victims = {member.node_id for member in self.choice.members if isinstance(member, ClusterMember)}
        acknowledged: list[str] = []
        # Beside the wait for a leader: one that is back before it was replaced takes writes, and nobody follows it.
        probing = threading.Thread(target=self._observe_writes, args=(victims, acknowledged), daemon=True)
        with watch.urgently():
            start_or_run(probing)
            said = self._observe_leader(cluster, watch) if self.record.before.get("node") in victims else []
            join(probing)
        if said or acknowledged:
            self._say("; ".join([*said, *acknowledged]))
        with suppress(OSError):  # `run` writes the record again, and reports the error
            self._write()

    def _observe_leader(self, cluster: ClusterTarget, watch: ClusterWatch) -> list[str]:
        record, found = self.record, None
        while found is None and not self._outage_is_over():
            if self._healed_for(SETTLED_AFTER_HEAL_S) and cluster.leader() is not None:
                break
            found = watch.wait_for_leader(0.1, after_ns=record.requested_ns, min_term=record.before["term"] + 1)
        if found is None:
            return []
        seconds = (found.since_ns - record.requested_ns) / 1e9
        name = cluster.member_of(found.node).name
        sentence = f"{name} leads term {found.term} after {show_s(seconds)}"
        with self._lock:
            record.figures["new_leader_s"] = round(seconds, 4)
            record.observed += f"; {sentence}"
            record.after = {"leader": name, "term": found.term, "node": found.node}
        return [sentence]

    def _observe_writes(self, victims: set[int], said: list[str]) -> None:
        if self._probe is None:
            return
        try:
            acknowledged_ns = self._probe.first_acknowledged_ns(
                float("inf"),
                avoid=lambda: set() if self._healed.is_set() else victims,
                give_up=self._outage_is_over,
            )
        except OSError as error:
            self._say(f"the probe's write could not be recorded: {error.strerror or error}")
            return
        if acknowledged_ns is not None:
            seconds = (acknowledged_ns - self.record.requested_ns) / 1e9
            with self._lock:
                # `first_ack_s` is provisional: after the run the users' own figure replaces it.
                self.record.figures["probe_ack_s"] = self.record.figures["first_ack_s"] = round(seconds, 4)
            said.append(f"probe write acknowledged after {show_s(seconds)}")

    def _outage_is_over(self) -> bool:
        return self._abandoned.is_set() or self._healed_for(OBSERVE_AFTER_HEAL_S)

    def _healed_for(self, seconds: float) -> bool:
        return self.record.healed_ns is not None and time.monotonic_ns() - self.record.healed_ns > seconds * 1e9

    def _wait_for_heal_time(self) -> None:
        if self.fault.is_instant or self._injection.over_ns:
            return
        rest_s = self._injection.heal_after_s
        in_force_ns = self._injection.in_force_ns
        if rest_s is not None and (in_force_ns or self.fault.heals_from_injection or self._is_between_services):
            rest_s = max(rest_s - (time.monotonic_ns() - (in_force_ns or self.record.requested_ns)) / 1e9, 0.0)
        if self.record.took_effect or rest_s is not None:
            self._injection.is_held = rest_s is None
            self._heal_now.wait(rest_s)

    def _heal(self) -> None:
        self._injection.is_held = False
        self.record.heal_began_ns = time.monotonic_ns()
        problems: list[str] = []
        more = line = ""
        try:
            more += self.fault.end(self._injection)
            line = self.fault.healed(self.choice.members)
        except (Exception, SystemExit) as error:  # a bug there must not leave the victims unhealed
            problems.append(_message(self.record.kind, error))
        for member in tuple(self._injection.may_exit):
            member.process.wait_until_reported()
        self._injection.may_exit.clear()
        if not self.fault.hits_members:
            for member in (member for target in self._injection.targets for member in target.members):
                member.process.wait_until_reported()
        more += "".join(self._restart(member, problems) for member in list(self._ended))
        threads = [
            threading.Thread(target=self._heal_one, args=(m, problems), daemon=True) for m in self.choice.members
        ]
        for thread in threads:
            start_or_run(thread)
        for thread in threads:
            join(thread)
        with self._lock:
            self.record.healed_ns = self._injection.over_ns or time.monotonic_ns()
            self._add_observed(more + self._injection.memory.get("after", ""))
            self.record.observed = self.record.observed.removeprefix("; ")
            if problems:
                self.record.error = "; ".join([*([self.record.error] if self.record.error else []), *problems])
        self._healed.set()
        if line := "; ".join(self._in_brief.get(problem, problem) for problem in problems) or line:
            self._say(line)
        self._write()

    def _restart(self, member: Member, problems: list[str]) -> str:
        """Start a member that a command has ended, unless `heal` has started a server in its place."""
        ended = f"; {member.name} {member.process.describe_end()}"
        deadline = time.monotonic() + (REPLACED_WITHIN_S if "heal" in self._injection.options else 0.0)
        while not self._abandoned.is_set() and member.process.pid is None and not member.answers():
            if time.monotonic() < deadline:
                time.sleep(LOOK_AGAIN_S)
                continue
            try:
                member.start()
            except TargetError as error:
                problems.append(f"{member.name} did not recover: {error}")
                break
            return f"{ended} and was restarted"
        return ended

    def _heal_one(self, member: Member, problems: list[str]) -> None:
        if self._abandoned.is_set():
            member.process.resume()
            return
        starts = member.process.starts
        try:
            self.fault.heal_one(self._injection, member)
        except (Exception, SystemExit) as error:  # it would be lost with this thread
            problems.append(problem := f"{member.name} did not recover: {_message(self.record.kind, error)}")
            if isinstance(error, TargetNotStarted) and member.process.starts > starts:
                self._in_brief[problem] = f"{member.name} did not recover: it exited when it was restarted"
            return
        if not wait_until_back(self.choice.cluster, member, self._injection):
            problems.append(f"{member.name} is running, but found no leader within {BACK_WITHIN_S:g} s")

    def _report(self, event: str) -> None:
        with self._lock:
            self._add_observed(f"; {event}")
        self._say(event)

    def _on_kept(self, folder: Path, copy: Path) -> None:
        with self._lock:
            self.record.originals[str(folder)] = str(copy)
        self._say(describe_originals(str(folder), str(copy)))
        self._write()

    def _add_observed(self, text: str) -> None:
        self.record.observed += text
        self.record.seen_later += text

    def _describe(self) -> str:
        record = self.record
        if not self.fault.hits_members and not self.fault.is_spike:
            return f"{record.how} against {record.chosen}"
        if self._is_between_services:
            return f"{record.kind} {record.target} from {self._injection.options[FROM.name]}"
        led, cluster = record.before.get("leader"), self.choice.cluster
        if cluster is not None and [member.name for member in cluster.members] == [record.chosen]:
            return f"{record.kind} {cluster.name} (node {record.chosen})"  # the lines that follow name the node
        if led == record.chosen and cluster is not None:
            return f"{record.kind} leader {led} (term {record.before['term']})"
        return f"{record.kind} {record.chosen}"

    def _write(self) -> None:
        with self._lock:
            self._is_recorded = True
            self._write_record(self.record)


def _message(kind: str, error: BaseException) -> str:
    """What the record says about an exception in a method of this kind of fault."""
    return str(error) if isinstance(error, NoEffect | TargetError) else CATALOGUE.explain(kind, error)


def cluster_state(cluster: ClusterTarget | None) -> dict[str, Any]:
    """`{"leader": "n1", "term": 3, "node": 1}`, the leader None while there is none; empty without leadership."""
    if cluster is None or not cluster.has_leader or cluster.watch is None:
        return {}
    found = cluster.leader()
    if found is None:
        return {"leader": None, "term": cluster.watch.term(), "node": None}
    return {"leader": cluster.member_of(found.node).name, "term": found.term, "node": found.node}
