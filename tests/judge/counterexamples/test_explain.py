"""The sentences: who did what, when, and why it cannot have happened."""

import pytest

from swarmproof.judge import check_history
from swarmproof.judge.case import Case
from swarmproof.judge.checks.consistency import linearizability
from swarmproof.judge.history import read_history
from swarmproof.records.histories.operations import Operation
from swarmproof.records.run.faults import FaultRecord
from tests.judge.build import append, cas, delete, failed_cas, get, put

S = 1_000_000_000

SENTENCES = [
    (
        [append("7;", 1 * S, 2 * S, node=2), get(None, 3 * S, 4 * S, node=1)],
        'n2 acknowledged append "7;" to key k at 1.000 s; the read at n1 at 2.000 s, which began later, '
        "does not contain it: a stale read, or an acknowledged write was lost",
    ),
    (
        [append("7;", 1 * S, 2 * S, node=2), get(None, 3 * S, 4 * S, node=1, final=True)],
        'n2 acknowledged append "7;" to key k at 1.000 s; the final read at n1 at 2.000 s, which began later, '
        "does not contain it: an acknowledged write was lost",
    ),
    (
        [put("a", 1 * S, 2 * S), put("b", 3 * S, 4 * S), get("b", 5 * S, 6 * S), get("a", 7 * S, 8 * S)],
        'the server acknowledged put "b" to key k at 3.000 s; the read at 6.000 s, which began later, '
        'still shows "a", though its only write had ended before that put began: a stale read, 3.00 s old',
    ),
    (
        [put("a", 0, 1 * S), get("zzz", 2 * S, 3 * S, node=3)],
        'the read at n3 at 2.000 s of key k returned "zzz", which no client wrote to that key',
    ),
    (
        [put("a", 0, 1 * S, key="other"), get("a", 2 * S, 3 * S)],
        'the read at 2.000 s of key k returned "a", which no client wrote to that key; it was written to key other: '
        "a reply for another key",
    ),
    (
        [put("a", 0, 1 * S), failed_cas("a", "b", "b", 2 * S, 3 * S, client=4)],
        'the failed cas at 2.000 s of key k returned "b", the value that it was trying to write: it got the reply '
        "of another request (replies crossed)",
    ),
    (
        [put("a", 0, 1 * S), failed_cas("a", "b", "a", 2 * S, 3 * S, client=4), get("b", 4 * S, 5 * S)],
        'the read at 4.000 s of key k returned "b", which only the cas by client 4 at 2.000 s tried to write, and that '
        "failed: replies crossed, or a refused write became visible",
    ),
    (
        [put("a", 0, 1 * S), failed_cas("a", "b", "a", 2 * S, 3 * S, node=2), get("a", 4 * S, 5 * S)],
        'the failed cas at n2 at 2.000 s of key k returned "a", the value that it expected: it should have succeeded',
    ),
    (
        [put("a", 0, 1 * S, status="fail", client=5), get("a", 2 * S, 3 * S)],
        'the read at 2.000 s of key k returned "a", but the put "a" by client 5 at 0.000 s had been refused: '
        "a rejected write became visible",
    ),
    (
        [put("a", 0, 1 * S), cas("a", "b", 2 * S, 3 * S, client=1), cas("a", "c", 2 * S, 3 * S, client=2)],
        'the cas "a" to "b" by client 1 at 2.000 s and the cas "a" to "c" by client 2 at 2.000 s both were based on '
        "the same version of key k: the cas is not atomic",
    ),
    (
        [cas(None, "b", 0, 3 * S, client=1, node=1), cas(None, "c", 0, 3 * S, client=2, node=2)],
        'the cas nothing (absent) to "b" by client 1 at 0.000 s and the cas nothing (absent) to "c" by client 2 at '
        "0.000 s both were based on the same version of key k: two leaders accepted a write each (split brain)",
    ),
    (
        [append("1;", 0, 1 * S), append("2;", 2 * S, 3 * S), get("1;2;1;", 4 * S, 5 * S)],
        'the append "1;" by client 1 at 0.000 s occurs twice in what was read (the read at 4.000 s of key k '
        'returned "1;2;1;"): applied twice',
    ),
    (
        [get("a", 0, 1 * S), put("a", 2 * S, 3 * S)],
        'the read at 0.000 s of key k returned "a" before the put "a" by client 1 at 2.000 s had begun: '
        "a value that had not been written yet, left from an earlier run?",
    ),
    (
        [get("a", 0, 1 * S), put("a", 2 * S, 3 * S, key="other")],
        'the read at 0.000 s of key k returned "a", a value that had not been written yet (to key other only at '
        "2.000 s): left from an earlier run?",
    ),
    (  # written twice, so that only the general search can tell
        [put("a", 0, 1 * S), put("a", 2 * S, 3 * S), put("b", 4 * S, 5 * S), get("a", 6 * S, 7 * S)],
        'the server acknowledged put "b" to key k at 5.000 s; the read at 6.000 s, which began later, still shows "a", '
        "though the last of its 2 writes had ended before that put began: a stale read, or an acknowledged write was "
        "lost",
    ),
    (
        [put("a", 0, 3 * S), put("b", 1 * S, 4 * S), get("a", 5 * S, 7 * S), get("b", 6 * S, 8 * S)],
        'the read at 5.000 s of key k returned "a" and the read at 6.000 s "b", though every write of either value had '
        "ended before both reads began: only the last to take effect can be there",
    ),
    (
        [put("a", 0, 1 * S), put("c", 2 * S, 3 * S), cas("a", "b", 4 * S, client=7), get("b", 5 * S, 6 * S)],
        'the read at 5.000 s of key k returned "b", which only the cas "a" to "b" by client 7 at 4.000 s (never '
        'answered) can have written; but "a", which it expected, had been replaced by the put "c" by client 1 at '
        "2.000 s, which had ended by then: it cannot have taken effect",
    ),
    (  # a list that nothing can have begun again, read after another one
        [
            *(append(part, 0, 9 * S) for part in ("1;", "2;")),
            put("3;", 1 * S, 9 * S),
            get("3;", 5 * S, 6 * S),
            get("2;1;", 7 * S, 8 * S),
        ],
        'the read at 5.000 s of key k returned "3;"; the read at 7.000 s, which began later, returned "2;1;". An '
        "append keeps what was there, and no put, cas or delete could have reset the value: a stale read",
    ),
    (
        [append("a", 0, 1 * S), append("a", 0, 1 * S), get("a", 2 * S, 3 * S)],
        'append "a" to key k was acknowledged 2 times; the read at 2.000 s, which began later, shows only 1 of them: '
        "a stale read, or one of them was lost",
    ),
    (
        [append("a", 0, 1 * S), append("a", 0, 1 * S), get("aaa", 2 * S, 3 * S)],
        'the read at 2.000 s of key k returned "aaa", which no order of the writes to that key could produce',
    ),
    (
        [append("a", 5 * S, 6 * S), put("b", 0, 1 * S), put("b", 0, 1 * S), get("ba", 2 * S, 3 * S)],
        'the read at 2.000 s of key k returned "ba" before the append "a" by client 1 at 5.000 s had begun, and '
        "no other write could produce that",
    ),
    (  # times that are no nanoseconds
        [put("a", 0, 1), put("b", 2, 3), get("a", 4, 5)],
        'the server acknowledged put "b" to key k at 3 ns; the read at 4 ns, which began later, still shows "a", '
        "though its only write had ended before that put began: a stale read, or an acknowledged write was lost",
    ),
]


@pytest.mark.parametrize(("history", "sentence"), SENTENCES)
def test_the_sentence(history: list[Operation], sentence: str) -> None:
    example = check_history(history).counterexample
    assert example is not None
    assert example["sentence"] == sentence


def test_a_long_value_is_shown_by_its_end() -> None:
    tokens = [f"{n:04};" for n in range(40)]
    history = [append(token, n * S, n * S + 1) for n, token in enumerate(tokens)]
    history.append(get("".join(tokens[:-1]), 100 * S, 101 * S))
    example = check_history(history).counterexample
    assert example is not None
    assert example["sentence"].count("…") <= 1
    assert len(example["sentence"]) < 300
    assert example["operations"][-1]["out"].endswith("0038;")


def test_operations_are_in_order_of_their_calls_and_unanswered_ones_have_no_end() -> None:
    history = [put("a", 0), get("a", 5 * S, 6 * S), delete(7 * S, 8 * S), get("a", 9 * S, 10 * S)]
    example = check_history(history).counterexample
    assert example is not None
    calls = [operation["call_s"] for operation in example["operations"]]
    assert calls == sorted(calls)
    assert any(operation["return_s"] is None for operation in example["operations"]) or len(calls) < 4


def test_a_bare_history_is_judged_without_the_checks_that_need_a_run() -> None:
    verdict = check_history([put("a", 0, 1), get("a", 2, 3)])
    assert [check.name for check in verdict.checks] == ["linearizability"]
    assert verdict.exit_code == 0
    assert check_history([]).exit_code == 2


@pytest.mark.parametrize("nodes", [(1, 1), (None, None), (1, None), (1, 2)])
def test_split_brain_is_named_only_if_different_nodes_acknowledged(nodes: tuple[int | None, int | None]) -> None:
    history = [cas(None, "b", 0, S, client=1, node=nodes[0]), cas(None, "c", 2 * S, 3 * S, client=2, node=nodes[1])]
    verdict = check_history(history, claims="sequential")
    assert verdict.check("sequential").evidence["kinds"] == ["split brain"]
    text = " ".join(f"{one.reason} {one.brief} {(one.counterexample or {}).get('sentence')}" for one in verdict.checks)
    assert ("split brain" in text or "two leaders" in text) == (nodes == (1, 2))
    assert "was lost" in text


def test_a_loss_is_shown_with_the_crash_between_the_write_and_the_read() -> None:
    faults = [
        FaultRecord(1, "clock", "n1", requested_ns=3 * S, took_effect=True),
        FaultRecord(2, "power", "n1", requested_ns=8 * S, took_effect=True, is_deadly=True),
    ]
    history = read_history([append("7;", 1 * S, 2 * S), get(None, 14 * S, 15 * S, final=True)])
    example = linearizability.assess(Case(history, faults=faults)).counterexample
    assert example is not None
    assert example["fault"]["kind"] == "power"


@pytest.mark.parametrize(("second_call", "is_tested"), [(1 * S, True), (3 * S, False)])
def test_appends_in_sequence_do_not_show_that_they_are_atomic(second_call: int, is_tested: bool) -> None:
    writes = [append("1;", 0, 2 * S, client=1), append("2;", second_call, 4 * S, client=2)]
    check = linearizability.assess(Case(read_history([*writes, get("1;2;", 5 * S, 6 * S)])))
    assert (check.verdict, bool(check.not_checked)) == ("valid", not is_tested)
