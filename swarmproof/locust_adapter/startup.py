"""Changes steps of `locust.main.main`. Call these functions before it."""

import os
from collections.abc import Callable
from functools import partial
from importlib import import_module
from typing import Any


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
