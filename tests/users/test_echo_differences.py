"""What is said about a long echo that differs."""

import pytest

from swarmproof.users.websocket_rpc.checks import wrong_result


@pytest.mark.parametrize(
    ("name", "sent", "got", "is_secret"),
    [
        ("note", "first", "fist", False),
        ("password", "correct-horse", "correct-house", True),
        ("password", 12345678, 12345679, True),
        ("login", {"password": "correct-horse"}, {"password": "correct-house"}, True),
    ],
)
def test_neither_the_length_nor_a_byte_of_a_secret_is_given(name, sent, got, is_secret):
    params = {"padding": "x" * 10_000, name: sent}
    detail = wrong_result("echo", params, params | {name: got})
    assert name in detail
    assert any(map(str.isdigit, detail)) != is_secret
