"""Its [[target]] table."""

from collections.abc import Set
from typing import Self

from pydantic import Field, model_validator

from swarmproof.protocols.host import parse_host
from swarmproof.systems.reference.attached import AttachedServer
from swarmproof.systems.reference.target import ServerTarget
from swarmproof.targets.base import Context, Target
from swarmproof.targets.runtime.errors import TargetError
from swarmproof.targets.tables import PathText, Port, TargetTableBase


class ServerTable(TargetTableBase):
    """A reference server."""

    port: Port | None = None
    """Where it listens; a free port by default."""
    arguments: list[PathText] = Field([])
    """Extra arguments for the server's command line."""
    attach: str | None = None
    """The address of a running server, to control through its agent, as in `docker-compose.yml`."""

    @model_validator(mode="after")
    def _attach_fits(self) -> Self:
        if self.attach is None:
            return self
        if len(parse_host(self.attach).addresses) > 1:
            raise ValueError("`attach` takes the address of one server")
        if self.port or self.arguments or self.clock:
            raise ValueError("`port`, `arguments` and `clock` apply only to a server that the plan starts")
        return self

    @property
    def capabilities(self) -> Set[str]:
        return frozenset() if self.attach else super().capabilities

    def build(self, context: Context) -> Target:
        if self.attach is not None:
            if self.link_kinds:
                raise TargetError("with `attach`, the traffic of a server cannot go through links")
            return AttachedServer(self.kind, self.name or self.kind, self.attach, context)
        return ServerTarget(
            self.kind, context, name=self.name, port=self.port, arguments=self.arguments, links=self.link_kinds
        )
