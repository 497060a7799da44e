"""Our state stays with any exception or greenlet, and a script does not find it among an exception's attributes."""

import copy
import json
import pickle
import threading
from dataclasses import dataclass

import pytest
from greenlet import greenlet

from swarmproof.load.tracking.exception_state import exception_state
from swarmproof.load.tracking.greenlet_state import greenlet_state


def refuse(*_):
    raise KeyError


@dataclass(frozen=True)
class FrozenError(Exception):
    code: int


@dataclass
class UnhashableError(Exception):
    code: int


class ReadOnlyError(Exception):
    __slots__ = ()
    __setattr__ = refuse


class OpaqueError(Exception):
    __getattribute__ = __setattr__ = __eq__ = __hash__ = __bool__ = refuse


@pytest.mark.parametrize("kind", [AssertionError, OSError, FrozenError, UnhashableError, ReadOnlyError, OpaqueError])
def test_each_exception_has_its_state(kind):
    error, equal = kind(1), kind(1)
    exception_state(error).is_seen = True
    assert (exception_state(error).is_seen, exception_state(equal).is_seen) == (True, False)


@pytest.mark.parametrize("kind", [AssertionError, OSError, UnhashableError, ReadOnlyError])
def test_pickles_and_copies_leave_the_state_out(kind):
    error = kind(1)
    exception_state(error).withdrawals = (threading.Lock(),)
    assert b"swarmproof" not in pickle.dumps(error)
    for other in (pickle.loads(pickle.dumps(error)), copy.copy(error), copy.deepcopy(error)):  # noqa: S301
        assert (other.args, vars(other), exception_state(other).withdrawals) == ((1,), vars(kind(1)), ())


def test_the_scripts_attributes_are_separate():
    error = UnhashableError(1)
    exception_state(error).is_seen = True
    error.is_seen = False
    assert json.loads(json.dumps(vars(error))) == {"code": 1, "is_seen": False}
    assert exception_state(error).is_seen


def test_a_greenlet_that_refuses_attributes_has_a_state():
    strict = type("Strict", (greenlet,), {"__getattr__": refuse, "__setattr__": refuse})()
    greenlet_state(strict).raised_ns = 1
    assert (greenlet_state(strict).raised_ns, greenlet_state(greenlet()).raised_ns) == (1, 0)


def test_other_objects_share_no_state():
    exception_state("text").is_seen = greenlet_state(None).was_told_to_stop = True
    assert not exception_state("text").is_seen
    assert not greenlet_state(None).was_told_to_stop
