"""Secrets that are printed apart from their names: in cookie jars, and in the result of `expect=`."""

import json
from http.cookiejar import CookieJar
from http.cookies import SimpleCookie

import pytest
from requests import Response
from requests.cookies import cookiejar_from_dict

from swarmproof.core.redaction import redact
from swarmproof.users.http.expect import wrong

SECRET = "Made1upMade2upMade3up"


def test_printed_cookies_lose_their_values():
    cookies = {"connect.sid": f"s%3A{SECRET}", "other": f"a {SECRET}"}
    jar, simple = cookiejar_from_dict(cookies, CookieJar()), SimpleCookie(cookies)
    for printed in (cookiejar_from_dict(cookies), jar, simple, simple["connect.sid"]):
        for text in (str(printed), repr(printed)):
            assert SECRET in text
            assert SECRET not in redact(text)
    assert redact(str(jar)).count("=*** for ") == 2


@pytest.mark.parametrize("path", ["accessToken", "tokens", "tokens.0", "credentials.value", "user.password", "user"])
def test_an_unexpected_value_of_a_secret_member_is_hidden(path):
    body = {"accessToken": SECRET, "tokens": [SECRET], "credentials": {"value": SECRET}, "user": {"password": SECRET}}
    response = Response()
    response._content = json.dumps(body | {"name": "Ann"}).encode()
    assert "Made1up" not in "".join(wrong({path: "x"}, response))
    assert "Made1up" not in "".join(wrong({"refreshToken": SECRET}, response))
    assert "'Ann'" in wrong({"name": "Bob"}, response).detail


def test_only_an_ordinary_page_token_stays():
    assert redact("/a?pageToken=last&next_token=2") == "/a?pageToken=last&next_token=2"
    assert redact(f"/a?pageToken={SECRET}&token=last") == "/a?pageToken=***&token=***"
