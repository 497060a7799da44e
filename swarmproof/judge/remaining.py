"""Four checks by the names that they had in release 0.1.0."""

from swarmproof.judge.checks.duplicates import check as duplicates
from swarmproof.judge.checks.generator import check as generator
from swarmproof.judge.checks.linearizability import check as linearizability
from swarmproof.judge.checks.liveness import check as liveness

__all__ = ["duplicates", "generator", "linearizability", "liveness"]
