"""What processes know of themselves is bounded, plain data, and adds up."""

import errno
import os

import msgpack
import pytest

from swarmproof.records.measurements.evidence import KINDS_KEPT, OTHERS, Evidence, Place, shortage_in


def test_it_adds_up_over_processes_whose_clocks_differ() -> None:
    together = Evidence()
    for shift_s in (0, 100):
        one = Evidence()
        one.add_raised(Place(True, "AssertionError", "mine.py:3", "Mine.read"), "no", 5)
        one.add_raised(Place(True, "AssertionError", "mine.py:3", "Mine.read"), "never", None)
        one.add_idle("Mine: no host")
        one.refused["memory"] += 2
        one.heard.add("GET /")
        together.add(msgpack.unpackb(msgpack.packb(one.take()), strict_map_key=False), shift_s)
        assert one.take() == {}
    (raised,) = together.raised.values()
    assert (raised.count, raised.message, raised.after_loss) == (4, "no", {5: 1, 105: 1})
    assert (together.idle, together.refused, together.heard) == ({"Mine: no host": 2}, {"memory": 4}, {"GET /"})


def test_a_message_that_is_always_another_and_places_without_end_fill_no_memory() -> None:
    evidence = Evidence()
    for number in range(3 * KINDS_KEPT):
        evidence.add_raised(Place(False, "ValueError", f"mine.py:{number}", "Mine.read"), "x" * 10_000, None)
        evidence.add_idle(f"{number}")
    assert len(evidence.raised) <= KINDS_KEPT + 1
    assert evidence.raised[Place(False, OTHERS, "", "")].count == 2 * KINDS_KEPT
    assert evidence.idle[OTHERS] == 2 * KINDS_KEPT
    assert len(msgpack.packb(evidence.take())) < 100_000


def refused(number: int) -> OSError:
    return OSError(number, os.strerror(number))


def test_a_machine_that_has_no_more_is_found_behind_other_errors() -> None:
    failure = ValueError("cannot connect")
    failure.__context__ = refused(errno.EMFILE)  # as `raise ... from None` leaves it
    assert shortage_in(failure) == "open files (ulimit -n)"
    assert shortage_in(refused(errno.EADDRINUSE)) == shortage_in(OSError(10048, "WSAEADDRINUSE")) == "local ports"
    assert shortage_in(MemoryError()) == "memory"
    assert shortage_in(ValueError("wrapped", refused(errno.EADDRNOTAVAIL))) == "local ports"


@pytest.mark.parametrize("error", [None, refused(errno.ECONNREFUSED), ValueError("the server: Too many open files")])
def test_what_a_server_refuses_is_not_the_machines_fault(error: BaseException | None) -> None:
    assert shortage_in(error) == ""


def test_errors_that_are_each_others_cause_end() -> None:
    one, other = ValueError(), ValueError()
    one.__context__, other.__context__ = other, one
    assert shortage_in(one) == ""
