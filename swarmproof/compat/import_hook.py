"""The import hook that keeps released names: old module names give today's modules, which get their old attributes.

`users`, `servers`, `locustfiles`, `protocols`, `records` and `plans` were packages of their own; they are
`swarmproof.users` and so on, and some modules have moved since (MOVED). A module of the user's own with one
of these names always wins: the finder stands first in `sys.meta_path`, since a checkout as working directory would
otherwise lead to the same files under the old name, and yields to whatever else is found. An import that fails below
an old name frees that name again, because the program may extend `sys.path` and try once more.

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
else:
    ModuleType = type(sys)

PACKAGES = frozenset({"users", "servers", "locustfiles", "protocols", "records", "plans"})
#: Public paths whose code has moved. They are real modules, so the hook resolves only the other names below them.
PUBLIC_PATHS = frozenset(
    f"swarmproof.{name}"
    for name in ("fleet", "fleet.extension", "fleet.locust_with_records", "redaction", "stores", "stores.store")
)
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


class _TemporaryPackage(ModuleType):
    """The parent of one old submodule while that is imported. The name belongs to a module of the program."""

    def __setattr__(self, name: str, value: Any) -> None:
        super().__setattr__(name, value)
        if isinstance(value, ModuleType):  # the last step of the submodule's import
            sys.modules.pop(self.__name__, None)


class _TemporaryLoader:
    def __init__(self, submodule: str) -> None:
        self._submodule = submodule

    def create_module(self, spec: ModuleSpec) -> ModuleType:
        __import__(self._submodule)  # a later failure would leave the temporary package in place
        return _TemporaryPackage(spec.name)

    def exec_module(self, module: ModuleType) -> None:
        pass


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
    others = (finder for finder in sys.meta_path if finder is not OldNames and hasattr(finder, "find_spec"))
    return next(filter(None, (finder.find_spec(name, path) for finder in others)), None)


class OldNames:
    """A finder for `sys.meta_path`."""

    @classmethod
    def find_spec(
        cls, name: str, path: Sequence[str] | None = None, target: ModuleType | None = None
    ) -> ModuleSpec | None:
        """The spec of a module with an old name or old attributes. None leaves the import to the other finders."""
        package, _, below = name.partition(".")
        if package == "swarmproof":
            return _spec_in_swarmproof(name, path)
        if package not in PACKAGES or target is not None:  # our modules are reloaded under their new names
            return None
        return _spec_of_old_submodule(name) if below else _spec_of_old_package(name)


def _alias_spec(name: str) -> ModuleSpec | None:
    """The spec that gives today's module under this old name, if there is one."""
    if (new := new_name(name)) is None:
        return None
    from importlib.util import find_spec

    try:
        found = find_spec(new)
    except ModuleNotFoundError:
        return None
    if found is None:
        return None
    is_package = found.submodule_search_locations is not None
    return ModuleSpec(name, _Alias(new), origin=found.origin, is_package=is_package)  # type: ignore[arg-type]


def _spec_in_swarmproof(name: str, path: Sequence[str] | None) -> ModuleSpec | None:
    if name in PUBLIC_PATHS:
        return None
    is_old = new_name(name) is not None and (_moved(name) is not None or PathFinder.find_spec(name, path) is None)
    spec = (_alias_spec(name) if is_old else None) or _spec_with_aliases(name, path)
    # `from users import models` asks for `swarmproof.users.models`.
    for package in () if spec else filter(_is_alias, PACKAGES):
        if name.startswith(f"{sys.modules[package].__name__}.") and _find_without_hook(name, path) is None:
            _free_name(package)
    return spec


def _spec_of_old_package(package: str) -> ModuleSpec | None:
    theirs, wanted = _find_without_hook(package, None), _module_being_imported(package)
    if theirs is None:
        return _alias_spec(package) if wanted == package or _alias_spec(wanted) else None
    places = theirs.submodule_search_locations
    if places is None:  # `from records.operations import ...` beside a script records.py, which has no submodules
        if wanted == package or _alias_spec(wanted) is None:
            return None
        return ModuleSpec(package, _TemporaryLoader(new_name(wanted)), is_package=True)  # type: ignore[arg-type]
    if theirs.origin:
        is_ours = _is_in_checkout(package, theirs.origin)
    elif wanted == package:
        is_ours = _is_empty(places)
    else:
        is_ours = _has_only_data(places, wanted) and _alias_spec(wanted) is not None
    return _alias_spec(package) if is_ours else None


def _spec_of_old_submodule(name: str) -> ModuleSpec | None:
    package, parent = name.partition(".")[0], name.rpartition(".")[0]
    if not (_is_alias(parent) or isinstance(sys.modules.get(parent), _TemporaryPackage)):
        return None
    if spec := _alias_spec(name):
        return spec
    # The program means a package of its own, which may have become reachable since ours took the name.
    _free_name(package)
    theirs = _find_without_hook(package, None)
    if theirs is None or _is_in_checkout(package, theirs.origin or ""):
        return None
    has_it = PathFinder.find_spec(name.split(".")[1], list(theirs.submodule_search_locations or ()))
    return ModuleSpec(name, _Alias(name)) if has_it else None  # type: ignore[arg-type]  # the import begins again


def _is_alias(name: str) -> bool:
    return getattr(sys.modules.get(name), "__name__", "").startswith("swarmproof.")


def _free_name(package: str) -> None:
    """Remove our modules from `sys.modules` under this old name. They stay loaded under their new names."""
    for name in list(sys.modules):
        if name.partition(".")[0] == package and _is_alias(name):
            del sys.modules[name]


def _is_in_checkout(package: str, file: str) -> bool:
    """Whether this is our own `__init__.py`, found under the old name because a checkout is on `sys.path`."""
    ours = _find_without_hook(f"swarmproof.{package}", sys.modules["swarmproof"].__path__)
    return bool(ours and ours.origin and os.path.exists(file) and os.path.samefile(file, ours.origin))


def _is_empty(folders: Sequence[str]) -> bool:
    """Whether they have nothing but byte code, which is what an older checkout leaves behind."""
    try:
        return bool(folders) and all({"__pycache__"}.issuperset(os.listdir(folder)) for folder in folders)
    except OSError:  # such as a folder in a zip file
        return False


def _has_only_data(folders: Sequence[str], wanted: str) -> bool:
    """Whether folders without `__init__.py` have no module, and no subfolder for the import of `wanted`."""
    from importlib.machinery import all_suffixes

    try:
        names = [name for folder in folders for name in os.listdir(folder)]
    except OSError:
        return False
    return wanted.split(".")[1] not in names and not any(name.endswith(tuple(all_suffixes())) for name in names)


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
