"""The packages, paths and variables that the source of a script names."""

import ast
import re
from collections.abc import Iterator
from typing import Final

_LISTING: Final = ("glob", "iglob", "rglob", "iterdir", "listdir", "scandir", "walk")


def top_level_imports(tree: ast.AST) -> Iterator[str]:
    for node in ast.walk(tree):
        if isinstance(node, ast.Import):
            yield from (alias.name.partition(".")[0] for alias in node.names)
        elif isinstance(node, ast.ImportFrom) and node.module and not node.level:
            yield node.module.partition(".")[0]


def _name_of(node: ast.AST) -> str:
    return node.id if isinstance(node, ast.Name) else node.attr if isinstance(node, ast.Attribute) else ""


def strings_in(node: ast.AST) -> Iterator[str]:
    """The string literals that may be paths, also as `HERE / "data" / "a.csv"`, except for the arguments of Feed."""
    if isinstance(node, ast.Call) and _name_of(node.func) == "Feed":
        return
    if parts := _path_parts(node):
        yield "/".join(parts)
    for child in ast.iter_child_nodes(node):
        yield from strings_in(child)


def groups_in(node: ast.AST) -> Iterator[str]:
    """The literals that may be folders or patterns. A plain word counts only if it is assigned or used as a path."""
    name = _name_of(node.func) if isinstance(node, ast.Call) else ""
    parts: list[str] = []
    if isinstance(node, ast.Call) and name in _LISTING:
        parts = _path_parts(node.func.value) if isinstance(node.func, ast.Attribute) else []
        parts += [part for one in node.keywords if one.arg == "root_dir" for part in _path_parts(one.value)]
        parts += ["**"] * (name == "rglob") + [part for one in node.args[:1] for part in _path_parts(one)]
    elif isinstance(node, ast.Assign | ast.AnnAssign) and node.value:
        parts = _path_parts(node.value)
    elif not isinstance(node, ast.Constant) or "/" in str(node.value):
        parts = _path_parts(node)
    text = "/".join(parts)
    if re.search(r"\w", text) and "\0" not in text:  # not "*/*"
        yield text
    elif name != "Feed":
        for child in ast.iter_child_nodes(node):
            yield from groups_in(child)


class FileUses:
    """The paths that a module reads or gives to Feed, as far as its literals and constants spell them out."""

    def __init__(self, tree: ast.Module) -> None:
        self._constants: dict[str, list[str]] = {}
        for node in ast.walk(tree):
            if isinstance(node, ast.Assign | ast.AnnAssign) and node.value:
                parts = _path_parts(node.value, self._constants)
                for name in filter(
                    None, map(_name_of, node.targets if isinstance(node, ast.Assign) else [node.target])
                ):
                    self._constants[name] = parts if self._constants.get(name, parts) == parts else []
        self.read: set[str] = set()
        self.feeds: set[str] = set()
        for statement in tree.body:
            for call in (node for node in ast.walk(statement) if isinstance(node, ast.Call)):
                if _name_of(call.func) == "Feed":
                    self.feeds.update(map(self._path, [*call.args, *_keyword(call, "path")]))
                elif not isinstance(statement, ast.If | ast.Match):  # the import shows which branch is taken
                    self.read.update(map(self._path, _read_by(call)))

    def _path(self, node: ast.AST) -> str:
        return "/".join(_path_parts(node, self._constants))


def _keyword(call: ast.Call, name: str) -> list[ast.expr]:
    return [one.value for one in call.keywords if one.arg == name]


def _read_by(call: ast.Call) -> list[ast.expr]:
    """Return the expressions that may be the path, as in `open(path)`, `path.open()` and `gzip.open(path)`."""
    name, owner = _name_of(call.func), [call.func.value] if isinstance(call.func, ast.Attribute) else []
    modes = (part for one in (*call.args, *_keyword(call, "mode")) for part in _path_parts(one))
    if name == "open" and not any(re.fullmatch(r"[wax][bt+]*", mode) for mode in modes):
        return [*owner, *call.args[:1], *_keyword(call, "file")]
    return owner if name in ("read_text", "read_bytes") else []


def _path_parts(node: ast.AST, constants: dict[str, list[str]] | None = None) -> list[str]:
    if constants and _name_of(node) in constants:
        return constants[_name_of(node)]
    if isinstance(node, ast.Constant) and isinstance(node.value, str) and "\n" not in node.value:
        return [node.value]
    if isinstance(node, ast.BinOp) and isinstance(node.op, ast.Div):
        return [*_path_parts(node.left, constants), *_path_parts(node.right, constants)]
    if isinstance(node, ast.Call) and _name_of(node.func) in ("Path", "join", "joinpath"):
        return [part for argument in node.args for part in _path_parts(argument, constants)]
    return []


def variables_in(tree: ast.AST) -> Iterator[str]:
    """The names in `os.environ["NAME"]`, `os.environ.get("NAME")` and `os.getenv("NAME")`."""
    for node in ast.walk(tree):
        if isinstance(node, ast.Subscript) and _name_of(node.value) == "environ":
            yield from _path_parts(node.slice)
        elif isinstance(node, ast.Call) and node.args:
            is_of_environ = isinstance(node.func, ast.Attribute) and _name_of(node.func.value) == "environ"
            if is_of_environ or _name_of(node.func) == "getenv":
                yield from _path_parts(node.args[0])
