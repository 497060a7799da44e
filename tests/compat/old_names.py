"""Finds the uses of names that exist only through `swarmproof.compat`. It reads sources, and imports none of them."""

import ast
import textwrap
from collections.abc import Iterator
from contextlib import suppress
from functools import cache
from typing import NamedTuple

from swarmproof.compat.aliases.table import FORMER_MODULES, NAMES, RETYPED
from swarmproof.compat.import_hook import new_name
from tests.support.processes import ROOT

#: The code that only old names lead to.
_IMPLEMENTATIONS = "swarmproof.compat.aliases."


class Use(NamedTuple):
    line: int
    #: The shortest old part of the path, such as `swarmproof.judge.checks.availability.liveness.check`.
    name: str


@cache
def is_module(path: str) -> bool:
    place = ROOT / path.replace(".", "/")
    return path.startswith("swarmproof") and (place.with_suffix(".py").is_file() or (place / "__init__.py").is_file())


@cache
def old_part(path: str) -> str | None:
    """Return the start of a dotted path that only the import hook provides, if there is one."""
    if path.startswith(_IMPLEMENTATIONS):
        return path
    module, *parts = path.split(".")
    if module != "swarmproof":
        is_ours = bool(parts) and is_module(new_name(f"{module}.{parts[0]}") or "")
        return module if is_ours else None
    for part in parts:
        key, inner = module.removeprefix("swarmproof."), f"{module}.{part}"
        if is_module(inner):
            module = inner
            continue
        is_old_module = is_module(new_name(inner) or "") and not _defines(module, part)
        is_old_attribute = part in NAMES.get(key, ()) or part in RETYPED.get(key, ())
        is_of_former_module = key in FORMER_MODULES and not part.startswith("_") and not _defines(module, part)
        return inner if is_old_module or is_old_attribute or is_of_former_module else None
    return None


def _defines(module: str, name: str) -> bool:
    """Whether a package has this name itself, as `swarmproof` has its exports."""
    file = ROOT / module.replace(".", "/") / "__init__.py"
    nodes = ast.walk(ast.parse(file.read_bytes())) if file.is_file() else ()
    return any(name in (getattr(node, "name", None), getattr(node, "id", None)) for node in nodes)


def _paths(tree: ast.AST) -> Iterator[tuple[int, str]]:
    """Yield what is imported, each attribute of that, and the same for programs in strings."""
    imported: dict[str, str] = {}
    nodes = list(ast.walk(tree))
    for node in nodes:
        if isinstance(node, ast.Import):
            for alias in node.names:
                first = alias.name.partition(".")[0]
                imported[alias.asname or first] = alias.name if alias.asname else first
                yield node.lineno, alias.name
        elif isinstance(node, ast.ImportFrom) and not node.level:
            for alias in node.names:
                path = imported[alias.asname or alias.name] = f"{node.module}.{alias.name}"
                yield node.lineno, path
    for node in nodes:
        if isinstance(node, ast.Attribute):
            first, _, rest = ast.unparse(node).partition(".")
            if first in imported and rest.replace(".", "_").isidentifier():
                yield node.lineno, f"{imported[first]}.{rest}"
        elif isinstance(node, ast.Constant) and isinstance(node.value, str):
            yield from ((node.lineno, path) for path in _paths_in_text(node.value))


def _paths_in_text(text: str) -> Iterator[str]:
    if text.startswith("swarmproof.") and text.replace(".", "_").isidentifier():  # for `python -m`, or a patch
        yield text
    elif "import " in text:
        with suppress(SyntaxError, ValueError):
            yield from (path for _, path in _paths(ast.parse(textwrap.dedent(text))))


def old_names_in(source: str) -> list[Use]:
    return sorted({Use(line, old) for line, path in _paths(ast.parse(source)) if (old := old_part(path))})
