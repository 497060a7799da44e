"""`Case`: the records of one run, or one bare history, read once for all checks."""

import contextlib
from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass, field, replace
from functools import cached_property
from pathlib import Path
from pkgutil import resolve_name
from typing import Any, NamedTuple

import numpy as np

from swarmproof.core.units import NS_PER_S
from swarmproof.judge.assessment import Assessment
from swarmproof.judge.claims import KEYS, LINEARIZABLE, AnyClaim, Claim, claim_in, stated_in
from swarmproof.judge.data.backlogs import Backlog
from swarmproof.judge.data.lost_writes import lost_writes
from swarmproof.judge.data.older_data import older_data
from swarmproof.judge.data.shared_keys import SharedKeys, shared_keys
from swarmproof.judge.data.stale_reads import StaleReads, stale_reads
from swarmproof.judge.history import NONE, Bools, History, Ints, Value, same
from swarmproof.judge.holding import combined, holding_classes
from swarmproof.judge.node_names import NodeNames
from swarmproof.judge.order.linearizability import Effort, Limits, Linearizability, check
from swarmproof.judge.outages.affected import Clients
from swarmproof.judge.outages.deadline import Deadline, deadlines_of, recovery_deadline
from swarmproof.judge.outages.detection import Impact
from swarmproof.judge.outages.history import UserHistory
from swarmproof.judge.outages.impact import Outages, find_outages
from swarmproof.judge.outages.periods import Incident
from swarmproof.judge.outages.subjects import Requests
from swarmproof.judge.parts.divided_history import DividedHistory, read_in_parts
from swarmproof.judge.read_back import ReadBack
from swarmproof.judge.run_events import RunEvents, gathered, run_events
from swarmproof.judge.verdict import Examined, plural
from swarmproof.records.clocks import read_clocks
from swarmproof.records.derived.reach import FaultReach
from swarmproof.records.derived.spikes import with_spikes
from swarmproof.records.histories.history import user_operations
from swarmproof.records.histories.ledgers import LEDGER
from swarmproof.records.histories.spool import Spool
from swarmproof.records.integrity.damage import cross_check, needs_cross_check, note_short_histories, open_salvaged
from swarmproof.records.integrity.file_list import record_files
from swarmproof.records.measurements.breakers import read_breakers
from swarmproof.records.measurements.evidence import OTHERS
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.measurements.latency.loader import LatencyLoader
from swarmproof.records.measurements.request_names import ADVICE, is_folded
from swarmproof.records.measurements.violations import Violation, read_violations
from swarmproof.records.run.existing_clusters import CLUSTERS_JSON, ExistingCluster, read_clusters
from swarmproof.records.run.faults import FaultPeriod, FaultRecord, read_faults
from swarmproof.records.run.leadership import Leader, read_leaders
from swarmproof.records.run.load_kinds import SETUP_NOT_REPEATED
from swarmproof.records.run.observations import Observation, read_observations
from swarmproof.records.run.run_info import RunInfo
from swarmproof.records.run.traffic import TRAFFIC_JSON, Traffic, read_traffic
from swarmproof.records.run_directory import VERDICT_JSON, RunDirectory, RunDirectoryError
from swarmproof.records.storage.formats import OBSERVATIONS_FORMAT, check_run_formats
from swarmproof.records.storage.salvage import SalvagedRun, salvaging
from swarmproof.records.workloads import installed, is_declared
lazy from swarmproof.judge.order.sequential import Sequential, check_sequential


def clock_errors_ns(run: RunDirectory) -> dict[str, int]:
    """Return, for each process on another machine, the largest error of its times on the master's clock."""
    return {process: clock.error_ns for process, clock in read_clocks(run).items() if clock.error_ns > 0}


def _history_sizes(run: RunDirectory) -> set[tuple[Path, int]]:
    paths = (path for name, path in record_files(run).items() if name.startswith(("operations/", "events/")))
    return {(path, path.stat().st_size) for path in paths}


@dataclass(slots=True)
class Protocol:
    """The wrong replies of a run: their counts by (kind, operation), and the first examples."""

    counts: dict[tuple[str, str], int] = field(default_factory=dict)
    examples: list[Violation] = field(default_factory=list)


class _PartResults(NamedTuple):
    linearizability: Linearizability
    lost: dict[int, tuple[Ints, int]]
    stale: StaleReads


class Case:
    """The input of every check: one run, or one bare history. Results that checks share are computed once.

    Checks read the history of keys through `outline` and `parts`. They use `history`, `linearizability`, `sequential`,
    `lost` and `stale` only on a part, because on the whole case these load the whole history into memory.
    """

    def __init__(
        self,
        history: History | DividedHistory,
        *,
        faults: list[FaultRecord] | None = None,
        latency: LatencyStore | None = None,
        protocol: Protocol | None = None,
        facts: dict[str, Any] | None = None,
        clock_errors_ns: dict[str, int] | None = None,
        limits: Limits | None = None,
        unsalvaged: list[str] | None = None,
        claim: str | None = None,
        leaders: list[Leader] | None = None,
        events: RunEvents | None = None,
        run: RunDirectory | None = None,
    ) -> None:
        self.run = run
        self.divided = history if isinstance(history, DividedHistory) else DividedHistory.of(history)
        self.outline = self.divided.outline
        #: The history of the workloads other than keys, such as queues, transactions and ledgers.
        self.events = events or gathered(())
        self.faults = faults or []
        self.fault_periods = [FaultPeriod.of(fault) for fault in self.faults if fault.took_effect]
        self.hit_members = {name for fault in self.faults if fault.took_effect for name in fault.members}
        self.all_leaders = leaders or []
        self.facts = facts or {}
        self.clients = Clients(self.facts, ())
        #: The leaders of the cluster that the users addressed, in the order of time.
        self.leaders = [leader for leader in self.all_leaders if leader.cluster not in self.clients.other_clusters]
        self.latency = latency
        self.protocol = protocol
        #: By process on another machine: its operations' intervals have been widened by so much on both sides.
        self.clock_errors_ns = clock_errors_ns or {}
        self.limits = limits or Limits()
        #: The claim that is asked for, else that of run.json; None when each workload is judged by its default.
        self.stated = claim or stated_in(self.facts)
        self.claims = self.stated or LINEARIZABLE
        #: The claim that applies to single keys.
        self.claim: Claim = claim_in(self.claims)
        #: Workers with operations that the history lacks, because they are lost or still running.
        self.unsalvaged_workers = list(self.info.load.unsalvaged_workers) if unsalvaged is None else unsalvaged
        #: By the name of each damaged file or folder of the run, what is wrong with it.
        self.damage = run.damage if isinstance(run, SalvagedRun) else dict(self.info.damaged_files)
        #: How many operations an earlier check counted; only read for a run without a list of its files.
        self.operations_before = 0
        #: The results of `beside_keys.assess` by workload. The invariants need those of the ledgers too.
        self.workload_checks: dict[str, list[Assessment]] = {}

    @classmethod
    def of_run(
        cls,
        run: RunDirectory,
        limits: Limits | None = None,
        claim: AnyClaim | None = None,
        *,
        loader: LatencyLoader | None = None,
        changes: RunInfo | None = None,
        faults: list[FaultRecord] | None = None,
    ) -> Case:
        """Read a run directory, as far as its files are whole. Errors: HistoryError, RunDirectoryError.

        `changes` replace fields of run.json, and `faults` the recorded ones.
        """
        check_run_formats(run)
        run, info = open_salvaged(run)
        facts = (info | changes if changes else info).to_json()
        recorded = read_faults(run)  # in any case, because that notes their damage
        sizes = _history_sizes(run) if info.load.role == "master" and not run.is_listed else None
        of_keys = claim_in(claim or stated_in(facts))
        counts, examples = read_violations(run)
        errors_ns = clock_errors_ns(run)
        events = run_events(run, errors_ns)
        latency = (loader or LatencyLoader()).load(run)
        read_breakers(run).complete(latency)
        case = cls(
            read_in_parts(user_operations(run), widen_ns=errors_ns, sessions=of_keys != LINEARIZABLE),
            clock_errors_ns=errors_ns,
            faults=recorded if faults is None else faults,
            leaders=read_leaders(run),
            events=events,
            latency=latency,
            protocol=Protocol(dict(counts), examples),
            facts=facts,
            limits=limits,
            claim=claim,
            run=run,
        )
        if sizes is not None and not case.unsalvaged_workers:
            # A file that was read later can hold a read of a write that an earlier one did not have yet.
            case.unsalvaged_workers = sorted({path.stem for path, _ in _history_sizes(run) - sizes})
        _ = case.traffic, case.observations, case._clusters  # any damage must be known before the first check
        note_short_histories(run, info, latency)
        if needs_cross_check(run, info):
            cross_check(run, info, latency)
            case._compare_with_stored_verdict(run)
        return case

    def _compare_with_stored_verdict(self, run: SalvagedRun) -> None:
        """Note a history that has shrunk since it was checked. A verdict without `claimed` counted probes too."""
        with contextlib.suppress(OSError, RunDirectoryError, LookupError, TypeError, ValueError, AttributeError):
            stored = run.read_json(VERDICT_JSON)
            if "claimed" in stored:
                kept = [check["evidence"].get("operations_before", 0) for check in stored["checks"]]
                self.operations_before = max(map(int, [stored["operations"], *kept]))
        if self.operations < self.operations_before:
            text = f"the history has only {self.operations} of the {self.operations_before} operations that it had"
            self.damage.setdefault(run.operations_dir.name, text)

    @property
    def info(self) -> RunInfo:
        """run.json with typed fields; `facts` is the same as a dictionary."""
        return RunInfo.from_json(self.facts)

    @property
    def load(self) -> dict[str, Any]:
        """`info.load` as a dictionary."""
        return self.info.load.to_json()

    def required(self, name: str, default: float) -> float:
        """Return the number `name` of the plan's ``[evidence]``, or `default` if the plan has none."""
        value = self.info.evidence.to_json().get(name)
        return value if isinstance(value, int | float) and not isinstance(value, bool) else default

    @property
    def recovery_bound_s(self) -> float:
        """The time within which trouble without a fault must end. No fault has a shorter deadline."""
        return recovery_deadline(self.info).within_s

    @cached_property
    def deadlines(self) -> dict[FaultPeriod, Deadline]:
        return deadlines_of(self.info, self.fault_periods)

    @cached_property
    def start_ns(self) -> int:
        """The moment that all texts count seconds from: the start of the load, or else the first operation."""
        if (start_ns := self.info.zero_ns) is not None:
            return start_ns
        calls = (self.outline.call, self.events.activity.call)
        return min((int(column.min()) for column in calls if len(column)), default=0)

    def parts(self) -> Iterator[CasePart]:
        """Load one part after the other. Errors: HistoryError."""
        return map(self.part, range(len(self.divided.parts)))

    def part(self, number: int) -> CasePart:
        """Load a part with the results that checks share. Errors: HistoryError."""
        known, lost, stale = self._part_results[number]
        part = CasePart(self, number)
        lineage = replace(known.lineage, values=part.history.values + known.lineage.values)
        part.linearizability, part.lost, part.stale = replace(known, lineage=lineage), lost, stale
        return part

    @cached_property
    def _part_results(self) -> Spool[_PartResults]:
        results: Spool[_PartResults] = Spool()
        effort = Effort()
        for number in range(len(self.divided.parts)):
            part = CasePart(self, number)
            part.linearizability = check(part.history, self.limits, effort)
            found = _PartResults(part.linearizability, part.lost, part.stale)
            del found.linearizability.lineage.values[: len(part.history.values)]  # the part's file has them already
            results.append(found)
        return results

    @cached_property
    def history(self) -> History:
        """The operations on keys, with their values."""
        return self.divided.whole()

    @cached_property
    def linearizability(self) -> Linearizability:
        """The result of checking each key for linearizability."""
        return check(self.history, self.limits)

    @cached_property
    def sequential(self) -> Sequential:
        """The result of checking sequential consistency. The history must have been read with sessions."""
        return check_sequential(self.history, self.linearizability)

    @cached_property
    def lost(self) -> dict[int, tuple[Ints, int]]:
        """Per key the acknowledged writes that a final read lacks, and the last such read."""
        return lost_writes(self.history, self.linearizability.lineage, self.read_back.outdated)

    @cached_property
    def outages(self) -> Outages:
        """What the users' requests show about outages."""
        run, history = self.run, None
        is_old = self.latency is not None and not self.latency.has_bursts
        if run and is_old and self.fault_periods and self.workloads not in ([], [LEDGER]):  # ledgers have no names
            history = UserHistory.read(run)
        return find_outages(Requests(self.latency or LatencyStore(), self.info), self.faults_and_spikes, history)

    @cached_property
    def reach(self) -> FaultReach:
        """Which faults can reach a user class, a request name or a service."""
        return FaultReach(self.info, self.latency or LatencyStore())

    @cached_property
    def faults_and_spikes(self) -> list[FaultRecord]:
        """What the system must recover from. Unlike `faults`, the spikes of a scheduled load excuse nothing."""
        return with_spikes(self.faults, self.info.load, self.latency or LatencyStore(), self.recovery_bound_s)

    @cached_property
    def impacts(self) -> list[Impact]:
        """The outages after each fault that took effect, as in outages.csv."""
        return self.outages.impacts

    @cached_property
    def unplanned_outages(self) -> list[Incident]:
        """The outages and silences that are no part of `impacts`."""
        return self.outages.unplanned

    def ledgers(self) -> dict[str, Any]:
        """Return the packed records of each ledger."""
        if LEDGER in self.events.others:
            return dict(resolve_name(str(installed()[LEDGER].pack))(self.events.others[LEDGER]))
        return dict(self.events.packed) if self.events.packed_workload == LEDGER else {}

    @cached_property
    def backlogs(self) -> dict[str, Backlog]:
        """The followers in a run with faults. A reader in doubt, as of one page, shows none; nor does an old run."""
        faults = [FaultPeriod.of(fault) for fault in self.faults_and_spikes if fault.took_effect]
        if not faults:
            return {}
        reads = {
            name: ledger.read.how for name, ledger in self.ledgers().items() if ledger.read and not ledger.read_problem
        }
        return {
            name: Backlog(how.delays, how.allowed_s, self.info, faults, problem=how.delay_problem or "")
            for name, how in reads.items()
            if how.delays or how.delay_problem is not None
        }

    @cached_property
    def read_back(self) -> ReadBack:
        """How far the final reads got."""
        return ReadBack.of(self.facts)

    @cached_property
    def observations(self) -> list[Observation]:
        """What the run's processes reported as abnormal. Checks derive further observations from other records."""
        of_users = self.latency.evidence.observations() if self.latency is not None else ()
        stored: list[Observation] = []
        if self.run:
            with salvaging(self.run, self.run.file(OBSERVATIONS_FORMAT.files)):
                stored = read_observations(self.run)
        return [*stored, *of_users]

    @property
    def without_setup_ns(self) -> int | None:
        """The second in which a user first relied on a connection that lacked the requests of `on_start`."""
        seconds = self.latency.evidence.seconds_observed(SETUP_NOT_REPEATED) if self.latency is not None else ()
        return min(seconds) * NS_PER_S if seconds else None

    @cached_property
    def traffic(self) -> Traffic | None:
        """Who exchanged data with each target; None if it was not recorded, or is damaged."""
        if self.run:
            with salvaging(self.run, self.run.file(TRAFFIC_JSON), RunDirectoryError):
                return read_traffic(self.run)
        return None

    @property
    def destinations(self) -> Counter[str]:
        """How often the users' Python code connected or sent to each address."""
        used = self.latency.evidence.destinations.items() if self.latency else ()
        return Counter({address: count for address, count in used if address != OTHERS})

    @cached_property
    def load_size(self) -> int:
        """The number of requests, or else of operations or held connections; 0 unless the load began and ended."""
        if self.latency is None or None in (self.info.load.start_ns, self.info.load.end_ns):
            return 0
        connections = combined(holding_classes(self.latency).values())
        return sum(self.latency.outcomes()[:3]) or self.operations or connections.opened.total()

    @cached_property
    def older_data(self) -> dict[str, list[str]]:
        """By workload, the names that the script chose on an existing store, and that seem to have held data."""
        return older_data(self.divided, self.events.others, [cluster.mark for cluster in self._clusters])

    @cached_property
    def shared_keys(self) -> dict[str, SharedKeys]:
        """By workload, its keys that another workload writes."""
        return shared_keys(self.outline, self.events)

    @cached_property
    def _clusters(self) -> list[ExistingCluster]:
        """The stores that swarmproof did not start."""
        if self.run:
            with salvaging(self.run, self.run.file(CLUSTERS_JSON), RunDirectoryError):
                return read_clusters(self.run)
        return []

    @cached_property
    def node_names(self) -> NodeNames:
        """The plan's names for the node numbers in the history."""
        return NodeNames(self.facts, self.run)

    @cached_property
    def stale(self) -> StaleReads:
        """The stale reads of all keys that are not linearizable."""
        return stale_reads(self.history, self.linearizability.lineage, self.linearizability.findings, self.lost)

    @cached_property
    def lasted_ns(self) -> int:
        """The time from `start_ns` to the last call or return of an operation on a key."""
        rows = np.ones(len(self.outline), np.bool_)
        return self.outline.period_ns(rows)[1] - self.start_ns if len(rows) else 0

    def seconds(self, at_ns: int) -> float:
        """Convert a moment of the monotonic clock to seconds since `start_ns`."""
        return (at_ns - self.start_ns) / NS_PER_S

    @property
    def operations(self) -> int:
        """The number of operations in the histories of all workloads."""
        return len(self.outline) + len(self.events.activity.call)

    @property
    def workloads(self) -> list[str]:
        """The names of the workloads that have a history, or should have one."""
        found = self.events.workloads
        return [*found, KEYS] if len(self.outline) or self.expects_history() else found

    def examined(self, rows: Bools, what: str = "operations") -> Examined:
        """Summarize these rows of the outline for a check. Final reads add their nodes, but are not counted."""
        outline = self.outline
        nodes = tuple(f"n{node}" for node in np.unique(outline.node[rows]).tolist() if node != NONE)
        counted = rows & ~outline.final
        if not counted.any():
            return Examined(0, what, nodes)
        first, last = outline.period_ns(counted)
        return Examined(int(counted.sum()), what, nodes, round(self.seconds(first), 3), round(self.seconds(last), 3))

    @property
    def split_folders(self) -> list[str]:
        return [clause for target in self.info.targets for clause in target.split_folders]

    def scope_limits(self) -> list[str]:
        """Describe what no check can cover: the limits of the fault model, and requests outside the history."""
        limits = list(self.info.limits)
        limits += [f"files passed between services: {clause}" for clause in self.split_folders]
        limits += [f"the store's other data: {one.eviction_line()}" for one in self._clusters if one.evicted]
        if LEDGER in self.workloads:
            limits.append("writes that no ledger or history records")
        elif self.workloads and self.latency is not None and self.latency.evidence.heard:
            limits.append("writes of users that record no history, such as HTTP users")
        if self.latency is not None and (folded := list(filter(is_folded, self.latency.operations()))):
            requests = plural(sum(sum(self.latency.outcomes(name)[:3]) for name in folded), "request")
            limits.append(
                f"latency and recovery of each request name: there were too many names, so {requests} "
                f"were folded into {', '.join(folded)}; {ADVICE}"
            )
        return limits

    def refused_cas_of(self, key: int, value: Value) -> int | None:
        """Return the row of a refused compare-and-set that tried to write `value` to `key`, if there is one."""
        wanted = (row for row, (_, written) in self.history.refused_cas.items() if same(written, value))
        return next((row for row in wanted if self.history.key[row] == key), None)

    def harness_problems(self) -> list[str]:
        """Describe the failures of swarmproof itself: those that the supervisor recorded, or else lost workers."""
        problems, lost = list(self.info.harness_problems), self.info.load.lost_workers
        if lost and not (problems or self.info.tolerates_lost_workers):
            problems.append(f"the load generator lost {plural(len(lost), 'worker')}: {', '.join(lost)}")
        return problems

    def expects_history(self) -> bool:
        """Whether this run loaded single keys, so that an empty history is a gap and not a matter of course."""
        if self.info.workloads == (KEYS,):  # the header of an export
            return True
        has_events = not all(map(is_declared, self.events.workloads))
        names = self.latency.operations() if self.latency and not has_events else []
        return any(name.startswith("kv ") for name in names)


class CasePart(Case):
    """A case whose `history`, and the results derived from it, cover one part. All else is that of the whole case."""

    def __init__(self, whole: Case, number: int) -> None:
        of_history = (*_PartResults._fields, "sequential")
        vars(self).update({name: value for name, value in vars(whole).items() if name not in of_history})
        self.start_ns, self.node_names, self.read_back = whole.start_ns, whole.node_names, whole.read_back
        self.number = number
        #: `keys` and `rows` translate the numbers of `history` into those of `outline`.
        self.history, self.keys, self.rows = whole.divided.parts[number]
