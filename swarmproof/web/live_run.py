"""A read-only view of the current run for the web UI. It only caches, so a page opened late misses nothing."""

import time
from collections import Counter
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

from gevent.lock import RLock
from locust.runners import STATE_MISSING

from swarmproof.core.details import FURTHER_DOWN
from swarmproof.core.exit_codes import EXIT_VALID
from swarmproof.judge.outages.recovery import RecoveryTime
from swarmproof.load.locust_adapter.environment.parts import runner_of
from swarmproof.load.locust_adapter.runners import master_of
from swarmproof.load.locust_adapter.statistics import OMITTED, all_errors
from swarmproof.load.options.own import is_planned, own_option
from swarmproof.load.process.measuring.progress import recent_rate
from swarmproof.load.script.request_errors import request_errors
from swarmproof.load.script.user_errors import user_errors
from swarmproof.records.examples.logs import EXAMPLE_LOGS_JSONL
from swarmproof.records.examples.stored import EXAMPLES_JSONL, PRIVATE_EXAMPLES, Example, ExampleReader
from swarmproof.records.hops import HOPS_JSONL, read_hops
from swarmproof.records.marks import as_of_now
from swarmproof.records.measurements.latency import RESPONSE, SERVICE, LatencyStore, Summary
from swarmproof.records.measurements.violations import Violation, read_violations
from swarmproof.records.run.faults import FaultRecord, read_faults, read_faults_and_spikes
from swarmproof.records.run.leadership import Leader, read_leaders
from swarmproof.records.run.load_info import UserError
from swarmproof.records.run.phases import CurrentPhase
from swarmproof.records.run.progress import WORKERS_LAG_S, ProgressReader
from swarmproof.records.run.resources import ResourceReader, ServiceUsage
from swarmproof.records.run.run_info import RunInfo
from swarmproof.records.run_directory import (
    CONTROL_SOCKET,
    FAULTS_JSONL,
    LEADERSHIP_JSONL,
    OUTAGES_CSV,
    RUN_JSON,
    VERDICT_JSON,
    RunDirectory,
)
from swarmproof.records.run_files import RunFiles
from swarmproof.report import summary
from swarmproof.report.contents import Contents
from swarmproof.report.failures import Failure, failures_from
from swarmproof.report.json_values import mapping, objects
from swarmproof.report.numbers import some
from swarmproof.report.pages.locust_tables import outages_by_fault
from swarmproof.report.stored_verdict import StoredVerdict
from swarmproof.report.topics.table import names_with_total
from swarmproof.report.topics.waiting import load_period
from swarmproof.targets.runtime.control import ControlError, Reply, ask
from swarmproof.web.live_charts import LiveCharts

if TYPE_CHECKING:
    from swarmproof.load.control.environment_state import CommanderView

#: Several viewers, the tabs and the exporter ask within the same second; the supervisor is asked once.
STATUS_FRESH_S: Final = 0.5
#: A supervisor that is busy must not hold up a page for longer.
STATUS_WITHIN_S: Final = 3.0

NO_SUPERVISOR: Final = "no supervisor manages these targets; to inject faults, use `swarmproof run PLAN --web`"


@dataclass(frozen=True, slots=True)
class SupervisorStatus:
    """The supervisor's reply to a status request, or the `reason` why there is none."""

    reply: Reply | None
    reason: str = ""

    @property
    def nodes(self) -> list[dict[str, Any]]:
        """Rows of `name kind address pid state role term cluster elects`, one for each process of the targets."""
        return objects(mapping(self.reply).get("targets"))

    @property
    def active(self) -> list[dict[str, Any]]:
        """The faults that are not healed yet: `id kind chosen observed`."""
        return objects(mapping(self.reply).get("faults"))

    @property
    def clusters(self) -> list[str]:
        """The names of the clusters that elect a leader."""
        return list(dict.fromkeys(row["cluster"] for row in self.nodes if row.get("cluster") and row.get("elects")))

    def leader(self, cluster: str | None = None) -> tuple[str, int] | None:
        """Name and term of the leader of `cluster`, by default the first one; None while it has no leader."""
        cluster = cluster or next(iter(self.clusters), None)
        rows = [row for row in self.nodes if row.get("cluster") == cluster and row.get("role") == "leader"]
        leading = [(int(row.get("term") or 0), str(row["name"])) for row in rows]
        if not leading:
            return None
        term, name = max(leading)
        return name, term


class LiveRun:
    """The current run of a master or local runner, read through its `RunExtension`."""

    def __init__(self, extension: CommanderView) -> None:
        self._extension = extension
        options = extension.environment.parsed_options
        given = own_option(options, "run_dir") if options else ""
        self._supervised = RunDirectory(Path(given)) if given else None
        self._status = SupervisorStatus(None, NO_SUPERVISOR)
        self._status_at = float("-inf")
        self._charts: LiveCharts | None = None
        self._progress: tuple[Path, ProgressReader, list[dict[str, Any]]] | None = None
        self._files = RunFiles()
        self._summaries = RunFiles()
        self._resources: tuple[Path, ResourceReader] | None = None
        self._examples: ExampleReader | None = None
        self._reading = RLock()  # the readers that follow a file give way to other requests

    # -- which run ---------------------------------------------------------------------------------------------

    @property
    def run(self) -> RunDirectory | None:
        """The directory of the current or most recent run; None before the first."""
        run: RunDirectory | None = self._extension.run
        return run

    @property
    def state(self) -> str:
        """The state of Locust's runner: ready, spawning, running, cleanup, stopping or stopped."""
        return str(runner_of(self._extension.environment).state)

    @property
    def page_state(self) -> str:
        """The state for Locust's page, which stops asking once it has read that no test is running."""
        if self.is_starting:
            return "spawning"
        return "stopping" if self.is_stopping and not self.is_loading else self.state

    @property
    def is_loading(self) -> bool:
        return self.state in ("spawning", "running")

    @property
    def is_starting(self) -> bool:
        """Whether a test has been started, and its `test_start` listeners are running."""
        return bool(getattr(self._extension, "is_starting", False))

    @property
    def is_stopping(self) -> bool:
        """Whether a test has been told to stop, and its counts may still grow."""
        return self._extension.is_stopping

    @property
    def is_exporting(self) -> bool:
        """Whether the last test has its verdict, and its exports are being written."""
        is_exporting = getattr(self._extension, "is_exporting", False)
        return bool(is_exporting or (self.status().reply or {}).get("is_exporting"))

    @property
    def is_pending(self) -> bool:
        """Whether the last test that was started has not begun."""
        return bool(getattr(self._extension, "is_pending", False))

    @property
    def is_judging(self) -> bool:
        """Whether the load has ended, and this process or its supervisor has yet to conclude the test."""
        if getattr(self._extension, "is_judging", False):
            return True
        if not (self.end_ns and is_planned(self._extension.environment.parsed_options)):
            return False
        return str((self.status().reply or {}).get("stage", "judged")) != "judged"

    @property
    def reset_note(self) -> str:
        """Says what Locust's tables lack, if a reset has left them with fewer requests than ours; otherwise ""."""
        if self.is_starting or not (omitted := OMITTED.get(self._extension.environment)):
            return ""
        after_s = max(0, self._extension.reset_ns - (self.start_ns or self._extension.test_ns)) / 1e9
        earlier = some(omitted.requests, "earlier request")
        text = f"Locust's tables count from the reset at {after_s:.1f} s, and omit {earlier}"
        return f"{text}, which the percentiles, the live page and the verdict include" if self.run else text

    @property
    def epoch(self) -> dict[str, int]:
        """When the last test was started and when it was last reset, in ms. A page sees by them that it is outdated."""
        return {"test": self._extension.test_ns // 1_000_000, "reset": self._extension.reset_ns // 1_000_000}

    @property
    def lost_workers(self) -> set[str]:
        """The workers that are lost. Until the test has stopped they are only silent, and may return."""
        return self._extension.lost_workers

    @property
    def responding_workers(self) -> list[Any]:
        """Locust's `WorkerNode` of each connected worker that is not silent."""
        nodes = master_of(self._extension.environment).clients.all if self.has_workers else ()
        return [node for node in nodes if node.id not in self.lost_workers and node.state != STATE_MISSING]

    @property
    def has_workers(self) -> bool:
        """Whether the load comes from workers, which report a few seconds late."""
        return bool(self._extension.is_master)

    @property
    def problem(self) -> str:
        """The error that kept the last test from starting; "" if it started."""
        return str(self._extension.problem)

    @property
    def users(self) -> int:
        if self.lost_workers:
            return sum(node.user_count for node in self.responding_workers)
        return int(runner_of(self._extension.environment).user_count)

    @property
    def start_ns(self) -> int:
        """When the load began (monotonic); 0 before the first run."""
        return int(self._extension.start_ns)

    @property
    def end_ns(self) -> int:
        """When the load ended (monotonic); 0 while it has not."""
        return int(self._extension.end_ns)

    def elapsed_s(self, at_ns: int) -> float:
        """Seconds from the start of the load."""
        return (at_ns - self.start_ns) / 1e9

    @property
    def store(self) -> LatencyStore:
        """The histograms so far, of all processes that have reported."""
        store: LatencyStore = self._extension.store
        return store

    # -- figures -----------------------------------------------------------------------------------------------

    def summaries(self) -> list[tuple[str, Summary]]:
        """Return ("response" or "service", summary) for each operation, and for the total of several."""
        store = self.store.measured()
        return [(kind, store.summary(name, kind)) for name in names_with_total(store) for kind in (RESPONSE, SERVICE)]

    def total(self) -> Summary:
        """Return the summary of the measured period so far."""
        return self.store.measured().summary()

    def failures(self) -> list[Failure]:
        """Return the failures so far with their reasons, the most frequent first."""
        raised = [UserError.from_json(one) for one in user_errors(self.store.evidence)]
        return failures_from(request_errors(all_errors(self._extension.environment)), raised, self.examples())

    def examples(self) -> list[Example]:
        """Return the examples of failures so far."""
        if self.run is None:
            return []
        if self._examples is None or self._examples.path.parent != self.run.path:
            self._examples = ExampleReader(self.run)
        with self._reading:
            return self._examples.read()

    def examples_bytes(self) -> int:
        """Return the size of their files, which shows the page when to fetch them again."""
        paths = map(self.run.file, (EXAMPLES_JSONL, EXAMPLE_LOGS_JSONL, PRIVATE_EXAMPLES)) if self.run else ()
        return sum(path.stat().st_size for path in paths if path.exists())

    def known_until_s(self, now_ns: int) -> int:
        """Return the first monotonic second whose figures may still be incomplete.

        The current second is not over, requests since the last progress line are not added up yet, and workers report
        late.
        """
        lines = self.progress()
        added_up_ns = min(now_ns, int(lines[-1].get("at_ns", now_ns))) if lines and self.is_loading else now_ns
        return added_up_ns // 1_000_000_000 - (WORKERS_LAG_S if self.has_workers else 0)

    def rate(self, now_ns: int) -> float:
        """Return operations per second: over the last few seconds during the load, and over the whole run after it."""
        return recent_rate(self.store, self.known_until_s(now_ns)) if self.is_loading else self.total().rate

    @property
    def charts(self) -> LiveCharts:
        """The series and outages of the current run."""
        if self._charts is None or self._charts.store is not self.store:
            if self._charts:
                self._charts.background.cancel()
            self._charts = LiveCharts(self.store)
        return self._charts

    def progress(self) -> list[dict[str, Any]]:
        """The lines of progress.jsonl so far, without their figures per operation."""
        if self.run is None:
            return []
        if self._progress is None or self._progress[0] != self.run.path:
            self._progress = (self.run.path, ProgressReader(self.run), [])
        _, reader, lines = self._progress
        with self._reading:
            lines.extend(reader.new_totals())
        return lines

    def services(self) -> dict[str, ServiceUsage]:
        """CPU, memory and restarts so far."""
        if self.run is None or not self.start_ns:
            return {}
        known = self._resources
        if known is None or (known[0], known[1].start_ns) != (self.run.path, self.start_ns):
            known = self._resources = self.run.path, ResourceReader(self.run, self.start_ns)
        with self._reading:
            return known[1].read(self.end_ns)

    # -- the run's files ----------------------------------------------------------------------------------------

    def faults(self) -> list[FaultRecord]:
        """Each fault in its last recorded state, in order of time."""
        return as_of_now(self._files.read(self.run, FAULTS_JSONL, read_faults)) if self.run else []

    def outages(self) -> dict[int, dict[str, str]]:
        """outages.csv by the id of the fault; {} before the run has been judged."""
        return self._files.read(self.run, OUTAGES_CSV, outages_by_fault) if self.run else {}

    def leaders(self) -> list[Leader]:
        """Every change of leader that the supervisor saw."""
        return self._files.read(self.run, LEADERSHIP_JSONL, read_leaders) if self.run else []

    def violations(self) -> tuple[Counter[tuple[str, str]], list[Violation]]:
        """Counts by (kind, operation), and the kept examples."""
        return self._files.read(self.run, "violations/*", read_violations) if self.run else (Counter(), [])

    def info(self) -> RunInfo:
        """run.json so far, with typed fields."""
        return RunInfo.from_json(self.facts())

    def facts(self) -> dict[str, Any]:
        """run.json so far."""
        return self._files.json(self.run, RUN_JSON) if self.run else {}

    def verdict(self) -> dict[str, Any]:
        """verdict.json; {} before the run has been judged."""
        return self._files.json(self.run, VERDICT_JSON) if self.run else {}

    def recovery(self) -> RecoveryTime:
        """The recovery times of the verdict; empty before the run has been judged."""
        return StoredVerdict.from_json(self.verdict()).check("liveness").facts.recovery

    def answers(self) -> summary.Summary | None:
        """The summary that the console prints; None before the run has been judged."""
        return self._summaries.read(self.run, "*.json", self._summarize) if self.run and self.verdict() else None

    def _summarize(self, run: RunDirectory) -> summary.Summary:
        contents = self._contents(run)
        contents.faults = read_faults_and_spikes(run)
        if contents.result.exit_code != EXIT_VALID:  # only a failure says where requests waited
            contents.hops = self._files.read(run, HOPS_JSONL, read_hops)
        contents.failure_examples = self.examples()
        contents.violations = dict(self.violations()[0])
        return summary.summary_of(contents, FURTHER_DOWN)

    def _contents(self, run: RunDirectory) -> Contents:
        """Use the histograms in memory: reading those of a long run again would block this process."""
        contents = Contents(run, self.facts(), self.verdict(), latency=self.store.measured())
        contents.with_warm_up = None if contents.latency is self.store else self.store
        return contents

    # -- the supervisor -----------------------------------------------------------------------------------------

    @property
    def supervisor_run(self) -> RunDirectory | None:
        """The directory that holds the supervisor's control socket; None without a supervisor."""
        found = self._supervised
        return found if found is not None and found.file(CONTROL_SOCKET).exists() else None

    def status(self, *, fresh: bool = False) -> SupervisorStatus:
        """Return the supervisor's status. Within a test, it is cached for `STATUS_FRESH_S`, unless `fresh` is set."""
        if fresh or self._status_at < max(time.monotonic() - STATUS_FRESH_S, self.start_ns / 1e9):
            self._status_at = time.monotonic()  # set first, so that concurrent callers use the cached status
            if (run := self.supervisor_run) is None:
                self._status = SupervisorStatus(None, NO_SUPERVISOR)
                return self._status
            try:
                self._status = SupervisorStatus(ask(run, {"command": "status"}, STATUS_WITHIN_S))
            except (ControlError, OSError) as error:
                self._status = SupervisorStatus(None, f"the supervisor is not responding: {error}")
        return self._status

    def phase(self) -> str:
        """Describe the phase of the running load and what it waits for; "" without a load or a supervisor."""
        phase = mapping(self.status().reply).get("phase") if self.is_loading else None
        return CurrentPhase.from_json(phase).describe() if phase else ""

    def planned_faults(self, run_time_s: float | None) -> list[str]:
        """Describe the faults that the supervisor would inject into a test of this length; [] without one."""
        if (run := self.supervisor_run) is None or self.status().reply is None:
            return []
        reply = ask(run, {"command": "planned-faults", "run_time_s": run_time_s}, STATUS_WITHIN_S)
        return list(map(str, reply.get("faults") or ()))

    def hop_map(self) -> Reply:
        """Return the map of the services as the supervisor draws it, and whether it `is_open`; {} if there is none."""
        if (supervisor := self.supervisor_run) is None or self.run is None or not self.start_ns:
            return {}
        answers, contents = self.answers(), self._contents(self.run)
        begin_ns, end_ns = load_period(contents) if answers else (self.start_ns, self.end_ns)
        waited_at = answers.waiting_place if answers else ""
        request = {"command": "hop-map", "begin_ns": begin_ns, "end_ns": end_ns, "waited_at": waited_at}
        parts = ask(supervisor, request, STATUS_WITHIN_S)
        has_trouble = parts.pop("has_trouble", False)
        return parts and parts | {"is_open": contents.result.exit_code != EXIT_VALID if answers else has_trouble}

    def command(self, request: dict[str, Any]) -> Reply:
        """Send a request to the supervisor and return its reply. Raises ControlError with a message for the user."""
        run = self.supervisor_run
        if run is None:
            raise ControlError(NO_SUPERVISOR)
        self._status_at = float("-inf")
        return ask(run, request)
