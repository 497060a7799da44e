"""Finds the locustfiles of a load: a built-in scenario, files, or folders."""

import os
from importlib import resources
from pathlib import Path

from swarmproof.load.startup.used_files import MAIN_SCENARIO, SCENARIOS_PACKAGE, is_built_in
from swarmproof.targets.runtime.errors import TargetError
lazy from swarmproof.load.fleet.joining.scripts import edited_main_users

__all__ = ["SCENARIOS_PACKAGE", "find_locustfiles", "find_scenario", "is_built_in", "scenario_names"]


def scenario_names() -> list[str]:
    """The scenarios that come with the program."""
    names = (entry.name for entry in resources.files(SCENARIOS_PACKAGE).iterdir())
    return sorted(name.removesuffix(".py") for name in names if name.endswith(".py") and not name.startswith("_"))


def find_scenario(name: str, beside: Path | None = None) -> Path:
    """The file that stands for `find_locustfiles`: the first of the user's own, if any. Errors: TargetError."""
    return min(find_locustfiles(name, beside), key=is_built_in)


def find_locustfiles(names: str, beside: Path | None = None) -> list[Path]:
    """Built-in scenarios, files and folders between commas, seen from `beside` before here. Errors: TargetError."""
    return [file for name in names.split(",") for file in _find(name.strip(), beside)]


def _find(name: str, beside: Path | None) -> list[Path]:
    if name == MAIN_SCENARIO and beside is not None and (edited := edited_main_users(beside)):
        return [edited.resolve()]
    if name in scenario_names():
        return [Path(str(resources.files(SCENARIOS_PACKAGE) / f"{name}.py"))]
    for base in (*([beside] if beside is not None else []), Path()):
        path = base / name
        if path.is_file():
            return [path.resolve()]
        if name and path.is_dir():  # by Locust's rules
            found = [Path(folder, file) for folder, _, files in os.walk(path.resolve()) for file in files]
            if found := [one for one in found if one.suffix == ".py" and one.name[0] != "_" and one.is_file()]:
                return found
            raise TargetError(f"there is no locustfile in the folder {name}")
    raise TargetError(
        f"there is no scenario {name!r}; the built-in ones are: {', '.join(scenario_names())} "
        "(or give the path of a locustfile)"
    )
