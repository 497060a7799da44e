"""A new command or environment for the instances of a command."""

import os
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import TYPE_CHECKING

from swarmproof.targets.base import Member
from swarmproof.targets.references import keys_in
from swarmproof.targets.rollouts import ByRestart, Site, Version
from swarmproof.targets.runtime.home import with_home
from swarmproof.targets.runtime.node import NodeSpec
from swarmproof.targets.runtime.process import ChildProcess

if TYPE_CHECKING:
    from swarmproof.systems.command.target import CommandTarget

#: A process's command and its additional environment.
_Settings = tuple[list[str], Mapping[str, str]]


class CommandRollout(ByRestart):
    """References are replaced when it is created, so that all instances and the migration get the same values."""

    def __init__(self, target: CommandTarget, members: Sequence[Member], version: Version, site: Site) -> None:
        super().__init__(version, site)
        self._target, self._members = target, members
        self._instances = dict(zip(target.members, target._instances, strict=True))
        self._old = {member: _settings_of(member) for member in target.members}
        self._new = {member: self._changed(member) for member in target.members}

    def is_change(self) -> bool:
        return not all(map(self.runs_new, self._members))

    def runs_new(self, member: Member) -> bool:
        """A variable that it inherits from our environment is no change."""
        (command, env), (new_command, new_env) = _settings_of(member), self._new[member]
        return command == new_command and {**os.environ, **env} == {**os.environ, **new_env}

    def install(self, member: Member, *, is_new: bool) -> None:
        self._provide_data(member)
        process = _process_of(member)
        process.command, process.env = (self._new if is_new else self._old)[member]

    def migrate(self, give_up: Callable[[], bool]) -> None:
        """It has the placeholders and the new environment of the first instance."""
        first, target = self._members[0], self._target
        self._provide_data(first)
        for words in self.version.migration:
            command = [self._expand(word, first) for word in words]
            spec = NodeSpec("the migration", command, self.site.directory, self._new[first][1], target.cwd)
            self._run_step(target.around.node(spec), command, give_up)

    def _changed(self, member: Member) -> _Settings:
        command, env = self._old[member]
        added = {name: self._expand(text, member) for name, text in self.version.env.items()}
        return [self._expand(word, member) for word in self.version.command] or command, {**env, **added}

    def _expand(self, text: str, member: Member) -> str:
        return self._target._expand(with_home(text), self._instances[member])

    def _provide_data(self, member: Member) -> None:
        """The old version may have had no use for the folder."""
        if "data" in keys_in(*(text for _, text in self.version.texts())):
            Path(self._instances[member].data.text).mkdir(parents=True, exist_ok=True)


def _process_of(member: Member) -> ChildProcess:
    assert isinstance(member.process, ChildProcess)
    return member.process


def _settings_of(member: Member) -> _Settings:
    process = _process_of(member)
    return process.command, process.env or {}
