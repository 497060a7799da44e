"""Conditions inside `expect=`, which HTTP and RPC users share."""

import re

import pytest

from swarmproof.client.recording.expectations import wrong_result


@pytest.mark.parametrize(
    ("expect", "right", "wrong"),
    [
        (int, 7, True),
        (float, 7, "7"),
        (lambda count: count > 0, 1, 0),
        (lambda count: count > 0, 1, None),
        ((1, str), [1, "a"], [1, 2]),
        ([int], [1], [1, 2]),
        ([{"id": int}], [{"id": 1}], [{"id": None}]),
        ([{"id": int}], [{"id": 1}], [{"id": 1, "other": 2}]),
        ({1}, {1}, {2}),
    ],
)
def test_a_condition_means_the_same_for_a_result_and_for_a_member(expect, right, wrong):
    for value, is_wrong in ((right, False), (wrong, True)):
        assert bool(wrong_result(expect, value)) == is_wrong
        assert bool(wrong_result({"notes.count": expect}, {"notes": {"count": value}})) == is_wrong
    assert wrong_result({"notes.count": expect}, {"notes": {}})


@pytest.mark.parametrize("condition", [{1, 2}, range(3), re.compile("1"), list[int], int | None])
def test_an_unsupported_condition_is_a_mistake_of_the_script(condition):
    for expect in (condition, {"count": condition}):
        with pytest.raises(TypeError):
            wrong_result(expect, {"count": 1})


@pytest.mark.parametrize("state", ["paid", "open"])
def test_a_function_for_a_member_must_give_a_clear_answer(state):
    with pytest.raises(TypeError):
        wrong_result({"state": lambda value: re.match("paid", value)}, {"state": state})


@pytest.mark.parametrize("name", ["state", "password"])
def test_the_message_of_a_function_for_a_member_is_shown_unless_it_may_quote_a_secret(name):
    body = {"user": {name: "hunter2hunter2"}}
    for expect in ({f"user.{name}": lambda value: f"bad {value}"}, {"user": lambda user: f"bad {user[name]}"}):
        wrong = wrong_result(expect, body)
        assert ("bad hunter2hunter2" in wrong.detail) == ("hunter2" in str(wrong)) == (name == "state")
        assert "lambda" not in str(wrong)


@pytest.mark.parametrize("padding", [0, 100, 5000])
def test_a_secret_late_in_a_long_member_is_not_quoted(padding):
    secret = "hunter2hunter2"
    body = {"user": {"about": "a" * padding, "password": secret}, "passwords": [""] * padding + [secret]}
    for expect in (
        {"user": lambda user: f"bad {user['password']}"},
        {"user": {"about": str, "password": lambda value: f"bad {value}"}},
        {"passwords": lambda values: f"bad {values[-1]}"},
    ):
        wrong = wrong_result(expect, body)
        assert wrong
        assert secret not in str(wrong)


@pytest.mark.parametrize("found", [[{"id": 0}, 1], [{"id": 1}, 2], []])
def test_a_nested_function_gives_the_same_failure_in_every_call(found):
    first, second = ([{"id": lambda number: number > 0}, 1] for _ in range(2))
    assert wrong_result(first, found) == wrong_result(second, found) is not None
    for body in ({"rows": found}, {}):
        assert wrong_result({"rows": first}, body) == wrong_result({"rows": second}, body) is not None
