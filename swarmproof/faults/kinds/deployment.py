"""The state of one restart: its target's `Rollout`, and the record of its phases and instances.

A failed deploy is rolled back, so that the final reads can still show what it lost.
"""

import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from typing import Final

from swarmproof.faults.command_runner import Commands
from swarmproof.faults.fault import Injection, NoEffect
from swarmproof.faults.kinds.deploy_options import version_of
from swarmproof.records.periods import show_s
from swarmproof.records.run.deploys import MIGRATION, Deploy, InstanceRun, Phase
from swarmproof.targets.base import Member, Target
from swarmproof.targets.rollouts import ByController, ByRestart, Rollout, Site, Version
from swarmproof.targets.runtime.errors import TargetError
from swarmproof.targets.runtime.process import describe_ending

_WATCH_S: Final = 0.05


class Deployment:
    """Errors: NoEffect if it would change nothing, TargetError."""

    def __init__(self, injection: Injection) -> None:
        self.version = version_of(injection.options)
        self._injection = injection
        self._target = _owner(injection.targets, injection.members)
        self._rollout: Rollout | None = None
        if injection.commands is not None:
            site = _site(injection.commands, injection.targets, f"fault-{injection.owner}-migrate")
            self._rollout = self._target._rollout(injection.members, self.version, site)
        self.is_deploy = bool(self.version.changes or self.version.migration)
        if self.is_deploy and self._rollout is None:
            raise NoEffect(f"{self._target.name} cannot be given a new version")
        if self._rollout and self.version.changes and not self._rollout.is_change():
            raise NoEffect(_changes_nothing(self._target, self.version))
        self.controller = self._rollout if isinstance(self._rollout, ByController) else None
        self.record = Deploy(self._target.name, self.version.changes)
        #: The members whose settings have been changed, in that order, except that one that has failed is last.
        self.changed: list[Member] = []
        #: The members that became ready in the new version, and how often each had been started by then.
        self._new_starts: dict[Member, int] = {}

    def begin(self, name: str) -> None:
        """Record the start of a phase."""
        now_ns = time.monotonic_ns()
        if not self.record.phases and self.controller is None:
            running = [member for member in self._target.members if member.process.pid is not None]
            self.record.instances += [InstanceRun(one.name, self._runs_new(one), now_ns) for one in running]
        self.record.phases.append(Phase(name, now_ns))

    @contextmanager
    def ending_phase(self) -> Iterator[None]:
        """The phase that has begun ends with this block. It is complete unless that raises."""
        phase = self.record.phases[-1]
        try:
            yield
            phase.is_complete = not self._injection.is_abandoned()
        finally:
            phase.to_ns = time.monotonic_ns()

    def migrate(self) -> None:
        """Errors: NoEffect."""
        assert self._rollout is not None
        phase = self.record.phase(MIGRATION)
        assert phase is not None
        try:
            with self.ending_phase():
                self._rollout.migrate(self._injection.is_abandoned)
        except TargetError as error:
            raise NoEffect(f"nothing was restarted, because {error}") from error
        self._injection.report(f"the migration took {show_s(round((time.monotonic_ns() - phase.from_ns) / 1e9, 2))}")

    def watch(self, seconds: float) -> bool:
        """Wait, and return whether the fault was healed meanwhile. Errors: TargetError once a new instance exits."""
        deadline = time.monotonic() + seconds
        while True:
            is_healed = self._injection.healing.wait(min(max(deadline - time.monotonic(), 0.0), _WATCH_S))
            if not self._injection.is_abandoned():
                self._check_new()
            if is_healed or time.monotonic() >= deadline:
                return is_healed

    def _check_new(self) -> None:
        if self.controller:
            self.controller.check_new()
        for member, starts in self._new_starts.items():
            process = member.process
            if process.pid is None or process.starts != starts:
                process.wait_until_reported()
                self.note_exit(member)
                self.changed = [*(one for one in self.changed if one is not member), member]
                end = process.describe_end() if process.starts == starts else "exited and was restarted"
                log = describe_ending(process)
                raise TargetError(f"{member.name} {end} after it was ready; {log}")

    def note_stop(self, member: Member) -> None:
        """The deploy is about to stop it."""
        for run in self.record.instances:
            if run.name == member.name and run.to_ns is None and member.process.pid is not None:
                run.stop_ns = time.monotonic_ns()

    def note_exit(self, member: Member) -> None:
        ready_ns = max((run.from_ns for run in self.record.instances if run.name == member.name), default=0)
        self.record.note_exit(member.name, max(member.process.ended_ns or time.monotonic_ns(), ready_ns))

    def start(self, member: Member, *, is_new: bool) -> None:
        """Start a stopped member in the new version or the old one, and wait until it is ready. Errors: TargetError."""
        if self.version.changes and isinstance(self._rollout, ByRestart):
            self.changed += [member] if member not in self.changed else []
            self._rollout.install(member, is_new=is_new)
        within_s = self.version.ready_within_s if is_new else None
        member.start(*([within_s] if within_s else []))
        if self.is_deploy and member.process.pid is None:  # a container that exits with 0 passes for a finished job
            raise TargetError(f"{member.name} did not start: it {member.process.describe_end()}")
        if is_new and self.version.changes:
            self._new_starts[member] = member.process.starts
        self.record.instances.append(InstanceRun(member.name, self._runs_new(member), time.monotonic_ns()))

    def _runs_new(self, member: Member) -> bool:
        return bool(self.version.changes) and isinstance(self._rollout, ByRestart) and self._rollout.runs_new(member)


def prepare_deploy(
    version: Version, members: Sequence[Member], targets: Sequence[Target], commands: Commands, changed: set[Target]
) -> None:
    """Check one deploy before the load. `changed` collects the targets that deploys change. Errors: TargetError."""
    target = _owner(targets, members)
    if rollout := target._rollout(members, version, _site(commands, targets, "migrate")):
        rollout.prepare()
        if version.changes and target not in changed and not rollout.is_change():
            raise TargetError(_changes_nothing(target, version))
    if version.changes:
        changed.add(target)


def _owner(targets: Sequence[Target], members: Sequence[Member]) -> Target:
    return next(target for target in targets if members[0] in target.members)


def _site(commands: Commands, targets: Sequence[Target], log: str) -> Site:
    return Site({target.name: target for target in targets}, commands.guard, commands.folder, commands.directory / log)


def _changes_nothing(target: Target, version: Version) -> str:
    return f"the deploy would change nothing, because {target.name} already has this {' and '.join(version.changes)}"
