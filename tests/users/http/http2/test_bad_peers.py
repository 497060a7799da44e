"""A peer that breaks HTTP/2, stalls or leaves gives a named failure, and never a success."""

import time
from contextlib import contextmanager, suppress

import gevent
import pytest
import requests
from gevent.server import StreamServer

from swarmproof.client.connections.http2 import MAX_MOVES, StreamReset
from swarmproof.load.tracking.recorder import recorder
from swarmproof.protocols.http2 import frames
from swarmproof.protocols.http2.frames import DATA, END_HEADERS, END_STREAM, HEADERS, frame, number_frame
from swarmproof.records.measurements import violations
from swarmproof.records.measurements.evidence import Evidence
from swarmproof.users.http.requests_adapter import Http2Adapter
from tests.load.in_process import in_process
from tests.users.http.http2.servers import Http2User

CLOSE = None
#: Enough for every limit, and bounded.
REPEATS = 3_000


class Impatient(Http2User):
    abstract = True
    network_timeout = 0.5
    max_body_bytes = 1_000_000


class Patient(Impatient):
    abstract = True
    network_timeout = 15


def head(stream_id, flags=0):
    return frame(HEADERS, END_HEADERS | flags, stream_id, b"\x88")


def goaway(last_id):
    return frame(frames.GOAWAY, 0, 0, last_id.to_bytes(4) + bytes(4))


def fine(stream_id):
    return [head(stream_id, END_STREAM)]


def slowly(data):
    for _ in range(REPEATS):
        gevent.sleep(0.01)
        yield data


@contextmanager
def peer(*answers, user_class=Impatient):
    """Each request gets the next answer, and the last one is repeated. Yields a user and each request's connection."""
    asked = []

    def handle(sock, address):
        with suppress(ConnectionError), sock.makefile("rb") as file:
            file.read(len(frames.PREFACE))
            sock.sendall(frame(frames.SETTINGS, 0, 0))
            while start := file.read(9):
                size_and_kind, _, stream_id = frames.FRAME_HEAD.unpack(start)
                file.read(size_and_kind >> 8)
                if size_and_kind & 255 == HEADERS:
                    asked.append(address)
                    for data in answers[min(len(asked), len(answers)) - 1](stream_id):
                        if data is CLOSE:
                            return
                        sock.sendall(data)

    server = StreamServer(("127.0.0.1", 0), handle, spawn=100)
    server.start()
    try:
        with in_process(user_class, f"http://127.0.0.1:{server.server_port}") as (user, _):
            yield user, asked
    finally:
        server.stop(timeout=0)


@pytest.fixture(autouse=True)
def records(monkeypatch):
    monkeypatch.setattr(recorder, "violations", violations.ViolationLog())
    monkeypatch.setattr(recorder, "evidence", Evidence())


CASES = {
    "garbage": (lambda _: [b"HTTP/1.1 200 OK\r\n\r\n"], "Malformed"),
    "endless headers": (
        lambda n: [frame(HEADERS, 0, n, b"\x88"), *[frame(frames.CONTINUATION, 0, n, bytes(999))] * REPEATS],
        "Malformed",
    ),
    "no status": (lambda n: [frame(HEADERS, END_HEADERS | END_STREAM, n)], "Malformed"),
    "an endless body": (lambda n: [head(n), *[frame(DATA, 0, n, bytes(500))] * REPEATS], "TooLarge"),
    "a short body": (lambda n: [frame(HEADERS, END_HEADERS | END_STREAM, n, b"\x88\x0f\x0d\x019")], "StreamReset"),
    "a reset without an error": (lambda n: [head(n), number_frame(frames.RST_STREAM, n, 0)], "StreamReset"),
    "a close in the body": (lambda n: [head(n), frame(DATA, 0, n, b"a"), CLOSE], "ConnectionLost"),
    "a close after accepting it": (lambda n: [goaway(n), CLOSE], "ConnectionLost"),
    "silence": (lambda _: [], "ReplyTimeout"),
    "only pings": (lambda _: slowly(frame(frames.PING, 0, 0, bytes(8))), "ReplyTimeout"),
}


@pytest.mark.further(keep=3)
@pytest.mark.parametrize("name", CASES)
def test_the_failure_is_named(name):
    answer, expected = CASES[name]
    with peer(answer, user_class=Impatient if expected == "ReplyTimeout" else Patient) as (user, asked):
        response = user.client.post("/")
    assert (type(response.error).__name__, response.status_code, len(asked)) == (expected, 0, 1)
    assert len(recorder.violations.examples) == (expected == "Malformed")


@pytest.mark.parametrize(
    ("more", "is_violation"),
    [(fine, True), (lambda n: [frame(DATA, END_STREAM, n, b"a")], True), (lambda n: [frame(DATA, 0, n)], False)],
)
def test_nothing_may_follow_the_end_of_a_response(more, is_violation):
    with peer(lambda n: [b"".join([*fine(n), *more(n)])], fine) as (user, _):
        assert [user.client.post("/").status_code for _ in range(2)] == [200, 200]
    assert len(recorder.violations.examples) == is_violation


@pytest.mark.parametrize(("again", "is_violation"), [(1, True), (3, False)])
def test_a_reset_excuses_only_its_own_stream(again, is_violation):
    answers = fine, lambda n: [number_frame(frames.RST_STREAM, n, 2)], lambda n: [*fine(again), *fine(n)], fine
    with peer(*answers) as (user, _):
        assert [user.client.post("/").status_code for _ in range(3)] == [200, 0, 0 if is_violation else 200]
    assert len(recorder.violations.examples) == is_violation


@pytest.mark.parametrize(("again", "is_violation"), [(1, False), (5, False), (7, True)])
def test_late_frames_of_a_forgotten_reset_are_still_excused(monkeypatch, again, is_violation):
    monkeypatch.setattr("swarmproof.protocols.http2.client._MAX_ABANDONED", 2)
    resets = [lambda n: [number_frame(frames.RST_STREAM, n, 2)]] * 3
    with peer(*resets, fine, lambda n: [*fine(again), *fine(n)], fine) as (user, _):
        assert [user.client.post("/").status_code for _ in range(5)] == [0, 0, 0, 200, 0 if is_violation else 200]
    assert len(recorder.violations.examples) == is_violation


def test_empty_frames_are_no_progress_but_a_slow_body_is():
    def dripping(data, count):
        def answer(n):
            yield head(n)
            yield from (one for one, _ in zip(slowly(frame(DATA, 0, n, data)), range(count), strict=False))
            yield frame(DATA, END_STREAM, n)

        return answer

    with peer(dripping(b"a", 80), dripping(b"", REPEATS)) as (user, _):
        assert user.client.get("/").content == b"a" * 80
        assert type(user.client.post("/").error).__name__ == "ReplyTimeout"


def test_a_silent_connection_is_replaced():
    with peer(lambda _: [], fine) as (user, asked):
        assert [user.client.get("/").status_code for _ in range(2)] == [0, 200]
    assert len(set(asked)) == 2


def test_a_request_that_was_not_processed_moves_a_bounded_number_of_times():
    with peer(lambda _: [goaway(0)], fine, lambda n: [goaway(max(0, n - 2))]) as (user, asked):
        assert (user.client.post("/").status_code, len(set(asked))) == (200, 2)
        assert type(user.client.post("/").error).__name__ == "Unprocessed"
    assert (len(asked), recorder.evidence.observed) == (3 + MAX_MOVES, {})


@pytest.mark.parametrize(("method", "status", "resends"), [("GET", 200, ["request sent again"]), ("POST", 0, [])])
def test_only_an_idempotent_request_is_sent_again_after_a_lost_connection(method, status, resends):
    with peer(fine, lambda _: [CLOSE], fine) as (user, _):
        assert [user.client.request(method, "/").status_code for _ in range(2)] == [200, status]
    assert [kind for kind, _ in recorder.evidence.observed] == resends


def test_a_cut_stream_raises_and_fails_its_request():
    with peer(lambda n: [head(n), frame(DATA, 0, n, b"a"), number_frame(frames.RST_STREAM, n, 2)]) as (user, _):
        response = user.client.get("/", stream=True)
        with pytest.raises(Exception, match="INTERNAL_ERROR"):
            response.read()
        assert type(response.error).__name__ == "StreamReset"


@pytest.mark.parametrize("stream", [False, True])
def test_a_cut_body_is_not_counted_as_rejected(stream):
    cut = peer(lambda n: [head(n), frame(DATA, 0, n, b"a"), number_frame(frames.RST_STREAM, n, 2)])
    with cut as (user, _), user.client.get("/", stream=stream, catch_response=True) as response:
        with suppress(StreamReset):
            response.read()
        assert response.error
    assert not recorder.evidence.rejected_replies


def test_a_response_that_the_script_fails_is_counted_as_rejected():
    with peer(fine) as (user, _), user.client.get("/", catch_response=True) as response:
        response.failure("wrong account")
    assert recorder.evidence.rejected_replies == {"GET /": 1}


def test_events_are_read_until_the_stream_is_reset():
    fields = b"\x88\x0f\x10\x11text/event-stream"  # status 200, and a literal content-type

    def answer(n):
        parts = [frame(DATA, 0, n, part) for part in (b"id: 1\ndata: a\r", b"\n\r\ndata: b")]
        return [frame(HEADERS, END_HEADERS, n, fields), *parts, number_frame(frames.RST_STREAM, n, 2)]

    with peer(answer) as (user, _):
        response = user.client.get("/", stream=True)
        events = response.iter_events()
        assert next(events)[:3] == ("a", "message", "1")
        with pytest.raises(Exception, match="INTERNAL_ERROR"):
            next(events)
        assert ("response cut short", "GET /") in recorder.evidence.observed


def test_a_stopped_greenlet_leaves_the_connection_to_the_others():
    with peer(lambda _: [], lambda n: [*fine(n - 2), *fine(n)]) as (user, asked):
        with gevent.Timeout(0.1, False):
            user.client.get("/")
        assert (user.client.get("/").status_code, len(set(asked))) == (200, 1)
    assert not recorder.violations.examples


def test_a_timeout_of_the_script_fails_its_request_and_delays_no_other():
    with peer(lambda _: [], fine) as (user, _):
        events = []
        user.environment.events.request.add_listener(lambda **event: events.append(event))
        with gevent.Timeout(0.4, False):
            user.client.get("/hangs")
        began_s = time.monotonic()
        user.client.get("/")
        took_ms = 1000 * (time.monotonic() - began_s)
    assert [(one["name"], one["exception"] is None) for one in events] == [("/hangs", False), ("/", True)]
    assert events[1]["response_time"] < took_ms + 200 < events[0]["response_time"] + took_ms


def test_a_reader_gets_an_error_for_a_cut_body():
    with peer(lambda n: [head(n), frame(DATA, 0, n, b"[]"), CLOSE]) as (user, _), requests.Session() as session:
        session.trust_env = False
        session.mount("http://", Http2Adapter())
        with pytest.raises(requests.RequestException):
            session.get(user.client.base_url, timeout=5)


@pytest.mark.parametrize("chunk_size", [None, 512])
def test_a_listener_gets_each_line_as_it_arrives(chunk_size):
    with peer(lambda n: [head(n), frame(DATA, 0, n, b"first\n")]) as (user, _), requests.Session() as session:
        session.trust_env = False
        session.mount("http://", Http2Adapter())
        response = session.get(user.client.base_url, timeout=5, stream=True)
        assert next(response.iter_lines(chunk_size=chunk_size)) == b"first"
