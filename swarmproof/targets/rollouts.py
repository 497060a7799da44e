"""How a target takes a new version. A restart asks the target for a `Rollout`, which is one of two kinds.

With `ByRestart` the fault stops and starts the instances, and the target only changes what they run. With
`ByController` somebody else replaces them, as in Kubernetes, and the fault follows that.
"""

import shlex
import time
from abc import ABC, abstractmethod
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from itertools import chain
from pathlib import Path
from typing import TYPE_CHECKING, Final, NamedTuple

from swarmproof.core.redaction import redact_data
from swarmproof.records.run.deploys import InstanceRun
from swarmproof.targets.references import Referable, expand
from swarmproof.targets.runtime.errors import TargetError
from swarmproof.targets.runtime.guard import Guard
from swarmproof.targets.runtime.node import Node
from swarmproof.targets.runtime.own_python import path_with_own_scripts
from swarmproof.targets.runtime.process import ChildProcess, describe_ending

if TYPE_CHECKING:
    from swarmproof.targets.base import Member

MIGRATE_WITHIN_S: Final = 120.0
_POLL_S: Final = 0.02
_STOP_WITHIN_S: Final = 1.0
_SHOWN_CHARS: Final = 80


@dataclass(frozen=True)
class Version:
    """What a restart changes, relative to the version that is running. Its texts may contain references."""

    command: Sequence[str] = ()
    env: Mapping[str, str] = field(default_factory=dict)
    image: str = ""
    #: The container of a pod that it applies to.
    container: str = ""
    migration: Sequence[Sequence[str]] = ()
    migrates_locally: bool = False
    migrate_within_s: float = MIGRATE_WITHIN_S
    #: None: as long as at the start of the run.
    ready_within_s: float | None = None

    @property
    def changes(self) -> list[str]:
        """The names of the settings that it has."""
        return [name for name in ("command", "env", "image") if getattr(self, name)]

    def texts(self) -> list[tuple[str, str]]:
        """(key, text) for each text that may contain references."""
        words = {"command": self.command, "env": self.env.values(), "migrate": chain(*self.migration)}
        return [(key, text) for key, texts in words.items() for text in texts]

    def expanded(self, targets: Mapping[str, Referable]) -> Version:
        """With its references replaced. Errors: TargetError."""
        return replace(
            self,
            command=[expand(word, targets) for word in self.command],
            env={name: expand(text, targets) for name, text in self.env.items()},
            migration=[[expand(word, targets) for word in words] for words in self.migration],
        )


class Site(NamedTuple):
    """What a rollout needs from the run."""

    targets: Mapping[str, Referable]
    guard: Guard
    #: The plan's folder, and the one for the migration's log.
    folder: Path | None
    directory: Path


class Rollout(ABC):
    """One deploy to one target. Creating it changes nothing. Errors of all methods: TargetError."""

    def __init__(self, version: Version, site: Site) -> None:
        self.version, self.site = version, site

    def prepare(self) -> None:  # noqa: B027  optional
        """Before the load: make sure that the new version can be started, as far as that can be known."""

    @abstractmethod
    def is_change(self) -> bool:
        """Whether the new version differs from the one that is running."""

    def migrate(self, give_up: Callable[[], bool]) -> None:
        """Run the migration's commands to their end, by default on this machine."""
        site, env = self.site, {"PATH": path_with_own_scripts()}
        for words in self.version.expanded(site.targets).migration:
            step = ChildProcess(
                "the migration", words, directory=site.directory, guard=site.guard, env=env, cwd=site.folder
            )
            self._run_step(step, words, give_up)

    def _run_step(self, step: Node, words: Sequence[str], give_up: Callable[[], bool]) -> None:
        deadline, reason = time.monotonic() + self.version.migrate_within_s, ""
        try:
            step.start()
            while not reason and not step.wait_for_exit(_POLL_S):
                reason = self._why_stopped(deadline, give_up)
        finally:
            step.stop(_STOP_WITHIN_S)
        if reason or step.exit_code != 0:
            log = describe_ending(step)
            raise self._migration_error(words, f"{reason or step.describe_end()}; {log}")

    def _why_stopped(self, deadline: float, give_up: Callable[[], bool]) -> str:
        if time.monotonic() > deadline:
            return f"did not finish within {self.version.migrate_within_s:g} s (migrate_within)"
        return "was stopped with the run" if give_up() else ""

    @staticmethod
    def _migration_error(words: Sequence[str], reason: str) -> TargetError:
        return TargetError(f"the migration ({shown_command(words)}) {reason}")


class ByRestart(Rollout):
    @abstractmethod
    def runs_new(self, member: Member) -> bool:
        """Whether this member of the target has the new version's settings."""

    @abstractmethod
    def install(self, member: Member, *, is_new: bool) -> None:
        """Make every later start of a stopped member run the new version, or the one that it had before."""


class ByController(Rollout):
    #: When the request that `begin` last made was sent. A busy controller may have put it off.
    requested_ns = 0

    @abstractmethod
    def begin(self, *, is_new: bool) -> str:
        """Ask for the new version, or for the one before it. Returns the evidence that the request was accepted."""

    @abstractmethod
    def follow(self, instances: list[InstanceRun], report: Callable[[str], None], give_up: Callable[[], bool]) -> None:
        """Return when all instances are replaced and ready, or on `give_up`. Keeps `instances` up to date."""

    @abstractmethod
    def check_new(self) -> None:
        """Raise if an instance of the new version has exited since it was ready. `follow` does so too."""


def shown_command(words: Sequence[str]) -> str:
    """A command line for a message: in one line, short, and without secrets."""
    command = " ".join(shlex.join(redact_data(list(words))).split())
    return command if len(command) <= _SHOWN_CHARS else f"{command[:_SHOWN_CHARS]}..."
