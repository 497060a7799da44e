"""A block's trace survives storing, and the description of an earlier release gives the same fields."""

import pytest

from swarmproof.records.histories.attempts import Delivery, ServerAnswer
from swarmproof.records.histories.block_traces import GRPC_OK, BlockTrace, Ending, StoredAttempt
from swarmproof.records.histories.ledgers import trace_of
from swarmproof.records.histories.operations import HistoryError


def post(status=None, delivery=Delivery.ANSWERED, path="/a", **fields):
    return StoredAttempt("POST", path, delivery, status, **fields)


@pytest.mark.parametrize(
    ("text", "trace"),
    [
        ("", BlockTrace()),
        ("POST /a -> 504, no response, 201", BlockTrace((post(504), post(None, Delivery.UNANSWERED), post(201)))),
        ("POST /a -> 307 -> 200 (failed)", BlockTrace((post(200, failed=True, hops=(307,)),))),
        ("POST /a -> 303 to /b; POST /b -> OK", BlockTrace((post(303, location="/b"), post(GRPC_OK, path="/b")))),
        ("3 earlier; POST /a -> not sent", BlockTrace((post(None, Delivery.NOT_SENT),), omitted=3)),
        ("POST /a -> ok; acknowledged by the script", BlockTrace((post(answer=ServerAnswer.REPLY),), by_script=True)),
        ("another thread -> not observed", BlockTrace((StoredAttempt("", "another thread", None),))),
        ("ended by GreenletExit", BlockTrace((), Ending.STOPPED, "GreenletExit")),
        ("ended by KeyError", BlockTrace((), Ending.RAISED, "KeyError")),
    ],
)
def test_old_and_new_records_have_the_same_fields(text, trace):
    assert trace_of(trace.pack()) == trace == trace_of(text)._replace(old_text="")
    assert str(trace) == text


def test_a_name_that_looks_like_a_result_is_only_a_name():
    trace = BlockTrace((post(path='é" -> 201; ended by GreenletExit', answer=ServerAnswer.ERROR, code="x, 200"),))
    assert trace_of(trace.pack()) == trace


@pytest.mark.parametrize("stored", ["[[", '[[["POST"]]]', '[[["POST","/",9,200]]]', '[[["POST","/",1,"x"]]]', "[[],7]"])
def test_a_damaged_trace_is_refused(stored):
    with pytest.raises(HistoryError):
        trace_of(stored)
