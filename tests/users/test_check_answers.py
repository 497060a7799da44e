"""Every function that checks a reply gives its answer in the same way."""

from types import SimpleNamespace
from typing import Any

import gevent
import numpy as np
import pytest

from swarmproof.records.measurements.violations import PAYLOAD
from swarmproof.users.http import expect
from tests.load.in_process import in_process
from tests.users.line_scenario import LineUser
from tests.users.line_server import LineServer
from tests.users.websocket_users import ticker as messages
from tests.users.websocket_users.ticker import server  # noqa: F401

ANSWERS = pytest.mark.parametrize(
    ("answer", "is_correct"),
    [*((one, True) for one in ("", None, True, np.True_)), *((one, False) for one in ("wrong", False, np.False_))],
)
AMBIGUOUS = pytest.mark.parametrize("answer", [0, 1, [], ["wrong"], (False, "wrong")])


def ask_for_a_line(answer: Any) -> tuple[bool, list[str]]:
    user_class = type("Checking", (LineUser,), {"check": lambda *_: answer})
    with LineServer() as lines, in_process(user_class, f"tcp://127.0.0.1:{lines.port}") as (user, told):
        return user.client.request(b"a") is not None, [text for _, text in told.bad]


@ANSWERS
def test_check_of_a_framed_user(answer: Any, is_correct: bool) -> None:
    assert ask_for_a_line(answer) == (is_correct, [] if is_correct else [PAYLOAD])


@ANSWERS
def test_check_of_replies_and_pushed_messages(server: Any, answer: Any, is_correct: bool) -> None:  # noqa: F811
    user_class = type("Checking", (messages.Subscriber,), {"check": lambda *_: answer})
    with in_process(user_class, messages.host(server)) as (user, told), gevent.Timeout(10):
        assert (user.client.request({"op": "price"}) is not None) == is_correct
        while not told.good["trade"] + told.bad["trade", PAYLOAD]:
            user.client.listen(0.01)
        assert bool(told.good["trade"]) == is_correct


@ANSWERS
def test_expect_of_an_http_request(answer: Any, is_correct: bool) -> None:
    assert (expect.wrong(lambda _: answer, SimpleNamespace()) is None) == is_correct


@AMBIGUOUS
def test_any_other_answer_is_a_mistake_of_the_script(answer: Any) -> None:
    with pytest.raises(TypeError):
        ask_for_a_line(answer)
    with pytest.raises(TypeError):
        expect.wrong(lambda _: answer, SimpleNamespace())
