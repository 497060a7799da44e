"""Sends a program of ours to the standard input of a Python in a container, so that any image with Python can run it.

The program's modules may import only the standard library and each other, and must run on Python 3.11.
"""

import importlib
import inspect
from collections.abc import Iterable
from typing import Final

PYTHON_FLAGS: Final = ("-I", "-S", "-B", "-Xutf8", "-c")
#: Reads one line, which is the JSON of `sources_of`. Afterwards `module` is the last module.
LOADER: Final = """\
import json, sys
for name, source in json.loads(sys.stdin.buffer.readline()):
    module = sys.modules[name] = type(sys)(name)
    exec(compile(source, name, "exec"), vars(module))
"""


def sources_of(modules: Iterable[str]) -> list[tuple[str, str]]:
    """`modules` must be in import order."""
    return [(name, inspect.getsource(importlib.import_module(name))) for name in modules]
