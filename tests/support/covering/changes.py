"""Maps the difference between a commit and the working tree to functions. Comments and docstrings are no change."""

import ast
import subprocess
from collections import defaultdict
from collections.abc import Iterator
from dataclasses import dataclass
from enum import Enum
from pathlib import Path

from scripts.release_check import FUNCTION_RECORD, is_manual
from tests.support.covering.functions import MODULE, PRODUCT, Definition, definitions, file_of, product_files


class Kind(Enum):
    FUNCTION = "function"
    NEW = "new or moved function"
    DELETED = "deleted"
    MODULE_LEVEL = "outside functions"
    TEST = "test"
    SUPPORT = "test support"
    OTHER = "file without probes"


@dataclass(frozen=True)
class Change:
    kind: Kind
    #: `path`, `path:name`, or a test's id without its parameters.
    name: str
    #: A test exercises the change if it executes one of these.
    functions: frozenset[str] = frozenset()
    #: The functions that mention what has changed. They are found by name, so some mean a namesake.
    users: frozenset[str] = frozenset()

    @property
    def path(self) -> str:
        return file_of(self.name)


def git(root: Path, *arguments: str) -> str:
    return subprocess.run(["git", *arguments], cwd=root, check=True, capture_output=True, encoding="utf-8").stdout


def changed_files(root: Path, base: str) -> list[str]:
    tracked = git(root, "diff", "--name-only", "--no-renames", "-z", base, "--")
    return sorted(set((tracked + git(root, "ls-files", "-z", "--others", "--exclude-standard")).split("\0")) - {""})


def _mentions(node: ast.AST) -> set[str]:
    """Return the variables, and the attributes with a dot before them."""
    return {
        inner.id if isinstance(inner, ast.Name) else f".{inner.attr}"
        for inner in ast.walk(node)
        if isinstance(inner, ast.Name | ast.Attribute)
    }


def _statements(body: list[ast.stmt], prefix: str = "") -> Iterator[tuple[str, ast.AST]]:
    """Yield the code outside functions, each part with a name that it defines, or with MODULE."""
    for node in body:
        if isinstance(node, ast.ClassDef):
            yield prefix + node.name, ast.Tuple([*node.decorator_list, *node.bases, *node.keywords])
            yield from _statements(node.body, f"{prefix}{node.name}.")
        elif isinstance(node, ast.Import | ast.ImportFrom):
            for alias in node.names:
                origin = ast.Constant((getattr(node, "module", ""), getattr(node, "level", 0), alias.name))
                yield prefix + (alias.asname or alias.name.partition(".")[0]), origin
        elif not isinstance(node, Definition):
            inside = list(ast.walk(node))
            names = {part.id for part in inside if isinstance(part, ast.Name) and isinstance(part.ctx, ast.Store)}
            names |= {part.asname or part.name.partition(".")[0] for part in inside if isinstance(part, ast.alias)}
            yield from ((name, node) for name in sorted(prefix + name for name in names) or [MODULE])


class _Version:
    """The parts of one version of a module, in a form that can be compared."""

    def __init__(self, source: str, path: str) -> None:
        tree = ast.parse(source, path)
        for node in ast.walk(tree):
            if isinstance(node, Definition | ast.ClassDef | ast.Module) and ast.get_docstring(node) is not None:
                del node.body[0]
        self.functions: dict[str, str] = {}
        for name, node in definitions(tree):
            self.functions[name] = self.functions.get(name, "") + ast.dump(node)
        self.statements = list(_statements(tree.body))

    def functions_changed_since(self, old: _Version) -> set[str]:
        return {name for name, _ in old.functions.items() ^ self.functions.items()}

    def names_changed_since(self, old: _Version) -> set[str]:
        before, after = ([(name, ast.dump(node)) for name, node in version.statements] for version in (old, self))
        is_reordered = [part for part in before if part in after] != [part for part in after if part in before]
        return {name for name, _ in set(before) ^ set(after)} | ({MODULE} if is_reordered else set())

    def derived_from(self, name: str) -> set[str]:
        """Return this name, and the constants and classes that are defined with it."""
        names = {name}
        for defined, node in self.statements:
            if defined != MODULE and not names.isdisjoint(_mentions(node)):
                names.add(defined)
        return names


class Product:
    """The functions in the working tree, and the names that they mention."""

    def __init__(self, root: Path) -> None:
        self._texts = {path: (root / path).read_text("utf-8") for path in product_files(root)}
        self.functions = {f"{path}:{MODULE}" for path in self._texts}
        self._by_mention: dict[str, set[str]] = defaultdict(set)
        for path, text in self._texts.items():
            for name, node in definitions(ast.parse(text, path)):
                self.functions.add(function := f"{path}:{name}")
                for mention in _mentions(node).union(name.split(".")[:-1]):  # a method uses its class
                    self._by_mention[mention].add(function)

    def users_of(self, path: str, name: str) -> frozenset[str]:
        owner, _, member = name.rpartition(".")
        if owner and member.endswith("__"):
            return self.users_of(path, owner)
        if owner:  # an object can reach any module
            return frozenset(self._by_mention[f".{member}"])
        return self.importing_users_of(path, name)

    def importing_users_of(self, path: str, name: str) -> frozenset[str]:
        """Return only the users in this module and in those that import it."""
        package, _, module = path.removesuffix(".py").removesuffix("/__init__").replace("/", ".").rpartition(".")
        member = name.rpartition(".")[2]

        def imports(text: str) -> bool:
            return f"{package}.{module} " in text or (f"{package} import" in text and module in text)

        users = self._by_mention[member] | self._by_mention[f".{member}"]
        return frozenset(user for user in users if file_of(user) == path or imports(self._texts[file_of(user)]))

    def in_modules_naming(self, file_name: str) -> frozenset[str]:
        paths = {path for path, text in self._texts.items() if file_name in text}
        return frozenset(name for name in self.functions if file_of(name) in paths and not name.endswith(MODULE))


def _in_product(product: Product, path: str, old: _Version, new: _Version) -> Iterator[Change]:
    changed = {f"{path}:{name}": name for name in sorted(new.functions_changed_since(old))}
    for function, name in changed.items():
        kind = Kind.DELETED if name not in new.functions else Kind.FUNCTION if name in old.functions else Kind.NEW
        yield Change(kind, function, frozenset([function]), product.users_of(path, name))
    module = frozenset([f"{path}:{MODULE}"])
    if not module <= product.functions:
        yield Change(Kind.DELETED, path, module)
        return
    imported = {name for name, node in old.statements + new.statements if isinstance(node, ast.Constant)}
    for name in sorted(new.names_changed_since(old)):
        users = frozenset().union(*(product.importing_users_of(path, used) for used in new.derived_from(name)))
        if name in imported:  # other modules import it themselves, unless this one only passes it on
            users = frozenset(user for user in users if file_of(user) == path) or users
        users = users or product.users_of(path, name)
        is_listed_already = bool(users) and users <= changed.keys()
        if not is_listed_already:
            yield Change(Kind.MODULE_LEVEL, f"{path}:{name}", users or module, users)


def _in_tests(path: str, old: _Version, new: _Version) -> Iterator[Change]:
    changed = new.functions_changed_since(old)
    tests = {name for name in changed if "/test_" in path and name.rpartition(".")[2].startswith("test_")}
    for name in sorted(tests & new.functions.keys()):
        yield Change(Kind.TEST, f"{path}::{name.replace('.', '::')}")
    if changed - tests or new.names_changed_since(old):
        yield Change(Kind.SUPPORT, path)


def _in_all_files(root: Path, base: str, product: Product) -> Iterator[Change]:
    in_base = set(git(root, "ls-tree", "-r", "--name-only", "-z", base).split("\0"))
    for path in changed_files(root, base):
        if is_manual(path) or path == FUNCTION_RECORD:
            continue
        if path.endswith(".py") and path.startswith((*PRODUCT, "tests/")):
            old = _Version(git(root, "show", f"{base}:{path}") if path in in_base else "", path)
            new = _Version((root / path).read_text("utf-8") if (root / path).exists() else "", path)
            yield from _in_product(product, path, old, new) if path.startswith(PRODUCT) else _in_tests(path, old, new)
        elif path.startswith("tests/"):
            yield Change(Kind.SUPPORT, path)
        elif path.startswith(PRODUCT):
            yield Change(Kind.OTHER, path, users=product.in_modules_naming(Path(path).name))
        else:
            yield Change(Kind.OTHER, path)


def find_changes(root: Path, base: str, product: Product) -> list[Change]:
    """A function that has moved to another module is listed only at its new place."""
    changes = list(_in_all_files(root, base, product))
    present = {change.name.partition(":")[2] for change in changes if change.kind is Kind.NEW}
    return [
        change for change in changes if not (change.kind is Kind.DELETED and change.name.partition(":")[2] in present)
    ]
