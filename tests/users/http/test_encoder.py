"""Request bytes against the standard library and requests, and the guards against header injection."""

import json
from urllib.parse import urlencode, urlsplit
from uuid import UUID

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st
from requests.structures import CaseInsensitiveDict
from requests.utils import requote_uri

from swarmproof.protocols.errors import LocalProtocolError
from swarmproof.users.http import ids
from swarmproof.users.http.cookies import Cookies
from swarmproof.users.http.messages.bodies import body_of, with_params
from swarmproof.users.http.messages.encoder import Encoder
from swarmproof.users.http.messages.urls import parse_base

HOST = "http://127.0.0.1:81"
SCALARS = st.booleans() | st.integers(-(2**80), 2**80) | st.floats() | st.text(max_size=6)
seeded = settings(max_examples=100, deadline=None, derandomize=True, suppress_health_check=list(HealthCheck))


def new_encoder():
    return Encoder(parse_base(HOST), (("X-Share", "5%s"),), "X-Request-Id", False)


def check_target(path):
    split = urlsplit((HOST + path).strip())
    expected = requote_uri(split.path + (f"?{split.query}" if split.query else ""))
    for url in (path, HOST + path):
        assert new_encoder().template("GET", url).lines.startswith(f"GET {expected} HTTP/1.1\r\nHost:".encode())


@seeded
@given(st.text("a2F/?#% ü[]\r\n\t", max_size=8))
def test_targets_are_quoted_as_by_requests(text):
    check_target("/" + text)


def test_every_character_and_escape_is_quoted_as_by_requests():
    for byte in range(256):
        for text in (chr(byte), f"%{byte:02x}", f"%{byte:02X}"):
            check_target("/a" + text)


@seeded
@given(st.recursive(st.none() | SCALARS, lambda inner: st.lists(inner) | st.dictionaries(SCALARS, inner), max_leaves=6))
def test_json_is_that_of_the_standard_library(value):
    document = [value, 2**70, float("nan")]
    assert body_of(None, document, None).data == json.dumps(document).encode()


def test_json_is_refused_as_by_the_standard_library():
    cycle = []
    cycle.append(cycle)
    for value, error in ((cycle, ValueError), ([UUID(int=1)], TypeError)):
        with pytest.raises(error):
            body_of(None, value, None)


@pytest.mark.further
@seeded
@given(st.dictionaries(SCALARS, SCALARS | st.binary() | st.lists(SCALARS, min_size=1), min_size=1, max_size=3))
def test_forms_and_params_are_those_of_the_standard_library(data):
    expected = urlencode(data, doseq=True)
    assert body_of(data, None, None).data == expected.encode()
    assert with_params("/a?b#c", data) == f"/a?b&{expected}#c"


@pytest.mark.parametrize("value", ["a\r\nX-B: b", "a\n", "\r", "\0", "\x7f", "€", b"a\r\n", ["a", "b\r\n"]])
def test_a_bad_value_is_refused_also_after_a_good_one(value):
    encoder = new_encoder()
    encoder.template("GET", "/", {"X-A": "good"})
    for _ in range(2):
        with pytest.raises(LocalProtocolError, match="X-A"):
            encoder.template("GET", "/", {"X-A": value})


@pytest.mark.parametrize("mapping", [dict, CaseInsensitiveDict])
def test_each_request_keeps_its_own_values(mapping, monkeypatch):
    monkeypatch.setattr(ids, "own", ids.own.copy())
    encoder, headers, templates = new_encoder(), mapping(), []
    values = ["a: %s", "\té", 1, True, 1.0]  # the last three compare equal
    for value in values:
        headers["X-Request-ID"] = value
        templates.append(encoder.template("POST", "/", headers))
    for value, template in zip(values, templates, strict=True):
        end = f"X-Share: 5%s\r\nX-Request-ID: {value}\r\nContent-Length: 1\r\n\r\nx"
        assert encoder.write(template, b"x", Cookies(), 1).endswith(end.encode("latin-1"))
        assert template.fields.own_ids == (template.fields.headers["x-request-id"],) == (str(value),)
