"""The product knows none of the applications, and the comparison of `.ci/field` can fail."""

import json
import re
from collections import Counter

import pytest

from tests.field.applications import APPLICATIONS
from tests.field.calls import Call, http_call
from tests.field.capture import Exchange
from tests.field.comparison import KILLED, LOSS, Truth, compare
from tests.field.truth import Objects
from tests.project.source_folders import SOURCE
from tests.support.processes import ROOT


def test_the_product_names_no_application() -> None:
    names = [application.name.replace("-", "[-_]?") for application in APPLICATIONS]
    pattern = re.compile("|".join([*names, "neovim"]).encode())
    files = [file for top in SOURCE for file in (ROOT / top).rglob("*") if file.is_file() and file.suffix != ".pyc"]
    assert {file: found[0] for file in files if (found := pattern.search(file.read_bytes().lower()))} == {}


def test_the_truth_counts_each_kind_of_loss() -> None:
    calls = [Call("POST /notes", "{}", True, json.dumps({"data": {"id": key}})) for key in (1, 2, 3, 4, 5, 5)]
    calls += [Call("PATCH /notes/1", json.dumps({"title": title}), True) for title in ("replaced", "kept", "lost")]
    calls += [Call("PATCH /notes/1", '{"title": "refused"}', False)]
    calls += [Call("DELETE /notes/2", "", True), Call("DELETE /notes/3", "", None)]
    counts = Objects("notes", "/notes", dict).count(calls, {"1": {"title": "kept"}, "2": {}, "5": {}})
    assert counts == Counter(acknowledged=6, changes=3, deletions=1, lost=2, lost_edits=1, came_back=1)


@pytest.mark.parametrize(("body", "is_ok"), [("", False), ('{"a"', False), ('{"a":"é"}', None)])
def test_only_a_complete_request_may_take_effect_without_a_reply(body: str, is_ok: bool | None) -> None:
    request = f"PUT /notes/1 HTTP/1.1\r\nContent-Length: 10\r\n\r\n{body}".encode()
    assert http_call(Exchange(request, is_marked=True)) == Call("PUT /notes/1", body, is_ok)


def _mismatches(condition=LOSS, *, lost=2, reported=2, acknowledged=9, requests=20, code=1, starts=2, name="notes"):
    word = "invalid" if reported else "valid"
    check = {"name": f"ledger {name}", "verdict": word, "evidence": {"acknowledged": acknowledged, "lost": reported}}
    verdict = {"verdict": word, "checks": [check], "answers": {"recovery": {"value": "yes"}}}
    totals = {"count": requests, "failed": 0, "unknown": 0, "cancelled": 0}
    truth = Truth({"notes": Counter(acknowledged=9, lost=lost)}, 20, None, starts, absences=2)
    return compare(condition, code, verdict, totals, truth).mismatches


@pytest.mark.parametrize(
    ("status", "reported", "at_least", "is_right"),
    [(409, 2, True, True), (409, 2, False, False), (409, 1, True, False), (409, 4, True, False), (404, 2, True, False)],
)
def test_only_a_lower_bound_may_omit_an_object_whose_deletion_got_a_conflict(status, reported, at_least, is_right):
    calls = [Call("POST /notes", "{}", True, json.dumps({"id": key})) for key in (1, 2, 3, 4)]
    calls += [Call("PATCH /notes/4", "{}", True), Call("DELETE /notes/4", "", True)]
    reply = f"HTTP/1.1 {status} No\r\n\r\n".encode()
    calls.append(http_call(Exchange(b"DELETE /notes/1 HTTP/1.1\r\n\r\n", reply=reply, is_marked=True)))
    truth = Truth({"notes": Objects("notes", "/notes", dict).count(calls, {})}, 6, None, 2)
    evidence = {"acknowledged": 4, "changes": 1, "deletions": 1, "lost": reported, "lost_at_least": at_least}
    check = {"name": "ledger notes", "verdict": "invalid", "evidence": evidence}
    verdict = {"verdict": "invalid", "checks": [check], "answers": {"recovery": {"value": "yes"}}}
    totals = {"count": 7, "failed": 1, "unknown": 0, "cancelled": 0}
    assert len(compare(LOSS, 1, verdict, totals, truth).mismatches) == (0 if is_right else 1)


def test_right_answers_match() -> None:
    assert _mismatches() == _mismatches(KILLED, lost=0, reported=0, code=0) == _mismatches(requests=22) == []


@pytest.mark.parametrize(
    "wrong",
    [
        {"reported": 1},
        {"acknowledged": 8},
        {"acknowledged": 10},
        {"requests": 23},
        {"condition": KILLED, "lost": 0, "reported": 0, "code": 0, "requests": 21},
        {"code": 0},
        {"starts": 1},
        {"name": "others"},
        {"lost": 0, "reported": 0, "code": 0},
    ],
    ids=str,
)
def test_a_wrong_answer_or_an_empty_case_is_a_mismatch(wrong: dict) -> None:
    assert _mismatches(**wrong)
