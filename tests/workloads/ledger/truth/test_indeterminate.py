"""Writes without a clear outcome, judged from histories whose truth is the list of stored refs."""

import time
from pathlib import Path
from typing import Any

import pytest

from swarmproof.judge.files import judge_file
from swarmproof.load.tracking.call_log import CallLog
from swarmproof.load.tracking.call_outcomes import CallKind, CallOutcome
from swarmproof.records.histories.block_traces import BlockTrace
from swarmproof.records.histories.events import read_events
from swarmproof.records.histories.ledgers import CONFIRMED, DECLINED, STOPPED
from swarmproof.records.histories.operations import INFO
from swarmproof.records.run.faults import FaultRecord, append_fault
from swarmproof.records.run_directory import RUN_JSON
from swarmproof.report.outcome import export
from swarmproof.workloads.ledger.recording.attempts import BlockAttempt
from tests.workloads.shop_history import Shop

LOGIN = "POST /orders -> 302"
STALLED, NOTED = ("unknown", ["stalled ledger"]), ("valid", ["indeterminate writes"])
UNDECIDED = "unknown", ["undecided writes"]
PLAIN: tuple[str, list[str]] = ("valid", [])


def shop_with(folder: Path, pattern: str, **details: Any) -> Any:
    """Each letter is a write: acknowledged (a), indeterminate and missing (m), or indeterminate and stored (s)."""
    shop: Any = Shop(folder)
    for number, letter in enumerate(pattern):
        if letter == "a":
            shop.write([f"r{number}"])
        else:
            shop.write([f"r{number}"], INFO, **{"request": LOGIN} | details)
    shop.read([f"r{number}" for number, letter in enumerate(pattern) if letter != "m"])
    return shop


def result(shop: Any, name: str = "ledger orders") -> tuple[str, list[str]]:
    (check,) = (one for one in shop.judge().checks if one.name == name)
    return check.verdict, [one.kind for one in check.rulings if not one.explained_by]


def add_fault(shop: Any, from_ns: int, healed_ns: int) -> None:
    fault = FaultRecord(1, "kill", "app", requested_ns=from_ns, took_effect=True, healed_ns=healed_ns)
    append_fault(shop.run, fault)


def add_fault_after_first_write(shop: Any) -> None:
    """The other writes are within its recovery deadline."""
    at_ns = min(event.return_ns for event in read_events(shop.run) if event.what == "write" and event.return_ns)
    add_fault(shop, at_ns, at_ns + 1)


@pytest.mark.further(keep=3)
@pytest.mark.parametrize(
    ("pattern", "cause", "expected"),
    [
        ("a" * 20, "", PLAIN),
        ("aa" + "m" * 20, "", STALLED),
        ("a" * 50 + "m" * 6, "", STALLED),
        ("mmma" * 10, "", STALLED),
        ("aaam" * 10, "", NOTED),
        ("a" * 20 + "m" * 8 + "a", "", NOTED),
        ("aa" + "s" * 20, "", NOTED),
        ("aa" + "m" * 20, DECLINED, NOTED),
        ("aa" + "m" * 20, STOPPED, PLAIN),
        ("aama", CONFIRMED, UNDECIDED),
        ("aasa", CONFIRMED, NOTED),
    ],
)
def test_indeterminate_writes_are_evidence(tmp_path: Path, pattern: str, cause: str, expected: object) -> None:
    assert result(shop_with(tmp_path, pattern, cause=cause)) == expected


@pytest.mark.parametrize(("pattern", "expected"), [("a" + "m" * 20 + "a", PLAIN), ("a" * 20 + "m" * 20, STALLED)])
def test_a_fault_explains_them_if_the_ledger_works_again(tmp_path: Path, pattern: str, expected: object) -> None:
    shop = shop_with(tmp_path, pattern)
    add_fault_after_first_write(shop)
    assert result(shop) == expected


@pytest.mark.parametrize(
    ("pattern", "tolerate", "expected"),
    [("aaam", [], "valid"), ("ammm", [], "unknown"), ("ammm", ["indeterminate{orders}"], "valid")],
)
def test_an_invariant_needs_working_ledgers(tmp_path: Path, pattern: str, tolerate: list[str], expected: str) -> None:
    shop = shop_with(tmp_path, pattern)
    held = {"name": "stock", "outcome": "held", "message": ""}
    shop.run.write_json(RUN_JSON, {"invariants": [held], "tolerate": tolerate})
    assert result(shop, "invariant stock")[0] == result(shop)[0] == expected


def test_a_fault_explains_a_block_that_broke_off(tmp_path: Path) -> None:
    shop = shop_with(tmp_path, "aama", cause=CONFIRMED)
    add_fault_after_first_write(shop)
    assert result(shop) == PLAIN


@pytest.mark.parametrize(
    ("how", "expected"),
    [
        ({"unmatched": 0}, "invalid"),
        ({"unmatched": 1}, "unknown"),
        ({"unmatched": 2}, "valid"),
        ({"unmatched": 9, "has_baseline": True}, "unknown"),
        ({"unmatched": 9, "has_baseline": True, "foreign": 2}, "valid"),
        ({"lookup": True}, "valid"),
    ],
)
def test_orphans_without_an_id_are_found_by_count(tmp_path: Path, how: dict[str, Any], expected: str) -> None:
    shop: Any = Shop(tmp_path)
    shop.write("a", server_id="1")
    shop.write("bc", INFO)
    shop.read("1", **how)
    shop.read("abc", "payments", follows="orders")
    assert result(shop, "ledger payments")[0] == expected


QUOTE = "POST /quote -> 200"


@pytest.mark.parametrize(
    ("missing", "stored", "expected"),
    [
        (QUOTE, [f"{QUOTE}; POST /orders -> 201"], "unknown"),
        ("PUT /cart/r1 -> 200", ["PUT /cart/r2 -> 503, 200; POST /orders -> 200"], "unknown"),
        (QUOTE, [f"{QUOTE}; POST /orders -> 201", QUOTE], "invalid"),
        (QUOTE, [f"{QUOTE}; ended by KeyError"], "invalid"),
        (f"{QUOTE}; acknowledged by the script", [f"{QUOTE}; POST /orders -> 201"], "invalid"),
        ("POST /orders -> 201", ["POST /orders -> 201; POST /coupon -> 200"], "invalid"),
    ],
)
def test_a_block_that_skips_a_step_is_not_accused(
    tmp_path: Path, missing: str, stored: list[str], expected: str
) -> None:
    shop: Any = Shop(tmp_path)
    shop.write("m", request=missing)
    for ref, request in zip("ab", stored, strict=False):
        shop.write(ref, request=request)
    shop.read("ab"[: len(stored)])
    assert result(shop)[0] == expected


@pytest.mark.parametrize(
    ("missing", "stored", "expected"),
    [
        ("/orders/7", ["/orders/1", "/orders/2"], "invalid"),
        ("/orders/new", ["/orders/1", "/orders/2"], "unknown"),
        ("/login", ["/login"], "invalid"),
        ("/t/fig", ["/t/ash", "/t/elm", "/t/oak", "/t/yew"], "invalid"),
        ("/t/entrer /t/entrer", ["/t/ash", "/t/elm", "/t/oak", "/t/yew"], "unknown"),
        ("/fig /fir /box /bay", ["/ash", "/elm", "/oak", "/yew"], "invalid"),
        ("/connexion", ["/ash", "/elm", "/oak", "/yew"], "unknown"),
        ("/login", ["/ash", "/elm", "/oak", "/yew"], "unknown"),
    ],
)
def test_a_redirect_elsewhere_is_not_accused(tmp_path: Path, missing: str, stored: list[str], expected: str) -> None:
    shop: Any = Shop(tmp_path)
    for ref, path in zip("abcdefgh", [*stored, *missing.split()], strict=False):
        shop.write(ref, request=f"POST /form -> 302 to {path}")
    shop.read("abcd"[: len(stored)])
    assert result(shop)[0] == expected


@pytest.mark.parametrize(("page", "expected"), [("/old-fig", "invalid"), ("/connexion", "unknown"), ("/", "unknown")])
def test_a_page_that_is_named_after_the_request_is_its_own(tmp_path: Path, page: str, expected: str) -> None:
    shop: Any = Shop(tmp_path)
    for ref, location in zip("abcde", ["/ash", "/elm", "/oak", "/yew", page], strict=True):
        call = CallOutcome(CallKind.HTTP, "POST", "/form", request=b"title=Old+Fig")
        CallLog().end_http(call, 302, location)
        shop.write(ref, request=BlockTrace([BlockAttempt(call).stored()]))
    shop.read("abcd")
    assert result(shop)[0] == expected
    exported = Path(export(shop.run.path, None)[1])
    assert f'"error":"POST /form -> 302 to {page}"' in exported.read_text()
    assert judge_file(exported).verdict == expected


@pytest.mark.parametrize(("healed_s_before", "expected"), [(11, PLAIN), (13, ("invalid", ["late entries"]))])
def test_a_fault_and_its_recovery_stop_the_clock_of_within(
    tmp_path: Path, healed_s_before: int, expected: object
) -> None:
    shop: Any = Shop(tmp_path)
    shop.write("a")
    read_ns = time.monotonic_ns() + 100 * 10**9
    add_fault(shop, read_ns - 50 * 10**9, read_ns - healed_s_before * 10**9)
    shop.read("a", late=[[read_ns - 2 * 10**9, read_ns, 1, "a", read_ns - 60 * 10**9]])
    shop.orders.declare(within_s=2)
    assert result(shop) == expected
