"""The released tuple of claims, which now depends on the installed workloads."""

from swarmproof.judge.claims import known_claims

ANY_CLAIMS = known_claims()
