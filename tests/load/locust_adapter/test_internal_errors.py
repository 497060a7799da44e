import json

import pytest
from locust.env import Environment
from locust.event import Events
from locust.exception import StopUser

from swarmproof.client.connections.call import PendingCall
from swarmproof.client.recording.failures import RequestFailure
from swarmproof.client.recording.requests import Recording
from swarmproof.load.locust_adapter.runtime.internal_errors import attempt
from swarmproof.load.tracking.call_log import CallLog
from swarmproof.load.tracking.internal_errors import bookkeeping, internal_errors, is_internal
from swarmproof.load.tracking.lineage import note_failure


@pytest.fixture
def errors(monkeypatch):
    monkeypatch.setattr(internal_errors, "on_new", lambda: None)
    internal_errors.begin_test()
    internal_errors.take()
    return internal_errors


def raised_by(function, *arguments):
    try:
        function(*arguments)
    except Exception as error:
        return error
    raise AssertionError


def test_each_line_is_recorded_once_in_a_test(errors):
    def divide():
        return 1 / 0

    assert [attempt(divide, "default") for _ in range(3)] == ["default"] * 3
    assert [error.line.partition(":")[0] for error in errors.take()] == ["test_internal_errors.py"]
    errors.begin_test()
    attempt(divide, None)
    assert len(errors.take()) == 1


def test_the_end_of_a_user_is_no_error(errors):
    def stop():
        raise StopUser

    with pytest.raises(StopUser):
        attempt(bookkeeping(stop), None)
    assert errors.take() == []


def test_an_error_of_our_bookkeeping_is_recorded_even_if_the_caller_swallows_it(errors):
    assert is_internal(raised_by(bookkeeping(json.loads), "raised by a library"))
    assert is_internal(raised_by(note_failure, object(), 1))
    assert len(errors.take()) == 2


def test_an_error_of_the_script_stays_the_scripts(errors):
    recording = Recording(Environment(events=Events()), "RPC", "", context=lambda: 1 / 0)
    raised = [
        raised_by(CallLog().stating, int, "the client's error"),
        raised_by(recording.failed, "call", 1, 1, 2, RequestFailure("refused")),
        raised_by(recording.interrupted, "call", 1, PendingCall(), KeyError()),
    ]
    assert list(map(type, raised)) == [ValueError, ZeroDivisionError, ZeroDivisionError]
    assert not any(map(is_internal, raised))
    assert errors.take() == []
