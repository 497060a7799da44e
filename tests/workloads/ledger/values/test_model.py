"""Simulated histories of edits, judged against what the simulated server really did."""

import random
import sys
from collections import Counter
from itertools import combinations, permutations

import numpy as np
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from swarmproof.judge.checker import Asked
from swarmproof.judge.foreign.events import made_event
from swarmproof.records.histories.entry_values import digest_of, fields_of, label_of, selected, token_of, values_of
from swarmproof.records.run.faults import FaultPeriod
from swarmproof.workloads.ledger.checking.checker import assess_ledgers
from swarmproof.workloads.ledger.checking.field_columns import field_columns
from swarmproof.workloads.ledger.checking.value_check import ValueCheck
from swarmproof.workloads.ledger.history import ledgers_in
from tests.workloads.ledger.values.stories import END, Story

OPERATION = st.tuples(
    st.sampled_from("xy"),
    st.sampled_from(["change", "change", "saw", "saw", "delete"]),
    st.sampled_from(["ok", "ok", "ok", "info", "dropped", "fail"]),
    st.integers(0, 3),
    st.integers(0, 40),
    st.integers(0, 40),
)


@pytest.mark.further
@settings(max_examples=400, deadline=None, derandomize=True)
@given(st.lists(OPERATION, max_size=14), st.booleans())
def test_a_correct_server_is_never_accused(operations, is_unique):
    """Each operation takes effect at one moment of its interval, or later if it is indeterminate."""
    story, table = Story().write("x", "first").write("y", "first"), {"x": "first", "y": "first"}
    for place, (ref, what, outcome, number, before, after) in enumerate(operations):
        moment, value = 1000 + 10 * place, f"v{place if is_unique else number}"
        at, status = (moment - before, moment + after), "info" if outcome == "dropped" else outcome
        if what == "saw":
            story.saw(ref, table.get(ref), at=at)
        elif what == "delete":
            story.delete(ref, status, at=at)
            if outcome in ("ok", "info"):
                table.pop(ref, None)
        elif ref in table:
            story.change(ref, value, status, at=at)
            if outcome in ("ok", "info"):
                table[ref] = value
    assert story.found(table) == {}


def _add_random_entry(story, key, chance):
    """Add overlapping edits and reads of one entry, whose values repeat and may be wrong. Return its final value."""
    width, wrong = chance.choice([5, 40, 120]), chance.choice([0, 0.1, 0.4])

    def value(*fields):
        return {name: f"v{chance.randrange(4)}" for name in chance.choice(fields)}

    def at(moment):
        return moment - chance.randint(0, width), moment + chance.randint(0, width)

    def shown():
        return states[-1] if chance.random() > wrong else chance.choice([*states, value("ab", "a", "abc")])

    states, statuses = [value("ab")], ["ok"] * 8 + ["info", "fail"]
    if chance.random() < 0.9:
        story.write(key, states[0], chance.choice(statuses), at=at(1000))
    for moment in range(1050, 1050 + 50 * chance.randint(1, 7), 50):
        if chance.random() < 0.4:
            story.saw(key, shown(), at=at(moment))
            continue
        change, status = value("a", "a", "a", "b", "ab", "c"), chance.choice(statuses)
        story.change(key, change, status, repeats=chance.random() < 0.05, at=at(moment))
        if status == "ok" or chance.random() < (0.5 if status == "info" else wrong):
            states.append(states[-1] | change)
    return shown()


def test_the_screen_hides_no_finding(monkeypatch):
    story, table = Story(within_s=30e-9), {}
    for key in map(str, range(1200)):
        table[key] = _add_random_entry(story, key, random.Random(key))
    screened, screen = story.check(table).evidence, ValueCheck._screen

    def pass_nothing(check, first, end):
        assert len(screen(check, first, end)) < 0.6 * (end - first)
        return {number: list("abc") for number in range(first, end)}

    monkeypatch.setattr(ValueCheck, "_screen", pass_nothing)
    (full,) = assess_ledgers(ledgers_in(story.events), Asked(start_ns=0, fault_windows=[]))
    assert screened == full.evidence
    assert all(screened[kind] for kind in ("lost_edits", "wrong_contents", "refused_edits", "stale_reads"))


def test_a_final_value_is_right_if_some_order_of_the_edits_ends_with_it():
    story, table, wrong, chance = Story(), {}, set(), random.Random(1)
    for key in map(str, range(300)):
        calls = [chance.randrange(100, 200) for _ in range(4)]
        edits = [(call, call + chance.randrange(60), chance.choice("abc")) for call in calls]
        story.write(key, "a", at=(10, 20))
        for call, end, value in edits:
            story.change(key, value, at=(call, end))
        table[key] = chance.choice(edits)[2]
        orders = (order for order in permutations(edits) if all(a[0] <= b[1] for a, b in combinations(order, 2)))
        if all(order[-1][2] != table[key] for order in orders):
            wrong.add(key)
    assert 20 < len(wrong) < 280
    assert set(story.check(table).evidence["lost_edits_refs"]) == wrong


@settings(max_examples=60, deadline=None, derandomize=True)
@given(
    st.lists(st.none() | st.dictionaries(st.text("aé\0名", max_size=12), st.sampled_from(["", "ü\t", 1]), max_size=4))
)
def test_the_columns_have_the_fields_of_the_values(rows):
    values = [None if row is None else values_of(row) for row in rows]
    names, places, name, digest = field_columns(np.array(values, object))
    fields = [(place, *field) for place, text in enumerate(values) for field in fields_of(text)]
    assert [(place, names[at]) for place, at in zip(places, name, strict=True)] == [field[:2] for field in fields]
    tokens = [field[2] for field in fields]
    assert len(set(tokens)) == len(set(digest)) == len(set(zip(tokens, digest, strict=True)))


def _lines_to_judge(edits, distinct, is_deleted):
    """Count the lines of Python that judge one hot entry which drops every fifth edit, across several faults."""
    story, value, lines = Story().add("declare", {"edits": True, "reads_may_be_stale": True}).write("x", 0), 0, 0
    for number in range(edits):
        if is_deleted:
            story.delete("x")
        story.change("x", number % distinct, "info" if number % 50 == 49 else "ok")
        value = value if number % 5 == 2 else number % distinct
        story.saw("x", value)
    faults = [FaultPeriod("kill app", at, at, at + 1) for at in range(0, story.now, story.now // 4)]

    def count(*_):
        nonlocal lines
        lines += 1
        return count

    tracer = sys.gettrace()
    sys.settrace(count)
    try:
        found = story.found({"x": value}, Asked(start_ns=0, faults=faults))
    finally:
        sys.settrace(tracer)
    assert found["stale_reads"]
    return lines


@pytest.mark.parametrize(("distinct", "is_deleted"), [(END, False), (3, False), (END, True)])
def test_the_work_for_a_hot_entry_grows_linearly(distinct, is_deleted):
    _, small, large = (_lines_to_judge(edits, distinct, is_deleted) for edits in (10, 150, 600))
    assert large < 4.2 * small


FATES = st.sampled_from(["right", "right", "reverts", "garbles", "returns", "deleted", "vanishes", "lags"])


@pytest.mark.further
@settings(max_examples=150, deadline=None, derandomize=True)
@given(st.lists(st.tuples(FATES, st.integers(1, 4), st.integers(0, 3)), min_size=1, max_size=6), st.booleans())
def test_the_counts_are_those_of_the_planted_faults(entries, has_fields):
    def value(text):
        return {"a": text, "b": "same"} if has_fields else text

    story, table, truth = (
        Story().write("proof", value("v0")).saw("proof", value("v0")),
        {"proof": value("v0")},
        Counter(),
    )
    for ref, (fate, changes, choice) in zip("uvwxyz", entries, strict=False):
        story.write(ref, value("v0"))
        for number in range(1, changes + 1):
            story.change(ref, {"a": f"v{number}"} if has_fields else f"v{number}")
        kept = choice % changes
        if fate in ("returns", "deleted"):
            story.delete(ref)
        if fate == "lags":
            story.saw(ref, value(f"v{kept}"))
        if fate not in ("deleted", "vanishes"):
            table[ref] = value({"reverts": f"v{kept}", "garbles": ""}.get(fate, f"v{changes}"))
        kinds = {"garbles": "wrong_contents", "returns": "came_back", "vanishes": "lost", "lags": "stale_reads"}
        truth.update([kinds[fate]] if fate in kinds else ["lost_edits"] * (changes - kept) * (fate == "reverts"))
    assert story.found(table) == truth


def new():
    return Story().write("x", "new")


@pytest.mark.parametrize(
    ("story", "table", "expected"),
    [
        (new().change("x", "paid").change("x", "new").change("x", "paid"), {"x": "new"}, {"lost_edits": 1}),
        (new().change("x", "paid").change("x", "new").saw("x", "paid"), {"x": "new"}, {"stale_reads": 1}),
        (new().change("x", "paid", "fail"), {"x": "paid"}, {"refused_edits": 1}),
        (new().change("x", "paid", repeats=True).change("x", "sent"), {"x": "paid"}, {}),
        (new().change("x", "paid", "info").saw("x", "paid").change("x", "sent"), {"x": "paid"}, {"lost_edits": 1}),
        (new().change("x", "paid").saw("x", "new").delete("x"), {}, {"stale_reads": 1}),
        (new().saw("x", None), {"x": "new"}, {"stale_reads": 1}),
        (new().change("x", None).saw("x", None), {"x": None}, {}),
        (new().delete("x").saw("x", "new"), {}, {"stale_reads": 1}),
        (new().saw("x", "new").saw("x", "ne"), {"x": "new"}, {"wrong_contents": 1}),
        (new().delete("x", "fail"), {}, {"lost": 1}),
        (new().delete("x", "info"), {}, {}),
        (Story().write("x", "new", "info").change("x", "paid"), {}, {"lost_edits": 1}),
        (Story().write("x", "new", at=(10, 90)).change("x", "paid", at=(40, 50)), {"x": "new"}, {"lost_edits": 1}),
        (
            Story().write("x", {"a": 1, "b": 1}, at=(50, 60)).change("x", {"a": 2}, at=(40, 70)).saw("x", {"b": 1}),
            {"x": {"b": 1}},
            {},
        ),
        (Story().change("old", "paid"), {"old": "seeded"}, {"lost_edits": 1}),
        (Story().saw("old", "paid").change("old", "sent").change("old", "paid"), {"old": "paid"}, {}),
        (Story(within_s=1).write("x", "new").change("x", "paid").saw("x", "new"), {"x": "paid"}, {}),
        (Story(within_s=1).write("x", "new").change("x", "paid"), {"x": "new"}, {"lost_edits": 1}),
    ],
)
def test_edits_are_judged_in_order(story, table, expected):
    assert story.found(table) == expected


@pytest.mark.parametrize(("method", "expected"), [("PATCH", {"came_back": 1}), ("PUT", {})])
def test_only_a_put_may_undo_a_concurrent_deletion(method, expected):
    story = new().delete("x", at=(100, 140)).change("x", "paid", at=(101, 145), request=f"{method} /x -> 200")
    assert story.found({"x": "paid"}) == expected


@pytest.mark.parametrize(("successor", "expected"), [("ok", {}), ("info", {}), (None, {"came_back": 1})])
def test_a_reused_id_is_no_entry_that_came_back(successor, expected):
    story = Story().write("x", "first", id="7").change("7", "second").delete("7")
    if successor:
        story.write("y", "third", successor, id="7" if successor == "ok" else None)
    assert story.found({"7": "third" if successor else "second"}) == expected


@pytest.mark.parametrize(("healed_ns", "kind"), [(150, "lost_edits"), (50, "stale_reads")])
def test_an_edit_that_a_fault_took_is_lost_although_it_was_replaced(healed_ns, kind):
    story = new().change("x", "paid", at=(100, 110)).saw("x", "new", at=(200, 210)).change("x", "sent")
    fault = FaultPeriod("power app", healed_ns - 20, healed_ns - 10, healed_ns)
    assert story.found({"x": "sent"}, Asked(start_ns=0, faults=[fault])) == {kind: 1}


@pytest.mark.parametrize(("seen", "lost"), [("new", 2), ("paid", 1)])
def test_each_edit_that_a_fault_took_is_counted(seen, lost):
    story = new().change("x", "paid", at=(80, 90)).change("x", "packed", at=(100, 110))
    story.saw("x", seen, at=(200, 210)).saw("x", seen).change("x", "sent")
    asked = Asked(start_ns=0, faults=[FaultPeriod("kill app", 130, 140, 150)])
    assert story.found({"x": "sent"}, asked) == {"lost_edits": lost}


@pytest.mark.parametrize(("next_read", "kind"), [("new", "lost_edits"), ("paid", "stale_reads")])
def test_sending_a_lost_value_again_does_not_hide_its_loss(next_read, kind):
    story = new().change("x", "paid", at=(100, 110)).saw("x", "new", at=(200, 210)).saw("x", next_read)
    asked = Asked(start_ns=0, faults=[FaultPeriod("kill app", 130, 140, 150)])
    assert story.change("x", "paid").found({"x": "paid"}, asked) == {kind: 1}


@pytest.mark.parametrize(("status", "code", "counts"), [("info", 500, (0, 1)), ("ok", 200, (1, None))])
def test_a_deleted_entry_that_a_late_put_may_have_restored_is_counted_apart(status, code, counts):
    story = new().change("x", "paid", status, request=f"PUT /orders/x -> {code}").delete("x")
    evidence = story.check({"x": "paid"}).evidence
    assert (evidence["came_back"], evidence.get("maybe_restored")) == counts


def test_a_reader_that_never_shows_a_written_value_proves_nothing():
    check = new().write("y", "new").check({"x": "NEW", "y": "NEW"}, proved_fields=[])
    assert (check.verdict, check.evidence["wrong_contents"]) == ("unknown", 0)


@pytest.mark.parametrize(
    ("story", "listed_before", "verdict"),
    [
        (new().delete("7"), [], "unknown"),
        (new().change("7", "paid"), [], "unknown"),
        (new().change("7", "paid").saw("7", "paid").delete("7"), ["7"], "valid"),
        (new().change("7", "paid"), ["7"], "invalid"),
    ],
)
def test_an_absent_entry_of_others_is_judged_only_if_it_was_listed(story, listed_before, verdict):
    assert story.check({"x": "new"}, listed_before=listed_before).verdict == verdict


@pytest.mark.parametrize(("healed_ns", "expected"), [(90, {"lost": 1}), (105, {})])
def test_a_deletion_that_found_nothing_excuses_a_loss_only_in_a_fault(healed_ns, expected):
    story = new().write("y", "new").delete("x", "fail", request="DELETE /x -> 404", at=(100, 110))
    asked = Asked(start_ns=0, faults=[FaultPeriod("kill app", 50, 50, healed_ns)])
    assert story.found({"y": "new"}, asked) == expected


@pytest.mark.parametrize("key", ["x", "7"])
def test_a_read_of_a_reused_id_is_no_stale_read(key):
    story = Story().write("x", "new", id="7").saw(key, "new").delete(key)
    assert story.write("y", "new", id="7", at=(90, 120)).saw(key, "new", at=(100, 110)).found({"7": "new"}) == {}


def test_edits_that_no_read_showed_prove_nothing():
    assert new().write("y", "new").change("x", "paid").delete("x").check({"y": "new"}).verdict == "unknown"


def test_the_blocks_of_another_ledger_excuse_nothing():
    story = new().change("x", "paid", request="PATCH /orders/1 -> 200")
    story.events.append(
        made_event((1, "change", ["p", "\tv"], 1, 2, "ok", 0, "users", "PATCH /users/1 -> 200", 0, None))
    )
    assert story.found({"x": "new"}, edit_requests=[["PATCH edit", 2]]) == {"lost_edits": 1}


def test_a_dead_worker_may_have_made_any_edit():
    check = new().change("x", "paid").check({"x": "sent"}, Asked(start_ns=0, lost_workers=["w1"]))
    assert check.verdict == "unknown"


@pytest.mark.parametrize(
    ("name", "count", "verdict", "lost"),
    [
        ("DELETE /orders/[id]", 2, "unknown", None),
        ("DELETE /api/orders/*", 1, "invalid", 1),
        ("POST /orders/*/delete", 2, "unknown", None),
        ("DELETE cancel", 2, "unknown", None),
        ("DELETE /cart/items/*", 2, "invalid", 2),
        ("PATCH /orders/*", 2, "invalid", 2),
    ],
)
def test_untracked_deletions_excuse_as_many_missing_writes(name, count, verdict, lost):
    story = Story()
    for ref in "xyz":
        story.write(ref, "new", request="POST /orders -> 201")
    check = story.check({"x": "new"}, edit_requests=[[name, count]])
    assert (check.verdict, check.evidence["lost"]) == (verdict, lost)


@pytest.mark.parametrize(
    "same", [(7, 7.0, "7", b"7"), (True, 1), (100, 1e2), ([1, ("a",)], ("1", [b"a"])), ({"a", "b"}, ["a", "b"])]
)
def test_values_are_compared_as_text(same):
    assert len({digest_of(token_of(one)) for one in same}) == 1
    assert len({digest_of(token_of(one)) for one in (same[0], None, "", "null", 70, 10, ["ab"])}) == 7


def test_a_token_holds_no_secret_and_no_long_value():
    row = {"password": "hunter22", "link": "https://u:hunter22@h/", "file": "hunter22" * 1000}
    tokens = dict(fields_of(selected(row, [*row, "absent"])))
    assert "hunter22" not in str(tokens)
    assert label_of(tokens["file"]).startswith("8000 bytes")
    assert tokens["absent"] == token_of(None)


@pytest.mark.parametrize(("next_read", "kind"), [("new", "stale or lost edits"), ("paid", "stale responses")])
def test_a_later_edit_does_not_show_that_a_dropped_one_was_only_read_stale(next_read, kind):
    story = new().add("declare", {"format": 2, "edits": True, "reads_may_be_stale": True})
    story.change("x", "paid").saw("x", "new").saw("x", next_read).change("x", "sent")
    assert [observation.kind for observation in story.check({"x": "sent"}).observations] == [kind]
