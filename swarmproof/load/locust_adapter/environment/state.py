"""The only way to keep our state on Locust's environment.

Each value is declared once, in the lowest layer that uses it, so this module needs to know none of their types:

    _STATISTICS: Final = EnvironmentState[Statistics]("batched_statistics")
"""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, Generic, TypeVar

if TYPE_CHECKING:
    from locust.env import Environment

_T = TypeVar("_T")


class EnvironmentState(Generic[_T]):
    """A value that each environment may have, in its attribute `name`."""

    __slots__ = ("_name",)

    def __init__(self, name: str) -> None:
        self._name = name

    def get(self, environment: Environment) -> _T | None:
        return getattr(environment, self._name, None)

    def require(self, environment: Environment) -> _T:
        """Return the value, in code that runs only after it was set."""
        if (value := self.get(environment)) is None:
            raise RuntimeError(f"{self._name} is not set in this Locust environment")
        return value

    def get_or_create(self, environment: Environment, create: Callable[[], _T]) -> _T:
        if (value := self.get(environment)) is None:
            self.set(environment, value := create())
        return value

    def set(self, environment: Environment, value: _T) -> None:
        setattr(environment, self._name, value)

    def clear(self, environment: Environment) -> None:
        setattr(environment, self._name, None)
