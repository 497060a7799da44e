"""Our HTTP/2 client and HPACK decoder against the `h2` and `hpack` libraries, and against invalid frames."""

import h2.config
import h2.connection
import h2.events
import h2.settings
import hpack
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from swarmproof.protocols.errors import RemoteProtocolError
from swarmproof.protocols.http2 import frames
from swarmproof.protocols.http2.client import NOT_HTTP2, OPENING, STREAM_WINDOW_BYTES, ClientProtocol
from swarmproof.protocols.http2.compression import TOO_LONG, Decoder, encode_field
from swarmproof.protocols.http2.frames import DATA, END_HEADERS, END_STREAM, HEADERS, frame, number_frame
from swarmproof.protocols.http2.stream import Http2Stream

seeded = settings(max_examples=60, deadline=None, derandomize=True)
REQUEST = [(b":method", b"POST"), (b":scheme", b"http"), (b":path", b"/"), (b":authority", b"a")]
NAMES = st.sampled_from([b"date", b"set-cookie", b"x-a", b"x-" + b"long" * 40])
FIELDS = st.lists(st.tuples(NAMES, st.binary(max_size=40) | st.binary(min_size=130, max_size=400)), max_size=8)


def block(*fields):
    return b"".join(encode_field(*field) for field in fields)


class Recorded(Http2Stream):
    has_no_body = False

    def __init__(self):
        self.head, self.body, self.ends = None, b"", []

    def on_head(self, status, fields, values):
        self.head = status, fields

    def on_data(self, data):
        self.body += data

    def on_end(self, trailers):
        self.ends.append(("end", trailers))

    def on_reset(self, code):
        self.ends.append(("reset", code))

    def on_unprocessed(self):
        self.ends.append(("unprocessed", None))

    def on_malformed(self, error):
        self.ends.append(("malformed", error.reason))


@seeded
@given(st.lists(st.tuples(FIELDS, st.booleans(), st.none() | st.integers(0, 4096)), max_size=12))
def test_blocks_of_the_hpack_library_are_decoded(blocks):
    encoder, decoder = hpack.Encoder(), Decoder()
    for fields, huffman, table_bytes in blocks:
        if table_bytes is not None:
            encoder.header_table_size = table_bytes
        assert decoder.decode(encoder.encode(fields, huffman=huffman)) == fields


@seeded
@given(FIELDS)
def test_the_hpack_library_decodes_our_blocks(fields):
    assert hpack.Decoder().decode(block(*REQUEST, *fields), raw=True) == [*REQUEST, *fields]


@pytest.mark.extended
@settings(seeded, max_examples=300)
@given(FIELDS, st.integers(0, 500), st.binary(max_size=4), st.integers(0, 3))
def test_a_damaged_block_is_judged_as_by_the_hpack_library(fields, at, inserted, removed):
    data = hpack.Encoder().encode(fields)
    at %= len(data) + 1
    data = data[:at] + inserted + data[at + removed :]
    try:
        expected = hpack.Decoder().decode(data, raw=True)
    except hpack.HPACKError:
        with pytest.raises(RemoteProtocolError):
            Decoder().decode(data)
    else:
        assert Decoder().decode(data) == expected


SIZES = st.sampled_from([0, 1, 300, 16_384, 16_385, 70_000])
EXCHANGE = st.fixed_dictionaries(
    {
        "sent": SIZES,
        "header": st.sampled_from([1, 1, 1, 40_000]),
        "pieces": st.lists(st.integers(0, 16_000), max_size=4),
        "padding": st.none() | st.integers(0, 255),
        "early_hints": st.booleans(),
        "has_length": st.booleans(),
        "has_trailers": st.booleans(),
    }
)


def responses_in_steps(server, stream_id, case, body):
    if case["early_hints"]:
        yield server.send_headers(stream_id, [(":status", "103")])
    length = [("content-length", str(len(body)))] * case["has_length"]
    yield server.send_headers(stream_id, [(":status", "200"), ("x-a", "é" * (case["header"] // 8)), *length])
    for size in case["pieces"]:
        yield server.send_data(stream_id, body[:size], pad_length=case["padding"])
        body = body[size:]
    if case["has_trailers"]:
        yield server.send_headers(stream_id, [("x-b", "c")], end_stream=True)
    else:
        yield server.end_stream(stream_id)


@pytest.mark.further
@settings(seeded, max_examples=25)
@given(
    st.lists(EXCHANGE, min_size=1, max_size=4),
    st.sampled_from([1_000, 65_535, 200_000]),
    st.randoms(use_true_random=True),
)
def test_interleaved_exchanges_with_the_h2_library_arrive_whole(cases, window, random):
    server = h2.connection.H2Connection(h2.config.H2Configuration(client_side=False))
    server.initiate_connection()
    server.update_settings({h2.settings.SettingCodes.INITIAL_WINDOW_SIZE: window})
    client, received = ClientProtocol(), {}
    client.output.append(OPENING)

    def pump():
        """The library raises if the client breaks a rule, such as a window."""
        while (data := server.data_to_send()) or client.output:
            while data:
                size = random.choice([1, 8, 9, 10, 5_000, 100_000])
                client.receive_data(data[:size])
                data = data[size:]
            sent, client.output = b"".join(client.output), []
            for event in server.receive_data(sent):
                if isinstance(event, h2.events.RequestReceived):
                    received[event.stream_id] = [event.headers, b"", False]
                elif isinstance(event, h2.events.DataReceived):
                    received[event.stream_id][1] += event.data
                    server.acknowledge_received_data(event.flow_controlled_length, event.stream_id)
                elif isinstance(event, h2.events.StreamEnded):
                    received[event.stream_id][2] = True

    server.receive_data(client.output.pop())
    pump()
    streams, requests = [Recorded() for _ in cases], {}
    for stream, case in zip(streams, cases, strict=True):
        fields, body = [*REQUEST, (b"x-a", b"a" * case["header"])], random.randbytes(case["sent"])
        client.open(stream, block(*fields), body)
        requests[stream.id] = [fields, body, True]
    pump()
    assert received == requests
    bodies = [random.randbytes(sum(case["pieces"])) for case in cases]
    steps = [responses_in_steps(server, one.id, *rest) for one, *rest in zip(streams, cases, bodies, strict=True)]
    while steps:
        if next(step := random.choice(steps), "done"):
            steps.remove(step)
    pump()
    assert (client.error, client.streams) == (None, {})
    for stream, case, body in zip(streams, cases, bodies, strict=True):
        assert (stream.head[0], stream.head[1][0][1].decode()) == (200, "é" * (case["header"] // 8))
        assert (stream.body, stream.ends) == (body, [("end", [(b"x-b", b"c")] if case["has_trailers"] else None)])


def opened(count=1):
    client, streams = ClientProtocol(), [Recorded() for _ in range(count)]
    client.receive_data(frame(frames.SETTINGS, 0, 0))
    for stream in streams:
        client.open(stream, block(*REQUEST))
    client.output.clear()
    return client, *streams


def head(*fields, flags=0, status=b"200", stream_id=1):
    return frame(HEADERS, END_HEADERS | flags, stream_id, block((b":status", status), *fields))


ANY_FRAME = st.builds(
    frame,
    st.integers(0, 10),
    st.sampled_from([0, 1, 4, 5, 8, 0x25, 0xFF]),
    st.sampled_from([0, 1, 1, 2, 3, 5]),
    st.binary(max_size=10) | st.sampled_from([b"\x88", b"\x88\x0f\x0d\x011", bytes(4), bytes(8), b"\0\0\0\7"]),
)


@pytest.mark.extended
@settings(seeded, max_examples=500)
@given(st.lists(ANY_FRAME | st.just(head()), max_size=6), st.integers(1, 20))
def test_any_frames_end_a_stream_at_most_once_however_they_are_split(sent, size):
    data, results = b"".join(sent), []
    for step in (size, len(data) + 1):
        client, *streams = opened(2)
        for start in range(0, len(data), step):
            client.receive_data(data[start : start + step])
        results.append((str(client.error), client.output, [vars(one) for one in streams]))
        for stream in streams:
            assert len(stream.ends) == (stream.id not in client.streams)
            assert stream.head or "end" not in dict(stream.ends)
    assert results[0] == results[1]


@pytest.mark.parametrize(
    "data",
    [
        frame(DATA, END_STREAM, 1, b"x"),
        frame(HEADERS, END_HEADERS | END_STREAM, 1, block((b"date", b"today"))),
        frame(HEADERS, END_HEADERS | END_STREAM, 1),
        *(head(status=status, flags=END_STREAM) for status in (b"20", b"2000", b"101", b"103")),
        head(status=b"103") * 101,
        *(head(field) for field in [(b"Date", b""), (b":path", b"/"), (b"", b""), (b"connection", b"close")]),
        *(head((b"x-a", b"ok"), (b"x-a", value)) for value in (b"a\r\nb", b"\0")),
        head((b"content-length", b"-1")),
        head((b"content-length", b"1"), (b"content-length", b"2")),
        head((b"content-length", b"1")) + frame(DATA, END_STREAM, 1, b"ab"),
        head((b"content-length", b"3")) + frame(DATA, END_STREAM, 1, b"ab"),
        head(status=b"204") + frame(DATA, END_STREAM, 1, b"a"),
        head() + frame(HEADERS, END_HEADERS, 1, block((b"x-a", b"b"))),
        head() + head(flags=END_STREAM),
        head() + number_frame(frames.RST_STREAM, 1, frames.REFUSED_STREAM),
    ],
    ids=lambda data: data[:40].hex(),
)
def test_a_malformed_response_ends_only_its_stream(data):
    client, first, second = opened(2)
    client.receive_data(data + head(flags=END_STREAM, stream_id=3))
    assert (client.error, [kind for kind, _ in first.ends], second.ends) == (None, ["malformed"], [("end", None)])


@pytest.mark.parametrize(
    "data",
    [
        frame(DATA, 0, 0, b"x"),
        frame(DATA, 0, 2, b"x"),
        head(stream_id=3),
        head() + frame(DATA, 0, 1, bytes(16_385)),
        head() + frame(DATA, frames.PADDED, 1, b"\x02a"),
        frame(HEADERS, 0, 1, b"\x88") + frame(DATA, 0, 1),
        frame(HEADERS, END_HEADERS, 1, b"\x88\xc5"),
        frame(frames.CONTINUATION, END_HEADERS, 1, b"\x88"),
        frame(frames.PUSH_PROMISE, END_HEADERS, 1, bytes(4)),
        frame(frames.PING, 0, 0, b"short"),
        frame(frames.GOAWAY, 0, 0),
        frame(frames.SETTINGS, 0, 0, frames.SETTING.pack(frames.MAX_FRAME_SIZE, 1)),
        frame(frames.SETTINGS, 0, 0, frames.SETTING.pack(frames.INITIAL_WINDOW_SIZE, 2**31)),
        number_frame(frames.WINDOW_UPDATE, 0, 0),
        number_frame(frames.WINDOW_UPDATE, 1, 2**31 - 1),
        number_frame(frames.RST_STREAM, 0, 0),
    ],
    ids=lambda data: data[:40].hex(),
)
def test_a_violation_of_the_framing_ends_the_connection(data):
    client, stream = opened()
    client.receive_data(data + frame(DATA, END_STREAM, 1))
    assert (client.error is not None, client.is_retired, stream.ends) == (True, True, [])
    assert client.output[-1][3] == frames.GOAWAY


@pytest.mark.parametrize(
    "data",
    [
        frame(HEADERS, 0, 1, b"\x88") + frame(frames.CONTINUATION, 0, 1) * 30_000,
        frame(HEADERS, END_HEADERS, 1, b"\x88\x40\x01a\x7f\xa1\x1e" + b"x" * 4_000 + b"\xbe" * 10_000),
    ],
    ids=["empty continuations", "one field repeated"],
)
def test_endless_headers_are_refused(data):
    client, _ = opened()
    client.receive_data(data)
    assert client.error.reason == TOO_LONG


def test_an_http1_server_is_named():
    client = ClientProtocol()
    client.receive_data(b"HTTP/1.1 400 Bad Request\r\n\r\n")
    assert client.error.reason == NOT_HTTP2


@pytest.mark.parametrize("is_paused", [False, True])
def test_only_a_paused_stream_runs_out_of_credit(is_paused):
    client, stream = opened()
    client.receive_data(head())
    stream.is_paused, stream.on_data = is_paused, len
    client.receive_data(frame(DATA, 0, 1, bytes(16_384)) * (STREAM_WINDOW_BYTES // 16_384))
    assert (client.error, bool(client.output)) == (None, not is_paused)
    client.receive_data(frame(DATA, 0, 1, b"x"))
    assert (client.error is not None) == is_paused


def test_goaway_releases_only_the_streams_that_were_not_processed():
    client, kept, answered, released = opened(3)
    client.receive_data(head(stream_id=3) + frame(frames.GOAWAY, 0, 0, (1).to_bytes(4) + bytes(4)))
    client.receive_data(frame(frames.SETTINGS, 0, 0, frames.SETTING.pack(frames.MAX_CONCURRENT_STREAMS, 9)))
    client.receive_data(head(flags=END_STREAM))
    assert [one.ends[0][0] for one in (kept, answered, released)] == ["end", "reset", "unprocessed"]
    assert client.max_streams == 0


def test_an_early_response_stops_the_request():
    client, *_ = opened(0)
    client.open(stream := Recorded(), block(*REQUEST), bytes(100_000))
    client.output.clear()
    client.receive_data(head(status=b"413", flags=END_STREAM) + number_frame(frames.WINDOW_UPDATE, 0, 50_000))
    assert (stream.ends, client.output) == ([("end", None)], [number_frame(frames.RST_STREAM, 1, frames.CANCEL)])
