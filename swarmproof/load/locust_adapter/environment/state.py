"""The only way to keep our state on Locust's environment.

Each value is declared once, in the lowest layer that uses it, so this module needs to know none of their types:

    _STATISTICS: Final = EnvironmentState[Statistics]("batched_statistics")
"""

from collections.abc import Callable
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from locust.env import Environment


class EnvironmentState[T]:
    """A value that each environment may have, in its attribute `name`."""

    __slots__ = ("_name",)

    def __init__(self, name: str) -> None:
        self._name = name

    def get(self, environment: Environment) -> T | None:
        return getattr(environment, self._name, None)

    def require(self, environment: Environment) -> T:
        """Return the value, in code that runs only after it was set."""
        if (value := self.get(environment)) is None:
            raise RuntimeError(f"{self._name} is not set in this Locust environment")
        return value

    def get_or_create(self, environment: Environment, create: Callable[[], T]) -> T:
        if (value := self.get(environment)) is None:
            self.set(environment, value := create())
        return value

    def set(self, environment: Environment, value: T) -> None:
        setattr(environment, self._name, value)

    def clear(self, environment: Environment) -> None:
        setattr(environment, self._name, None)
