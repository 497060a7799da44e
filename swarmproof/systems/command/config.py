"""Its [[target]] table."""

from collections.abc import Set
from pathlib import Path
from typing import Literal

from pydantic import Field

from swarmproof.stores.systems import DATA
from swarmproof.systems.command.target import CommandTarget
from swarmproof.targets.base import Context, Target
from swarmproof.targets.tables import DataTable, Duration, PathText, Port


class CommandTable(DataTable):
    """A program of the user's. `{port}` in command, env, ready and host stands for the port."""

    kind: Literal["command"]
    command: str | list[str]
    """The program with its arguments. `{port}` stands for the port."""
    ready: str = "tcp"
    """When the load may begin: `"tcp"`, `"tcp:HOST:PORT"`, `"http://HOST:PORT/PATH"` or `"log:REGULAR EXPRESSION"`."""
    port: Port | None = None
    """The port that `{port}` stands for; a free one by default."""
    host: str | None = None
    """The address for the users, when it is not this machine and the port, `http://` if `ready` is, else `tcp://`."""
    env: dict[str, PathText] = Field({})
    """More environment variables. `{port}` stands for the port."""
    cwd: PathText | None = None
    """The folder in which it starts; the plan's by default."""
    ready_within: Duration = 30.0
    """How long it may take to be ready."""
    data: PathText | None = None
    """The folder in which it keeps its data, seen from where it starts; faults of the disk need it."""

    @property
    def capabilities(self) -> Set[str]:
        return super().capabilities - ({DATA} if self.data is None else set())

    def build(self, context: Context) -> Target:
        return CommandTarget(
            self.command,
            context,
            name=self.name or self.kind,
            ready=self.ready,
            port=self.port,
            host=self.host,
            env=self.env or None,
            cwd=Path(self.cwd) if self.cwd else None,
            ready_within_s=self.ready_within,
            links=self.link_kinds,
            data=self.data,
        )
