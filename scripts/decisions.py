"""Refuse a function of the judge that has too many decisions: `python -m scripts.decisions`.

Ruff's limits count neither boolean operators nor comprehensions, and the judge's rules consist largely of those.
"""

import ast
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Final

JUDGE: Final = Path(__file__).parents[1] / "swarmproof/judge"
MAX_DECISIONS: Final = 19


def count_decisions(function: ast.AST) -> int:
    """Count the branches, loops and boolean operators, including those of nested functions."""
    return sum(map(_decisions_of, ast.walk(function)))


def _decisions_of(node: ast.AST) -> int:
    match node:
        case ast.If() | ast.IfExp() | ast.For() | ast.While() | ast.ExceptHandler() | ast.match_case():
            return 1
        case ast.comprehension():
            return 1 + len(node.ifs)
        case ast.BoolOp():
            return len(node.values) - 1
    return 0


def problems_in(folder: Path) -> Iterator[str]:
    for path in sorted(folder.rglob("*.py")):
        for node in ast.walk(ast.parse(path.read_bytes())):
            if not isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef):
                continue
            if (count := count_decisions(node)) > MAX_DECISIONS:
                yield (
                    f"{path}:{node.lineno}: {node.name} has {count} decisions, and {MAX_DECISIONS} are allowed; "
                    "split it into facts, decision and wording"
                )


if __name__ == "__main__":
    sys.exit("\n".join(problems_in(JUDGE)) or None)
