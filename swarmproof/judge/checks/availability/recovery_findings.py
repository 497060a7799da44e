"""What the parts of the liveness check share."""

from swarmproof.judge.case import Case
from swarmproof.judge.checks.availability.longer_runs import how_to_decide
from swarmproof.judge.finding import Finding
from swarmproof.judge.kinds import UNPROVEN_RECOVERY
from swarmproof.judge.verdict import UNKNOWN
from swarmproof.records.run.observations import Observation

LIVENESS = "liveness"


def unproven(case: Case, sentence: str) -> Finding:
    """Return the finding that the records leave the recovery from the last fault open."""
    return Finding.of(UNPROVEN_RECOVERY, UNKNOWN, sentence, how_to_decide(case))


def observation_of(finding: Finding) -> Observation:
    """Return a missing recovery as an observation, which a tolerance can explain."""
    return Observation(
        finding.kind, finding.subject, finding.sentence, next_step=finding.next_step, details=finding.details
    )
