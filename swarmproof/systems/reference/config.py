"""Its [[target]] table."""

import argparse
from collections.abc import Mapping, Sequence, Set
from typing import Literal, Self

from pydantic import Field, model_validator

from swarmproof.protocols.host import parse_host
from swarmproof.systems.reference.attached import AttachedServer
from swarmproof.systems.reference.target import ServerTarget, module_of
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

    def reference_servers(self) -> list[str]:
        return [] if self.attach else [module_of(self.kind)]

    def build(self, context: Context) -> Target:
        if self.attach is not None:
            if self.link_kinds:
                raise TargetError("with `attach`, the traffic of a server cannot go through links")
            return AttachedServer(self.kind, self.name or self.kind, self.attach, context, self._all_arguments)
        return ServerTarget(
            self.kind, context, name=self.name, port=self.port, arguments=self._all_arguments, links=self.link_kinds
        )

    @property
    def _all_arguments(self) -> list[str]:
        return self.arguments


class F00DTable(ServerTable):
    """The reference F00D device."""

    ack: Literal["raw", "framed"] | None = None
    """Its acknowledgement, which its clients then expect; `raw` by default. The load's `--ack` overrides it."""

    def with_load_options(self, options: Mapping[str, object]) -> Self:
        form = options.get("ack")
        return self.model_copy(update={"ack": form}) if form in ("raw", "framed") else self

    def build(self, context: Context) -> Target:
        target = super().build(context)
        if form := _ack_in(self._all_arguments, default=None if self.attach else "raw"):
            target.fitting_options = {"ack": (form, "any")}
        return target

    @property
    def _all_arguments(self) -> list[str]:
        return [*self.arguments, "--ack", self.ack] if self.ack else self.arguments


def _ack_in(arguments: Sequence[str], default: str | None) -> str | None:
    """Read the option as the device does, which also reports a mistake in it."""
    parser = argparse.ArgumentParser(add_help=False)
    parser.add_argument("--ack", nargs="?", default=default)
    form: str | None = parser.parse_known_args(arguments)[0].ack
    return form
