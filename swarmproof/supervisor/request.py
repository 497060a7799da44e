"""The input of a run, and the errors with which its load can end."""

from collections.abc import Callable
from dataclasses import dataclass, field
from functools import cached_property
from pathlib import Path

from swarmproof.load.startup.launch import Launch
from swarmproof.records.run.invocation import Invocation, Way
from swarmproof.records.run_directory import RunDirectory
from swarmproof.supervisor.plan.schema import Plan
from swarmproof.supervisor.resolved import ResolvedPlan
from swarmproof.targets.runtime.errors import TargetError


@dataclass(frozen=True)
class RunRequest:
    """A validated plan and the options to run it with."""

    name: str
    plan: Plan
    text: str  # the plan as it was written
    root: Path  # where the run directory is created
    beside: Path | None = None  # the folder that the plan's relative paths start from
    web: bool = False
    quiet: bool = False
    dry_run: bool = False
    markdown: Path | None = None
    launch: Launch = field(default_factory=Launch)
    directory: RunDirectory | None = None  # instead of a new one under `root`
    only_summary: bool = False  # no progress
    on_start: Callable[[RunDirectory], None] | None = None  # called when the plan is accepted, before anything starts
    file: Path | None = None  # the plan or locustfile that `text` is from, or is a variant of
    election_within_s: float | None = None  # the first fault must lead to a new leader in this time
    invocation: Invocation = field(default_factory=lambda: Invocation(way=Way.RUN.value))

    @cached_property
    def resolved(self) -> ResolvedPlan:
        return ResolvedPlan(self.plan, self.beside, self.launch, is_interactive=self.web)


class HarnessFailed(Exception):
    """swarmproof or Locust failed, as opposed to the system under test. The message is one sentence."""


class LoadRefused(TargetError):
    """Locust rejected the locustfile or its options."""
