"""Its [[target]] table."""

from collections.abc import Set
from pathlib import Path
from typing import Literal, Self

from pydantic import Field

from swarmproof.stores.systems import DATA
from swarmproof.systems.command.target import CommandTarget, is_own_probe, uses_own_port
from swarmproof.targets.base import Context, Target
from swarmproof.targets.references import keys_in
from swarmproof.targets.tables import DataTable, Duration, PathText, Port


class CommandTable(DataTable):
    """Any program. `{port}`, `{data}` and `{NAME.FIELD}` are replaced in command, env, ready and host."""

    kind: Literal["command"]
    command: str | list[str]
    """The program with its arguments. `{port}`, `{data}` and references such as `{NAME.url}` are replaced."""
    ready: str = "tcp"
    """Readiness probe: `"tcp"`, `"tcp:HOST:PORT"`, `"http://HOST:PORT/PATH"` or `"log:REGULAR EXPRESSION"`."""
    port: Port | None = None
    """The port that `{port}` stands for; a free one by default."""
    host: str | None = None
    """The address for clients. Default: its port on loopback, with `http://` if `ready` uses HTTP, else `tcp://`."""
    env: dict[str, PathText] = Field({})
    """Additional environment variables. `{port}`, `{data}` and references such as `{NAME.url}` are replaced."""
    cwd: PathText | None = None
    """Working directory; the plan's folder by default."""
    ready_within: Duration = 30.0
    """Timeout of the readiness probe."""
    data: PathText | None = None
    """An existing data folder, relative to `cwd`. Disk faults need this key or `{data}`."""

    @property
    def capabilities(self) -> Set[str]:
        has_data = self.data is not None or "data" in keys_in(*self._inputs())
        return super().capabilities - (set() if has_data else {DATA})

    @property
    def reference_fields(self) -> tuple[str, ...]:
        name = self.name or self.kind
        if self.port or is_own_probe(name, self.ready) or uses_own_port(name, self._inputs()):
            return super().reference_fields
        return ("url",) if self.host else ()

    def templates(self) -> list[tuple[str, str]]:
        words = [self.command] if isinstance(self.command, str) else self.command
        texts = {"command": words, "env": [*self.env.values()], "ready": [self.ready], "host": [self.host or ""]}
        return [(key, text) for key, values in texts.items() for text in values]

    def relative_to(self, folder: Path) -> Self:
        return self.model_copy(update={"cwd": str((folder / (self.cwd or "")).resolve())})

    def _inputs(self) -> list[str]:
        return [text for key, text in self.templates() if key != "host"]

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
