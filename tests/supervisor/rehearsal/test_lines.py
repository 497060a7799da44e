"""What `swarmproof try` shows of a refused request."""

import json

import pytest
from requests import Request as HttpRequest
from requests import Response

from swarmproof.client.recording.failures import RequestFailure
from swarmproof.core.redaction.credentials import Credentials
from swarmproof.load.script.exchanges import RawExchange
from swarmproof.records.examples.exchange import Exchange, safe_bytes
from swarmproof.records.examples.steps import Request, Step
from swarmproof.report.text.steps import step_lines


@pytest.mark.parametrize(
    ("reply", "has_bodies", "is_shown"), [("", True, True), ("no", True, False), ("", False, False)]
)
def test_a_reply_without_a_body_shows_its_head(reply, has_bodies, is_shown):
    heads = {"request_headers": (("X-Sent", "1"),), "reply_headers": (("X-Got", "2"),), "reason_phrase": "Needs CSRF"}
    step = Step("Editor", "save", [Request(Exchange("PUT /a", "400", reply, "refused", **heads), is_http=True)])
    text = "\n".join(step_lines(step, has_bodies=has_bodies))
    assert [part in text for part in ("X-Sent: 1", "X-Got: 2", "400 Needs CSRF")] == [is_shown] * 3


def test_an_error_is_shown_once_and_with_its_request():
    requests = [Request(Exchange("PUT /a", "400", "no", "wrong status")), Request(Exchange("GET /b", "200"))]
    before, after = "\n".join(step_lines(Step("Editor", "save", requests, problems=["wrong status: 400"]))).split("/b")
    assert (before.count("wrong status"), after.count("wrong status")) == (1, 0)


@pytest.mark.parametrize(
    ("value", "shown"),
    [
        ("Bearer hunter2", "Bearer ***"),
        ("Bearer Bearer hunter2", "Bearer Bearer ***"),
        ("Basic b'aHVudGVyMg=='", "Basic b'***'"),
        ("Bearer None", "Bearer None"),
        ("Basichunter2", "*** (no scheme)"),
        ("hunter2 horse", "*** (an unregistered scheme)"),
    ],
)
def test_an_authorization_shows_only_its_form(value, shown):
    failure = RequestFailure("refused")
    failure.sent_head = f"GET / HTTP/1.1\r\nAuthorization: {value}\r\n\r\n"
    raw = RawExchange("GET", "/", exception=failure)
    assert raw.redacted(raw.credentials(), is_detailed=True).request_headers == (("Authorization", shown),)


@pytest.mark.parametrize(("data", "shown"), [("AUTH\tpä\r\n", r"'AUTH\t***\r\n'"), ("\0Apä", "hex 00 41 ** ** **")])
def test_encoded_bytes_are_exact_except_for_credentials(data, shown):
    assert safe_bytes(data.encode(), 100, Credentials(["pä"])) == shown


@pytest.mark.parametrize(
    ("reply", "part"),
    [("<html><p>Sign in", "HTML"), (json.dumps({"rows": [{"id": 1}] * 99, "next": 2}), "{rows: [99 × {id}], next}")],
    ids=["page", "list"],
)
def test_a_shortened_reply_says_what_it_was(reply, part):
    step = Step("", "orders", [Request(Exchange("GET /", "200", reply), is_http=True)], problems=["wrong"])
    assert part in "\n".join(step_lines(step))


@pytest.mark.parametrize(("reply", "is_shown"), [("expired", False), ("locked", True)])
def test_only_a_new_failure_is_explained(reply, is_shown):
    first, second = (Step("A", "b", [Request(Exchange("login", "7", text, "error 7"))]) for text in ("expired", reply))
    assert (reply in "\n".join(step_lines(second, earlier=[first]))) == is_shown


@pytest.mark.parametrize(("rules", "shown"), [(2_000, "down for repairs"), (150_000, "without text")])
def test_a_page_that_begins_with_styles_does_not_look_empty(rules, shown):
    page = f"<html><style>{'p {}' * rules}</style><p>down for repairs</p></html>"
    response = Response()
    response._content = page.encode()
    assert shown in RawExchange("GET", "/", response).reply()


def test_the_servers_product_is_no_token():
    response = Response()
    response.status_code, response._content = 503, b"nginx/1.22.1 key/7f3a9c21"
    response.headers["Server"] = "nginx/1.22.1"
    assert list(RawExchange("GET", "/", response).possible_tokens().values) == ["key/7f3a9c21"]


def test_a_redirected_form_shows_the_headers_that_were_sent_with_it():
    first, last = Response(), Response()
    first.request = HttpRequest("POST", "http://shop/login", data={"name": "a"}).prepare()
    last.request, last.history, last.status_code = HttpRequest("GET", "http://shop/home").prepare(), [first], 200
    raw = RawExchange("POST", "/login", last)
    shown = raw.redacted(raw.credentials(), is_detailed=True)
    assert shown.request_body == "name=a"
    assert ("Content-Type", "application/x-www-form-urlencoded") in shown.request_headers


def test_a_form_that_was_sent_on_to_another_host_shows_that_it_lost_its_authorization():
    first, last = Response(), Response()
    first.request = HttpRequest("POST", "http://shop/pay", data={"sum": "1"}, auth=("a", "b")).prepare()
    last.request = HttpRequest("POST", "http://bank/pay", data={"sum": "1"}).prepare()
    last.history, last.status_code = [first], 401
    raw = RawExchange("POST", "/pay", last)
    shown = raw.redacted(raw.credentials(), is_detailed=True)
    assert set(dict(shown.request_headers)) == {"Content-Type", "Content-Length"}
