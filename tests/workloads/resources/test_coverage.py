"""When a read vouches for an object whose DELETE would also have succeeded without it."""

from types import SimpleNamespace

import pytest

from swarmproof.records.histories.entry_values import values_of
from swarmproof.records.histories.ledgers import CHANGE, DELETE, SAW, WRITE
from swarmproof.workloads.ledger.checking.resource_checks import deleted_unread
from swarmproof.workloads.ledger.checking.resource_history import ResourceFacts
from swarmproof.workloads.ledger.checking.resource_paths import PathHistory
from swarmproof.workloads.ledger.history import ACKNOWLEDGED, Step

PRESENT = values_of({"title": "a"})
STEPS = {"read": (SAW, PRESENT), "404": (SAW, values_of(None)), "edit": (CHANGE, PRESENT), "delete": (DELETE, None)}


@pytest.mark.parametrize(
    ("story", "unread", "missing"),
    [
        ("create read", 0, 0),
        ("create delete", 1, 0),
        ("create read delete", 0, 0),
        ("create fault read delete fault", 0, 0),
        ("create read fault delete", 1, 0),
        ("create read edit delete", 1, 0),
        ("create read 404 delete", 1, 1),
        ("create 404 read delete", 0, 0),
        ("create delete 404", 1, 0),
        ("create delete create read delete create", 1, 0),
    ],
)
def test_only_a_read_just_before_the_deletion_counts(story, unread, missing):
    path, faults = PathHistory("/a/1", frozenset(), frozenset(), None), []
    for place, word in enumerate(story.split(), 1):
        call_ns, return_ns = 10 * place, 10 * place + 5
        if word == "fault":
            faults.append(SimpleNamespace(requested_ns=call_ns, healed_ns=return_ns))
        else:
            kind, values = STEPS.get(word, (WRITE, PRESENT))
            steps = path.creates if word == "create" else path.steps
            steps.append(Step(kind, "/a/1", values, call_ns, return_ns, ACKNOWLEDGED, ""))
    found = list(path.deletions(0))
    facts = ResourceFacts(blind_deletions=[span for span, _ in found])
    assert deleted_unread(facts, SimpleNamespace(faults=faults)) == unread
    assert sum(was_absent for _, was_absent in found) == missing
