"""The testbed: the targets of one run directory, with their fault engine and the control socket.

`swarmproof up` keeps one running; the supervisor (run.py) applies a load to one. However it ends, `close` or its guard
process stops every process that it started.
"""

import os
import threading
import time
from collections.abc import Callable, Sequence
from contextlib import AbstractContextManager, suppress
from functools import cached_property
from pathlib import Path
from typing import Any

from swarmproof.core.redaction.sent.folder import SENT_SECRETS
from swarmproof.core.redaction.shared_logins import collect_logins
from swarmproof.faults.command_runner import Commands
from swarmproof.faults.schedule import parse_fault
from swarmproof.faults.scheduling.engine import FaultEngine, FaultRefused
from swarmproof.faults.scheduling.probe import PROBE_KEY, Probe
from swarmproof.faults.scheduling.probe_history import SupervisorHistory
from swarmproof.judge.outages.baseline import Counts
from swarmproof.judge.outages.deadline import Deadline, recovery_deadline
from swarmproof.load.startup.launch import Launch
from swarmproof.records.marks import live_marks
from swarmproof.records.run.faults import FaultRecord, append_fault
from swarmproof.records.run.phases import CurrentPhase
from swarmproof.records.run.run_info import EvidenceBounds, RunInfo
from swarmproof.records.run_directory import RunDirectory
from swarmproof.report.text.printer import Printer
from swarmproof.supervisor.building import build_targets
from swarmproof.supervisor.launcher.spare import discard_spare_servers, use_spare_server
from swarmproof.supervisor.plan.outside import assigned_ports
from swarmproof.supervisor.plan.services import Services
from swarmproof.supervisor.private_network import ADDRESS_NOTE, PrivateNetwork, enter_if_chosen
from swarmproof.supervisor.resolved import ResolvedPlan
from swarmproof.supervisor.services import start_all, stop_all
from swarmproof.supervisor.thread_errors import observe_thread_errors
from swarmproof.supervisor.watch.sampler import Sampler
from swarmproof.supervisor.watch.service_watch import ServiceWatch
from swarmproof.targets.base import Context, Target
from swarmproof.targets.cluster import ClusterTarget
from swarmproof.targets.network.link_names import is_client_link
from swarmproof.targets.network.links import LinkControl, NetworkFactory
from swarmproof.targets.runtime.control import ControlError, ControlServer, Reply, Request
from swarmproof.targets.runtime.errors import TargetNotStarted
from swarmproof.targets.runtime.guard import Guard
from swarmproof.targets.runtime.node import Node, State
from swarmproof.targets.tables import TargetTable
lazy from swarmproof.report.pages.hop_map import LiveHopMap
lazy from swarmproof.targets.network.namespaces.hub import Hub


def _membership(target: Target) -> dict[str, Any]:
    if isinstance(target, ClusterTarget):
        return {"cluster": target.name, "elects": target.has_leader}
    return {"service": target.name} if len(target.members) > 1 else {}


class Testbed(AbstractContextManager["Testbed"]):
    """Runs a set of targets and injects faults into them. As a context manager, it stops everything on exit.

    `say` prints a line for the user, and is called from any thread. The targets' connection limits allow for `users`.
    """

    __test__ = False  # pytest would collect it by its name

    def __init__(
        self,
        run: RunDirectory,
        tables: Sequence[TargetTable],
        *,
        seed: int,
        say: Callable[[str], None],
        users: int = 0,
        folder: Path | None = None,
        network: NetworkFactory = LinkControl,
        private: PrivateNetwork | None = None,
        resolved: ResolvedPlan | None = None,
    ) -> None:
        """Create the targets without starting them. `resolved` is the plan that `tables` come from, if any.

        Commands run in `folder`. `network` creates the proxy, and is only called if a target needs links.
        """
        self.run = run
        self.say = say
        self.private = private
        self._tables = tables
        self._services = resolved.services if resolved else Services.of(tables)
        self._start_order = resolved.start_order if resolved else self._services.graph.start_order()
        self._has_fault_record = False
        self.last_healed_ns = 0
        self._evidence = EvidenceBounds.from_json(resolved.plan.evidence if resolved else {})
        self._faults: dict[int, FaultRecord] = {}
        self.guard = Guard(use_spare_server)
        self.deaths: list[tuple[Node, str]] = []
        self._deaths_lock, self._is_starting, self._failed_node = threading.Lock(), False, ""
        # What targets did by themselves, such as replacing a leader: the time (monotonic ns) and a description.
        self.actions: list[tuple[int, str]] = []
        # Set to end the run, as `swarmproof down` does; the main thread waits for it.
        self.ended = threading.Event()
        self.progress: dict[str, Any] = {}
        self.phase = CurrentPhase()
        self.load_can_wait = False
        # loading | settling | judging | judged, as reported by the command `status`.
        self.stage = "loading"
        #: Whether the web UI's next test must wait for the exports of the last one.
        self.is_exporting = False
        # Creates the run directory for a further test in the web UI; None without the web UI.
        self.next_run: Callable[[], RunDirectory] | None = None
        #: Describes the faults of a test with the given run time, for the start form of the web UI.
        self.planned_faults: Callable[[float | None], list[str]] = lambda _: []
        self.sampler = Sampler(lambda: bool(self.progress), say, self._nodes)
        self._records = run
        self._seed = seed
        self._records_lock = threading.Lock()
        self._control: ControlServer | None = None
        self._closed = False
        self._stop_observing: Callable[[], None] = lambda: None
        self.hub: Hub | None = None
        try:
            needs_links = any(table.link_kinds and not table.own_networks for table in tables)
            self.link_control = network(self.guard, run.nodes_dir, self._on_death) if needs_links else None
            context = Context(self.guard, run.nodes_dir, self._on_death, self.link_control, users, self._on_action)
            context = context._replace(has_had_fault=self._has_had_fault, load_can_wait=lambda: self.load_can_wait)
            self.hub = private.create_hub(context) if private else None
            isolated = private.isolated if private else ()
            self.targets: list[Target] = build_targets(tables, context._replace(hub=self.hub), isolated)
            self.service_watch = ServiceWatch(self.targets, resolved.plan.tolerate if resolved else ())
            if private is not None:
                private.bypass_http_proxies()
            self.history = SupervisorHistory(run)
            self.commands = Commands(self.guard, run.nodes_dir, folder)
        except BaseException:
            if self.hub is not None:
                self.hub.stop()
            self.guard.close()
            raise
        self.engine = self._new_engine(PROBE_KEY)

    @classmethod
    def for_plan(cls, run: RunDirectory, resolved: ResolvedPlan, printer: Printer, users: int = 0) -> Testbed:
        """A testbed for a plan's targets. If they get namespaces, this process enters a private network for good."""
        tables, plan = resolved.tables, resolved.plan
        private = enter_if_chosen(plan, resolved.network, printer.warn)
        folder, say = resolved.folder, printer.say
        return cls(run, tables, seed=plan.seed, say=say, users=users, folder=folder, private=private, resolved=resolved)

    def _new_engine(self, probe_key: str) -> FaultEngine:
        self._probes = {cluster.name: Probe(cluster, self.history, probe_key) for cluster in self.clusters}
        return FaultEngine(
            self.targets,
            seed=self._seed,
            write=self._write_fault,
            say=lambda text: self.say(f"fault  {text}"),
            probes=self._probes,
            link_control=self.link_control,
            operations=lambda: int(self.progress.get("count", 0)),
            commands=self.commands,
            successes=lambda: self.request_counts().ok,
            wiring=self._services.wiring,
            run=self.run,
        )

    def request_counts(self) -> Counts:
        """Count the load's requests so far. A connection attempt counts only if it failed."""
        rows = self.progress.get("operations", {}).values()
        ok = sum(row["count"] - row["failed"] - row["unknown"] for row in rows if not row.get("is_connection_attempt"))
        return Counts(ok, sum(row["failed"] + row["unknown"] for row in rows))

    def begin_records(self, run: RunDirectory) -> None:
        """Heal all faults, and record later faults and probe operations in `run`."""
        self.engine.end_load()
        self.history.close()
        self.history = SupervisorHistory(run)
        self._records, self.progress, self._faults = run, {}, {}
        # Each test has its own key: a value left by an earlier test would look like an unexplained write.
        self.engine = self._new_engine(f"{PROBE_KEY}-{run.path.name}")
        self.service_watch = self.service_watch.next_test()
        self.deaths = [death for death in self.deaths if death[0].state is State.EXITED]
        self._start_sampler()

    def _start_sampler(self) -> None:
        self.sampler.start(self._records, self._nodes())

    def _nodes(self) -> list[Node]:
        return [member.process for target in self.targets for member in target.members]

    def __exit__(self, *_: object) -> None:
        self.close()

    @property
    def clusters(self) -> list[ClusterTarget]:
        return [target for target in self.targets if isinstance(target, ClusterTarget)]

    def start(self, *, needs_control: bool = True, launch: Launch | None = None) -> None:
        """Listen for commands, start all targets, and wait until each answers. Errors: TargetError, ControlError.

        Without `needs_control`, a control socket that cannot be created is only reported.
        """
        self._stop_observing = observe_thread_errors(lambda: self._records)
        self._route_ports(launch or Launch())
        try:
            self._control = ControlServer(self.run, self.handle, self.guard.protect)
        except ControlError as error:
            if needs_control:
                raise
            self.say(f"`swarmproof status`, `fault`, `heal` and `down` will not reach this run: {error}")
        share = self.private.share_listeners if self.private else None
        self._is_starting = True
        try:
            start_all(self.targets, self.say, self._start_order, share)
        except BaseException as error:
            self._end_start(error.dead_node if isinstance(error, TargetNotStarted) else "")
            raise
        finally:
            discard_spare_servers()
        self._end_start("")
        if self.private is not None:
            self.private.publish(self.targets)
            self.say(ADDRESS_NOTE)
        self._start_sampler()

    def _end_start(self, failed_node: str) -> None:
        """Print the deaths during the start, except the one that its error describes."""
        with self._deaths_lock:
            self._is_starting, self._failed_node = False, failed_node
            for node, message in self.deaths:
                if node.name != failed_node:
                    self.say(message)

    def _route_ports(self, launch: Launch) -> None:
        taken = {member.endpoint[1] for target in self.targets for member in target.members if member.endpoint}
        taken |= assigned_ports(
            [table for table in self._tables if not table.parts()]
        )  # not the ports inside containers
        if launch.expect_workers or launch.master_bind_port:
            taken.add(launch.master_port)
        for target in self.targets:
            target._route_ports(taken, has_outside_workers=bool(launch.expect_workers))

    def _has_had_fault(self) -> bool:
        return self._has_fault_record or bool(self.engine.active())

    def stop_targets(self) -> None:
        """Resume paused processes, then stop the targets, the proxy and the namespaces. Idempotent."""
        self.engine.abandon()
        self.service_watch.end_load()
        self.sampler.stop()
        for problem in stop_all(self.targets, self._services.graph.dependencies):
            self.say(problem)
        if self.link_control is not None:
            self.link_control.stop()
        if self.hub is not None:
            self.hub.stop()

    def close(self) -> None:
        """Stop all processes, and remove the sockets and temporary files. Idempotent."""
        if self._closed:
            return
        self._closed = True
        self._stop_observing()
        try:
            if self._control is not None:
                self._control.close()
            self.stop_targets()
            self.history.close()
        finally:
            SENT_SECRETS.follow(None)
            collect_logins(None)  # Windows does not delete an open file
            self.guard.close()
            if self.private is not None:
                self.private.close()

    @property
    def has_peer_links(self) -> bool:
        """Whether there are links between nodes, which a partition cuts."""
        if any(cluster.packet_network and len(cluster.members) > 1 for cluster in self.clusters):
            return True
        names = self.link_control.names if self.link_control is not None else set()
        return any(not is_client_link(name) for name in names)

    def last_write(self, cluster: ClusterTarget, within_s: float) -> bool:
        """Whether the cluster acknowledges a probe write within this time. The write is recorded in the history."""
        probe = self._probes[cluster.name]
        return probe.first_acknowledged_ns(within_s, avoid=set, give_up=lambda: False) is not None

    # Commands over the control socket.

    def handle(self, request: Request) -> Reply:
        """Execute a command from the control socket. The client receives any exception as an error."""
        command = request.get("command")
        if command == "status":
            return self.status()
        if command == "fault":
            after = request.get("heal_after")
            words = f"{request.get('kind', '')} {request.get('target', 'leader')} @0s"
            record = self.engine.inject_spec(parse_fault(words + (f" for {after}" if after is not None else "")))
            if record.is_withdrawn:
                raise FaultRefused(f"{record.kind} {record.target} was refused: {record.error}")
            return {
                "took_effect": record.took_effect,
                "chosen": record.chosen,
                "observed": record.observed,
                "why": record.why,
                "problem": record.error or "its effect was not seen yet",
            }
        if command == "heal":
            name = request.get("name")
            return {"healed": self.engine.heal(str(name) if name else None)}
        if command == "next-run":
            if self.next_run is None:
                raise ValueError("this supervisor supports only one run")
            return {"run": str(self.next_run().path.resolve())}
        if command == "planned-faults":
            return {"faults": self.planned_faults(float(request.get("run_time_s") or 0) or None)}
        if command == "hop-map":
            begin_ns, end_ns = int(request.get("begin_ns") or 0), int(request.get("end_ns") or 0) or None
            return self._hop_map.parts(self._records, begin_ns, end_ns, str(request.get("waited_at") or ""))
        if command == "down":
            self.ended.set()
            return {"stopping": str(self.run.path), "pid": os.getpid()}
        raise ValueError(f"there is no command {command!r}; there are: status, fault, heal, down")

    @cached_property
    def _hop_map(self) -> LiveHopMap:
        return LiveHopMap()

    def rows(self) -> list[dict[str, Any]]:
        """A status row for each node. `forwarded` is its address for programs outside the run, if that differs."""
        rows = [row._asdict() | _membership(target) for target in self.targets for row in target.rows()]
        for row in rows:
            if self.private and (outer := self.private.seen_from_machine(row["address"])) != row["address"]:
                row["forwarded"] = outer
        return rows

    def status(self) -> Reply:
        """The reply to `swarmproof status`: the nodes, the active faults and the load's progress."""
        return {
            "run": str(self.run.path),
            "pid": os.getpid(),
            "targets": self.rows(),
            "faults": [
                {
                    "id": record.id,
                    "kind": record.kind,
                    "chosen": record.chosen,
                    "chosen_names": record.members,
                    "observed": record.observed,
                }
                for record in self.engine.active()
            ],
            "progress": self.progress,
            "phase": self.phase.to_json(),
            "stage": self.stage,
            "is_exporting": self.is_exporting,
            "links": self.has_peer_links,
            "at_ns": time.monotonic_ns(),
        }

    # Called from other threads.

    def _on_death(self, child: Node, message: str) -> None:
        if self.engine.explains_death(child):
            return
        self.service_watch.note_exit(child, message, follows_fault=self.follows_fault())
        with self._deaths_lock:
            self.deaths.append((child, message))
            if not self._is_starting and child.name != self._failed_node:
                self.say(message)

    def deadline(self) -> Deadline:
        """The latest recovery deadline of this test, by what is known so far."""
        info = RunInfo(evidence=self._evidence, absences=self.service_watch.absences)
        return recovery_deadline(info, [*self._faults.values(), *self.marks()])

    def marks(self) -> list[FaultRecord]:
        """The marks of this test so far. Other processes record them."""
        with suppress(OSError):  # the conclusion reports it
            return live_marks(self._records)
        return []

    def follows_fault(self) -> bool:
        healed_ns = max([self.last_healed_ns, *(mark.healed_ns or 0 for mark in self.marks())])
        is_recovering = time.monotonic_ns() < healed_ns + self.deadline().within_s * 1e9
        return bool(self.engine.active() or (healed_ns and is_recovering))

    def _on_action(self, message: str) -> None:
        self.actions.append((time.monotonic_ns(), message))
        self.say(message)

    def _write_fault(self, record: FaultRecord) -> None:
        self._has_fault_record |= record.healed_ns is not None  # until then, the engine has it as active
        self._faults[record.id] = record
        self.last_healed_ns = max(self.last_healed_ns, record.healed_ns or 0)
        self.sampler.note_fault(record)
        with self._records_lock:
            append_fault(self._records, record)
