"""Which deletions a resource leaves out, and that this excuses no loss of another resource."""

import pytest

from swarmproof.judge.checker import Asked
from swarmproof.records.histories import resource_notes as notes
from swarmproof.workloads.ledger.checking.checker import assess_ledgers
from swarmproof.workloads.ledger.checking.old_untracked import untracked
from swarmproof.workloads.ledger.checking.resource_history import narrow
from swarmproof.workloads.ledger.history import ledgers_in
from tests.workloads.ledger.values.stories import KINDS, Story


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
    other.resource = narrow(other, Story().add("note", skip).events[-1:])
    names = [(f"{method} /notes/*", 1 + outside), (f"{method} /old/notes/*", 1)]
    assert other.resource.released == {"/old/notes/1"}
    assert untracked(kind, names, checked, [checked, other])[0] == outside


FIRST, OTHER = "sp0000000001", "sp0000000002"


@pytest.mark.parametrize(
    ("sent", "unanswered", "shown", "reuses_ids", "expected"),
    [
        (FIRST, None, FIRST, True, "came back"),
        (FIRST, OTHER, FIRST, True, "came back"),
        (FIRST, None, "garbage", False, "came back"),
        ("constant", "constant", "constant", False, "came back"),
        (FIRST, OTHER, OTHER, True, "left out"),
        (FIRST, OTHER, OTHER, False, "left out"),
        (FIRST, None, OTHER, True, "unclear"),
        (FIRST, OTHER, "garbage", True, "unclear"),
        (FIRST, FIRST, FIRST, True, "unclear"),
        ("constant", None, "constant", True, "unclear"),
    ],
)
def test_the_object_at_a_deleted_path_is_identified_by_its_values(sent, unanswered, shown, reuses_ids, expected):
    story = Story().write("x", {"a": sent}, id="/notes/1").change("/notes/1", {"b": "edit"}).delete("/notes/1")
    if unanswered:
        story.write("y", {"a": unanswered}, "info")
    story.check({"/notes/1": {"a": shown, "b": "default"}})
    ledger = ledgers_in(story.events)["orders"]
    proof = {"note": notes.PROOF, "fields": ["a", "b"], "operations": ["delete"], "reuses_ids": reuses_ids}
    facts = narrow(ledger, Story().add("note", proof).events[-1:])
    evidence = next(iter(assess_ledgers({"orders": ledger}, Asked(start_ns=0, fault_windows=[])))).evidence
    assert {kind: evidence[kind] for kind in KINDS if evidence[kind]} == (
        {"came_back": 1} if expected == "came back" else {}
    )
    assert list(facts.suspects) == (["/notes/1"] if expected == "unclear" else [])


@pytest.mark.parametrize(("unanswered", "unexplained"), [(1, 2), (2, 1), (3, 0), (4, 0)])
def test_an_unacknowledged_create_explains_one_object_only(unanswered, unexplained):
    story, paths, values = Story(), ["/notes/1", "/notes/2", "/notes/3"], {"a": "constant"}
    for path in paths:
        story.write(path, values, id=path).delete(path)
    for number in range(unanswered):
        story.write(f"y{number}", values, "info")
    story.check(dict.fromkeys(paths, values))
    ledger = ledgers_in(story.events)["orders"]
    proof = {"note": notes.PROOF, "fields": ["a"], "operations": ["delete"], "reuses_ids": True}
    assert len(narrow(ledger, Story().add("note", proof).events[-1:]).suspects) == unexplained


@pytest.mark.parametrize(("read_ns", "wrong"), [(110, 0), (50, 1)])
def test_a_read_may_show_the_object_that_is_taking_over_a_lost_id(read_ns, wrong):
    story = Story().write("x", {"a": FIRST}, id="/notes/1").saw("/notes/1", {"a": FIRST})
    story.saw("/notes/1", {"a": OTHER}, at=(read_ns, read_ns + 5))
    story.write("y", {"a": OTHER}, id="/notes/1", at=(100, 120)).check({"/notes/1": {"a": OTHER}})
    ledger = ledgers_in(story.events)["orders"]
    narrow(ledger, Story().add("note", {"note": notes.PROOF, "fields": ["a"]}).events[-1:])
    evidence = assess_ledgers({"orders": ledger}, Asked(start_ns=0, fault_windows=[]))[0].evidence
    assert (evidence["lost"], evidence["wrong_contents"]) == (1, wrong)


@pytest.mark.parametrize(
    ("proved", "final", "lost"),
    [(["a"], FIRST, 2), ([], FIRST, 0), (["a"], OTHER, 0), (["a"], OTHER.upper(), 0)],
    ids=["frozen", "never proved", "late", "normalized"],
)
def test_a_field_that_fails_its_proof_has_lost_edits_only_if_it_once_passed_and_never_changes(proved, final, lost):
    story = Story()
    for path in ("/notes/1", "/notes/2"):
        story.write(path[1:], {"a": FIRST}, id=path).change(path, {"a": OTHER}).saw(path, {"a": FIRST})
    story.check({"/notes/1": {"a": final}, "/notes/2": {"a": FIRST}})
    ledger = ledgers_in(story.events)["orders"]
    proof = {"note": notes.PROOF, "fields": [], "unchanged": ["a"], "dropped": {"a": "no effect"}}
    narrow(ledger, Story().add("note", proof).add("note", {"note": notes.PLAN, "proved": proved}).events[-2:])
    evidence = assess_ledgers({"orders": ledger}, Asked(start_ns=0, fault_windows=[]))[0].evidence
    assert (evidence["lost_edits"], evidence["wrong_contents"]) == (lost, 0)


@pytest.mark.parametrize("has_edit", [False, True])
def test_a_value_that_the_proof_lost_counts_if_the_script_edits(has_edit):
    story = Story().write("x", {"a": FIRST, "b": FIRST}, id="/notes/1")
    if has_edit:
        story.change("/notes/1", {"a": OTHER})
    proof = {"note": notes.PROOF, "fields": ["a"], "reset": ["b"], "dropped": {"b": "a PUT of c changed it"}}
    facts = narrow(ledgers_in(story.events)["orders"], Story().add("note", proof).events[-1:])
    assert facts.reset_fields == (["b"] if has_edit else [])
