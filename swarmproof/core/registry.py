"""Systems, faults and workloads by name. Built-in ones and plugins are both entry points of an installed package.

A system's entry is a light descriptor, so listing the systems imports no client library.
"""

import inspect
import pkgutil
import sys
import tomllib
import traceback
from collections.abc import Callable, Collection, Iterator, Mapping
from contextlib import contextmanager, suppress
from functools import cache, cached_property
from importlib.metadata import Distribution, EntryPoint, EntryPoints, entry_points
from pathlib import Path
from typing import Any


class PluginError(Exception):
    """A system, fault or workload cannot be loaded or has failed. Its text is shown without a traceback."""


class _NamedPluginError(PluginError):
    """Its text already names the plugin."""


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
        project = tomllib.loads((Path(__file__).parents[2] / "pyproject.toml").read_text("utf-8"))["project"]
    except OSError, ValueError, KeyError:
        return []
    groups = project.get("entry-points", {}) if project.get("name") == "swarmproof" else {}
    return [EntryPoint(name, value, group) for group, names in groups.items() for name, value in names.items()]


def _package_of(module: str) -> str:
    return module.partition(":")[0].partition(".")[0]


@cache
def _name_of(distribution: Distribution) -> str:
    """Cached, because each access parses the package's metadata."""
    return distribution.name


def _distribution_of(point: EntryPoint) -> str:
    return _name_of(point.dist) if point.dist else _package_of(point.value)


def _is_plugin(point: EntryPoint) -> bool:
    return _distribution_of(point) != "swarmproof"


def _title(point: EntryPoint) -> str:
    return f"plugin {_distribution_of(point)} (entry point {point.name} in {point.group})"


def _place(error: BaseException, package: str) -> str:
    """The last line of this package that the error passed through, as `fault.py:12 in heal`; or ""."""
    places = [
        f"{Path(frame.f_code.co_filename).name}:{line} in {frame.f_code.co_name}"
        for frame, line in traceback.walk_tb(error.__traceback__)
        if _package_of(str(frame.f_globals.get("__name__"))) == package
    ]
    return places[-1] if places else ""


def _describe(error: BaseException, package: str) -> str:
    """One line that stands in for the traceback."""
    if isinstance(error, PluginError):
        text, place = str(error), error.__cause__ and _place(error.__cause__, package)
    else:
        text, place = f"{type(error).__name__}: {error}".removesuffix(": "), _place(error, package)
    return " ".join(text.split()) + (f" (at {place})" if place else "")


def plugin_failure(error: Exception) -> str:
    """A message for an unexpected exception that came through a plugin's code; "" for any other.

    For the outermost layer of a program. Where it is known which plugin is called, use `Registry.blaming`.
    """
    points = [point for point in _scan(tuple(sys.path)) if _is_plugin(point)]
    for package in sorted({_package_of(point.value) for point in points} - {"swarmproof"}):
        if _place(error, package):
            its = [point for point in points if _package_of(point.value) == package]
            names = " or ".join(point.name for point in its)
            return f"plugin {_distribution_of(its[0])} (entry point {names}): {_describe(error, package)}"
    return ""


class Registry[T](Mapping[str, T]):
    """The entry points of one group. Each is imported on first use, so a broken one affects only its own users.

    An entry point names an instance of `expected`, or a subclass that takes no arguments. `prepare(name,
    value)` may check that value or replace it, before its type is checked.
    """

    def __init__(self, group: str, expected: type[T], prepare: Callable[[str, Any], Any] | None = None) -> None:
        self._prepare = prepare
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
        return next((_title(point) for point in self._points.get(name, ()) if _is_plugin(point)), "")

    def explain(self, name: str, error: BaseException) -> str:
        """One line about an error of this entry point, with the plugin's name and the line of its code."""
        if isinstance(error, _NamedPluginError):
            return str(error)
        if not (plugin := self.plugin(name)):
            return _describe(error, "")
        return f"{plugin}: {_describe(error, _package_of(self._points[name][0].value))}"

    @contextmanager
    def blaming(self, name: str, passing: tuple[type[BaseException], ...] = ()) -> Iterator[None]:
        """If this name is a plugin's, turn any exception but those of `passing` into a PluginError that names it."""
        try:
            yield
        except (Exception, SystemExit) as error:
            if isinstance(error, (MemoryError, *passing)) or not self.plugin(name):
                raise
            raise _NamedPluginError(self.explain(name, error)) from error

    def problems(self) -> list[str]:
        """A message for each entry point that cannot be loaded."""
        found = []
        for name in self:
            try:
                self[name]
            except PluginError as error:
                found.append(str(error))
        return found

    def usable(self) -> dict[str, T]:
        """The entry points that can be loaded, for listings and searches. The others raise when they are named."""
        found = {}
        for name in self:
            with suppress(PluginError):
                found[name] = self[name]
        return found

    def _load(self, name: str) -> T:
        point, *others = self._points[name]
        what = self.plugin(name) or f"{name!r} in {self._group}"
        if others:
            owners = " and by ".join(f"{_distribution_of(one)} as {one.value}" for one in (point, *others))
            raise _NamedPluginError(f"{name!r} in {self._group} is registered twice, by {owners}; uninstall one")
        try:
            value = point.load()
            if isinstance(value, type) and issubclass(value, self._expected):
                value = value()
            if self._prepare is not None and _is_plugin(point):
                value = self._prepare(name, value)
        except (Exception, SystemExit) as error:
            if isinstance(error, OSError | MemoryError) and not _is_plugin(point):
                raise  # the machine has failed, as it can in any import of ours
            why = _describe(error, _package_of(point.value))
            raise _NamedPluginError(f"{what}: cannot load {point.value}: {why}") from error
        if not isinstance(value, self._expected):
            raise _NamedPluginError(f"{what}: {point.value} is not a swarmproof.plugins.{self._expected.__name__}")
        return value


def load_class(reference: str, base: type) -> Any:
    """The subclass of `base` that a descriptor names as "module:Class". Errors: PluginError."""
    try:
        found = pkgutil.resolve_name(reference)
    except (Exception, SystemExit) as error:
        raise PluginError(f"cannot load {reference!r}: {type(error).__name__}: {error}") from error
    if not (isinstance(found, type) and issubclass(found, base)):
        raise PluginError(f"{reference} must be a subclass of {base.__name__}")
    return found


def check_method(instance: object, name: str, *parameters: str) -> None:
    """Errors: PluginError unless the method can be called with one argument for each of `parameters`."""
    try:
        inspect.signature(getattr(instance, name)).bind(*parameters)
    except AttributeError, TypeError:
        wanted = ", ".join(("self", *parameters))
        raise PluginError(f"{type(instance).__name__} must define {name}({wanted})") from None


def check_items(owner: object, name: str, kind: type) -> None:
    """Errors: PluginError unless the attribute is a collection of `kind`. A missing comma makes it a single item."""
    items = getattr(owner, name, None)
    if isinstance(items, str) or not isinstance(items, Collection) or not all(isinstance(one, kind) for one in items):
        raise PluginError(f"`{name}` must be a tuple of {kind.__name__}; a tuple of one item needs a comma")


def check_references(descriptor: object, *names: str) -> None:
    """Errors: PluginError if one of these attributes holds a class, or anything else but its name."""
    for name in names:
        if not isinstance(getattr(descriptor, name), str | None):
            raise PluginError(f'`{name}` of {type(descriptor).__name__} must be a text such as "module:Class"')
