"""Finds the applications in a project: charts, kustomizations, and sets of plain manifests. It renders nothing."""

import os
import re
from collections.abc import Iterator, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final, NamedTuple

from swarmproof.core.text_files import open_text
from swarmproof.systems.kubernetes.definition import RESOURCES
from swarmproof.systems.kubernetes.sources.kinds import KINDS
from swarmproof.systems.kubernetes.sources.manifests import SUFFIXES, read_file, title
from swarmproof.systems.kubernetes.sources.rendering import is_chart, read_settings, recipes_in

#: Enough for deploy/kubernetes/overlays/staging.
MAX_DEPTH: Final = 4
#: A folder may also hold large data files.
_READ_CHARS: Final = 1024 * 1024
_KIND: Final = re.compile(r"""\bkind"?: *["']?(\w+)""")
_APPLICATION_KINDS: Final = frozenset({*KINDS, "Namespace", "HTTPRoute", "GRPCRoute"})


class Application(NamedTuple):
    """`path` names it on the command line, and `manifests` in a plan. `is_base`: another one builds on it."""

    path: Path
    manifests: Sequence[Path]
    is_base: bool = False


class _Group(NamedTuple):
    """Plain files that can be applied together, with their objects' titles and their workloads' namespaces."""

    path: Path
    files: Sequence[Path]
    titles: frozenset[str]
    namespaces: frozenset[str]


def find_applications(path: Path) -> list[Application]:
    """Return those in or below a path, with the bases last. A folder with a recipe has only that one."""
    if path.exists() and (recipes_in(path) or not _kinds_in(path).isdisjoint(RESOURCES)):
        return [Application(path, [path])]
    recipes = [recipe for folder in _folders(path, MAX_DEPTH) for recipe in recipes_in(folder)]
    used = {source for recipe in recipes for source in _sources_of(recipe)}
    rendered = dict.fromkeys(recipe.parent for recipe in recipes if not _is_fragment(recipe))
    groups = [group for group in _groups(path, MAX_DEPTH) if group.namespaces]
    found = [Application(folder, [folder], folder.resolve() in used) for folder in rendered]
    for group in groups:
        is_base = all(file.resolve() in used for file in group.files)
        found.append(Application(group.path, _shortened(group.files), is_base))
    return sorted(found, key=lambda one: (one.is_base, len(one.path.parts), one.path))


def _entries(folder: Path) -> list[Path]:
    with suppress(OSError):
        return sorted(folder.iterdir())
    return []


def _subfolders(folder: Path, depth: int) -> Iterator[Path]:
    for entry in _entries(folder) if depth else ():
        is_foreign = entry.name.startswith(".") or entry.name in ("node_modules", "vendor")
        is_readable = os.path.isdir(entry) and os.access(entry, os.R_OK | os.X_OK)
        if is_readable and not is_foreign and not (entry / "pyvenv.cfg").exists():
            yield entry


def _folders(folder: Path, depth: int) -> Iterator[Path]:
    if folder.is_dir():
        yield folder
    if not any(map(is_chart, recipes_in(folder))):
        for subfolder in _subfolders(folder, depth):
            yield from _folders(subfolder, depth - 1)


def _is_fragment(recipe: Path) -> bool:
    settings = read_settings(recipe)
    return settings.get("kind") == "Component" or settings.get("type") == "library"


def _sources_of(recipe: Path) -> Iterator[Path]:
    """Yield what a kustomization includes, or a chart's local dependencies."""
    for key, entries in read_settings(recipe).items():
        if key in ("resources", "bases", "components", "dependencies") and isinstance(entries, list):
            for entry in entries:
                if source := entry.get("repository") if isinstance(entry, dict) else entry:
                    yield (recipe.parent / str(source).removeprefix("file://")).resolve()


def _kinds_in(file: Path) -> set[str]:
    """Search the text, so that a manifest with a mistake is reported later instead of being overlooked."""
    if file.suffix in SUFFIXES and os.path.isfile(file):
        with suppress(OSError), open_text(file) as opened:
            opened.reconfigure(errors="replace")
            text = opened.read(_READ_CHARS)
            kinds = set(_KIND.findall(text)) if "apiVersion" in text else set()
            # The settings of several tools also have an apiVersion and a kind.
            return kinds if kinds & _APPLICATION_KINDS or ("metadata" in text and "Config" not in kinds) else set()
    return set()


def _groups(folder: Path, depth: int) -> list[_Group]:
    """Join the files of a folder, and then its subfolders, unless they are variants of one another."""
    if recipes_in(folder):
        return []
    kinds = {file: found for file in _entries(folder) if (found := _kinds_in(file))}
    is_relevant = any(found & _APPLICATION_KINDS for found in kinds.values())
    files = [_group_of(file, found) for file, found in kinds.items() if is_relevant]
    below = [group for subfolder in _subfolders(folder, depth) for group in _groups(subfolder, depth - 1)]
    workloads = [name for file in files for name in file.titles if name.partition("/")[0] in RESOURCES]
    if len(set(workloads)) < len(workloads):
        return files + below
    groups = [*([_joined(folder, files)] if files else []), *below]
    titles = [name for group in groups for name in group.titles if not name.startswith("Namespace/")]
    running = [group for group in groups if group.namespaces]
    if len(groups) < 2 or len(set(titles)) < len(titles) or len({group.namespaces for group in running}) > 1:
        return groups
    # A project's root has more than its application, such as examples and the manifests of its CI.
    is_complete = bool(running) and any(name.startswith("Service/") for name in running[0].titles)
    if _is_project_root(folder) and is_complete and (len(running) == 1 or running[0].path == folder):
        return groups
    return [_joined(folder, groups)]


def _is_project_root(folder: Path) -> bool:
    return folder.resolve() == Path.cwd() or (folder / ".git").exists()


def _group_of(file: Path, kinds: set[str]) -> _Group:
    try:
        objects = read_file(file)
    except ValueError:
        return _Group(file, [file], frozenset(), frozenset("" for kind in kinds if kind in RESOURCES))
    namespaces = (str(body["metadata"].get("namespace") or "") for body in objects if body["kind"] in RESOURCES)
    return _Group(file, [file], frozenset(map(title, objects)), frozenset(namespaces))


def _joined(folder: Path, groups: Sequence[_Group]) -> _Group:
    return _Group(
        folder,
        [file for group in groups for file in group.files],
        frozenset(name for group in groups for name in group.titles),
        frozenset(name for group in groups for name in group.namespaces),
    )


def _shortened(files: Sequence[Path]) -> list[Path]:
    """Name a folder instead of all its files, so that the plan also gets those that are added later."""
    whole = {
        folder
        for folder in {file.parent for file in files}
        if not _is_project_root(folder) and all(file in files for file in _entries(folder) if file.suffix in SUFFIXES)
    }
    return list(dict.fromkeys(file.parent if file.parent in whole else file for file in files))
