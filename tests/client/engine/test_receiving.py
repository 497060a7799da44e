"""What a connection of the engine makes of the pieces that its socket gives it: without a server, a loop or a clock."""

import socket
from collections.abc import Iterator

import pytest

from swarmproof.client.engine.stream import FIRST_TRIAL_REPLIES
from swarmproof.records.measurements.violations import SHAPE
from tests.client.engine.fake_engine import ECHO_BYTES, AtOnce, Talk


@pytest.fixture
def talk(request: pytest.FixtureRequest) -> Iterator[Talk]:
    talk = Talk(getattr(request, "param", 1))
    yield talk
    talk.close()


def test_a_reply_that_begins_twice_is_malformed(talk: Talk) -> None:
    due = talk.requests()
    assert talk.receive(due[:20]) == b""
    assert talk.receive(due) == b""
    assert talk.successes == 0
    assert talk.failures == [f"{SHAPE}: envelope payload too large"]
    assert talk.strays == [SHAPE]
    assert not talk.connection.is_open


@pytest.mark.parametrize("talk", [4], indirect=True)
def test_so_is_one_after_others_of_its_batch_were_good(talk: Talk) -> None:
    due = talk.requests()
    talk.receive(due[: ECHO_BYTES + 20])
    talk.receive(due[ECHO_BYTES:])
    assert talk.successes == 1
    assert talk.failures[0] == f"{SHAPE}: envelope payload too large"
    assert not talk.connection.is_open


@pytest.mark.parametrize("talk", [1, 4], indirect=True)
@pytest.mark.parametrize("cuts", [(20,), (1, 2, 3), (ECHO_BYTES - 1,), (ECHO_BYTES // 2, ECHO_BYTES - 1)])
def test_a_reply_in_pieces_is_a_good_one_and_the_next_ones_too(talk: Talk, cuts: tuple[int, ...]) -> None:
    due = talk.requests()
    for _ in range(3):
        following = b""
        for start, end in zip((0, *cuts), (*cuts, len(due)), strict=True):
            following += talk.receive(due[start:end])
        whole = talk.receive(following)
        assert len(whole) == len(due)
        due = whole
    assert talk.failures == talk.strays == []
    assert talk.connection._is_streaming


def test_what_is_sent_after_the_end_reaches_nobody_who_has_the_descriptor_now(talk: Talk) -> None:
    due = talk.requests()
    descriptor = talk.connection.descriptor
    talk.receive(b"\xff" * len(due))
    assert not talk.connection.is_open
    stranger, other_end = socket.socketpair()
    with stranger, other_end:
        assert descriptor in (stranger.fileno(), other_end.fileno()), "the kernel gives the lowest number that is free"
        for end in (stranger, other_end):
            end.setblocking(False)
        talk.connection.send(due)
        for end in (stranger, other_end):
            with pytest.raises(BlockingIOError):
                end.recv(1)


def _echoes(data: bytes) -> list[bytes]:
    return [data[place : place + ECHO_BYTES] for place in range(0, len(data), ECHO_BYTES)]


@pytest.mark.parametrize("instant", [True, False])
def test_a_server_that_answers_in_another_order_never_holds_a_request_up(instant: bool) -> None:
    """Not to try the stream again either: each reply brings the next request at once, for ever."""
    talk = Talk(4, turns=AtOnce(instant))
    under_way = _echoes(talk.requests())
    for number in range(5 * FIRST_TRIAL_REPLIES):
        reply = under_way.pop(1 + number % 3)
        following = _echoes(talk.receive(reply))
        assert len(following) == 1
        under_way += following
    assert talk.failures == talk.strays == []
    assert talk.successes == 5 * FIRST_TRIAL_REPLIES
    talk.close()


def test_a_request_whose_time_has_come_does_not_wait_for_the_stream() -> None:
    """In order, but in pieces: a load by the clock goes on as if nothing had been; one at full throttle waits once."""
    waits = {}
    for instant in (True, False):
        talk = Talk(4, turns=AtOnce(instant))
        under_way = _echoes(talk.requests())
        talk.connection.move_to_pending()  # as a ping would
        waits[instant] = 0
        for _ in range(2 * FIRST_TRIAL_REPLIES):
            following = _echoes(talk.receive(under_way.pop(0)))
            waits[instant] += not following
            under_way += following
        assert talk.failures == talk.strays == []
        assert len(under_way) == 4
        assert talk.connection._is_streaming == instant
        talk.close()
    assert waits == {True: 3, False: 0}


def test_the_stream_is_tried_again_whenever_nothing_is_under_way() -> None:
    talk = Talk(4, turns=AtOnce(instant=False))
    due = talk.requests()
    talk.connection.move_to_pending()
    for _ in range(FIRST_TRIAL_REPLIES):
        assert not talk.connection._is_streaming
        due = talk.receive(due)
    assert talk.connection._is_streaming
    talk.close()
