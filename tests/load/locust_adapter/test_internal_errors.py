import subprocess

import pytest
from locust.exception import StopUser

from swarmproof.load.locust_adapter.runtime import internal_errors as module
from swarmproof.load.locust_adapter.runtime.internal_errors import InternalErrors, attempt
from swarmproof.records.tracking.call_log import CallLog
from swarmproof.records.tracking.lineage import note_failure


@pytest.fixture
def errors(monkeypatch):
    monkeypatch.setattr(module, "internal_errors", fresh := InternalErrors())
    return fresh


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
        attempt(stop, None)
    assert errors.take() == []


def test_only_what_observing_code_raises_itself_is_ours(errors):
    assert not errors.add_if_from_observer(raised_by(subprocess.run, None))
    assert not errors.add_if_from_observer(raised_by(CallLog().stating, int, "the client's error"))
    assert not errors.add_if_from_observer(raised_by(CallLog().covering, int, "the client's error"))
    assert errors.take() == []
    assert errors.add_if_from_observer(raised_by(note_failure, object(), 1))
    assert len(errors.take()) == 1
