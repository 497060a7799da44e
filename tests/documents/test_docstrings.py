"""Everything that the manual tells users to import has a docstring, and so have its public methods and properties."""

import functools
import inspect
import subprocess
import sys
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

import pytest

from tests.documents.public_api import public_objects
from tests.support.processes import ROOT


def _is_method(member: Any, owner: type) -> bool:
    if inspect.isfunction(member):
        return member.__module__ == owner.__module__  # not a value such as `wait_time = constant(0)`
    return isinstance(member, property | functools.cached_property | classmethod | staticmethod)


def undocumented(public: Any) -> Iterator[str]:
    """The names without a docstring. A method may inherit its docstring, as it does in `help()`."""
    if not public.__doc__ or public.__doc__.startswith(f"{public.__name__}("):  # generated for a dataclass
        yield public.__qualname__
    for owner in getattr(public, "__mro__", ()):
        if owner is public or owner.__module__.startswith("swarmproof."):
            for name, member in vars(owner).items():
                if not name.startswith("_") and _is_method(member, owner) and not inspect.getdoc(getattr(public, name)):
                    yield f"{owner.__qualname__}.{name}"


@pytest.mark.further
def test_every_public_name_and_method_has_a_docstring() -> None:
    # In another process, because the user classes monkey-patch the one that imports them.
    done = subprocess.run([sys.executable, "-m", __name__], cwd=ROOT, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
    assert set(done.stdout.split()) == set()


def test_missing_docstrings_are_found() -> None:
    @dataclass
    class Bare:
        size: int

        def documented(self) -> None:
            """This one has a docstring."""

        def method(self) -> None: ...

        @property
        def value(self) -> int:
            return self.size

        def _private(self) -> None: ...

    assert [name.rpartition(".")[2] for name in undocumented(Bare)] == ["Bare", "method", "value"]


if __name__ == "__main__":
    print(*sorted({name for public in public_objects() for name in undocumented(public)}))
