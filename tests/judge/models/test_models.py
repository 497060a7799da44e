"""Queues, sets, counters, locks, banks, long forks: a good history of each, its bad twins, and honest random ones."""

import json
import random
from pathlib import Path
from typing import Any

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from swarmproof.judge.files import judge_file
from swarmproof.judge.foreign.events import Event
from swarmproof.judge.verdict import INVALID, UNKNOWN, VALID
from swarmproof.records.histories.operations import HistoryError
from swarmproof.records.workloads import installed
from swarmproof.workloads.long_fork import checker as long_fork
from tests.judge.models.histories import Line, judged, op

COUNTER = [op("add", 1, 0, 5), op("add", 2, 10, 30, client=1), op("read", 1, 12, 15), op("read", 3, 40, 50)]
SET = [op("add", 7, 0, 5), op("add", 8, 10, None, client=1), op("read", [7], 12, 15), op("read", [7, 8], 40, 50)]
BANK = [
    op("read", {"a": 5, "b": 5}, 0, 5),
    op("transfer", {"from": "a", "to": "b", "amount": 5}, 6, 9),
    op("read", {"a": 0, "b": 10}, 8, 12, 1),
]
LOCK = [
    op("acquire", None, 0, 5),
    op("release", None, 10, 20),
    op("acquire", None, 6, 15, client=1),
    op("release", None, 30, 31, client=1),
]
TOKENS = [
    op("acquire", 3, 0, 5),
    op("acquire", 4, 6, 9, client=1),
    op("write", 3, 7, 8),
    op("write", 4, 10, 12, client=1),
    op("release", 3, 8, 9),
]
# The first holder was paused, and its lease ran out before the second one got the lock.
LEASES = [
    op("acquire", {"token": 3, "lease_s": 2e-8}, 0, 5),
    op("acquire", {"token": 4, "lease_s": 2e-8}, 20, 25, client=1),
    op("write", 4, 27, 29, client=1),
    op("release", 3, 50, 51),
    op("acquire", False, 6, 8, client=2),
]
FORK = [
    op("read", [["r", 0, 1], ["r", 1, None]], 0, 9),
    op("write", [["w", 0, 1]], 0, 9),
    op("read", [["r", 0, 1], ["r", 1, 1]], 0, 9),
]
QUEUE = [
    op("send", "a", 0, 5),
    op("send", "b", 6, 9),
    op("receive", "a", 7, 12, client=1),
    op("receive", "a", 13, 14, client=2),
    op("receive", "b", 13, 14, client=1),
    op("receive", None, 20, 21, client=1),
]


def but(lines: list[Line], number: int, **changes: Any) -> list[Line]:
    """The history with one operation altered."""
    return [*lines[:number], {**lines[number], **changes}, *lines[number + 1 :]]


@pytest.mark.parametrize(
    ("lines", "model"),
    [
        (COUNTER, "counter"),
        (SET, "set"),
        (BANK, "bank"),
        (LOCK, "lock"),
        (TOKENS, "lock"),
        (LEASES, "lock"),
        ([{**line, "value": line["value"] and {"lease_s": 2e-8}} for line in [*LEASES[:2], *LEASES[3:]]], "lock"),
        (FORK, "long-fork"),
        (QUEUE, "queue"),
    ],
    ids=lambda value: value if isinstance(value, str) else "",
)
def test_a_good_history_is_valid_and_known_by_its_operations(tmp_path: Path, lines: list[Line], model: str) -> None:
    assert judged(tmp_path, lines)[:2] == (model, VALID)


@pytest.mark.parametrize(
    ("lines", "sentence"),
    [
        (but(COUNTER, 3, value=2), "returned 2; it must be 3"),
        (but(COUNTER, 2, value=4), "returned 4; it must be from 1 to 3"),
        (but(SET, 3, value=[8]), "7 was confirmed before the read at 40 ns and is not in it; no later read has it"),
        (but(SET, 2, value=[]), "7 was confirmed before the read at 12 ns and is not in it; a later read has it"),
        (but(SET, 3, value=[7, 9]), "has 9, which no client added"),
        (but(SET, 3, value=[7, 7]), "has 7 twice"),
        (but(SET, 1, status="fail"), "has 8, whose add had failed"),
        (but(SET, 1, call=60), "has 8, added only later"),
        (but(BANK, 2, value={"a": 1, "b": 10}), "the accounts sum to 11, not 10"),
        (but(BANK, 2, value={"a": -1, "b": 11}), "account a holds -1"),
        (but(LOCK, 2, **{"return": 8}), "client 1 got the lock at 8 ns while client 0 held it until 10 ns"),
        (but(LOCK, 1, status="fail"), "client 1 got the lock at 15 ns while client 0 had not released it"),
        (but(TOKENS, 1, value=3), "token 3 was granted twice"),
        (but(TOKENS, 1, value=2), "token 2 was granted after token 3"),
        (but(TOKENS, 2, call=13, **{"return": 14}), "a write with token 3 was accepted after one with token 4"),
        (but(LEASES, 1, call=2, **{"return": 19}), "client 1 got the lock at 19 ns while client 0 held it until 20 ns"),
        (but(LEASES, 1, value={"token": 3, "lease_s": 2e-8}), "token 3 was granted twice"),
        (but(FORK, 2, value=[["r", 0, None], ["r", 1, 1]]), "each shows a write that the other does not have yet"),
        (but(QUEUE, 4, value="a"), "1 acknowledged message was never received, 'b' first"),
        (but(QUEUE, 4, value="c"), "received 'c' at 13 ns, which no client had sent"),
        (but(QUEUE, 1, status="fail"), "received 'b' at 13 ns, whose send had failed"),
        (
            but(but(but(QUEUE, 2, value="b"), 3, value="b"), 4, value="a"),
            "received 'a' at 13 ns after 'b', which client 0 had sent later",
        ),
        (but(QUEUE, 1, call=30, **{"return": 31}), "which was sent only later"),
    ],
)
def test_its_bad_twin_is_convicted_with_a_sentence(tmp_path: Path, lines: list[Line], sentence: str) -> None:
    _, verdict, said = judged(tmp_path, lines)
    assert verdict == INVALID
    assert sentence in said


@pytest.mark.parametrize(
    ("lines", "reason"),
    [
        (COUNTER[:2], "never read"),
        (QUEUE[:5], "not drained"),
        (but(but(QUEUE, 4, status="info", value=None), 5, client=2), "may have taken 1 message"),
        (
            [*QUEUE[:2], op("drain", None, 13, None), op("drain", [], 20, 21)],
            "a drain without an answer may have taken 2",
        ),
        ([*TOKENS[:2], TOKENS[4]], "fencing"),
        (TOKENS[:4], "lease is not known"),
        (but(LOCK[:1], 0, status="fail"), "no client acquired the lock"),
    ],
)
def test_without_evidence_nothing_is_said(tmp_path: Path, lines: list[Line], reason: str) -> None:
    _, verdict, said = judged(tmp_path, lines)
    assert verdict == UNKNOWN
    assert reason in said


def keyed(lines: list[Line], key: str | None) -> list[Line]:
    return [{**line, "key": key} for line in lines]


@pytest.mark.parametrize(
    "lines",
    [
        [op("add", 1, 0, 1), op("read", [1], 2, 3), op("add", 1, 4, 5), op("read", [1], 6, 7)],
        [op("add", 1, 0, 1), {**op("add", 1, 4, 5), "status": "fail"}, op("read", [1], 6, 7)],
        [
            op("read", {"a": 0.1, "b": 0.7}, 0, 1),
            op("transfer", {"from": "b", "to": "a", "amount": 0.1}, 2, 3),
            op("read", {"a": 0.2, "b": 0.6}, 2, 5, client=1),
        ],
        [op("add", 0.1, 0, 1), op("add", 0.2, 2, 3), op("read", 0.3, 4, 5), op("read", 0.1 + 0.2, 6, 7)],
        [*QUEUE[:2], op("receive", None, 10, None), op("drain", ["b", "a"], 13, 14, client=1)],
        [op("send", "a", 0, 5), op("send", "b", 1, 9), op("drain", ["b", "a"], 13, 14, client=1)],
        [{**one, "client": None} for one in [*QUEUE[:2], op("drain", ["b", "a"], 13, 14)]],
        [
            *keyed([*LOCK[:1], op("acquire", False, 6, 8, client=2)], "one"),
            *keyed([op("acquire", None, 6, 8, client=1), op("acquire", False, 9, 10, client=2)], "other"),
        ],
    ],
    ids=[
        "added again",
        "refused again",
        "rounded bank",
        "rounded sum",
        "redelivered",
        "at once",
        "nobody",
        "two locks",
    ],
)
def test_what_an_honest_store_may_do_is_not_held_against_it(tmp_path: Path, lines: list[Line]) -> None:
    _, verdict, said = judged(tmp_path, lines)
    assert verdict == VALID, said


def test_jepsen_writes_the_key_into_the_value(tmp_path: Path) -> None:
    adds = [op("add", ["a", 1], 0, 1), op("add", ["b", 2], 2, 3), op("add", ["a", 3], 4, 5)]
    assert judged(tmp_path, [*adds, op("read", ["a", [1, 3]], 6, 7), op("read", ["b", [2]], 6, 7)])[:2] == (
        "set",
        VALID,
    )
    _, verdict, said = judged(tmp_path, [*adds, op("read", ["a", [1]], 6, 7), op("read", ["b", [2]], 6, 7)])
    assert (verdict, said[:22]) == (INVALID, "a: 3 was confirmed bef")
    sums = [op("read", ["a", 4], 6, 7), op("read", ["b", 2], 6, 7)]
    assert judged(tmp_path, [*adds, *sums], model="counter")[1] == VALID
    pairs = [*adds[:2], op("read", [["a", 1], ["b", 2]], 6, 7)]
    assert judged(tmp_path, pairs)[:2] == ("set", VALID)


def test_keys_are_judged_apart_and_the_worst_is_named(tmp_path: Path) -> None:
    bad = but(LOCK, 2, **{"return": 8})
    assert judged(tmp_path, [*keyed(LOCK, "one"), *keyed(bad, "other")])[1:] == (
        INVALID,
        "other: client 1 got the lock at 8 ns while client 0 held it until 10 ns",
    )
    with pytest.raises(HistoryError, match="acquire names no key, and other operations do"):
        judged(tmp_path, [*LOCK, *keyed(LOCK, "one")])


@pytest.mark.parametrize(
    ("lines", "what"),
    [([*SET, op("remove", 7, 60, 61)], "remove"), ([*QUEUE, op("purge", None, 60, 61)], "purge")],
)
def test_an_operation_that_a_model_does_not_know_is_refused(tmp_path: Path, lines: list[Line], what: str) -> None:
    """It may explain what is missing."""
    with pytest.raises(HistoryError, match=f"has no operation '{what}': it has "):
        judged(tmp_path, lines)


@pytest.mark.parametrize(
    ("lines", "initial", "words"),
    [(QUEUE, "5", "--initial .* queue"), (BANK, "nan", "must be a number"), (COUNTER, "x", "must be a number")],
)
def test_an_initial_value_that_cannot_be_is_refused(
    tmp_path: Path, lines: list[Line], initial: str, words: str
) -> None:
    with pytest.raises(HistoryError, match=words):
        judged(tmp_path, lines, initial=initial)


def test_numbers_with_a_point_are_still_counted(tmp_path: Path) -> None:
    rounded = [op("add", 0.5, 0, 1), op("read", 0.8, 2, 3)]
    assert judged(tmp_path, rounded)[1:] == (INVALID, "the read at 2 ns returned 0.8; it must be 0.5")
    assert judged(tmp_path, rounded, initial="0.3")[1] == VALID


def test_what_a_bank_claims_and_what_it_holds_can_be_stated(tmp_path: Path) -> None:
    in_debt = but(BANK, 2, value={"a": -1, "b": 11})
    assert judged(tmp_path, in_debt, claims="constant total")[1] == VALID
    assert judged(tmp_path, BANK, initial="10")[1] == VALID
    assert judged(tmp_path, BANK, initial="12")[1] == INVALID
    assert judged(tmp_path, COUNTER, initial="1")[1] == INVALID
    with pytest.raises(HistoryError, match=r"bank: .*no negative balances, constant total"):
        judged(tmp_path, BANK, claims="serializable")


def honest(rng: random.Random, model: str) -> list[Line]:
    """Forty operations of four clients, each with its effect at one moment of its interval."""
    points = []
    free = [0] * 4
    for number in range(40):
        client = rng.randrange(4)
        call = free[client] + rng.randrange(5)
        back = free[client] = call + 1 + rng.randrange(20)
        unknown = rng.random() < 0.1
        points.append((rng.uniform(call, back), number, client, call, None if unknown else back))
    state: Any = {"counter": 0, "set": [], "queue": []}[model]
    lines = []
    for _, number, client, call, back in sorted(points):
        happens = back is not None or rng.random() < 0.5
        if model == "counter":
            amount = rng.choice([1, 2, -1])
            what, value = rng.choice([("read", state), ("add", amount)])
            state += amount if what == "add" and happens else 0
        elif model == "set":
            what, value = rng.choice([("read", list(state)), ("add", number)])
            state = [*state, number] if what == "add" and happens else state
        else:
            what, value = ("send", number) if rng.random() < 0.5 else ("receive", state[0] if state else None)
            if happens:
                state = [*state, number] if what == "send" else state[1:]
        lines.append(op(what, value if what in ("add", "send") or back is not None else None, call, back, client))
    if model == "queue":
        lines.append(op("drain", state, 1000, 1001))
    rng.shuffle(lines)
    return lines


@pytest.mark.further(keep=1)
@pytest.mark.parametrize("model", ["counter", "set", "queue"])
def test_honest_stores_are_never_accused(tmp_path: Path, model: str) -> None:
    answers = [judged(tmp_path, honest(random.Random(seed), model), model=model) for seed in range(150)]
    assert [answer for answer in answers if answer[1] == INVALID] == []
    assert sum(answer[1] == VALID for answer in answers) > 50


def honest_lock(rng: random.Random, tokens: bool) -> list[Line]:
    """Four clients ask for a lock with a lease of 30 ns. Some hold it for longer."""
    lease_ns, token, free_at, written = 30, 0, 0, 0
    points = [(rng.uniform(0, 1000), client) for client in range(4) for _ in range(12)]
    lines, busy = [], [0.0] * 4
    for moment, client in sorted(points):  # each thing happens at its moment, between call and return
        call = max(int(moment) - rng.randrange(5), int(busy[client]))
        if call > moment or moment < free_at:
            continue
        token += 1
        granted, back = token, int(moment) + 1 + rng.randrange(5)
        value = {"lease_s": lease_ns / 1e9, "token": granted if tokens else None}
        lines.append(op("acquire", value, call, back, client))
        release = back + rng.choice([2, 10, 60])
        free_at = min(moment + lease_ns, release + 1)
        busy[client] = release + 2
        lines.append(op("release", None, release, None if rng.random() < 0.1 else release + 2, client))
        if tokens and granted > written and release < moment + lease_ns:
            written = granted
            lines.append(op("write", granted, back, release, client))
    rng.shuffle(lines)
    return lines


@pytest.mark.further
@pytest.mark.parametrize("tokens", [True, False])
def test_an_honest_lock_with_a_lease_is_never_accused(tmp_path: Path, tokens: bool) -> None:
    answers = [judged(tmp_path, honest_lock(random.Random(seed), tokens)) for seed in range(150)]
    assert [answer for answer in answers if answer[1] == INVALID] == []
    assert sum(answer[1] == VALID for answer in answers) > 50  # the others have no contention
    forgetful = [
        [{**line, "value": {**line["value"], "lease_s": 1.0}} if line["op"] == "acquire" else line for line in lines]
        for lines in (honest_lock(random.Random(seed), tokens) for seed in range(50))
    ]
    assert INVALID in {judged(tmp_path, lines)[1] for lines in forgetful}, "with a longer lease two would have held it"


anything = st.recursive(
    st.one_of(st.none(), st.integers(-3, 1 << 70), st.text(max_size=2), st.floats(allow_nan=False), st.booleans()),
    lambda inner: st.lists(inner, max_size=3) | st.dictionaries(st.text(max_size=2), inner, max_size=2),
    max_leaves=6,
)
OPERATIONS = ["read", "add", "send", "receive", "drain", "acquire", "release", "write", "transfer", "txn", "get", "cas"]


@st.composite
def lines(draw: st.DrawFn) -> Line:
    """An operation with times, and with anything at all for the rest."""
    call = draw(st.integers(0, 20))
    line = {"op": draw(st.sampled_from(OPERATIONS)), "call": call, "return": call + draw(st.integers(0, 9))}
    line["status"] = draw(st.sampled_from(["ok", "ok", "info", "fail"]))
    for name in ("value", "out", "client", "key"):
        if draw(st.booleans()):
            line[name] = draw(anything)
    return line


@pytest.mark.extended
@settings(max_examples=80, deadline=None, derandomize=True, suppress_health_check=[HealthCheck.function_scoped_fixture])
@given(st.lists(lines(), min_size=1, max_size=6), st.sampled_from([None, *installed()]))
def test_whatever_is_said_to_be_a_model_gets_a_verdict_or_one_sentence(
    tmp_path: Path, history: list[Line], model: str | None
) -> None:
    path = tmp_path / "history.jsonl"
    path.write_text("".join(json.dumps(line) + "\n" for line in history))
    try:
        said = judge_file(path, model=model).verdict
    except HistoryError as error:
        said = str(error)
    assert said in (VALID, INVALID, UNKNOWN) or (str(path) in said and "\n" not in said)


def counted(*seen: tuple[int | None, int | None]) -> list[Event]:
    """Reads of two registers whose writers count."""
    steps = [[["r", "a", a], ["r", "b", b]] for a, b in seen]
    return [Event(client, "txn", value, 0, 1, "ok") for client, value in enumerate(steps)]


def test_registers_that_count_are_seen_in_one_order() -> None:
    assert long_fork.assess(counted((None, 1), (3, 2), (1, 1), (3, 2))).verdict == VALID
    forked = long_fork.assess(counted((1, 1), (3, 2), (2, 3))).counterexample
    assert forked is not None
    assert forked["sentence"].startswith("client 1 read a = 3 and b = 2, and client 2 read a = 2 and b = 3: ")
    with pytest.raises(HistoryError, match="not with 1, 2, 3"):
        long_fork.assess(
            [event._replace(value=[["r", "a", "x"], ["r", "b", 1]]) for event in counted((1, 1))] + counted((1, 1))
        )
