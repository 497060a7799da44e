"""`expect=`: the same answer is a success or a failure, by what was expected of it; its bytes are kept."""

import json
from typing import Any

import pytest

from swarmproof.load.tracking.recorder import recorder
from swarmproof.records.measurements.violations import PAYLOAD, STATUS, ViolationLog
from swarmproof.users.http import FastHttpUser, FixedRequest
from tests.load.in_process import in_process
from tests.users.http.servers import Scripted

BODY = json.dumps({"state": "new", "total": 7}).encode()
_HEAD = b"HTTP/1.1 %d Whatever\r\nContent-Length: %d\r\n\r\n"


def answer(status: int) -> bytes:
    return _HEAD % (status, len(BODY)) + BODY


def says_total(response: Any) -> str:
    return "" if response.json()["total"] == 7 else "another total"


def says_nothing_good(response: Any) -> str:
    return f"no {response.json()['state']} order was wanted"


def asserts(response: Any) -> None:
    if response.json()["total"] < 8:
        raise AssertionError("too few")  # pytest would write more into that of an `assert`


@pytest.mark.parametrize(
    ("status", "expect", "failure", "kind"),
    [
        (201, {200, 201}, None, None),
        (202, {200, 201}, "status 202 instead of 200 or 201", STATUS),
        (404, frozenset({200, 404}), None, None),
        (299, range(200, 300), None, None),
        (300, range(200, 300), "status 300 instead of 200 to 299", STATUS),
        (404, range(400, 500), None, None),
        (200, says_total, None, None),
        (200, says_nothing_good, "no new order was wanted", PAYLOAD),
        (200, lambda response: response.status_code == 200, None, None),
        (200, lambda response: response.status_code != 200, "not as expected", PAYLOAD),
        (200, asserts, "too few", PAYLOAD),
        (200, lambda response: response.json()["sum"], "KeyError in the check", PAYLOAD),
        (200, (range(200, 300), {"state": "new"}, says_total), None, None),
        (200, (range(200, 300), {"state": "old"}, says_total), "state has an unexpected value", PAYLOAD),
    ],
)
def test_an_answer_is_judged_by_what_was_expected(
    status: int, expect: Any, failure: str | None, kind: str | None, monkeypatch: pytest.MonkeyPatch
) -> None:
    kept = ViolationLog()
    monkeypatch.setattr(recorder, "violations", kept)
    with Scripted(answer(status)) as server, in_process(FastHttpUser, server.url) as (user, heard):
        for _ in range(3):  # the third one takes the short way
            user.client.get("/", expect=expect)
    if failure is None:
        assert (heard.good, heard.bad) == ({"/": 3}, {})
    else:
        assert (heard.good, heard.bad) == ({}, {("/", f"{kind}: {failure}"): 3})
        assert {one.kind for one in kept.examples} == {kind}
        assert all(BODY in one.got for one in kept.examples)


@pytest.mark.parametrize("expect", [True, "200", 200.0, [200], (200, "ok")])
def test_what_is_no_expectation_is_refused_before_anything_is_sent(expect: Any) -> None:
    with Scripted(answer(200)) as server, in_process(FastHttpUser, server.url) as (user, _):
        with pytest.raises(TypeError, match="expect= takes a status, a set or range of them"):
            user.client.get("/", expect=expect)
        with pytest.raises(TypeError, match="expect= takes a status, a set or range of them"):
            FixedRequest("GET", "/", expect=expect)
    assert not server.heads
