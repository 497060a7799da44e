"""Attaches the extension to Locust when it is imported."""

from swarmproof.load.process.extension import attach

attach()
