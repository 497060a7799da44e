"""Changes steps of `locust.main.main`. Call these functions before it."""

import gc
import os
from collections.abc import Callable
from functools import cache, partial
from importlib import import_module, metadata
from typing import Any


def import_locust_quickly(*modules: str) -> None:
    """Import Locust and then `modules`, a quarter faster than plain imports would.

    While gevent patches the standard library, it searches all installed packages for its plugins 25 times; here one
    search serves all. Garbage collections, which find next to nothing during imports, are put off.
    """
    find: Any = metadata.entry_points
    find_all = cache(find)
    metadata.entry_points = lambda **wanted: find_all().select(**wanted) if wanted else find()
    gc.disable()
    try:
        try:
            import_module("locust")
        finally:
            metadata.entry_points = find
        for module in ("locust.main", *modules):
            import_module(module)
        gc.freeze()
    finally:
        gc.enable()


def load_without_working_directory() -> None:
    """Locust puts the working directory before everything else on the path when it loads a scenario."""
    locust_main: Any = import_module("locust.main")
    load: Callable[[str], Any] = locust_main.load_locustfile

    def load_from_its_folder(path: str) -> Any:
        here = os.getcwd()
        os.chdir(os.path.dirname(path))
        try:
            return load(path)
        finally:
            os.chdir(here)

    locust_main.load_locustfile = load_from_its_folder


def wrap_logging_setup(setup: Callable[..., None]) -> None:
    """Locust will call `setup(original, ...)` to configure logging."""
    locust_main: Any = import_module("locust.main")
    locust_main.setup_logging = partial(setup, locust_main.setup_logging)
