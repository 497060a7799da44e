"""The `[prometheus]` table of a plan."""

import re
import ssl
from pathlib import Path
from typing import Final, Self
from urllib.parse import urlsplit

from pydantic import BaseModel, Field, field_validator, model_validator

from swarmproof.core.redaction import remember, remember_secret
from swarmproof.core.redaction.credentials import secrets_in_header
from swarmproof.core.redaction.urls import remember_url_tokens
from swarmproof.supervisor.plan.errors import PlacedError
from swarmproof.targets.tables import STRICT, Duration, PathText

#: Each costs a few requests after the load, and a chart.
MAX_QUERIES: Final = 20
_MAX_WAIT_S: Final = 600
_QUERY_NAME: Final = re.compile(r"[^\s{}](?:[^{}]{0,98}[^\s{}])?")
_HEADER_NAME: Final = re.compile(r"[!#$%&'*+.^_`|~0-9A-Za-z-]+")


class PrometheusTable(BaseModel):
    """A server with Prometheus's query API, which is [asked after the load](prometheus.md)."""

    model_config = STRICT

    url: str
    """Its address without `/api/v1`, such as `"https://prometheus.example"`."""
    headers: dict[str, str] = Field({}, repr=False)
    """Sent with each query, such as `{ Authorization = "Bearer {env.PROMETHEUS_TOKEN}" }`."""
    ca_file: PathText | None = None
    """For `https://`: a PEM file with the certificates to trust instead of the system's."""
    wait: Duration = 30.0
    """The longest wait for scrapes that were due during the load, but have not arrived."""
    queries: dict[str, str]
    """PromQL queries, by the names that thresholds and the report use."""

    @field_validator("url")
    @classmethod
    def _is_url(cls, url: str) -> str:
        remember({"url": url})
        remember_url_tokens(url)
        parts = urlsplit(url)
        is_plain = url.isascii() and url.isprintable() and " " not in url
        if not (is_plain and parts.scheme in ("http", "https") and parts.hostname and parts.port != 0):
            raise ValueError("write an address such as https://prometheus.example")
        return url

    @model_validator(mode="after")
    def _keys_fit(self) -> Self:
        """The errors are placed by hand, because pydantic's would quote the whole table with its secrets."""
        for secret in self.secrets:
            remember_secret(secret)
        for name, value in self.headers.items():
            if not _HEADER_NAME.fullmatch(name):
                raise PlacedError("a header for Prometheus has an invalid name", ("prometheus", "headers"))
            if not (value.isascii() and value.isprintable()):
                raise PlacedError(f"the header {name} must be one line of ASCII", ("prometheus", "headers"))
        if self.ca_file and urlsplit(self.url).scheme != "https":
            raise PlacedError("a CA applies only to a Prometheus with https://", ("prometheus", "ca_file"))
        if self.wait > _MAX_WAIT_S:
            raise PlacedError(f"the wait for Prometheus is at most {_MAX_WAIT_S} s", ("prometheus", "wait"))
        place = ("prometheus", "queries")
        if not 0 < len(self.queries) <= MAX_QUERIES:
            raise PlacedError(f"Prometheus needs 1 to {MAX_QUERIES} queries", place)
        for name, query in self.queries.items():
            if not (_QUERY_NAME.fullmatch(name) and name.isprintable()):
                raise PlacedError(f"{name!r} must be a name of at most 100 characters, without braces", place)
            if not query.strip():
                raise PlacedError(f"the query {name!r} is empty", place)
        return self

    @property
    def secrets(self) -> list[str]:
        """The credentials among its headers."""
        return [secret for header in self.headers.items() for secret in secrets_in_header(*header) if secret]

    def check_ca(self, folder: Path) -> None:
        """Errors: PlacedError if its file cannot be used."""
        try:
            if self.ca_file:
                ssl.create_default_context(cafile=folder / self.ca_file)
        except OSError as error:
            why = "it holds no PEM certificate" if isinstance(error, ssl.SSLError) else error.strerror
            raise PlacedError(f"cannot use the CA {self.ca_file}: {why}", ("prometheus", "ca_file")) from error
