"""Compiles the product with probes, and makes this process and its descendants use that bytecode."""

import ast
import fcntl
import gc
import marshal
import os
import shutil
import sysconfig
from collections import defaultdict
from collections.abc import Iterator
from importlib.machinery import SourceFileLoader
from importlib.util import source_hash
from itertools import compress
from pathlib import Path
from types import CodeType, FunctionType

from tests.support.covering import functions, probe

#: The product ignores what is read from a `__pycache__` when it lists the files of a script.
CACHE = "build/__pycache__/probes"
#: It sorts before the product's .pth file, which imports some modules. Without the variable it does nothing.
PTH_FILE = "function-probes.pth"
PTH_LINE = (
    f"import os, importlib.machinery as m; f = os.environ.get('{probe.VARIABLE}'); "
    "f and os.access(f, os.W_OK) and exec(m.SourceFileLoader('p', f + '/probe.py').get_code('p'), "
    "{'__name__': '__probe__'})\n"
)


def _add_probe(node: ast.Module | functions.Definition, number: int) -> None:
    statement = ast.parse(f"{probe.FLAGS!r}[{probe.SLOT + str(number)!r}] = 1").body[0]
    # A docstring and imports from __future__ must come first.
    place = int(ast.get_docstring(node, clean=False) is not None)
    place += sum(isinstance(other, ast.ImportFrom) and other.module == "__future__" for other in node.body)
    if node.body:
        ast.increment_lineno(statement, node.body[min(place, len(node.body) - 1)].lineno - 1)
    node.body.insert(place, statement)


def _compile(source: bytes, cached: Path) -> list[str]:
    """Write the bytecode unless it exists. Returns the names of its functions by their numbers."""
    names = cached.with_suffix(".names")
    if not names.exists():
        tree = ast.parse(source)
        found = [(functions.MODULE, tree), *functions.definitions(tree)]
        for number, (_, node) in enumerate(found):
            # A decorator runs at the import, but its wrapper runs during the test.
            nested = [] if node is tree else [inner for _, inner in functions.definitions(node)]
            for body in (node, *nested):
                _add_probe(body, number)
        cached.write_bytes(marshal.dumps(compile(tree, "", "exec", dont_inherit=True)))
        cached.with_suffix(".new").write_text(" ".join(name for name, _ in found), "utf-8")
        cached.with_suffix(".new").replace(names)
    return names.read_text("utf-8").split()


def _all_code(code: CodeType) -> Iterator[CodeType]:
    yield code
    for constant in code.co_consts:
        if isinstance(constant, CodeType):
            yield from _all_code(constant)


class Instrumented:
    """The product under `root`, with probes for the rest of this process's life. `folder` is an empty directory."""

    def __init__(self, root: Path, folder: Path) -> None:
        self._names: list[str] = []
        index: dict[str, dict[bytes, tuple[str, int]]] = defaultdict(dict)
        compiler = b"".join(Path(file).read_bytes() for file in (__file__, functions.__file__, probe.__file__))
        cache = root / CACHE / source_hash(compiler).hex()  # the hash also depends on Python's version
        cache.mkdir(parents=True, exist_ok=True)
        with (cache / "lock").open("w") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)  # one worker compiles for all
            for path in functions.product_files(root):
                digest = source_hash(source := (root / path).read_bytes())
                index[probe.short_name(path)][digest] = (str(cache / digest.hex()), len(self._names))
                self._names += [f"{path}:{name}" for name in _compile(source, cache / digest.hex())]
        (folder / "index").write_bytes(marshal.dumps(dict(index)))
        (folder / "flags").write_bytes(bytes(len(self._names)))
        shutil.copy(probe.__file__, folder)
        new = Path(sysconfig.get_path("purelib"), f"{PTH_FILE}.{os.getpid()}")
        new.write_text(PTH_LINE)
        new.replace(new.with_name(PTH_FILE))
        os.environ[probe.VARIABLE] = str(folder)
        self._probes = probe.Probes(str(folder))
        self._probes.install()
        self._replace_imported_code()

    def _replace_imported_code(self) -> None:
        """conftest.py has imported a part of the product already."""
        by_file: dict[str, list[FunctionType]] = defaultdict(list)
        for function in gc.get_objects():
            if type(function) is FunctionType and function.__code__.co_name.isidentifier():
                by_file[function.__code__.co_filename].append(function)
        for path, imported in by_file.items():
            if module := self._probes.code_of(SourceFileLoader("", path)):
                probed = {(code.co_qualname, code.co_firstlineno): code for code in _all_code(module)}
                for function in imported:
                    code = function.__code__
                    function.__code__ = probed.get((code.co_qualname, code.co_firstlineno), code)

    def take_executed(self) -> set[str]:
        """Return the functions that any of the processes has called since the last time."""
        flags = self._probes.flags
        executed, flags[:] = flags[:], bytes(len(flags))
        return set(compress(self._names, executed))
