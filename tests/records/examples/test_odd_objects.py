"""No object of a healthy script, and no reply, is an internal error. Each still gives an example."""

import io
from collections import UserDict
from dataclasses import dataclass, field
from decimal import Decimal
from unittest.mock import MagicMock

import numpy as np
import pytest
from locust.exception import CatchResponseError
from requests import Request, Response

from swarmproof.client.recording.failures import RequestFailure, ServerError
from swarmproof.load.script.exchanges import QuotedCredentials, RawExchange
from swarmproof.load.script.failure_examples import FailureExamples
from swarmproof.load.tracking.internal_errors import internal_errors
from swarmproof.load.tracking.latest_reply import KeptReply
from swarmproof.load.tracking.recorder import recorder
from swarmproof.records.measurements.evidence import Place


def refuse(*_):
    raise KeyError("odd")


class Strict:
    __getattr__ = __repr__ = __str__ = __bool__ = __len__ = refuse


class StrictMapping(UserDict):
    items = refuse


class StrictResponse(Response):
    def __getattr__(self, name):
        raise KeyError(name)


@dataclass
class Lazy(Strict):
    value: int = field(init=False)


def response(kind=Response, /, **parts):
    made = kind()
    vars(made).update({"status_code": 302, "request": Request("GET", "http://127.0.0.1/").prepare()} | parts)
    return made


def released():
    with memoryview(b"gone") as view:
        return view


def cycle():
    items = []
    items.append(items)
    return items


ODD = {
    "strict": Strict,
    "nested": lambda: {"a": [Strict()], Strict(): 1},
    "mapping": StrictMapping,
    "dataclass": Lazy,
    "class": lambda: Lazy,
    "proxy": MagicMock,
    "array": lambda: np.arange(3),
    "released": released,
    "cycle": cycle,
    "surrogate": lambda: "password=\ud800abcdefgh1",
    "long number": lambda: 10**5000,
    "decimal": lambda: Decimal("NaN"),
    "file": io.BytesIO,
    "none": lambda: None,
    "bytearray": lambda: bytearray(b"\xff\x00"),
    "entity": lambda: b"<html>&#" + b"1" * 5000 + b";",
    "bad url": lambda: "http://[::1/?%zz=\x00",
    "empty response": Response,
    "strict response": lambda: response(StrictResponse),
}


@pytest.fixture
def errors(monkeypatch):
    monkeypatch.setattr(recorder, "run", object())
    monkeypatch.setattr(internal_errors, "add_and_log", (raised := []).append)
    return raised


@pytest.mark.parametrize("kind", ODD)
def test_an_odd_object_gives_an_example_wherever_it_is(errors, kind):
    odd, described, upload = ODD[kind](), RequestFailure("wrong"), response()
    described.sent = described.received = upload.request.body = odd
    failures = [described, ServerError("no", 5, odd), CatchResponseError(odd), CatchResponseError(), OSError(odd), odd]
    replies = [odd, upload, response(headers={"location": odd, "content-type": odd})]
    replies += [response(**{part: odd}) for part in ("status_code", "headers", "request", "history", "_content")]
    for failure, reply in [*((one, None) for one in failures), *(("failed", one) for one in replies)]:
        examples = FailureExamples()
        examples.add("RPC", "call", failure, reply, 1.0)
        examples.add_exception(Place(True, "E", "", "", False), "", KeptReply(None, "RPC", "call", 0, reply, odd))
        QuotedCredentials().hidden_in("call", failure)
        RawExchange("", "", reply, failure).sent_text()
        if errors:
            raise errors[0]
        assert len(examples.take()) == 2


def test_an_error_of_ours_is_recorded(errors, monkeypatch):
    monkeypatch.setattr(RawExchange, "redacted", refuse)
    FailureExamples().add("RPC", "call", "failed")
    assert list(map(type, errors)) == [KeyError]
