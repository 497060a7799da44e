"""A row of Locust's failures quotes the replies of its examples, if they add something."""

import pytest

from swarmproof.records.examples.exchange import Exchange
from swarmproof.records.examples.stored import Example
from swarmproof.report.failures import failure_rows, failures_of


@pytest.mark.parametrize(
    ("error", "replies", "quoted"),
    [
        ("LocustBadStatusCode(code=422)", ['{"code": 1001}'], [True]),
        ("status 404", ["no order 1", "no order 2", "no shop"], [True, False, True]),
        ("error 7: seat N is taken", ['{"code": 7, "message": "seat 12 is taken"}'], [False]),
        ("error 7: invalid", ['{"code": 7, "message": "invalid", "data": "quantity"}'], [True]),
    ],
)
def test_each_new_reply_is_quoted_for_its_own_error(error, replies, quoted):
    rows = [{"type": "GET", "operation": "/", "error": text, "count": n} for n, text in ((2, error), (1, "timed out"))]
    examples = [Example("GET /", 0, Exchange("GET /", reply=reply, error=error)) for reply in replies]
    (*_, text), (*_, other) = failure_rows(failures_of({"errors": rows}, examples))
    assert ([reply in text for reply in replies], other) == (quoted, "timed out")
