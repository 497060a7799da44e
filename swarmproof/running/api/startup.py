"""Imports are most of the supervisor's CPU time in a short run."""

import functools
import gc
import os
from importlib import import_module

_THREADS = "OPENBLAS_NUM_THREADS"


def import_supervisor() -> None:
    import_quickly("swarmproof.running.api.execution")


@functools.cache
def import_quickly(module: str) -> None:
    """Import it without garbage collections, and without numpy's unused BLAS threads, which spin when they start."""
    was_set = _THREADS in os.environ
    os.environ.setdefault(_THREADS, "1")
    gc.disable()
    try:
        import_module(module)
        gc.freeze()  # later collections, including those at exit, skip the modules
    finally:
        gc.enable()
        if not was_set:  # the services under test must not inherit it
            del os.environ[_THREADS]
