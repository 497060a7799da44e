"""Its [[target]] table."""

from pydantic import Field

from swarmproof.systems.reference.target import ServerTarget
from swarmproof.targets.base import Context, Target
from swarmproof.targets.tables import PathText, Port, TargetTableBase


class ServerTable(TargetTableBase):
    """A reference server."""

    port: Port | None = None
    """Where it listens; a free port by default."""
    arguments: list[PathText] = Field([])
    """Extra arguments for the server's command line."""

    def build(self, context: Context) -> Target:
        return ServerTarget(
            self.kind, context, name=self.name, port=self.port, arguments=self.arguments, links=self.link_kinds
        )
