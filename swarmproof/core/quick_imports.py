"""Imports are most of the CPU time of a short command."""

import gc
import os
import sys
from collections.abc import Iterator
from contextlib import AbstractContextManager, contextmanager


@contextmanager
def without_collections() -> Iterator[None]:
    """Suspend garbage collections in the whole process. During imports, they find next to nothing."""
    was_collecting = gc.isenabled()
    gc.disable()
    try:
        yield
    finally:
        if was_collecting:
            gc.enable()


@contextmanager
def importing_quickly() -> Iterator[None]:
    """Import without garbage collections, and without numpy's unused BLAS threads, which spin when they start.

    Both affect the whole process, so this is only for the start of swarmproof's programs.
    """
    with _default_variable("OPENBLAS_NUM_THREADS", "1"), without_collections():
        yield
        gc.freeze()  # later collections, including those at exit, skip the modules


def finish_lazy_imports(*packages: str) -> None:
    """Do the lazy imports of these packages' loaded modules now, because their first use cannot wait."""
    for name, module in sys.modules.copy().items():
        if name.startswith(packages):
            for attribute in list(vars(module)):
                getattr(module, attribute)


def without_spinning_threads() -> AbstractContextManager[None]:
    """Import numpy so that its idle BLAS threads sleep at once. Each would spin for about 40 ms, one for each core.

    It is for a process with a user's script, which may need the threads.
    """
    return _default_variable("OPENBLAS_THREAD_TIMEOUT", "4")  # 2**4 cycles, the minimum


@contextmanager
def _default_variable(name: str, value: str) -> Iterator[None]:
    was_set = name in os.environ
    os.environ.setdefault(name, value)
    try:
        yield
    finally:
        if not was_set:  # the services under test must not inherit it
            del os.environ[name]
