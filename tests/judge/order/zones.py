"""What the zone algorithm finds in a history."""

from swarmproof.judge.history import read_history
from swarmproof.judge.order.linearizability import check
from swarmproof.records.histories.operations import Operation


def kind_of(history: list[Operation]) -> str:
    """ "" when linearizable, else the kind of what was found; never by search."""
    result = check(read_history(history))
    assert not result.searched
    assert not result.unknown
    return next((finding.kind for finding in result.findings.values()), "")
