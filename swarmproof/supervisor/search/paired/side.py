"""The run of one build: a `swarmproof run` in a process of its own, and what its files say while it goes on."""

import re
from collections.abc import Iterator, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any

from swarmproof.core.exit_codes import EXIT_HARNESS
from swarmproof.core.units import NS_PER_S
from swarmproof.judge.checks.performance.measuring import Samples
from swarmproof.judge.limit_language.limits import Limit
from swarmproof.judge.limit_language.phases import all_seconds, period_of
from swarmproof.judge.limit_language.selectors import store_for
from swarmproof.load.startup.script_output import HOST_MARK, MARK, SETUP_MARK, WARNING_MARK
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.measurements.latency.tail import LatencyTail
from swarmproof.records.pairing import ready_file
from swarmproof.records.run.progress import ProgressReader
from swarmproof.records.run.read_protocol import end_load_file, load_ended_file
from swarmproof.records.run.resources import ResourceReader
from swarmproof.records.run_directory import RunDirectory
from swarmproof.supervisor.api.errors import RunError
from swarmproof.supervisor.api.result import RunResult
from swarmproof.supervisor.api.runner import ChildRun
from swarmproof.supervisor.plan.errors import PlanError
from swarmproof.supervisor.search.paired.builds import Build

_SHOWN = re.compile(rf"^({HOST_MARK}|{SETUP_MARK}|{MARK}|{WARNING_MARK}|warning: )(.*)\n", re.MULTILINE)


class Side:
    """Enter `child` to start the run. `result` or `error` is set by `conclude`, after that block."""

    def __init__(self, build: Build, folder: Path, variables: Mapping[str, str]) -> None:
        self.build, self.label = build, build.label
        self.run = RunDirectory(folder / build.label)
        self.run.prepare()
        base = build.base
        options = {**build.options, "only_summary": True}
        request: dict[str, Any] = {"plan": build.source, "options": options, "launch": base.launch}
        request |= {"directory": str(self.run.path), "name": base.name, "file": base.file and str(base.file)}
        self.child = ChildRun(request, variables)
        #: Where the load goes, without secrets; "" until Locust has said so.
        self.host = ""
        #: The latest line of progress.jsonl.
        self.progress: Mapping[str, Any] = {}
        self.result: RunResult | None = None
        self.error: PlanError | RunError | None = None
        self._reader, self._resources = ProgressReader(self.run), ResourceReader(self.run, 0)
        self._tail: LatencyTail | None = None
        self._seen: set[tuple[str, str]] = set()
        self._container_cores = 0.0

    @property
    def has_exited(self) -> bool:
        return self.child.wait(0)

    @property
    def is_ready(self) -> bool:
        """Whether only the other side keeps it from starting its users."""
        return ready_file(self.run).exists()

    @property
    def has_load_ended(self) -> bool:
        return self.has_exited or load_ended_file(self.run).exists()

    @property
    def are_users_at_work(self) -> bool:
        """Whether the ramp is over."""
        return self.progress.get("state") == "running"

    @property
    def exit_code(self) -> int:
        return EXIT_HARNESS if self.result is None else self.result.exit_code

    def news(self) -> Iterator[tuple[str, str]]:
        """Read its progress, and yield the mark and text of each new line about its host, script or warnings."""
        self.child.wait(0)
        self.progress = [self.progress, *self._reader.read_new()][-1]
        for mark, text in _SHOWN.findall(self.child.output):
            if (mark, text) not in self._seen:
                self._seen.add((mark, text))
                self.host = text if mark == HOST_MARK else self.host
                yield mark, text

    def container_cores(self) -> float:
        """Return how many cores its containers on this machine have lately used."""
        if any(table.kind == "compose" for table in self.build.base.plan.target):
            for sample in self._resources.new_samples():
                cpu_s = sum(one.cpu_s or 0.0 for one in sample.services.values() if one.demand is None)
                self._container_cores = cpu_s * NS_PER_S / max(sample.to_ns - sample.from_ns, 1)
        return self._container_cores

    def limit_needing_load(self) -> Limit | None:
        """Return a threshold that an end at this time would leave unmeasured, or a total that it has yet to reach."""
        if not (limits := self.build.base.plan.limits):
            return None
        self._tail = self._tail or LatencyTail(self.run, int(self.progress["start_ns"]))
        self._tail.read_new()
        return next((limit for limit in limits if _needs_load(self._tail.store, limit)), None)

    def end_load(self) -> None:
        """End the load as planned. The final reads and the verdict follow."""
        with suppress(OSError):  # its time limit remains
            end_load_file(self.run).touch()

    def conclude(self) -> None:
        try:
            self.result = self.child.result()
        except (PlanError, RunError) as error:
            self.error = error


def _needs_load(whole: LatencyStore, limit: Limit) -> bool:
    store = store_for(period_of(whole, limit), limit.operation)
    samples = Samples.of(store, limit, [all_seconds(store)], store.span())
    if samples is None or (figure := samples.figure()) is None or store.span().length_s <= (limit.window_s or 0):
        return True
    is_total = limit.statistic.is_amount and not (limit.statistic.is_rate or limit.is_upper)
    return is_total and not limit.holds(figure)
