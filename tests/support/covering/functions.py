"""Names the functions of the product as `path:Class.method`. A nested function counts as the one that contains it."""

import ast
from collections.abc import Iterator
from pathlib import Path

PRODUCT = ("swarmproof/", "users/", "servers/", "locustfiles/")
#: The name of the code outside functions, which an import executes.
MODULE = "<module>"

Definition = ast.FunctionDef | ast.AsyncFunctionDef


def product_files(root: Path) -> list[str]:
    return sorted(str(file.relative_to(root)) for top in PRODUCT for file in (root / top).rglob("*.py"))


def definitions(node: ast.AST, prefix: str = "") -> Iterator[tuple[str, Definition]]:
    """Yield the functions and methods. A property's getter and setter have the same name."""
    for child in ast.iter_child_nodes(node):
        if isinstance(child, Definition):
            yield prefix + child.name, child
        elif isinstance(child, ast.ClassDef):
            yield from definitions(child, f"{prefix}{child.name}.")
        elif not isinstance(child, ast.expr):
            yield from definitions(child, prefix)


def file_of(name: str) -> str:
    """Return the file of a function or a test."""
    return name.partition(":")[0]
