"""Imports leave the garbage collector as they found it."""

import gc

import pytest

from swarmproof.core.quick_imports import without_collections


def test_only_the_outermost_import_resumes_collections():
    with without_collections():
        with without_collections():
            pass
        assert not gc.isenabled()
    assert gc.isenabled()


def test_a_failed_import_resumes_collections():
    with pytest.raises(ImportError), without_collections():
        raise ImportError
    assert gc.isenabled()
