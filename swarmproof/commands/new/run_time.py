"""The run time of a generated plan. A locustfile with a load shape gets none, because it would cut the shape short."""

import ast
from pathlib import Path
from typing import Final

_BASES: Final = frozenset({"LoadTestShape", "RateShape"})
#: How far imports of neighbouring modules are followed. They may form a cycle.
_MAX_IMPORT_DEPTH: Final = 3


def run_time_line(locustfile: Path) -> str:
    """Return the line for `[load]`. The file is read, not run."""
    if any(_shapes_in(locustfile, locustfile.parent, _MAX_IMPORT_DEPTH).values()):
        return '# The load shape ends the run. If it never ends, set run_time = "30s".'
    return 'run_time = "30s"'


def _shapes_in(file: Path, root: Path, depth: int) -> dict[str, bool]:
    """Return the shapes that a module defines or imports from under `root`, and whether each is not abstract."""
    try:
        tree = ast.parse(file.read_bytes())
    except (OSError, SyntaxError, ValueError):
        return {}
    shapes: dict[str, bool] = {}
    for node in ast.walk(tree):
        if isinstance(node, ast.ImportFrom) and node.module and depth:
            folder = file.parent if node.level else root
            theirs = _shapes_in(folder / f"{node.module.replace('.', '/')}.py", root, depth - 1)
            theirs = dict.fromkeys(_BASES, False) | theirs
            for alias in node.names:
                if alias.name == "*":
                    shapes |= theirs
                elif alias.name in theirs:
                    shapes[alias.asname or alias.name] = theirs[alias.name]
        elif isinstance(node, ast.ClassDef):
            bases = {ast.unparse(base).rpartition(".")[2] for base in node.bases}
            if bases & {*_BASES, *shapes}:
                shapes[node.name] = "abstract = True" not in map(ast.unparse, node.body)
    return shapes
