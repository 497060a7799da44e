"""User classes that are pointed at a plan's target."""

from types import SimpleNamespace
from typing import Any

from locust import User

from swarmproof.load.process.preparation.hosts import point_at_targets

TARGET = "tcp://127.0.0.1:7000"


def pointed(
    *classes: Any, addresses: tuple[str, ...] = (TARGET,), links: dict[int, int] | None = None, host: str | None = None
) -> tuple[Any, list[str]]:
    """The environment afterwards, and the lines that were printed."""
    environment = SimpleNamespace(host=host, user_classes=classes, parsed_options=SimpleNamespace())
    lines: list[str] = []
    point_at_targets(environment, addresses, links or {}, lines.append)
    return environment, lines


def user(base: type = User, **attributes: object) -> Any:
    return type("Client", (base,), attributes)
