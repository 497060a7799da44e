"""The reference and the statuses of calls with a ledger."""

from swarmproof.workloads.ledger.recording.attempts import Statuses

REF = "r0123456789"
STATUSES = Statuses((), (), False, acknowledged_codes={"exists"}, refused_codes={"409"})
