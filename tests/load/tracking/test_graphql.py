"""A GraphQL request is recognized by its body alone."""

import json

import pytest

from swarmproof.load.tracking.call_outcomes import http_writes
from swarmproof.load.tracking.graphql import is_graphql


@pytest.mark.parametrize(
    ("body", "is_document", "writes"),
    [
        ({"query": "{ orders { id } }"}, True, False),
        ([{"query": '# "all"\nquery { order(id: "7") }'}], True, False),
        ({"query": "query One($id: ID) { order(id: $id) }", "variables": {}}, True, False),
        ({"query": "fragment Id on Order { id } { orders { ...Id } }"}, True, False),
        ({"query": "mutation{order}", "token": "t"}, True, True),
        ({"title": "a saved query", "query": "{ orders }"}, True, True),
        ({"query": "query about my order"}, False, True),
        ({"query": '{"match": "shoes"}', "variables": []}, False, True),
    ],
)
def test_the_shape_of_the_body_decides(body, is_document, writes):
    data = json.dumps(body).encode()
    assert (is_graphql(data), http_writes("POST", data)) == (is_document, writes)
