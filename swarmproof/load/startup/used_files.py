"""Finds the user's files that the import of a locustfile uses, for workers that have no copy of them."""

import os
import site
import sys
import sysconfig
from collections.abc import Mapping
from functools import cache
from importlib import resources
from pathlib import Path
from typing import Any, Final

from swarmproof.core.portable.text import site_folders

SCENARIOS_PACKAGE: Final = "swarmproof.locustfiles"
#: The user classes of the main job.
MAIN_SCENARIO: Final = "mixed"
#: More than a run could send.
_MAX_OPENED: Final = 20_000
#: The absolute paths of the feeds that this process has declared.
FEED_FILES: Final[set[str]] = set()


@cache
def _installed_folders() -> tuple[Path, ...]:
    package = Path(__file__).parents[2]
    libraries = (sysconfig.get_path(name) for name in ("stdlib", "platstdlib", "purelib", "platlib"))
    compiled = Path(sys.base_exec_prefix, "DLLs")  # Windows has these modules beside the standard library
    folders = (*map(Path, (*libraries, *site_folders(), site.getusersitepackages())), compiled, package)
    # In a checkout, some parts of the package are links.
    return tuple({one.resolve() for one in (*folders, *filter(Path.is_symlink, package.iterdir()))})


def is_installed(file: Path) -> bool:
    """Whether a file belongs to Python, an installed package or swarmproof, which a worker must have itself."""
    return any(map(file.resolve().is_relative_to, _installed_folders()))


def is_built_in(scenario: Path) -> bool:
    """Whether it came with the program; a file of the same name elsewhere is the user's own."""
    return scenario.parent == Path(str(resources.files(SCENARIOS_PACKAGE)))


def user_modules() -> dict[str, Path]:
    """Return the files of the imported modules that are not installed, by name. The main program is left out."""
    installed = tuple(os.path.join(folder, "") for folder in _installed_folders())  # saves resolving most paths
    found = {}
    for name, module in sys.modules.copy().items():
        path = getattr(module, "__dict__", {}).get("__file__")
        if not isinstance(path, str) or path.startswith(installed) or module is sys.modules["__main__"]:
            continue
        if os.path.isfile(path) and not is_installed(file := Path(os.path.abspath(path))):
            found[name] = file
    return found


def import_roots(modules: Mapping[str, Path]) -> dict[str, str]:
    """Return each module's file with the entry of the import path in which it was found."""
    depths = {file: name.count(".") + (file.stem == "__init__") for name, file in modules.items()}
    return {str(file): str(file.parents[min(depth, len(file.parents) - 1)]) for file, depth in depths.items()}


class UsedFiles:
    """Create it just before the locustfiles are imported."""

    def __init__(self) -> None:
        self._modules_before = set(sys.modules)
        self._opened: set[str] = set()
        sys.addaudithook(self._on_event)

    def _on_event(self, event: str, arguments: tuple[Any, ...]) -> None:
        if event != "open" or not isinstance(arguments[0], str | bytes | os.PathLike):
            return
        if not arguments[2] & (os.O_WRONLY | os.O_RDWR) and len(self._opened) < _MAX_OPENED:
            self._opened.add(os.path.abspath(os.fsdecode(arguments[0])))

    def modules(self) -> dict[str, str]:
        """The file of each of the user's modules, and the entry of the import path in which it was found."""
        return import_roots({name: file for name, file in user_modules().items() if name not in self._modules_before})

    def opened(self) -> list[str]:
        """The other files that were read."""
        paths = [path for path in self._opened.copy() if "__pycache__" not in path and ".egg-info" not in path]
        return sorted(path for path in paths if not is_installed(Path(path)))
