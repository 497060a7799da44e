"""A declaration that `next` proposes, or that the reads contradict, never leads to a false loss."""

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from swarmproof.records.histories.attempts import Delivery, ServerAnswer
from swarmproof.records.histories.block_traces import BlockTrace, StoredAttempt
from swarmproof.records.histories.ledgers import STALLED_LEDGER
from tests.workloads.ledger.values.stories import Story

KINDS = ["write", "change", "delete"]
NOT_THE_LEADER = StoredAttempt("JSONRPC", "book", Delivery.ANSWERED, None, ServerAnswer.ERROR, "421", failed=True)


def check_of(steps, status, declaration="", lost=()):
    """Each step is a kind, and whether the application applies it. All get `status`."""
    story, table = Story(within_s=30 if declaration == "within=" else None).write("kept", "new"), {"kept": "new"}
    story.add("declare", {"format": 2, "refused": [status] * (declaration == "refused=")})
    outcome = {"": "info", "refused=": "fail", "within=": "ok"}[declaration]
    attempt = StoredAttempt("POST", "/orders", Delivery.ANSWERED, status) if status else NOT_THE_LEADER
    request = BlockTrace([attempt]).pack()
    for number, (kind, is_applied) in enumerate(steps):
        ref = f"r{number}"
        if kind == "write":
            story.write(ref, "new", outcome, request=request).add("detail", [ref, None, 1])
            table |= {ref: "new"} if is_applied else {}
        elif kind == "change":
            story.write(ref, "new").change(ref, "paid", outcome, request=request)
            table[ref] = "paid" if is_applied else "new"
        else:
            story.write(ref, "new").delete(ref, outcome, request=request)
            table |= {} if is_applied else {ref: "new"}
    return story.check({ref: value for ref, value in table.items() if ref not in lost})


def proposed(check):
    steps = [found.next_step for found in check.observations if found.kind == STALLED_LEDGER]
    return [name for name in ("refused=", "within=") if any(name in step for step in steps)]


@settings(max_examples=150, deadline=None, derandomize=True)
@given(
    st.lists(st.tuples(st.sampled_from(KINDS), st.booleans()), min_size=1, max_size=5),
    st.sampled_from([202, 409, 422, 500]),
)
def test_following_a_proposed_declaration_leaves_a_correct_application_valid(steps, status):
    for declaration in proposed(check_of(steps * 2, status)):
        assert check_of(steps * 2, status, declaration).verdict == "valid"


@pytest.mark.parametrize(
    ("kind", "status", "is_applied", "expected"),
    [
        *((kind, 409, False, ["refused="]) for kind in KINDS),
        *((kind, 409, True, []) for kind in KINDS[1:]),
        *((kind, 202, True, ["within="]) for kind in KINDS[1:]),
        *(("write", status, False, []) for status in (202, 302, 403, 421, 503, None)),
    ],
)
def test_the_declaration_follows_from_the_status_and_the_reads(kind, status, is_applied, expected):
    check = check_of([(kind, is_applied)] * 6, status)
    assert STALLED_LEDGER in [found.kind for found in check.observations]
    assert proposed(check) == expected


@pytest.mark.parametrize(
    ("status", "lost", "expected"),
    [
        (202, [], ("unknown", None)),
        (409, [], ("unknown", None)),
        (500, [], ("unknown", None)),
        (202, ["kept"], ("invalid", 1)),
        (404, [], ("invalid", 3)),
        (400, ["kept"], ("invalid", 4)),
    ],
)
def test_an_entry_that_a_refused_deletion_may_have_removed_is_not_lost(status, lost, expected):
    check = check_of([("delete", True)] * 3 + [("delete", False)], status, "refused=", lost)
    assert (check.verdict, check.writes.lost) == expected


@pytest.mark.parametrize("kind", ["change", "delete"])
@pytest.mark.parametrize(
    ("status", "is_late", "verdict"), [(202, True, "unknown"), (202, False, "invalid"), (200, True, "invalid")]
)
def test_a_missing_edit_is_not_lost_if_another_202_took_effect_late(kind, status, is_late, verdict):
    request = BlockTrace([StoredAttempt("PUT", "/orders", Delivery.ANSWERED, status)]).pack()
    story, table = Story(), dict.fromkeys(["kept", "first", "queued"], "new")
    for ref in table:
        story.write(ref, "new")
    for ref in ("first", "queued"):
        getattr(story, kind)(ref, *["paid"] * (kind == "change"), request=request).saw(ref, "new")
    if is_late and kind == "change":
        table["first"] = "paid"
    elif is_late:
        del table["first"]
    assert story.check(table).verdict == verdict


@pytest.mark.parametrize(
    ("method", "status", "is_offered"), [("GET", 302, True), ("GET", 500, False), ("POST", 302, False)]
)
def test_a_delete_link_is_offered_acknowledge(method, status, is_offered):
    request = BlockTrace([StoredAttempt(method, "/delete", Delivery.ANSWERED, status)]).pack()
    story = Story().write("kept", "new").write("gone", "new").delete("gone", "info", request=request)
    (stalled,) = (found for found in story.check({"kept": "new"}).observations if found.kind == STALLED_LEDGER)
    assert ("acknowledge()" in stalled.next_step) == is_offered


def test_a_ledger_that_ends_at_a_rate_limit_counts_every_indeterminate_write():
    story, table = Story(), {}
    for number, status in enumerate([200] * 40 + [429] * 7 + [503] * 2 + [200] + [429] * 8):
        ref, request = f"r{number}", BlockTrace([StoredAttempt("POST", "/orders", Delivery.ANSWERED, status)]).pack()
        story.write(ref, "new", "ok" if status == 200 else "info", request=request).add("detail", [ref, None, 1])
        table |= {ref: "new"} if status == 200 else {}
    (stalled,) = (found for found in story.check(table).observations if found.kind == STALLED_LEDGER)
    facts = ("last 8 writes", "17 indeterminate", "41 acknowledged", "15 × status 429, 2 × status 503")
    assert [fact for fact in facts if fact not in stalled.text] == []
