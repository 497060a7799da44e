"""Operations in words: what the console, the page and the drawings say of them."""

from typing import Any

import pytest

from swarmproof.report.stored_verdict import ExampleOperation
from swarmproof.report.wording import client_and_node, operation_line


@pytest.mark.parametrize(
    ("operation", "line"),
    [
        ({"op": "read", "value": {"7": -1, "0": 101}}, 'read {"7": -1, "0": 101}'),
        ({"op": "read", "value": [["r", "x", 1], ["r", "y", None]]}, "read r x 1, r y nil"),
        ({"op": "read", "value": [[1, 2], [3, 4]]}, "read [[1, 2], [3, 4]]"),
        ({"op": "receive", "value": "m1"}, "receive m1"),
        ({"op": "acquire"}, "acquire"),
        ({"op": "txn", "name": "T1", "steps": [["r", "x", None], ["append", "y", 2]]}, "T1: r x nil, append y 2"),
    ],
)
def test_values_are_written_as_in_histories_and_not_as_in_python(operation: dict[str, Any], line: str) -> None:
    assert operation_line(ExampleOperation.from_json(operation)) == line


def test_who_is_not_named_is_a_client() -> None:
    assert client_and_node(ExampleOperation.from_json({"client": 0, "node": "n2"})) == "client 0 at n2"
    assert client_and_node(ExampleOperation.from_json({"client": None})) == "a client"
