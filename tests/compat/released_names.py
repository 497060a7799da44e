"""Prints what no longer works of a list of released names, which it reads from its standard input.

It runs in a process of its own, because importing every module registers listeners and options with Locust.
"""

import sys
from collections.abc import Iterator
from importlib import import_module
from importlib.util import find_spec
from pathlib import Path

import locust  # noqa: F401  (first: it patches the process)


def problems(module_name: str, *names: str) -> Iterator[str]:
    package, _, leaf = module_name.rpartition(".")
    if leaf == "__main__":  # importing it could run it
        if not find_spec(module_name):
            yield module_name
        return
    module = import_module(module_name)
    yield from (f"{module_name}.{name}" for name in names if not hasattr(module, name))
    # A file that is loaded under its old name would exist twice, with two copies of its state.
    path = Path(module.__file__).as_posix().removesuffix(".py").removesuffix("/__init__")
    if not path.endswith("/swarmproof" + module.__name__.removeprefix("swarmproof").replace(".", "/")):
        yield f"{module_name} is a copy"
    # `from package import leaf` asks for it under the package's present name.
    if package.startswith("swarmproof") and not find_spec(f"{import_module(package).__name__}.{leaf}"):
        yield f"from {package} import {leaf}"


if __name__ == "__main__":
    for line in sys.stdin:
        if not line.startswith("#"):
            for problem in problems(*line.split()):
                print(problem)
