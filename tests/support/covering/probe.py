"""Makes a process import the instrumented product. A .pth file runs this at the start of each process of a test.

Each function begins with `FLAGS[SLOT] = 1`, where FLAGS is a file that all those processes map into memory. That needs
no call and no flush, so it also works in a process that is killed. Both are constants of the code object: its names,
lines and frames stay as they are for the code that inspects them, and the probe outlives the module's globals.
"""

import marshal
import mmap
import os
from importlib.machinery import SourceFileLoader
from importlib.util import source_hash
from types import CodeType

#: Names the folder with the files `flags` and `index`.
VARIABLE = "FUNCTION_PROBES"
#: Placeholders in the cached bytecode. SLOT is followed by the function's number in its module.
FLAGS, SLOT = "\0flags", "\0slot"


def short_name(path: str) -> str:
    """Return what a module's path has in common in a checkout and in an installed wheel."""
    return "/".join(path.split("/")[-2:])


class Probes:
    def __init__(self, folder: str) -> None:
        with open(f"{folder}/flags", "r+b") as flags, open(f"{folder}/index", "rb") as index:
            self.flags = mmap.mmap(flags.fileno(), 0)
            #: By a module's short name and the hash of its source: its bytecode's file, and its first slot.
            self._index: dict[str, dict[bytes, tuple[str, int]]] = marshal.loads(index.read())

    def install(self) -> None:
        original = SourceFileLoader.get_code
        SourceFileLoader.get_code = lambda loader, name: self.code_of(loader) or original(loader, name)

    def code_of(self, loader: SourceFileLoader) -> CodeType | None:
        """Return None for a module of others. The loader reads the files, so audit hooks see an ordinary import."""
        path = os.fspath(loader.path)
        try:
            cached, first_slot = self._index[short_name(path)][source_hash(loader.get_data(path))]
            return self._bind(marshal.loads(loader.get_data(cached)), path, first_slot)
        except KeyError, OSError:
            return None

    def _bind(self, code: CodeType, path: str, first_slot: int) -> CodeType:
        constants = list(code.co_consts)
        for place, constant in enumerate(constants):
            if type(constant) is CodeType:
                constants[place] = self._bind(constant, path, first_slot)
            elif type(constant) is str and constant.startswith((FLAGS, SLOT)):
                constants[place] = self.flags if constant == FLAGS else first_slot + int(constant[len(SLOT) :])
        return code.replace(co_consts=tuple(constants), co_filename=path)


if __name__ == "__probe__":
    Probes(os.environ[VARIABLE]).install()
