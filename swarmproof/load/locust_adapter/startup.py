"""Recognizes `locust.main.main`, and changes its steps. Make the changes before it runs."""

import gc
import os
import sys
from collections.abc import Callable
from functools import cache
from importlib import import_module, metadata
from types import ModuleType
from typing import TYPE_CHECKING, Any

from swarmproof.core.quick_imports import without_collections
from swarmproof.load.locust_adapter.patches import Function, around, unwrap, wrap
from swarmproof.load.locust_adapter.runtime.optimizations import PYTHON, Optimization

if TYPE_CHECKING:
    from locust.env import Environment


def runs_locustfile(environment: Environment) -> bool:
    """Whether Locust's command made this environment, as opposed to a program that uses Locust as a library."""
    return environment.parsed_options is not None and bool(environment.parsed_locustfiles)


def import_locust_quickly(*modules: str) -> None:
    """Import Locust and then `modules`, a quarter faster than plain imports would.

    While gevent patches the standard library, it searches all installed packages for its plugins 25 times; here one
    search serves all. Garbage collections, which find next to nothing during imports, are put off.
    """
    find: Any = metadata.entry_points
    find_all = cache(find)
    search = Optimization("single search for plugins", (PYTHON,), lambda: not find_all().select(group=""))
    if "locust" not in sys.modules and search.applies():
        wrap(metadata, "entry_points", lambda _: lambda **wanted: find_all().select(**wanted) if wanted else find())
    with without_collections():
        try:
            import_module("locust")
        finally:
            unwrap(metadata, "entry_points")
        for module in ("locust.main", *modules):
            import_module(module)
        gc.freeze()


def load_without_working_directory() -> None:
    """Locust puts the working directory before everything else on the path when it loads a scenario."""

    @around(import_module("locust.main"), "load_locustfile")
    def load_from_its_folder(load: Function, path: str) -> Any:
        here = os.getcwd()
        os.chdir(os.path.dirname(path))
        try:
            return load(path)
        finally:
            os.chdir(here)


def after_script_imports_us(listener: Callable[[], None]) -> None:
    """Call `listener` when Locust has loaded a locustfile that imports swarmproof, whichever part of it.

    The package cannot notice that itself: gevent has imported it before, for `locust_help`.
    """

    @around(import_module("locust.main"), "load_locustfile")
    def load_and_look(load: Function, path: str) -> Any:
        before = sys.modules.copy()
        loaded = load(path)
        after = sys.modules.copy()
        if any(_shows_import(name, module) for name, module in after.items() if module is not before.get(name)):
            listener()
        return loaded


def _shows_import(name: str, module: object) -> bool:
    """Whether a module is ours, or has the package among its globals. A module that loads on use is not touched."""
    if name.startswith("swarmproof."):
        return True
    return type(module) is ModuleType and any(value is sys.modules["swarmproof"] for value in vars(module).values())


def wrap_logging_setup(setup: Callable[..., None]) -> None:
    """Locust will call `setup(original, ...)` to configure logging."""

    @around(import_module("locust.main"), "setup_logging")
    def setup_logging(original: Function, *arguments: Any, **named: Any) -> None:
        setup(original, *arguments, **named)
