"""Tests of swarmproof.core.redaction."""
