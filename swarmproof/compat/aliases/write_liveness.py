"""The released module `swarmproof.judge.checks.write_liveness`, which is part of `liveness` now."""

from swarmproof.judge.checks.availability.liveness import FAIR_CHANCE_NS
from swarmproof.judge.checks.availability.liveness import check_writes as check

__all__ = ["FAIR_CHANCE_NS", "check"]
