"""Systems, faults and workloads by name. Built-in ones and plugins are both entry points of an installed package."""

import pkgutil
import sys
import tomllib
from collections.abc import Iterator, Mapping
from contextlib import suppress
from functools import cache, cached_property
from importlib.metadata import EntryPoint, EntryPoints, entry_points
from pathlib import Path
from typing import Any, TypeVar

T = TypeVar("T")


class PluginError(Exception):
    """An entry point cannot be used."""


@cache
def _scan(search_path: tuple[str, ...]) -> EntryPoints:
    """A scan reads the metadata of every installed package, so all registries share one for each `sys.path`."""
    found = entry_points()
    groups = [group for group in found.groups if group.startswith("swarmproof.")]
    points = [point for group in groups for point in found.select(group=group)]
    if own := _declared_in_checkout():
        plugins = {dist for dist in {point.dist for point in points} if dist and dist.name != "swarmproof"}
        points = own + [point for point in points if point.dist in plugins]
    return EntryPoints(points)


def _declared_in_checkout() -> list[EntryPoint]:
    """After `git pull`, the metadata of an editable install is stale, and a missing workload would change verdicts."""
    try:
        project = tomllib.loads((Path(__file__).parents[1] / "pyproject.toml").read_text("utf-8"))["project"]
    except (OSError, ValueError, KeyError):
        return []
    groups = project.get("entry-points", {}) if project.get("name") == "swarmproof" else {}
    return [EntryPoint(name, value, group) for group, names in groups.items() for name, value in names.items()]


def _plugin_of(point: EntryPoint) -> str:
    """`plugin memplug (entry point nofile in swarmproof.faults)`; "" for a built-in entry point."""
    package = point.dist.name if point.dist else point.value.partition(".")[0]
    return "" if package == "swarmproof" else f"plugin {package} (entry point {point.name} in {point.group})"


class Registry(Mapping[str, T]):
    """The entry points of one group. Each is imported on first use, so a broken one affects only its own users.

    An entry point names an instance of `expected`, or a subclass that takes no arguments.
    """

    def __init__(self, group: str, expected: type[T]) -> None:
        self._group = group
        self._expected = expected
        self._loaded: dict[str, T] = {}

    @cached_property
    def _points(self) -> dict[str, list[EntryPoint]]:
        found: dict[str, list[EntryPoint]] = {}
        for point in sorted(_scan(tuple(sys.path)).select(group=self._group), key=lambda point: point.name):
            found.setdefault(point.name, []).append(point)
        if not found:
            raise PluginError(f"no {self._group} are registered; install swarmproof again (in a checkout: make setup)")
        return found

    def __getitem__(self, name: str) -> T:
        """Errors: KeyError for an unknown name, PluginError."""
        if name not in self._loaded:
            self._loaded.setdefault(name, self._load(name))
        return self._loaded[name]

    def __contains__(self, name: object) -> bool:
        return name in self._points

    def __iter__(self) -> Iterator[str]:
        return iter(self._points)

    def __len__(self) -> int:
        return len(self._points)

    def plugin(self, name: str) -> str:
        """The plugin that registers this name, as messages call it; "" if the name is built in or unknown."""
        return next(filter(None, map(_plugin_of, self._points.get(name, ()))), "")

    def usable(self) -> dict[str, T]:
        """Those that can be loaded, for listings and searches. The others raise their error when they are named."""
        found = {}
        for name in self:
            with suppress(PluginError):
                found[name] = self[name]
        return found

    def _load(self, name: str) -> T:
        point, *others = self._points[name]
        what = f"{name!r} in {self._group}"
        if others:
            raise PluginError(f"{what} is registered twice, as {point.value} and {others[0].value}; uninstall one")
        try:
            value = point.load()
            if isinstance(value, type) and issubclass(value, self._expected):
                value = value()
        except Exception as error:
            raise PluginError(f"cannot load {what} from {point.value}: {type(error).__name__}: {error}") from error
        if not isinstance(value, self._expected):
            raise PluginError(f"{what} must be a {self._expected.__name__}, and {point.value} is not")
        return value


def load_class(reference: str, base: type) -> Any:
    """The subclass of `base` that a descriptor refers to. Errors: PluginError."""
    try:
        found = pkgutil.resolve_name(reference)
    except Exception as error:
        raise PluginError(f"cannot load {reference!r}: {type(error).__name__}: {error}") from error
    if not (isinstance(found, type) and issubclass(found, base)):
        raise PluginError(f"{reference} must be a subclass of {base.__name__}")
    return found
