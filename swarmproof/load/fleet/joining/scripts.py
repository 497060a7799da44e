"""Describes the script of a Locust process, and compares a worker's with the master's."""

import hashlib
from contextlib import suppress
from importlib import import_module, resources
from pathlib import Path
from typing import TYPE_CHECKING, Any, NamedTuple

from swarmproof.core.listing import name_some
from swarmproof.load.fleet.joining.messages import ScriptDigests
from swarmproof.load.startup.used_files import MAIN_SCENARIO, SCENARIOS_PACKAGE, is_installed, user_modules
lazy from swarmproof.load.options.further_hosts import user_classes_in

if TYPE_CHECKING:
    from locust.env import Environment


class ScriptMismatch(NamedTuple):
    text: str
    #: Whether the worker has another version of the master's locustfile. Other differences are often intended, such
    #: as a file with the load shape on the master, or a module with each machine's settings.
    is_other_version: bool = False


def locustfiles_of(environment: Environment, start_folder: Path) -> list[Path]:
    """`start_folder` is the working directory before the script could change it."""
    return [start_folder / file for file in environment.parsed_locustfiles or ()]


def digest_of(file: Path) -> str:
    """Line endings do not count, because Git and `-f -` change them. A file that cannot be read gives ""."""
    with suppress(OSError):
        return hashlib.sha256(b"\n".join(file.read_bytes().splitlines())).hexdigest()[:16]
    return ""


def is_copy_of_scenario(file: Path) -> bool:
    """Whether it equals the built-in locustfile of its name, as in a clone beside an installed wheel."""
    digest = digest_of(Path(str(resources.files(SCENARIOS_PACKAGE))) / file.name)
    return bool(digest) and digest == digest_of(file)


def edited_main_users(folder: Path) -> Path | None:
    """Return the mixed.py of a clone's locustfiles/ if it was edited, while swarmproof is installed from a wheel."""
    file = folder / f"{MAIN_SCENARIO}.py"
    is_of_clone = file.is_file() and (folder / "_main.py").is_file()
    return file if is_of_clone and not is_copy_of_scenario(file) else None


def main_users(folder: Path) -> tuple[Any, ...]:
    """Return the user classes of the main job whose locustfile is in this folder, which must be on the import path."""
    module = import_module(MAIN_SCENARIO if edited_main_users(folder) else f"{SCENARIOS_PACKAGE}.{MAIN_SCENARIO}")
    return user_classes_in(vars(module))


def describe_script(environment: Environment, start_folder: Path) -> ScriptDigests:
    files = locustfiles_of(environment, start_folder)
    known = {file.stem for file in files}
    return ScriptDigests(
        locustfiles=[[file.name, digest_of(file)] for file in files],
        modules={name: digest_of(file) for name, file in user_modules().items() if name not in known},
        is_built_in=all(is_installed(file) or is_copy_of_scenario(file) for file in files),
        user_classes=[user.__name__ for user in environment.user_classes],
    )


def compare_scripts(master: ScriptDigests, worker: ScriptDigests) -> ScriptMismatch | None:
    only_master, only_worker = _unmatched(master, worker), _unmatched(worker, master)
    found = []
    if changed := only_master & only_worker:
        found.append(f"its {name_some(sorted(changed))} differs from the master's")
    if not worker["is_built_in"] or (only_master and not master["is_built_in"]):
        for side, names in (("master", only_master - changed), ("worker", only_worker - changed)):
            found += [f"only the {side} runs {name_some(sorted(names))}"] if names else []
    if modules := [name for name, digest in master["modules"].items() if worker["modules"].get(name, digest) != digest]:
        found.append(f"its module {name_some(sorted(modules))} differs from the master's")
    if lacking := set(master["user_classes"]).difference(worker["user_classes"]):
        found.append(f"it lacks the user class {name_some(sorted(lacking))}")
    return ScriptMismatch(", and ".join(found), bool(changed)) if found else None


def _unmatched(script: ScriptDigests, other: ScriptDigests) -> set[str]:
    """Return the locustfiles of `script` that `other` does not run."""
    digests = {digest for _, digest in other["locustfiles"]}
    if other["is_built_in"]:  # the main job's workers start from a file that imports the master's
        digests.update(other["modules"].values())
    return {name for name, digest in script["locustfiles"] if digest and digest not in digests}
