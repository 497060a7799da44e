"""Targets and an engine whose records and words can be looked at."""

from collections.abc import Callable, Iterator, Sequence
from copy import deepcopy
from pathlib import Path

import pytest

from swarmproof.faults.scheduling.engine import FaultEngine
from swarmproof.faults.scheduling.probe import Probe
from swarmproof.faults.scheduling.probe_history import SupervisorHistory
from swarmproof.records.run.faults import FaultRecord
from swarmproof.records.run_directory import RunDirectory
from swarmproof.systems.command.target import CommandTarget
from swarmproof.systems.raft.target import RaftTarget
from swarmproof.targets.base import Context, Target
from swarmproof.targets.network.links import LinkControl
from swarmproof.targets.runtime.guard import Guard


class Harness:
    """An engine over targets; `lines` is what a person would read, `written` every state of every record."""

    def __init__(
        self, targets: Sequence[Target], run: RunDirectory, seed: int = 1, link_control: LinkControl | None = None
    ) -> None:
        self.lines: list[str] = []
        self.written: list[FaultRecord] = []
        self.history = SupervisorHistory(run)
        self.engine = FaultEngine(
            targets,
            seed=seed,
            write=lambda record: self.written.append(deepcopy(record)),
            say=self.lines.append,
            probes={t.name: Probe(t, self.history) for t in targets if isinstance(t, RaftTarget)},
            link_control=link_control,
        )

    def last(self, number: int) -> FaultRecord:
        return [record for record in self.written if record.id == number][-1]


@pytest.fixture
def guard() -> Iterator[Guard]:
    with Guard() as guard:
        yield guard


@pytest.fixture
def run(tmp_path: Path) -> RunDirectory:
    return RunDirectory.create(tmp_path, "test")


@pytest.fixture
def sleeper(guard: Guard, run: RunDirectory) -> CommandTarget:
    """A running process that does nothing, called `sleeper`."""
    target = CommandTarget("sleep 300", Context(guard, run.nodes_dir), name="sleeper", ready="log:^")
    target.start()
    return target


@pytest.fixture
def cluster(guard: Guard, run: RunDirectory) -> Iterator[RaftTarget]:
    """Three nodes and a leader."""
    target = RaftTarget(3, Context(guard, run.nodes_dir))
    target.start()
    yield target
    target.stop()


@pytest.fixture
def harness(run: RunDirectory) -> Callable[..., Harness]:
    return lambda *targets, **options: Harness(targets, run, **options)
