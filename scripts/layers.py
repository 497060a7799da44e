"""Checks that imports between packages point one way, and that no package has more than eight layers of packages.

Modules of one folder may name each other's types. A package may not be part of such a circle.
"""

import sys
from collections import defaultdict
from collections.abc import Iterable, Iterator
from functools import cache
from typing import Final

import grimp

MAX_LAYERS: Final = 8

type Import = tuple[str, str]


def problems(imports: Iterable[Import], packages: set[str]) -> Iterator[str]:
    """Describe each circle that includes a package, and each package with too many layers."""
    siblings: defaultdict[str, dict[Import, list[Import]]] = defaultdict(lambda: defaultdict(list))
    for importer, imported in imports:
        ours, theirs = importer.split("."), imported.split(".")
        depth = next((n for n, (a, b) in enumerate(zip(ours, theirs, strict=False)) if a != b), 0)
        if depth:
            pair = ".".join(ours[: depth + 1]), ".".join(theirs[: depth + 1])
            siblings[".".join(ours[:depth])][pair].append((importer, imported))
    for parent, pairs in sorted(siblings.items()):
        yield from _problems_in(parent, pairs, packages)


def _problems_in(parent: str, pairs: dict[Import, list[Import]], packages: set[str]) -> Iterator[str]:
    below = _reachable(pairs)
    circles = {
        frozenset(other for other in below[name] if name in below.get(other, ())) for name in packages & below.keys()
    }
    for circle in filter(None, circles):
        inside = sorted((pair for pair in pairs if circle.issuperset(pair)), key=lambda pair: len(pairs[pair]))
        lines = (f"\n  {len(pairs[pair])} such as {' -> '.join(pairs[pair][0])}" for pair in inside)
        yield f"{parent} has a circle of imports:{''.join(lines)}"
    if any(circles):
        return

    @cache
    def layers_below(name: str) -> tuple[str, ...]:
        return max(((other, *layers_below(other)) for other in packages & below.get(name, set())), key=len, default=())

    layers = max(((name, *layers_below(name)) for name in packages & below.keys()), key=len, default=())
    if len(layers) > MAX_LAYERS:
        yield f"{parent} has {len(layers)} layers: {' -> '.join(layers)}"


def _reachable(pairs: Iterable[Import]) -> dict[str, set[str]]:
    below: dict[str, set[str]] = {}
    for importer, imported in pairs:
        below.setdefault(importer, set()).add(imported)
    for middle, reached in below.items():
        for names in below.values():
            if middle in names:
                names.update(reached)
    return below


def main() -> int:
    graph = grimp.build_graph("swarmproof", cache_dir=None)
    imports = [(name, other) for name in graph.modules for other in graph.find_modules_directly_imported_by(name)]
    found = list(problems(sorted(imports), {name.rpartition(".")[0] for name in graph.modules}))
    for problem in found:
        print(problem)
    return 1 if found else 0


if __name__ == "__main__":
    sys.exit(main())
