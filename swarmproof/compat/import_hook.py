"""The import hook that keeps released names: old module names give today's modules, which get their old attributes.

`users`, `servers`, `locustfiles`, `protocols`, `records` and `plans` were packages of their own; they are
`swarmproof.users` and so on, and some modules have moved since (MOVED). A module of the user's own with one
of these names always wins: the finder stands first in `sys.meta_path`, since a checkout as working directory would
otherwise lead to the same files under the old name, and yields to whatever else is found.

`swarmproof-old-names.pth` installs it at the start of Python, because the first import of an old program may be
`servers.connection`. Everything here must therefore stay light.
"""

from __future__ import annotations

import os
import sys
from importlib.machinery import ModuleSpec, PathFinder

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence
    from types import ModuleType
    from typing import Any

PACKAGES = frozenset({"users", "servers", "locustfiles", "protocols", "records", "plans"})
#: The hook imports these while it is looking for another module.
_PARTS_OF_THE_HOOK = ("swarmproof.compat.moved_modules", "swarmproof.compat.aliases", "swarmproof.compat.aliases.table")


def new_name(name: str) -> str | None:
    """Today's name of a released module, or None: it has kept its name, or is none of ours."""
    package, _, below = name.partition(".")
    if (package != "swarmproof" and package not in PACKAGES) or name in _PARTS_OF_THE_HOOK:
        return None
    from swarmproof.compat.moved_modules import MOVED

    if package == "swarmproof":
        # `from users import options` asks for `swarmproof.users.options`, as the package has that name.
        return _moved(name) or MOVED.get(below)
    return MOVED.get(name) or _moved(f"swarmproof.{name}") or f"swarmproof.{name}"


def _moved(name: str) -> str | None:
    """Apply MOVED to each part of a name, so that a package takes its modules along. None if nothing changes."""
    from swarmproof.compat.moved_modules import MOVED

    current, *parts = name.split(".")
    for part in parts:
        current = f"{current}.{part}"
        current = MOVED.get(current, current)
    return None if current == name else current


class _Alias:
    """A loader that gives the module of another name."""

    def __init__(self, name: str) -> None:
        self._name = name
        self._spec: ModuleSpec | None = None

    def create_module(self, spec: ModuleSpec) -> ModuleType:
        from importlib import import_module

        module = import_module(self._name)
        self._spec = module.__spec__
        return module

    def exec_module(self, module: ModuleType) -> None:
        module.__spec__ = self._spec  # the import system has put the alias's there

    def get_code(self, name: str) -> Any:
        """For `python -m`."""
        from importlib.util import find_spec

        spec = find_spec(self._name)
        return spec.loader.get_code(self._name) if spec and spec.loader else None  # type: ignore[attr-defined]


class _AliasingLoader:
    """Wraps a module's loader, to add the names in `aliases.table` after the module has been executed."""

    def __init__(self, loader: Any) -> None:
        self._loader = loader

    def __getattr__(self, name: str) -> Any:
        return getattr(self._loader, name)

    def exec_module(self, module: ModuleType) -> None:
        from swarmproof.compat.aliases import keep_released_names

        self._loader.exec_module(module)
        keep_released_names(module.__name__)


def _spec_with_aliases(name: str, path: Sequence[str] | None) -> ModuleSpec | None:
    """The spec of one of today's modules that has old attribute names; None for any other module."""
    if not name.startswith("swarmproof.") or name in _PARTS_OF_THE_HOOK:
        return None
    from swarmproof.compat.aliases import has_aliases

    spec = _find_without_hook(name, path) if has_aliases(name) else None
    if spec is not None:
        spec.loader = _AliasingLoader(spec.loader)  # type: ignore[assignment]
    return spec


def _find_without_hook(name: str, path: Sequence[str] | None) -> ModuleSpec | None:
    others = (finder for finder in sys.meta_path if finder is not OldNames)
    return next(filter(None, (finder.find_spec(name, path) for finder in others)), None)


class OldNames:
    """A finder for `sys.meta_path`."""

    @classmethod
    def find_spec(
        cls, name: str, path: Sequence[str] | None = None, target: ModuleType | None = None
    ) -> ModuleSpec | None:
        """The spec of a module with an old name or old attributes. None leaves the import to the other finders."""
        return cls._spec_of_old_name(name, path) or _spec_with_aliases(name, path)

    @classmethod
    def _spec_of_old_name(cls, name: str, path: Sequence[str] | None) -> ModuleSpec | None:
        new = new_name(name)
        if new is None:
            return None
        from importlib.util import find_spec

        package, _, below = name.partition(".")
        if package == "swarmproof":
            if _moved(name) is None and PathFinder.find_spec(name, path) is not None:
                return None  # today's module of this name
        else:
            if below:
                ours = getattr(sys.modules.get(package), "__name__", None) == new_name(package)
            else:
                ours = cls._is_ours(package)
            if not ours:
                return None
        try:
            found = find_spec(new)
        except ModuleNotFoundError:
            return None
        if found is None:
            return None
        is_package = found.submodule_search_locations is not None
        return ModuleSpec(name, _Alias(new), origin=found.origin, is_package=is_package)  # type: ignore[arg-type]

    @classmethod
    def _is_ours(cls, package: str) -> bool:
        """Whether nobody else has what is being imported, or it is the checkout's own folder."""
        from importlib.util import find_spec

        theirs = _find_without_hook(package, None)
        if theirs is None or _is_empty(theirs):
            return True
        ours = find_spec(f"swarmproof.{package}")
        if ours is None:
            return False
        if (
            theirs.origin
            and ours.origin
            and os.path.exists(theirs.origin)
            and os.path.samefile(theirs.origin, ours.origin)
        ):
            return True
        wanted = _module_being_imported(package)
        if wanted == package:
            return False
        # `import records.operations` beside a script records.py: only ours has that.
        below = wanted.split(".")[1]
        places = theirs.submodule_search_locations
        if places is not None and PathFinder.find_spec(f"{package}.{below}", list(places)) is not None:
            return False
        new = new_name(f"{package}.{below}")
        return new is not None and find_spec(new) is not None


def _is_empty(spec: ModuleSpec) -> bool:
    """A folder with nothing in it but byte code: what an older checkout leaves behind."""
    places = list(spec.submodule_search_locations or ())
    return bool(places) and not spec.origin and all({"__pycache__"}.issuperset(os.listdir(place)) for place in places)


def _module_being_imported(package: str) -> str:
    """`records.operations`, while Python imports its parent `records` first; else the package itself.

    Finders are not told. The import system keeps it in a local variable; where it does not, the user's module wins.
    """
    frame = sys._getframe()
    while frame := frame.f_back:  # type: ignore[assignment]
        if frame.f_code.co_name == "_find_and_load_unlocked":
            name = frame.f_locals.get("name", "")
            if name.startswith(f"{package}."):
                return str(name)
            if name != package:
                break
    return package


def install() -> None:
    """Make the old names importable, once."""
    if OldNames not in sys.meta_path:
        sys.meta_path.insert(0, OldNames)
