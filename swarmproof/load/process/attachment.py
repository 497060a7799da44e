"""Attaches the extension to Locust when it is imported."""

from swarmproof.core.quick_imports import without_collections, without_spinning_threads

with without_collections(), without_spinning_threads():
    from swarmproof.load.process.extension import attach

attach()
