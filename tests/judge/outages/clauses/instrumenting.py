"""Makes the clauses of a module droppable when it is imported. No file changes.

A clause is the condition of an `if` or a comprehension, or an operand of `and` and `or` in one, in a returned bool or
in a flag such as `is_late`. Dropped, it is true in an `and` or a comprehension, and otherwise false. It is *decisive*
when it has the other value.
"""

import ast
from collections import Counter
from collections.abc import Iterable
from importlib.machinery import PathFinder, SourceFileLoader
from pathlib import Path
from typing import NamedTuple


class Clause(NamedTuple):
    #: The file, the function and the text, so that it survives edits elsewhere.
    id: str
    path: str
    function: str
    line: int
    text: str
    dropped_value: bool


class Switches(dict[str, bool]):
    """Whether each clause is kept. Only a decisive clause asks, so the keys are those that were decisive."""

    dropped: frozenset[str] = frozenset()

    def __missing__(self, clause: str) -> bool:
        return self.setdefault(clause, clause not in self.dropped)


class Rules:
    """The instrumented modules. Put it in `sys.meta_path` before any of them is imported."""

    def __init__(self, root: Path, paths: Iterable[Path]) -> None:
        self.clauses: list[Clause] = []
        self.switches, self.trees, self.caches = Switches(), {}, []
        for path in paths:
            rewriter = _Rewriter(path.relative_to(root).as_posix())
            self.trees[str(path)] = ast.fix_missing_locations(rewriter.visit(ast.parse(path.read_text())))
            self.clauses += sorted(rewriter.clauses, key=lambda clause: clause.line)

    def drop(self, clauses: Iterable[str]) -> None:
        self.switches.clear()
        self.switches.dropped = frozenset(clauses)
        for cache in self.caches:
            cache.cache_clear()

    def find_spec(self, name, path=None, _target=None):
        spec = PathFinder.find_spec(name, path)
        if spec is None or spec.origin not in self.trees:
            return None
        spec.loader = _Loader(name, spec.origin)
        spec.loader.rules = self
        return spec


class _Loader(SourceFileLoader):
    rules: Rules

    def exec_module(self, module) -> None:
        module._is_kept = self.rules.switches
        exec(compile(self.rules.trees[self.path], self.path, "exec"), vars(module))  # noqa: S102 - as any loader
        self.rules.caches += [value for value in vars(module).values() if hasattr(value, "cache_clear")]


class _Rewriter(ast.NodeTransformer):
    def __init__(self, path: str) -> None:
        self.clauses: list[Clause] = []
        self._path, self._scopes, self._seen = path, [], Counter()

    def _condition(self, node: ast.expr, dropped_value: bool = False) -> ast.expr:
        if isinstance(node, ast.BoolOp):
            node.values = [self._condition(value, isinstance(node.op, ast.And)) for value in node.values]
            return node
        if isinstance(node, ast.UnaryOp) and isinstance(node.operand, ast.BoolOp):
            node.operand = self._condition(node.operand)
            return node
        if not self._scopes:  # it runs at the import, before anything is dropped
            return node
        function, text = ".".join(scope.name for scope in self._scopes), ast.unparse(node)
        self._seen[function, text] += 1
        name = f"{self._path}|{function}|{text}|{self._seen[function, text]}"
        self.clauses.append(Clause(name, self._path, function, node.lineno, text, dropped_value))
        is_kept = ast.Subscript(ast.Name("_is_kept", ast.Load()), ast.Constant(name), ast.Load())
        if dropped_value:
            return ast.BoolOp(ast.Or(), [node, ast.UnaryOp(ast.Not(), is_kept)])
        return ast.BoolOp(ast.And(), [node, is_kept])

    def visit(self, node: ast.AST) -> ast.AST:
        match node:
            case ast.FunctionDef() | ast.ClassDef():
                self._scopes.append(node)
                self.generic_visit(node)
                return self._scopes.pop()
            case ast.If() | ast.IfExp():
                node.test = self._condition(node.test)
            case ast.comprehension():
                node.ifs = [self._condition(test, True) for test in node.ifs]
            case ast.Return(ast.BoolOp()) if getattr(self._scopes[-1].returns, "id", "") == "bool":
                node.value = self._condition(node.value)
            case ast.Assign([ast.Name(name)], ast.BoolOp()) if name.startswith(("is_", "has_", "was_", "have_")):
                node.value = self._condition(node.value)
        return self.generic_visit(node)
