"""Its [[target]] table."""

import ssl
from collections.abc import Mapping, Set
from pathlib import Path
from typing import Literal, Self

from pydantic import field_validator, model_validator

from swarmproof.core.redaction.urls import remember_url_tokens
from swarmproof.systems.external.target import ExternalTarget
from swarmproof.systems.external.url import parse_url
from swarmproof.targets.base import Context, Target
from swarmproof.targets.network.link_names import CLIENTS
from swarmproof.targets.stores.systems import HTTP, NOT_HTTP
from swarmproof.targets.tables import PathText, Port, TargetTableBase


class ExternalTable(TargetTableBase):
    """A service that the plan does not start. `{NAME.url}` leads to it through a link, on which faults can act."""

    kind: Literal["external"]
    url: str
    """Its address, such as `"https://sandbox.example.com/v1"` or `"redis://cache.internal:6379"`."""
    ca_file: PathText | None = None
    """For `https://` and `wss://`: a PEM file with the certificates to trust instead of the system's."""
    port: Port | None = None
    """The port of the link on 127.0.0.1, for a client that the plan does not start; a free one by default."""

    @field_validator("url")
    @classmethod
    def _is_url(cls, url: str) -> str:
        parse_url(url)
        remember_url_tokens(url)
        return url

    @model_validator(mode="after")
    def _keys_fit(self) -> Self:
        url = parse_url(self.url)
        if self.clock:
            raise ValueError("`clock` applies only to a target that the plan starts")
        if self.ca_file and not url.uses_tls:
            raise ValueError("`ca_file` applies only to a url with https:// or wss://")
        if self.port == url.port and url.host in ("127.0.0.1", "localhost"):
            raise ValueError(f"the link cannot listen on port {self.port}, which is the service's; remove `port`")
        return self

    @property
    def capabilities(self) -> Set[str]:
        return {*super().capabilities, HTTP if parse_url(self.url).is_http else NOT_HTTP}

    @property
    def link_kinds(self) -> frozenset[str]:
        return frozenset({CLIENTS})

    @property
    def outside_address(self) -> tuple[str, int]:
        url = parse_url(self.url)
        return url.host, url.port

    def read_files(self, folder: Path) -> None:
        try:
            if self.ca_file:
                ssl.create_default_context(cafile=folder / self.ca_file)
        except OSError as error:
            why = "it holds no PEM certificate" if isinstance(error, ssl.SSLError) else error.strerror
            raise ValueError(f"cannot use ca_file {self.ca_file}: {why}") from error

    def relative_to(self, folder: Path) -> Self:
        return self.model_copy(update={"ca_file": self.ca_file and str((folder / self.ca_file).resolve())})

    def warnings(self, faults: Mapping[str, str]) -> list[str]:
        if not parse_url(self.url).has_tls_of_client:
            return []
        text = "carries TLS unchanged: its clients connect to 127.0.0.1, and need the service's name to verify it"
        return [f"the link to {self.name or self.kind} {text}"]

    def build(self, context: Context) -> Target:
        return ExternalTarget(self.name or self.kind, parse_url(self.url), context, self.ca_file or "", self.port)
