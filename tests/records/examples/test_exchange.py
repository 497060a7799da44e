"""An exchange shows the server's reason, and neither the request's credentials nor anything that a terminal obeys."""

import base64
import html
import json
from urllib.parse import quote, quote_plus

import pytest
from requests import Request, Response

from swarmproof.core.redaction.credentials import Credentials
from swarmproof.load.script.exchanges import RawExchange
from swarmproof.records.examples.exchange import safe_text

SECRET = "Zq8&vK2/x<Lm9+Tr4w"
REQUESTS = {
    "bearer": ([], [("Authorization", f"Bearer {SECRET}")], []),
    "basic": ([], [("authorization", "Basic " + base64.b64encode(f"bob:{SECRET}".encode()).decode())], []),
    "header": ([], [("X-Api-Key", SECRET)], []),
    "cookie": ([], [("Cookie", f"lang=en; shop={quote(SECRET)}")], []),
    "userinfo": ([f"http://bob:{quote_plus(SECRET)}@localhost/"], [], []),
    "query": ([f"/a?page=1&api_key={quote_plus(SECRET)}"], [], []),
    "json": ([], [], [json.dumps({"user": {"password": SECRET}}).encode()]),
    "end of a long body": ([], [], [json.dumps({"file": "x" * 1_000_000, "password": SECRET})]),
    "form": ([], [], [f"user=bob&password={quote_plus(SECRET)}&lang=en"]),
    "multipart": ([], [], [f'--b\r\nContent-Disposition: form-data; name="token"\r\n\r\n{SECRET}\r\n--b--']),
    "call": ([], [], [("login", [{"credentials": {"value": SECRET}}])]),
}
QUOTED = [
    SECRET,
    quote_plus(quote_plus(SECRET)),
    quote_plus(SECRET).replace("%2F", "%2f"),
    html.escape(SECRET).replace("/", "&#x2F;"),
    SECRET.replace("&", "\\u0026").replace("<", "\\u003c"),
    base64.b64encode(SECRET.encode()).decode(),
    SECRET.encode().hex(),
]


@pytest.mark.parametrize("place", REQUESTS)
def test_a_credential_is_hidden_however_the_reply_spells_it(place):
    credentials = Credentials.of_request(*REQUESTS[place])
    for quoted in QUOTED:
        assert safe_text(f"bob in en sent {quoted} twice".encode(), 200, credentials) == "bob in en sent *** twice"


def test_an_ordinary_password_is_hidden_as_a_whole_word():
    credentials = Credentials.of_request([], [], ['{"password": "pass", "otp": 4711}'])
    assert safe_text("pass and 4711 do not bypass it", 99, credentials) == "*** and *** do not bypass it"


def test_no_cut_shows_a_part_of_a_secret():
    for chars in range(5, 60):
        shown = safe_text(f"no {SECRET} " * 5_000, chars, Credentials([SECRET]))
        assert set(shown) <= set("no *…")
        assert len(shown) <= chars


def test_a_reply_stays_text():
    assert safe_text("a\x1b[2J\u202eb\rc\r\nü".encode(), 99) == "a\\x1b[2J\\u202eb\\rc\nü"
    assert safe_text(b"\x00\xffs3cr3t\x01", 99, Credentials(["s3cr3t"])) == "hex 00 ff ** ** ** ** ** ** 01"
    assert len(safe_text(bytes(1_000_000), 100)) <= 100
    assert len(safe_text("\x1b" * 100, 100)) <= 100


@pytest.mark.parametrize(
    ("replied", "ids"),
    [
        ({}, {"X-Request-Id": "a1"}),
        ({"x-request-id": "a1"}, {"X-Request-Id": "a1"}),
        ({"X-Request-Id": "b2"}, {"X-Request-Id": "b2", "X-Request-Id (sent)": "a1"}),
    ],
)
def test_the_id_that_a_server_replaced_does_not_hide_its_own(replied, ids):
    response = Response()
    response.status_code, response._content = 200, b""
    response.request = Request("GET", "http://localhost/", headers={"X-Request-Id": "a1"}).prepare()
    response.headers.update(replied)
    assert dict(RawExchange("GET", "/", response).redacted(Credentials([])).ids) == ids
