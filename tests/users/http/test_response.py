"""A response's JSON, text and headers equal those of the libraries that Locust uses."""

import json
from collections.abc import Callable
from typing import Any

import pytest
from charset_normalizer import detect
from geventhttpclient.header import Headers
from hypothesis import given, settings
from hypothesis import strategies as st

from swarmproof.protocols.http_parsing.heads import head_of
from swarmproof.users.http.response import Response

CHARSETS = {
    "application/json": "utf-8",
    'application/json; charset="UTF-8"': "UTF-8",
    "text/plain": "ISO-8859-1",
    "application/json;charset=utf-16": "utf-16",
    "application/json;charset=utf-8-sig": "utf-8-sig",
    "application/json;charset=unknown": "unknown",
}
EDGES = [b"%d" % (limit + step) for limit in (2**63, -(2**63), 2**64, 10**19, 10**400) for step in (-1, 0, 1)]
EDGES += rb'NaN -Infinity 1e999 1e-999 -0 -0.0 -0e0 01 1. "\ud800" "\udc00\ud800" "\ud83d\ude00" "\u0000" [1,]'.split()
EDGES += [b"", b"9" * 5_000, b"\xef\xbb\xbf1", b'"\xff"', b'"\xed\xa0\x80"', b'"\xc3\xa9"', b'"\t"', b"1\0", b"\f1"]
EDGES += [b'{"a":1,"b":2,"a":3}', "[1]".encode("utf-16"), b"4.9e-324", b"2.4703282292062328e-324"]
TEXTS = st.recursive(
    st.sampled_from(EDGES)
    | st.from_regex(rb"-?(0|[1-9][0-9]{0,24})(\.[0-9]{1,30})?([eE][-+]?[0-9]{1,3})?", fullmatch=True)
    | st.builds(json.dumps, st.text() | st.floats() | st.none(), ensure_ascii=st.booleans()).map(str.encode),
    lambda inner: st.lists(inner).map(lambda items: b"[%b]" % b",".join(items)) | inner.map(b'{"a":%b}'.__mod__),
    max_leaves=4,
)


def response(body: bytes, fields: str = "Content-Type: application/json\r\n") -> Response:
    made = Response()
    made.parsed_head = head_of(f"HTTP/1.1 200 OK\r\nContent-Length: {len(body)}\r\n{fields}\r\n".encode("latin-1"))
    made.received_data = body
    return made


def outcome(load: Callable[[], Any]) -> Any:
    try:
        return repr(load())  # tells 1 from 1.0 and 0.0 from -0.0
    except (ValueError, LookupError, RecursionError) as error:
        return type(error), str(error)


def compare(body: bytes, content_type: str = "application/json") -> None:
    made, charset = response(body, f"Content-Type: {content_type}\r\n"), CHARSETS[content_type]
    assert outcome(made.json) == outcome(lambda: json.loads(str(body, charset, "replace")))
    assert made.encoding == charset


@pytest.mark.extended
@given(TEXTS)
@settings(max_examples=400, derandomize=True, deadline=None)
def test_generated_json_gives_the_standard_result_or_error(body: bytes) -> None:
    compare(body)


@pytest.mark.parametrize("content_type", CHARSETS)
def test_edge_cases_give_the_standard_result_or_error(content_type: str) -> None:
    for edge in EDGES:
        for form in b"%b", b"[%b]", b"[0,%b]", b'{"a":%b}', b" %b", b"\t%b", b"\r%b", b"\n%b":
            compare(form % edge, content_type)


@pytest.mark.parametrize("depth", [200, 768, 769, 1_010, 1_024, 100_000])
def test_deep_nesting_gives_the_standard_result_or_error(depth: int) -> None:
    compare(b"[" * depth + b"]" * depth)
    compare(b'{"a":' * depth + b"1" + b"}" * depth)


@pytest.mark.parametrize("form", [b"[%b]", b"%b", b"1],[[%b]", b"[%b]],[", b"[%b],"])
def test_many_containers_give_the_standard_result_or_error(form: bytes) -> None:
    compare(form % b",".join([b"{}"] * 1_000))


def test_json_honours_options_and_an_assigned_encoding() -> None:
    made = response('["é",1.10]'.encode())
    assert made.json(parse_float=str) == ["é", "1.10"]
    made.encoding = "latin-1"
    assert made.json() == ["Ã©", 1.1]


@pytest.mark.parametrize("charset", ["utf-8", "utf-8-sig", "utf-16"])
def test_json_and_text_need_no_declared_charset(charset: str) -> None:
    assert response("var name = 'Zoë 東京';\n".encode(charset), "").text == "var name = 'Zoë 東京';\n"
    assert response('{"name": "José"}'.encode(charset), "").json() == {"name": "José"}


@pytest.mark.parametrize("body", [b"", b"<a>text</a>\r\n", "Grüße aus Köln".encode(), "some text".encode("utf-16-le")])
def test_an_undeclared_charset_is_detected(body: bytes) -> None:
    made, charset = response(body, ""), str(detect(body)["encoding"])
    assert (made.text, made.encoding) == (str(body, charset), charset)


@given(st.lists(st.tuples(st.sampled_from(["A", "a", "X-A", "Set-Cookie", "1"]), st.sampled_from(["", "É", "a: b"]))))
@settings(max_examples=100, derandomize=True, deadline=None)
def test_headers_equal_those_of_geventhttpclient(fields: list[tuple[str, str]]) -> None:
    headers = response(b"", "".join(f"{name}: {value}\r\n" for name, value in fields)).headers
    expected = Headers([("Content-Length", "0"), *fields])
    assert type(headers) is Headers
    assert list(dict.items(headers)) == list(dict.items(expected))
