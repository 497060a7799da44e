"""On PYTHONPATH it takes away what Windows lacks, in every Python process.

Locust and its libraries choose their Unix code by `os.name`, which cannot be faked. So they keep the modules and
attributes that they ask for, and the code of swarmproof and of the locustfile is refused them.
"""

import builtins
import ctypes
import importlib
import sys
import types
from unittest.mock import Mock

from unix_names import ATTRIBUTES, MODULES

_OURS = ("swarmproof", "locustfile", "__main__")


def _is_ours(namespace):  # type: ignore[no-untyped-def]
    return namespace.get("__name__", "").partition(".")[0] in _OURS


def _hide(module, names):  # type: ignore[no-untyped-def]
    class Reduced(types.ModuleType):
        def __getattribute__(self, name):  # type: ignore[no-untyped-def]
            if name in names and _is_ours(sys._getframe(1).f_globals):
                raise AttributeError(name)
            return super().__getattribute__(name)

    module.__class__ = Reduced


def _refusing(importer):  # type: ignore[no-untyped-def]
    def checked(name, *arguments, **options):  # type: ignore[no-untyped-def]
        if name in MODULES and _is_ours(sys._getframe(1).f_globals):
            raise ModuleNotFoundError(f"No module named {name!r}", name=name)
        return importer(name, *arguments, **options)

    return checked


for _module, _names in ATTRIBUTES.items():
    _hide(_module, frozenset(_names.split()))  # type: ignore[no-untyped-call]
builtins.__import__ = _refusing(builtins.__import__)  # type: ignore[no-untyped-call]
importlib.import_module = _refusing(importlib.import_module)  # type: ignore[no-untyped-call]


class _Windows(str):
    """`sys.platform`, which is "win32" only for our code."""

    __slots__ = ()
    __hash__ = str.__hash__

    def __eq__(self, other: object) -> bool:
        return other == ("win32" if _is_ours(sys._getframe(1).f_globals) else str(self))

    def __ne__(self, other: object) -> bool:
        return other != ("win32" if _is_ours(sys._getframe(1).f_globals) else str(self))

    def startswith(self, prefix):
        return ("win32" if _is_ours(sys._getframe(1).f_globals) else str(self)).startswith(prefix)


ctypes.WinDLL = ctypes.set_last_error = Mock()  # an import only asks for precise timers
sys.platform = _Windows(sys.platform)  # type: ignore[assignment]
