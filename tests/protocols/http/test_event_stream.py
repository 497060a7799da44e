"""The parser of server-sent events, against the standard's algorithm written out on the whole text."""

import re
from itertools import pairwise

import pytest
from hypothesis import given, seed, settings
from hypothesis import strategies as st

from swarmproof.protocols.errors import RemoteProtocolError
from swarmproof.protocols.event_stream import MAX_EVENT_BYTES, Event, EventParser, check_response

BOM = b"\xef\xbb\xbf"
TOKENS = [b"data", b"data:", b"data: ", b"event:", b"id:", b"id", b"retry:", b":", b" ", b"\r", b"\n", b"\r\n", b"\n\n"]
TOKENS += [BOM, b"\0", b"7", b"x", "é".encode(), "٣".encode(), b"\xff", b"\xe2\x82", b"\x0b", b"\xc2\x85", b"Data"]


def by_the_standard(body: bytes) -> list[Event]:
    events, data, kind, last_id, retry = [], "", "", "", None
    for line in re.split("\r\n|\r|\n", body.decode("utf-8", "replace").removeprefix("\ufeff"))[:-1]:
        name, _, value = line.partition(":")
        value = value.removeprefix(" ")
        if not line:
            events += [Event(data[:-1], kind or "message", last_id, retry)] if data else []
            data = kind = ""
        elif name == "data":
            data += value + "\n"
        elif name == "event":
            kind = value
        elif name == "id" and "\0" not in value:
            last_id = value
        elif name == "retry" and re.fullmatch("[0-9]+", value):
            retry = int(value)
    return events


def parsed(body: bytes, cuts: list[int]) -> list[Event]:
    parser = EventParser()
    return [event for a, b in pairwise([0, *sorted(cuts), len(body)]) for event in parser.feed(body[a:b])]


@pytest.mark.parametrize(
    ("body", "events"),
    [
        (BOM + b"data: a\r\ndata:  b\r\n\r\n", [Event("a\n b")]),
        (BOM + BOM + b"data: a\n\n" + BOM + b"data: b\n\n", []),
        (b"data\r\rdata\rdata\r\rdata:", [Event(""), Event("\n")]),
        (b": note\nevent: a\n\ndata: 1\n\nevent: b\ndata: 2\n\n", [Event("1"), Event("2", "b")]),
        (b"id: 1\n\nid: a\0\ndata: x\n\nid\ndata: y\n\n", [Event("x", id="1"), Event("y")]),
        (b"retry: 5\nretry: -1\nretry: 1s\ndata: \xc3\xa9\xff\n\ndata: z\n", [Event("é\ufffd", retry=5)]),
    ],
)
def test_events_are_the_same_wherever_the_body_is_split(body: bytes, events: list[Event]) -> None:
    for cuts in [list(range(len(body))), *([at] for at in range(len(body)))]:
        assert parsed(body, cuts) == events


@pytest.mark.extended
@seed(41)
@settings(max_examples=400, deadline=None, database=None)
@given(st.lists(st.sampled_from([*TOKENS, *[b"\ndata:"] * 6]), min_size=8, max_size=50).map(b"".join), st.data())
def test_any_body_gives_the_events_of_the_standard(body: bytes, data: st.DataObject) -> None:
    cuts = data.draw(st.lists(st.integers(0, len(body)), max_size=12))
    assert parsed(body, cuts) == parsed(body, list(range(len(body)))) == by_the_standard(body)


@pytest.mark.parametrize("piece", [b"x" * 65_536, b"data: " + b"x" * 65_529 + b"\n"], ids=["line", "event"])
def test_what_never_ends_is_refused_at_the_limit(piece: bytes) -> None:
    parser = EventParser()
    for _ in range(MAX_EVENT_BYTES // len(piece)):
        assert parser.feed(piece) == []
    with pytest.raises(RemoteProtocolError):
        parser.feed(piece)


@pytest.mark.parametrize(("status", "content_type"), [(204, "text/event-stream"), (200, "text/plain"), (200, "")])
def test_other_responses_are_no_event_streams(status: int, content_type: str) -> None:
    check_response(200, "Text/Event-Stream; charset=utf-8")
    with pytest.raises(RemoteProtocolError):
        check_response(status, content_type)
