"""run.json: what was run, where and with what result. Only this module and those that it imports know its keys.

The supervisor writes `RunInfo`, and Locust's master its part `load`; they take turns. A writer passes a record with
only the fields that it sets, and all other keys stay:

    update_run_info(run, RunInfo(interrupted=True))
    read_run_info(run).load.lost_workers

A value of the wrong type reads as the field's default and is listed in `damaged`. The judge then gives no VALID.
"""

from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import Annotated, Any, Final

from swarmproof.records.run.invocation import Invocation, Way
from swarmproof.records.run.load_info import LOST_WORKERS_TOLERANCE, LoadInfo
from swarmproof.records.run.phases import Ending, Phase
from swarmproof.records.run_directory import RUN_JSON, RunDirectory, RunDirectoryError
from swarmproof.records.storage.formats import RUN_FORMAT
from swarmproof.records.storage.json_record import ANY_SIZE, EMPTY, NULL, JsonRecord
from swarmproof.records.storage.locking import locked

#: The year 9000. A browser fails on a much later time, which only a damaged record has.
_LATEST_TIME: Final = 2.2e11


class Machine(JsonRecord):
    """The machine that the supervisor ran on."""

    name: str = ""
    system: str = ""
    machine: str = ""
    cpus: int | None = NULL


class Origin(JsonRecord):
    """What `swarmproof shrink` needs besides the plan to repeat the run."""

    #: The plan or locustfile, and the folder that its relative paths start from.
    file: str | None = NULL
    folder: str | None = NULL
    cwd: str | None = None
    #: The user classes and Locust's options on the command line.
    classes: Sequence[str] = ()
    passed: Sequence[str] = ()

    def passed_without_outputs(self, *others: str) -> list[str]:
        """Leave out the options whose files a repetition would overwrite, and those that begin like `others`."""
        kept, is_omitted = [], False
        for word in self.passed:
            if word.startswith("-"):
                is_omitted = word.startswith(("--csv", "--html", "--json-file", "--logfile", *others))
            if not is_omitted:
                kept.append(word)
        return kept


class PlannedTarget(JsonRecord):
    """A `[[target]]` of the stored plan. Its other keys depend on the kind."""

    name: str | None = NULL
    kind: str = ""
    ready: Any = NULL
    port: Any = NULL
    ports: Any = NULL
    attach: Any = NULL


class PlannedLoad(JsonRecord):
    """The `[load]` of the stored plan."""

    locustfile: str = ""
    host: str | None = NULL
    options: Mapping[str, Any] = EMPTY
    classes: Mapping[str, Any] = EMPTY
    workers: int = 0
    kubernetes: Mapping[str, Any] | None = NULL


class PlannedPrometheus(JsonRecord):
    """The `[prometheus]` of the stored plan."""

    queries: Mapping[str, str] = EMPTY


class StoredPlan(JsonRecord):
    """The plan with all defaults and overrides. Only keys that are read without the plan's schema are declared."""

    title: str | None = None
    claims: str | None = NULL
    private_logs: bool = False
    target: Sequence[PlannedTarget] = ()
    load: PlannedLoad = PlannedLoad()
    fault: Sequence[Mapping[str, Any]] = ()
    prometheus: PlannedPrometheus = PlannedPrometheus()
    thresholds: Mapping[str, str] = EMPTY


class MemberInfo(JsonRecord):
    """A process or container of a target."""

    name: str = "?"
    command: Sequence[str] = ()
    pid: int | None = NULL
    #: When scaling removed and added this replica, in turn. For one that the run began without, the first time is 0.
    scaled_ns: Sequence[int] = ()

    def is_needed_at(self, at_ns: int) -> bool:
        return sum(changed_ns <= at_ns for changed_ns in self.scaled_ns) % 2 == 0


class AdviceInfo(JsonRecord):
    """A setting of a store that prevents one kind of finding; `targets.stores.advice.Advice` explains the fields."""

    setting: str | None = None
    page: str = ""
    best_effort: bool = False
    in_force: bool = False
    documented: str = ""
    known_bug_with: Sequence[str] = ()


class TargetInfo(JsonRecord):
    """A service or cluster that the supervisor started."""

    name: str = "?"
    kind: str = ""
    address: str = ""
    #: How long it took to become ready.
    start_s: float | None = None
    #: The first word of its clients' request names; "" if unknown, and None in runs that did not record it.
    protocol: str | None = None
    cluster: bool = False
    #: See `System.is_standalone`. Releases up to 0.6.0 did not record it.
    is_standalone: bool = False
    #: Whether it ran in network namespaces.
    packet_network: bool = False
    depends_on: Sequence[str] = ()
    #: Whether `[load] env` refers to it.
    in_load_env: bool = False
    #: For a target elsewhere, such as a Kubernetes workload: the addresses that lead straight to it.
    entrances: Sequence[str] | None = None
    #: The entrances that also lead to other pods, each with a clause about the Service that balances connections
    #: between them, or with "" if the rules of an Ingress decide.
    shared_entrances: Mapping[str, str] = EMPTY
    #: Whether the load reached it through a relay, whose delay is part of the response times.
    is_relayed: bool = False
    #: For a compose service: the addresses that its file publishes, which the run redirects to it.
    published: Sequence[str] = ()
    #: For a compose project: a clause for each folder that its services share, but that the run has separated.
    split_folders: Sequence[str] = ()
    #: For pods, whose load is not measured: the setting that may leave some of them idle, or "".
    uneven_load: str | None = None
    members: Sequence[MemberInfo] = ()
    #: The store's names for the operations of a history, such as "INSERT" for "append".
    words: Mapping[str, str] = EMPTY
    #: By kind of finding.
    advice: Mapping[str, AdviceInfo] = EMPTY

    def is_entered_at(self, address: str) -> bool:
        """Whether a `host:port` is among the `entrances`."""
        return not {address, f"{address.rpartition(':')[0]}:*"}.isdisjoint(self.entrances or ())

    def member_names_at(self, at_ns: int) -> set[str]:
        return {member.name for member in self.members if member.is_needed_at(at_ns)}


class PlannedFault(JsonRecord):
    """An entry of the fault schedule; `fault` describes it in words."""

    id: int | None = None
    due_s: float | None = None
    fault: str = ""


class EvidenceBounds(JsonRecord):
    """The plan's `[evidence]`; None where the check's default applies."""

    recovery_within_s: Annotated[float, ANY_SIZE] | None = None
    slowdown_factor: Annotated[float, ANY_SIZE] | None = None
    writes_before_kill: Annotated[float, ANY_SIZE] | None = None


class Absence(JsonRecord):
    """A service went down without being a fault's victim, and something other than a heal is to bring it back."""

    service: str = "?"
    #: If only one of its child processes went down, a number from 1 that its successors keep.
    child: int = 0
    #: When it exited or was found unready, and for how long its probes may have been failing by then.
    down_ns: int = 0
    has_exited: bool = False
    unnoticed_s: float = 0.0
    #: The wait before its restart: as measured, or until then as its restart policy says.
    back_off_s: float = 0.0
    #: How long its first start took, and how long its probes may take to find it ready.
    start_s: float = 0.0
    probes_s: float = 0.0
    #: None unless it was seen to be ready again.
    ready_ns: int | None = None

    @property
    def subject(self) -> str:
        return f"child process {self.child} of {self.service}" if self.child else self.service


class FinalRead(JsonRecord):
    """How far the final reads of one store got."""

    #: How many keys were to be read, and how many of them each node answered.
    keys: int | None = None
    nodes: Mapping[str, int] = EMPTY
    #: Replicas that had not caught up, and the numbers of the nodes whose answers may come from them.
    late: Sequence[str] = ()
    outdated_nodes: Sequence[int] = ()
    #: If a late node said that it leads: all nodes that did, the one with the highest term first.
    leaders: Sequence[str] = ()
    #: Nodes that were left out, with the reason.
    unread: Mapping[str, str] = EMPTY
    #: The plan's name for each node number of the history, unless they are n1, n2, ... of one cluster.
    node_names: Mapping[str, str] = EMPTY
    #: Workloads in which another cluster was given the same keys.
    shared_workloads: Sequence[str] = ()
    #: Whether the load before them kept its reads from the replicas, because no claim was stated.
    is_leader_only: bool = False
    #: Why the reads did not complete.
    problem: str | None = None

    def why_late(self, node: str) -> str:
        """Complete a sentence that begins with a late node. A leader has nobody to catch up with."""
        if node not in self.leaders:
            return "had not caught up before the final reads"
        newest, *others = self.leaders
        if node != newest:
            return f"still said that it leads, as did {newest} (possibly a split brain)"
        also = f", and {' and '.join(others)} also claimed to lead" if others else ""
        return f"led the highest term but was behind other nodes{also} (possibly a split brain)"


class InvariantOutcome(JsonRecord):
    """The result of one `@invariant`; `records.run.invariants` has the outcomes."""

    name: str = "?"
    outcome: str = ""
    message: str = "its record is damaged"
    #: The advice that the message ends with, if any.
    next_step: str = ""
    #: The paths that it has read, if it only reads; and its `redirects=`.
    pages: Sequence[str] = ()
    redirects: Sequence[str] = ()
    #: The variables that only workers had changed.
    variables: Sequence[str] = ()


class LoadEffects(JsonRecord):
    """What shows whether the load has put the invariants to the test."""

    #: The request names that were sent only in `on_start` or `on_stop`, and those that were answered with 201.
    setup: Sequence[str] = ()
    creating: Sequence[str] = ()
    #: By request name, the path of a task's write, or "" if other operations may share it.
    addresses: Mapping[str, str] = EMPTY
    #: A page that an invariant names has changed during the load, and not after it.
    has_changed_pages: bool = False


class Action(JsonRecord):
    """Something that the supervisor did to a target besides the faults, such as promoting a replica."""

    at_ns: int = 0
    what: str = ""


class LocustSettings(JsonRecord):
    """The settings from Locust's configuration files and variables that applied, and those that did not."""

    applied: Sequence[str] = ()
    ignored: Sequence[str] = ()


class Spread(JsonRecord):
    """One column of outages.csv over the `count` faults that have a value in it."""

    min: float | None = None
    median: float | None = None
    max: float | None = None
    count: float | None = None
    #: How many of the values are only known to a whole second.
    whole_seconds: float | None = None

    @property
    def is_complete(self) -> bool:
        """Whether all four figures can be read."""
        return None not in (self.min, self.median, self.max, self.count) and not self.damaged


class Pairing(JsonRecord):
    """Marks a run as one side of `swarmproof compare LOCUSTFILE`."""

    #: The same in both runs, and in no other.
    id: str = ""
    #: Whether the sides had the load alternately, and not at the same time.
    in_turns: bool = False
    #: From when to when this side had the load, for each turn that has ended.
    turns_ns: Sequence[tuple[int, int]] = ()
    #: If the builds filled the cores and could not take turns: what the load has that prevented it, such as "stages".
    turns_prevented_by: str = ""


class RunInfo(JsonRecord):
    """All of run.json. Under plain `locust` it has little besides `load`. An export's header has some of its keys."""

    # Written by the supervisor when the targets are ready.
    name: str = ""
    title: str = ""
    #: A text is the name of a built-in plan.
    plan: StoredPlan | str = StoredPlan()
    #: The plan as it was written, without secrets.
    plan_text: str | None = NULL
    arguments: Sequence[str] = ()
    seed: Annotated[int, ANY_SIZE] | None = None
    versions: Mapping[str, str] = EMPTY
    host: Machine | str = Machine()
    start_ns: int | None = None
    start_time: float | None = None
    targets: Sequence[TargetInfo] = ()
    planned_faults: int | None = None
    schedule: Sequence[PlannedFault] | None = None
    claims: str | None = NULL
    #: Whether `claims` is the user's and not the default; None in runs that did not record it.
    claims_stated: bool | None = None
    #: What this run cannot check.
    limits: Sequence[str] = ()
    #: Those of the plan and of `--threshold`.
    thresholds: Mapping[str, str] = EMPTY
    #: Whether the default limit on failures applies. Releases up to 0.7.0 had none.
    has_default_limit: bool = False
    #: The tolerances of the plan and of `--tolerate`, as written.
    tolerate: Sequence[str] = ()
    #: The labels of the plan and of `--label`.
    labels: Mapping[str, str] = EMPTY
    evidence: EvidenceBounds = EvidenceBounds()
    origin: Origin = Origin()
    invocation: Invocation = Invocation()
    #: The `--within` of an election test.
    election_within_s: float | None = None
    pairing: Pairing = Pairing()

    # Kept up to date by the supervisor, for the recovery deadline.
    absences: Sequence[Absence] = ()

    # Written by Locust's master.
    #: Whether the run writes records.json when it finishes; earlier releases did not.
    lists_records: bool = False
    #: Whether a limit such as `p95{cart} < 500` on requests cannot pass. Releases up to 0.7.0 read it as seconds.
    needs_time_units: bool = False
    #: Why Locust gave up waiting for its first user.
    start_problem: str = ""
    load: LoadInfo = LoadInfo()
    invariants: Sequence[InvariantOutcome] = ()
    load_effects: LoadEffects | None = None
    #: The check `thresholds` as verdict.json would have it.
    threshold_results: Mapping[str, Any] = EMPTY

    # Written after the load.
    end_ns: int | None = None
    end_time: float | None = None
    #: Whether the user ended the load early.
    interrupted: bool = False
    #: Of a supervised load.
    phases: Sequence[Phase] = ()
    ending: Ending = Ending()
    #: By the name of the store or cluster.
    final_reads: Mapping[str, FinalRead] = EMPTY
    #: None if no supervisor watched the processes to the end.
    unexpected_deaths: Sequence[str] | None = None
    actions: Sequence[Action] = ()
    harness_problems: Sequence[str] = ()
    locust_settings: LocustSettings = LocustSettings()
    #: By the name of the column.
    recovery: Mapping[str, Spread] = EMPTY
    exit: int | None = None

    # Only in the header of an export.
    workloads: Sequence[str] = ()
    #: How many operations follow, so that a truncated file is noticed.
    operations: int | None = None
    #: The damaged files of the exported run, each with what is wrong.
    damaged_files: Mapping[str, str] = EMPTY

    def node_label(self, *nodes: str) -> str:
        """Return how every output names these nodes: `postgres` for the only one of a cluster, else as `etcd n1, n2`.

        Only a cluster's nodes have names that the plan lacks. Those such as `db-n2` show their cluster already.
        """
        labels, named = [], set[str]()
        for node in nodes:
            homes = (target for target in self.targets if any(member.name == node for member in target.members))
            cluster = next((target for target in homes if target.cluster), None)
            if cluster is None:
                labels.append(node)
            elif len(cluster.members) == 1:
                labels.append(cluster.name)
            else:
                is_plain = cluster.name in named or cluster.name in node or cluster.name == "command"  # an unnamed one
                labels.append(node if is_plain else f"{cluster.name} {node}")
                named.add(cluster.name)
        return ", ".join(labels)

    @property
    def stored_plan(self) -> StoredPlan:
        """The plan's contents; empty if the run has none."""
        return self.plan if isinstance(self.plan, StoredPlan) else StoredPlan()

    @property
    def way(self) -> Way:
        """How the run was started. For releases up to 0.5.0 that follows from what else they recorded."""
        with suppress(ValueError):
            return Way(self.invocation.way)
        if self.election_within_s is not None:
            return Way.ELECTION_TEST
        if self.name == "main" and self.stored_plan.load.locustfile == "mixed" and "run" not in self.arguments[:1]:
            return Way.MAIN_JOB
        return Way.RUN if self.arguments or self.stored_plan.load.locustfile else Way.LOCUST

    @property
    def all_thresholds(self) -> Mapping[str, str]:
        """The thresholds that the run must meet."""
        return self.thresholds or self.stored_plan.thresholds

    @property
    def tolerates_lost_workers(self) -> bool:
        """Whether the loss of a worker is no harness error. The load must have gone on without it."""
        return LOST_WORKERS_TOLERANCE in self.tolerate and not self.load.lost_last_worker

    @property
    def zero_ns(self) -> int | None:
        """The moment that texts and charts count seconds from: the start of the load, else that of the run."""
        start_ns = self.load.start_ns
        return self.start_ns if start_ns is None else start_ns

    @property
    def zero_time(self) -> float | None:
        """The Unix time of `zero_ns`; None unless the run recorded both clocks at that moment."""
        started = self if self.load.start_ns is None else self.load
        is_known = started.start_ns is not None and 0 <= (started.start_time or -1) < _LATEST_TIME
        return started.start_time if is_known else None

    @property
    def is_before_stated_claims(self) -> bool:
        """Whether it is a supervised run of a release that did not record `claims_stated`."""
        return "plan" in self._object and self.claims_stated is None

    def setup(self) -> dict[str, Any]:
        """Return the stored values that two runs of one experiment should have in common, by key."""
        return {key: self._object.get(key) for key in ("name", "seed", "plan", "versions", "host")}

    def only_final_reads(self) -> RunInfo:
        """Return a record with `final_reads` as it is stored, damaged or not, and nothing else."""
        return RunInfo.from_json({key: value for key, value in self._object.items() if key == "final_reads"})


def read_run_info(run: RunDirectory) -> RunInfo:
    """Read run.json; the record is empty if there is no such file. Errors: RunDirectoryError, OSError."""
    found = run.read_json(RUN_JSON)
    RUN_FORMAT.check(found, run.file(RUN_JSON))
    if not isinstance(found, dict | None):
        raise RunDirectoryError(f"{run.file(RUN_JSON)} does not contain a JSON object")
    return RunInfo.from_json(found or {})


def write_run_info(run: RunDirectory, info: RunInfo) -> None:
    """Create or replace run.json, without secrets. Errors: OSError."""
    run.write_json(RUN_JSON, info.to_json())


def update_run_info(run: RunDirectory, changes: RunInfo) -> RunInfo:
    """Store the fields that `changes` has, and return the whole. Errors: RunDirectoryError, OSError."""
    with locked(run.path):
        info = read_run_info(run) | changes
        write_run_info(run, info)
    return info


def update_load_info(run: RunDirectory, changes: LoadInfo) -> LoadInfo:
    """Store in `load` the fields that `changes` has, and return all of `load`. Errors: RunDirectoryError, OSError."""
    with locked(run.path):
        info = read_run_info(run)
        load = info.load | changes
        write_run_info(run, info | RunInfo(load=load))
    return load
