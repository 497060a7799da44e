"""Imports are most of the CPU time of a short command."""

import gc
import os
from collections.abc import Iterator
from contextlib import contextmanager

_THREADS = "OPENBLAS_NUM_THREADS"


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
    was_set = _THREADS in os.environ
    os.environ.setdefault(_THREADS, "1")
    try:
        with without_collections():
            yield
            gc.freeze()  # later collections, including those at exit, skip the modules
    finally:
        if not was_set:  # the services under test must not inherit it
            del os.environ[_THREADS]
