"""What servers say, as the table of failures shows it."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from swarmproof.client.recording import servers_words as module
from swarmproof.client.recording.servers_words import MAX_CHARS, MAX_TEXTS, SERVER_ERROR, servers_words


@pytest.fixture(autouse=True)
def fresh(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(module, "_known", set())


@pytest.mark.parametrize(
    ("said", "shown"),
    [
        ("etcdserver: permission denied", "etcdserver: permission denied"),
        ("member 8e9e05c52164694d has 17 entries", "member N has N entries"),
        ("HTTP status 403: who are you?\n\nSign in.", "HTTP status 403: who are you? Sign in."),
        ("HTTP 301 Moved Permanently to ws://10.0.0.7:80/v2", "HTTP 301 Moved Permanently to ws://10.0.0.7:80/v2"),
        ("\x1b[31mred\x00", "?[Nmred?"),
        ("502 Server Error: Bad Gateway after 31 ms", "502 Server Error: Bad Gateway after N ms"),
        ("Server error '503 Service Unavailable'", "Server error '503 Service Unavailable'"),
        ("127.0.0.1:27017: [Errno 104] reset (timeout: 2000 ms)", "127.0.0.1:27017: [Errno 104] reset (timeout: N ms)"),
        ("(1213, 'Deadlock in 500 rows')", "(1213, 'Deadlock in N rows')"),
        ("read tcp 10.0.0.1:51234->10.0.0.2:2379", "read tcp 10.0.0.1:N->10.0.0.2:2379"),
        ("x" * 200 + " {'code': 10107}", "x" * 106 + "... code 10107"),
        ("feedback added", "feedback added"),
        ("", SERVER_ERROR),
    ],
)
def test_the_cause_stays_and_what_changes_goes(said: str, shown: str) -> None:
    assert servers_words(said) == shown


@given(st.text())
def test_it_is_one_short_line(text: str) -> None:
    line = servers_words(text)
    assert 0 < len(line) <= MAX_CHARS
    assert line.isprintable()


def test_there_are_only_so_many() -> None:
    names = [chr(ord("a") + number % 26) * (1 + number // 26) for number in range(MAX_TEXTS + 10)]
    assert len({servers_words(f"no user {name}") for name in names}) == MAX_TEXTS + 1
    assert servers_words("no user a") == "no user a", "those that were there first stay"
