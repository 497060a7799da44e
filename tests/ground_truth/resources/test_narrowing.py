"""What one resource leaves out must not excuse the losses of another."""

import pytest

from swarmproof.records import _resource_notes as notes
from swarmproof.workloads.ledger._resource_history import narrow
from swarmproof.workloads.ledger._untracked import untracked
from swarmproof.workloads.ledger.history import ledgers_in
from tests.ground_truth.values.test_model import Story


def edited_and_deleted(collection):
    path = f"{collection}/1"
    story = Story().write("x", {"a": "1"}, id=path, request=f"POST {collection} -> 201")
    story.change(path, {"a": "2"}, request=f"PATCH {path} -> 200").delete(path, request=f"DELETE {path} -> 204")
    return ledgers_in(story.events)["orders"]


@pytest.mark.parametrize("outside", [0, 1])
@pytest.mark.parametrize(("kind", "method"), [("delete", "DELETE"), ("change", "PATCH")])
def test_the_requests_of_an_object_that_is_left_out_were_still_inside_a_block(kind, method, outside):
    checked, other = edited_and_deleted("/notes"), edited_and_deleted("/old/notes")
    skip = {"note": notes.SKIP, "path": "/old/notes/1", "what": notes.OBJECT, "why": "a form"}
    other._resource = narrow(other, Story().add("note", skip).events[-1:])
    names = [(f"{method} /notes/*", 1 + outside), (f"{method} /old/notes/*", 1)]
    assert other._resource.released == {"/old/notes/1"}
    assert untracked(kind, names, checked, [checked, other])[0] == outside
