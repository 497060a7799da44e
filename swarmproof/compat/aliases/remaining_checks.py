"""Four checks by the names that they had in release 0.1.0."""

from swarmproof.compat.aliases.judge import with_released_types
from swarmproof.judge.checks.availability.liveness import assess as assess_liveness
from swarmproof.judge.checks.consistency.duplicates import assess as assess_duplicates
from swarmproof.judge.checks.consistency.linearizability import assess as assess_linearizability
from swarmproof.judge.checks.generator import assess as assess_generator

__all__ = ["duplicates", "generator", "linearizability", "liveness"]


duplicates = with_released_types(assess_duplicates)
generator = with_released_types(assess_generator)
linearizability = with_released_types(assess_linearizability)
liveness = with_released_types(assess_liveness)
