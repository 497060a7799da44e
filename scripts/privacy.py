"""Checks that a name with a leading underscore is used only in its own module: `python -m scripts.privacy`.

The check goes by names and infers no types: a member counts as a module's own if any class there has one of that name.
Tests may look at private members. A subclass may use the inherited ones that the exceptions file lists.
The private members of libraries are not checked here.
"""

import ast
import sys
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Final, Literal, NamedTuple

ROOT: Final = Path(__file__).resolve().parents[1]
EXCEPTIONS: Final = "scripts/privacy-exceptions.txt"
FOLDERS: Final = ("swarmproof", "users", "servers", "locustfiles", "benchmarks", "scripts", "examples", "tests")
NAMED_TUPLE_API: Final = frozenset({"_asdict", "_field_defaults", "_fields", "_make", "_replace"})
#: Members of libraries that have the same name as one of ours, by the file or folder that uses them.
LIBRARY_MEMBERS: Final = {
    "swarmproof/client/connections/dialling.py": {"_sock"},  # gevent
    "swarmproof/load/locust_adapter/": {
        "_actions",
        "_content",
        "_greenlet",
        "_handlers",
        "_manual_result",
        "_sleep",
        "_sock",
        "_state",
    },
    "swarmproof/load/locust_adapter/fast_requests/": {"_container", "_cookies", "_method", "_store", "_wait"},
    "swarmproof/systems/redis/sentinels.py": {"_sock"},  # redis-py
    "users/f00d/metrics.py": {"_buckets"},  # prometheus_client
    "users/http/cookies.py": {"_rest"},  # http.cookiejar
}


class Use(NamedTuple):
    #: A file, or "subclass" for an inherited member: any subclass may use those that are listed as exceptions.
    user: str
    kind: Literal["imports", "uses", "inherits"]
    name: str


def _is_private(name: str) -> bool:
    return name.startswith("_") and not name.startswith("__") and name != "_"


def _is_self(node: ast.expr) -> bool:
    return ast.unparse(node) in ("self", "cls", "super()")


def _is_library_member(path: str, name: str) -> bool:
    return name in NAMED_TUPLE_API or any(
        path.startswith(prefix) and name in names for prefix, names in LIBRARY_MEMBERS.items()
    )


def _declared(owner: ast.ClassDef) -> Iterator[str]:
    for statement in owner.body:
        match statement:
            case ast.FunctionDef(name) | ast.AsyncFunctionDef(name) | ast.AnnAssign(ast.Name(name)):
                yield name
            case ast.Assign(targets):
                yield from (node.id for target in targets for node in ast.walk(target) if isinstance(node, ast.Name))


def _scan(path: str, source: str, modules: set[str]) -> tuple[set[str], set[Use]]:
    """Return the members that a module defines, and the private names that it uses without defining them."""
    members: set[str] = set()
    imports: list[tuple[str, str]] = []
    accesses: list[ast.Attribute] = []
    for node in ast.walk(ast.parse(source)):
        match node:
            case ast.Attribute(owner, name) if _is_private(name):
                accesses.append(node)
                if isinstance(node.ctx, ast.Store) and _is_self(owner):
                    members.add(name)
            case ast.ClassDef():
                members.update(_declared(node))
            case ast.ImportFrom(module, names, level) if level or str(module).partition(".")[0] in FOLDERS:
                imports += [(alias.asname or alias.name, f"{module}.{alias.name}") for alias in names]
            case ast.Import(names):
                ours = [alias for alias in names if alias.name.partition(".")[0] in FOLDERS]
                imports += [(alias.asname or alias.name, alias.name) for alias in ours]
    uses = {Use(path, "imports", name) for _, name in imports if any(map(_is_private, name.split(".")))}
    imported_modules = {local: name for local, name in imports if name.removeprefix("swarmproof.") in modules}
    for access in accesses:
        if home := imported_modules.get(ast.unparse(access.value)):
            uses.add(Use(path, "imports", f"{home}.{access.attr}"))
        elif access.attr not in members and not path.startswith("tests/"):
            if _is_self(access.value):
                uses.add(Use("subclass", "inherits", access.attr))
            elif not _is_library_member(path, access.attr):
                uses.add(Use(path, "uses", access.attr))
    return members, uses


def violations(sources: Mapping[str, str]) -> set[Use]:
    """Return each use of another module's private name. `sources` maps paths in the repository to their text."""
    dotted = (path.removesuffix(".py").removesuffix("/__init__").replace("/", ".") for path in sources)
    modules = {name.removeprefix("swarmproof.") for name in dotted}
    scans = {path: _scan(path, source, modules) for path, source in sources.items()}
    ours = {name for path, (members, _) in scans.items() if not path.startswith("tests/") for name in members}
    return {use for _, uses in scans.values() for use in uses if use.kind == "imports" or use.name in ours}


def check(root: Path) -> list[str]:
    """Return a message for each violation that is not listed as an exception, and for each exception without one."""
    files = {file.resolve() for folder in FOLDERS for file in (root / folder).rglob("*.py")}
    sources = {file.relative_to(root).as_posix(): file.read_text("utf-8") for file in files}
    uses = violations(sources)
    inherited = {use.name for use in uses if use.kind == "inherits"}
    allowed = {line for line in (root / EXCEPTIONS).read_text("utf-8").splitlines() if not line.startswith("#")}
    refused = sorted(" ".join(use) for use in uses if use.kind != "inherits" or use.name not in allowed)
    return [
        *(f"{use}, which is private to another module: drop the underscore" for use in refused),
        *(f"{EXCEPTIONS}: remove the line '{name}', which is no longer needed" for name in sorted(allowed - inherited)),
    ]


if __name__ == "__main__":
    sys.exit("\n".join(check(ROOT)) or 0)
