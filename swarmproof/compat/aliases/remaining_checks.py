"""Four checks by the names that they had in release 0.1.0."""

from swarmproof.judge.checks.availability.liveness import check as liveness
from swarmproof.judge.checks.consistency.duplicates import check as duplicates
from swarmproof.judge.checks.consistency.linearizability import check as linearizability
from swarmproof.judge.checks.generator import check as generator

__all__ = ["duplicates", "generator", "linearizability", "liveness"]
