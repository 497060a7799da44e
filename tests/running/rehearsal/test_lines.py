"""What `swarmproof try` shows of a refused request."""

import pytest

from swarmproof.records.examples.exchange import Exchange
from swarmproof.records.examples.steps import Request, Step
from swarmproof.report.text.steps import step_lines


@pytest.mark.parametrize(
    ("reply", "has_bodies", "is_shown"), [("", True, True), ("no", True, False), ("", False, False)]
)
def test_a_reply_without_a_body_shows_its_head(reply, has_bodies, is_shown):
    heads = {"request_headers": (("X-Sent", "1"),), "reply_headers": (("X-Got", "2"),), "reason_phrase": "Needs CSRF"}
    step = Step("Editor", "save", [Request(Exchange("PUT /a", "403", reply, "refused", **heads), is_http=True)])
    text = "\n".join(step_lines(step, has_bodies=has_bodies))
    assert [part in text for part in ("X-Sent: 1", "X-Got: 2", "403 Needs CSRF")] == [is_shown] * 3


def test_an_error_is_shown_once_and_with_its_request():
    requests = [Request(Exchange("PUT /a", "400", "no", "wrong status")), Request(Exchange("GET /b", "200"))]
    before, after = "\n".join(step_lines(Step("Editor", "save", requests, problems=["wrong status: 400"]))).split("/b")
    assert (before.count("wrong status"), after.count("wrong status")) == (1, 0)
