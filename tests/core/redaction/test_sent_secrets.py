"""From the bytes of a request to a quoted log line, through the files of the digests."""

import base64
import gzip
import html
import json
import random
import secrets
import time
from urllib.parse import quote, quote_plus, urlencode

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from swarmproof.core.redaction.credentials import Credentials
from swarmproof.core.redaction.logs import UNSEARCHED, quote_output
from swarmproof.core.redaction.sent import collector, digests, folder
from swarmproof.core.redaction.sent.digests import DigestTable, digests_of
from swarmproof.core.redaction.sent.folder import SENT_SECRETS, DigestFile
from swarmproof.core.redaction.sent.scanner import Scanner
from swarmproof.supervisor.watch.log_index import LogIndex

KEY, PHRASE = "zk9f41c07be2a65d38e90b1c7a4", """it's "grün" & 5%+ <safe>"""
PHOTO = random.Random(1).randbytes(100_000).decode("latin-1")
FORMATS = {
    "json": lambda value: json.dumps({"user": {"password2": value}}, indent=1),
    "below a name": lambda value: json.dumps({"credentials": {"first": [value]}}),
    "json in json": lambda value: json.dumps({"data": json.dumps({"apiKey": value})}),
    "graphql": lambda value: json.dumps({"query": f"mutation {{ login(password: {json.dumps(value)}) }}"}),
    "form": lambda value: urlencode({"user[password]": value, "next": "home"}),
    "query": lambda value: f"GET /a?page=1&access_token={quote(value)} HTTP/1.1\r\n",
    "json in a query": lambda value: urlencode({"variables": json.dumps({"token": value})}),
    "basic": lambda value: f"Authorization: Basic {base64.b64encode(f'ann:{value}'.encode()).decode()}\r\n",
    "header": lambda value: f"Host: a\r\nX-Api-Key: {value}\r\n\r\n",
    "cookie": lambda value: f"cookie: lang=en; shop_token={quote(value)}; theme=dark\r\n",
    "xml": lambda value: f'<w:Password Type="text">{html.escape(value)}</w:Password>',
    "attribute": lambda value: f'<login password="{html.escape(value)}"/>',
    "upload": lambda value: f'{PHOTO}\r\n--b\r\nContent-Disposition: form-data; name="pw"\r\n\r\n{value}\r\n--b--',
    "large": lambda value: json.dumps({"a": "x" * 65_520, "secret": value, "b": "y" * 100_000}),
    "url": lambda value: json.dumps({"source": f"postgres://ann:{quote(value)}@db/shop"}),
}


@pytest.fixture
def sent(tmp_path, monkeypatch):
    monkeypatch.setattr(folder, "PATIENCE_NS", 0)
    (path := tmp_path / "digests").mkdir()
    SENT_SECRETS.follow(path)
    (process := collector.Collector()).start(DigestFile(str(path)).write)
    yield process
    SENT_SECRETS.follow(None)


def send(process, *messages):
    for message in messages:
        process.note_data(message)
    list(process.search())


@pytest.mark.parametrize("value", [KEY, PHRASE, "sunshine"])
@pytest.mark.parametrize("form", FORMATS)
def test_a_named_secret_is_hidden_where_it_has_no_name(sent, form, value):
    line = f"row (12, {value}, home, dark)"
    assert quote_output(line) == line
    send(sent, FORMATS[form](value))
    assert quote_output(line) == "row (12, ***, home, dark)"


@pytest.mark.parametrize(
    "message",
    [gzip.compress(f"token={KEY}".encode()), {b"token": KEY.encode(), 1: 1 << 70}, ("login", [{"token": KEY}])],
    ids=["gzip", "bytes as keys", "call"],
)
def test_compressed_and_unencoded_messages_are_searched(sent, message):
    send(sent, message)
    assert quote_output(f"({KEY})") == "(***)"


def test_a_secret_is_hidden_in_other_spellings(sent):
    send(sent, {"password": PHRASE, "token": KEY})
    raw = PHRASE.encode()
    escaped = quote(PHRASE), quote_plus(PHRASE), html.escape(PHRASE), json.dumps(PHRASE)[1:-1], repr(raw)[2:-1]
    encoded = PHRASE.replace("'", "''"), raw.hex(), base64.b64encode(b"a:" + raw).decode(), KEY[:20], KEY[5:]
    assert {quote_output(f"({one})") for one in (*escaped, *encoded)} == {"(***)"}


def test_other_values_stay(sent):
    send(sent, {"order": KEY, "monkey": KEY, "key": "colours", "token": "7"}, f"Idempotency-Key: {KEY}\r\n")
    assert quote_output(line := f"({KEY}, colours, 7)") == line


def test_an_early_secret_outlasts_the_caches(sent, tmp_path):
    keys = [secrets.token_hex(8) for _ in range(60_000)]
    send(sent, *(f"token={key}" for key in keys))
    assert set(quote_output(" ".join(keys[::500])).split()) == {"***"}
    assert not any(keys[0].encode() in file.read_bytes() for file in (tmp_path / "digests").iterdir())


@pytest.mark.parametrize("cause", ["killed", "table", "file", "backlog", "encoding"])
def test_only_the_lines_after_an_unsearched_request_are_left_out(sent, tmp_path, monkeypatch, cause):
    index = LogIndex(tmp_path / "log")
    index.path.write_text("ready\n")
    index.mark(time.monotonic_ns())
    assert SENT_SECRETS.catch_up()
    limits = {"table": (digests, "MAX_DIGESTS"), "file": (folder, "MAX_DIGESTS")}
    if limit := (limits | {"backlog": (collector, "MAX_WAITING_BYTES")}).get(cause):
        monkeypatch.setattr(*limit, 0)
    sent.note(b"Content-Encoding: br\r\n" if cause == "encoding" else b"x" * 20_000)
    sent.note(f"token={KEY}".encode())
    if cause != "killed":
        send(sent)
    index.path.write_text(f"ready\n({KEY})\n")
    index.mark(now_ns := time.monotonic_ns())
    assert [line.text for line in index.lines(0, now_ns)] == ["ready", f"1 line {UNSEARCHED}"]
    assert quote_output(KEY) == UNSEARCHED


SYNTAX = st.sampled_from([b"token", b"Cookie", b'; name="pw"', b"\r\n", b"%22", *map(int.to_bytes, b"\"'\\:={[<>/& ")])


@settings(derandomize=True, max_examples=300, deadline=None)
@given(st.lists(SYNTAX | st.binary(max_size=2), max_size=30), st.sampled_from(["json", "form", "header", "xml"]))
def test_no_request_hides_the_next_from_the_search(garbage, form):
    steps = Scanner().scan([b"".join(garbage), FORMATS[form](KEY).encode()])
    assert KEY in [secret for found in steps for secret in found]


@pytest.mark.parametrize("umlaut", ["\ufffd", "?", "Ã¼", "\\xfc", "%FC", "\\xc3\\xbc", "\\u00fc", "&uuml;"])
def test_a_secret_is_found_in_another_charset(umlaut):
    secret, quoted = "Sommergrün2026!", f"Sommergr{umlaut}n2026!"
    (table := DigestTable()).add(digests_of(secret))
    for find in table.find, Credentials([secret]).find:
        assert {at for span in find(f"({quoted})") for at in range(*span)} == set(range(1, len(quoted) + 1))
