"""What a check of values says about its reach: edits that no read showed, edits at risk, and a follower's values."""

import re

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from swarmproof.judge.checker import Asked
from swarmproof.judge.foreign.events import made_event
from swarmproof.records.histories.entry_values import values_of
from swarmproof.records.histories.ledgers import Reading
from swarmproof.records.run.faults import FaultPeriod
from swarmproof.workloads.ledger.checking.checker import assess_ledgers
from swarmproof.workloads.ledger.history import ledgers_in
from tests.workloads.ledger.values.stories import END, Story

#: For each entry: whether each edit is read afterwards, and whether the entry is deleted in the end.
ENTRIES = st.lists(st.tuples(st.lists(st.booleans(), max_size=4), st.booleans()), max_size=5)


@pytest.mark.further
@settings(max_examples=100, deadline=None, derandomize=True)
@given(ENTRIES)
def test_edits_that_no_read_showed_are_counted(entries):
    story, table, unseen = Story().write("proof", "v").change("proof", "w"), {"proof": "w"}, 0
    for ref, (edits, is_deleted) in zip("vwxyz", entries, strict=False):
        story.write(ref, "new")
        table[ref] = "new"
        for number, is_read in enumerate(edits, 1):
            story.change(ref, f"v{number}")
            table[ref] = f"v{number}"
            if is_read:
                story.saw(ref, table[ref])
            unseen += not is_read and (is_deleted or number < len(edits))
        if is_deleted:
            story.delete(ref)
            del table[ref]
    check = story.check(table)
    counts = re.findall(r"(\d+) edits? of orders that no read showed", str(check.not_checked))
    assert (check.verdict, sum(map(int, counts))) == ("valid", unseen)


@pytest.mark.further
@settings(max_examples=100, deadline=None, derandomize=True)
@given(st.lists(st.sampled_from(["before", "across", "during", "after"]), max_size=10))
def test_edits_are_among_the_writes_at_risk(places):
    times = {"before": (500, 600), "across": (900, 1200), "during": (1500, 1600), "after": (2500, 2600)}
    story = Story()
    for number, place in enumerate(places):
        story.write(f"e{number}", "new", at=(10, 20)).change(f"e{number}", "paid", at=times[place])
    asked = Asked(start_ns=0, faults=[FaultPeriod("kill app", 1000, 1010, 2000)])
    story.write("x", "new", at=(3000, 3010))
    (risk,) = story.check({"x": "new"} | {f"e{n}": "paid" for n in range(len(places))}, asked).evidence["at_risk"]
    assert (risk["acknowledged_before"], risk["in_flight"], risk["sent_during"]) == (
        len(places) + places.count("before"),
        places.count("across"),
        places.count("during"),
    )


@pytest.mark.parametrize(
    ("index", "expected"),
    [
        ({"x": "paid", "y": "new"}, {}),
        ({"x": "new", "y": "new"}, {"lost_edits": 1}),
        ({"x": "paid", "y": ""}, {"wrong_contents": 1}),
        ({"x": "paid"}, {"lost": 1}),
        ({"x": "paid", "y": "new", "z": "new"}, {"came_back": 1}),
    ],
)
def test_a_follower_must_have_the_values_of_its_leader(index, expected):
    story = Story().write("x", "new").change("x", "paid").write("y", "new").write("z", "new").delete("z")
    story.check({"x": "paid", "y": "new"})
    how = Reading(has_values=True, proved_fields=[""])._asdict() | {"number": 0, "total": 2 * len(index)}
    for what, value in [
        ("declare", {"format": 2, "within_s": 1, "follows": "orders"}),
        ("proof", "x"),
        ("found", [0, list(index)]),
        ("values", [0, [[key, values_of(value)] for key, value in index.items()]]),
        ("read", how),
    ]:
        story.events.append(made_event((1, what, value, 2 * END, 2 * END + 5, "ok", False, "index", None, False, None)))
    checks = {one.name: one for one in assess_ledgers(ledgers_in(story.events), Asked(start_ns=0, fault_windows=[]))}
    evidence = checks["ledger index"].evidence
    kinds = ("lost", "lost_edits", "came_back", "wrong_contents")
    assert {kind: evidence[kind] for kind in kinds if evidence[kind]} == expected
    assert (checks["ledger orders"].verdict, checks["ledger index"].verdict) == (
        "valid",
        "invalid" if expected else "valid",
    )


def test_a_read_before_an_edit_does_not_show_it():
    story = Story().write("x", "new").saw("x", "new", at=(50, 60)).write("y", "new")
    story.change("x", "new", at=(100, 140)).change("x", "paid", at=(110, 150)).delete("x")
    assert story.check({"y": "new"}).verdict == "unknown"
