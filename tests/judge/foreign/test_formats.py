"""Histories of others: what a file is taken for, and that a good one and its bad twin are told apart."""

import json
from pathlib import Path

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from swarmproof.judge.files import judge_file
from swarmproof.judge.foreign import edn
from swarmproof.judge.verdict import INVALID, UNKNOWN, VALID
from swarmproof.records.histories.operations import HistoryError
from tests.judge.foreign.samples import EDN, GOOD_AND_BAD, as_edn, forms


def test_who_is_not_named_has_no_session(tmp_path: Path) -> None:
    """The read is late, and nobody knows whose it is."""
    path = tmp_path / "history.edn"
    late = EDN.replace(":read, :value 2", ":read, :value 1")
    path.write_text(late.replace(":process 0, ", "").replace(":process 1, ", ""))
    assert judge_file(path, claims="sequential").verdict == VALID
    path.write_text(late.replace(":process 1", ":process 0"))
    assert judge_file(path, claims="sequential").verdict == INVALID


@pytest.mark.parametrize("taken_for", GOOD_AND_BAD)
def test_a_format_is_known_and_judged(tmp_path: Path, taken_for: str) -> None:
    path = tmp_path / "history"
    for text, verdict in zip(GOOD_AND_BAD[taken_for], (VALID, INVALID), strict=True):
        path.write_text(text)
        answer = judge_file(path)
        assert (answer.taken_for, answer.verdict) == (taken_for, verdict)


def test_edn_in_a_vector_with_tags_is_the_same(tmp_path: Path) -> None:
    path = tmp_path / "history.edn"
    tagged = EDN.replace("{:type", "#jepsen.history.Op{:type")
    for text in (f"[{EDN}]", f"({tagged})", f"[{EDN} #_ {{:type :left-out}}]"):
        path.write_text(text)
        assert judge_file(path).operations == 3


def test_an_initial_value_can_be_stated(tmp_path: Path) -> None:
    path = tmp_path / "history.edn"
    path.write_text("{:type :invoke :process 1 :f :read :value nil} {:type :ok :process 1 :f :read :value 7}")
    assert judge_file(path).verdict == INVALID
    assert judge_file(path, initial="7").verdict == VALID
    assert judge_file(path, initial="8").verdict == INVALID


def test_a_read_of_nothing_is_no_evidence_unless_it_is_said_to_mean_absent(tmp_path: Path) -> None:
    path = tmp_path / "history.edn"
    path.write_text(EDN.replace(":f :read, :value 2", ":f :read, :value nil"))
    assert judge_file(path).check("linearizability").verdict == VALID
    assert judge_file(path, initial="nil").verdict == INVALID


def test_a_failed_cas_is_evidence_when_it_says_that_it_was_compared(tmp_path: Path) -> None:
    path = tmp_path / "history.edn"
    failed = EDN.replace("{:type :ok, :process 0, :f :cas, :value [1 2]", "{:type :fail, :process 0, :f :cas ERROR")
    failed = failed.replace(":read, :value 2", ":read, :value 1")
    path.write_text(failed.replace("ERROR", ""))
    assert judge_file(path).verdict == VALID
    path.write_text(failed.replace("ERROR", ":error :did-not-succeed"))
    assert judge_file(path).verdict == INVALID


def test_keys_within_values_are_told_apart(tmp_path: Path) -> None:
    path = tmp_path / "history.edn"
    text = (
        EDN.replace(":value 1", ":value [:x 1]").replace("[1 2]", "[:x [1 2]]").replace(":value nil", ":value [:x nil]")
    )
    path.write_text(text.replace(":read, :value 2", ":read, :value [:x 2]"))
    assert judge_file(path).verdict == VALID
    path.write_text(text.replace(":read, :value 2", ":read, :value [:x 1]"))
    verdict = judge_file(path)
    assert (verdict.verdict, verdict.invalid_keys) == (INVALID, ["x"])


@pytest.mark.parametrize(
    ("text", "why"),
    [
        ("hello\n", "'hello'"),
        (EDN[:-30], "invalid EDN: .*truncated"),
        (EDN.replace("[1 2]", "[1 2)"), "line 4: invalid EDN: .* closes nothing"),
        (EDN.replace(":write, :value 1, :time 10", ":write, :value 1, :time 10000000000"), "sort the entries by time"),
        (EDN.replace(":time 10}", ':time "noon"}'), "'noon'"),
        (EDN.replace(":type :ok, :process 0, :f :write", ":type :invoke, :process 0, :f :write"), "still in flight"),
        (EDN.replace(":type :ok, :process 0, :f :write", ":type :done, :process 0, :f :write"), "type must be invoke"),
        # Taken for instantaneous, an operation whose call is missing could convict an honest store.
        (EDN.partition("\n")[2].partition("\n")[2], "entry 1: process 0 ends a write without invoking it: the start"),
        (EDN.replace(":ok, :process 1", ":ok, :process 7"), "entry 7: process 7 ends a read without invoking it"),
        (EDN.replace(":ok, :process 1, :f :read", ":ok, :process 1, :f :cas"), "ends a cas, but had called read"),
        (
            '{"client": 0, "op": null, "value": 1, "call": 0, "return": 1, "status": "ok"}',
            "op must be one of|needs an op",
        ),
        ("```json\n[]\n```", "it begins with '```json'"),
        (EDN.replace(":write", ":fly"), "no operation 'fly'|no model has the operations .*fly"),
        (
            '{"id": 1, "op": "get", "key": "k", "client": 0, "call": 1.5, "return": 2.5, "status": "ok", "out": null}',
            "nanoseconds",
        ),
    ],
)
def test_what_cannot_be_read_is_refused_in_one_sentence(tmp_path: Path, text: str, why: str) -> None:
    path = tmp_path / "history"
    path.write_text(text)
    with pytest.raises(HistoryError, match=why) as refusal:
        judge_file(path)
    assert str(path) in str(refusal.value)
    assert "\n" not in str(refusal.value)


@pytest.mark.parametrize(
    "times",
    [
        ("0.5", "0.6", "1.5", "1.7"),
        ('"2026-01-31T12:00:00"', '"2026-01-31T12:00:00.5Z"', '"2026-01-31T12:00:01"', '"2026-01-31T12:00:02"'),
    ],
)
def test_times_are_read_in_seconds_and_as_dates(tmp_path: Path, times: tuple[str, ...]) -> None:
    path = tmp_path / "history.edn"
    called, wrote, asked, read = times
    write = f"{{:type :invoke :process 0 :f :write :value 1 :time {called}}}"
    write += f"{{:type :ok :process 0 :f :write :value 1 :time {wrote}}}"
    path.write_text(
        f"{write}{{:type :invoke :process 1 :f :read :value nil :time {asked}}}"
        f"{{:type :ok :process 1 :f :read :value 3 :time {read}}}"
    )
    verdict = judge_file(path)
    assert verdict.verdict == INVALID
    assert verdict.counterexample is not None
    assert "at 1.000 s" in verdict.counterexample["sentence"]


def test_a_format_is_known_though_its_first_map_is_long_and_ends_with_its_type(tmp_path: Path) -> None:
    """A history in one line of many kilobytes."""
    entries: list[dict[str, object]] = []
    for number in range(2000):
        entries.append({"value": {"0": 1, "1": number % 1}, "f": "read", "process": 0, "type": "invoke"})
        entries.append({"value": {"0": 1, "1": 0}, "f": "read", "process": 0, "type": "ok"})
    path = tmp_path / "bank.json"
    path.write_text(json.dumps(entries))
    assert judge_file(path).taken_for == "JSON of Jepsen, bank"


def test_what_keys_held_at_first_counts_for_our_own_lines_too(tmp_path: Path) -> None:
    path = tmp_path / "history.jsonl"
    read = {"id": 1, "client": 0, "op": "get", "key": "k", "out": "7", "call": 5, "return": 6, "status": "ok"}
    path.write_text(json.dumps(read))
    assert [judge_file(path, initial=held).verdict for held in (None, "7", "8")] == [INVALID, VALID, INVALID]


def test_what_a_lost_worker_may_have_done_convicts_nobody(tmp_path: Path) -> None:
    path = tmp_path / "history.jsonl"
    read = {"client": 0, "op": "txn", "value": [["r", "x", [7]]], "call": 5, "return": 6, "status": "ok"}
    path.write_text(json.dumps(read))
    assert judge_file(path).verdict == INVALID
    path.write_text(json.dumps({"unsalvaged_workers": ["worker-b"]}) + "\n" + json.dumps(read))
    verdict = judge_file(path)
    assert verdict.verdict == UNKNOWN
    assert "the last operations of 1 worker" in verdict.summary


#: Pieces of which histories are made, right and wrong.
MARKS = st.sampled_from('{}[](),"\\1#_;\0é \n')
WORDS = st.sampled_from([":type ", ":invoke", "nil ", '{"type":"ok"}', '{"op":"add"}', "r(1,2,3,4)"])
ENTRIES = st.sampled_from(["{:type :ok :f :read :value 1}", "INFO x - 1 :ok :read 1"])


@pytest.mark.extended
@settings(
    max_examples=150, deadline=None, derandomize=True, suppress_health_check=[HealthCheck.function_scoped_fixture]
)
@given(st.one_of(st.lists(MARKS | WORDS | ENTRIES, max_size=12).map("".join), st.text(max_size=40)))
def test_whatever_a_file_holds_the_answer_is_a_verdict_or_one_sentence(tmp_path: Path, text: str) -> None:
    path = tmp_path / "anything"
    path.write_text(text, encoding="utf-8", errors="surrogatepass")
    try:
        said = judge_file(path).verdict
    except HistoryError as error:
        said = str(error)
    assert said in (VALID, INVALID, UNKNOWN) or str(path) in said


@settings(max_examples=50, deadline=None, derandomize=True)
@given(st.dictionaries(st.text(max_size=4), forms, max_size=3))
def test_edn_is_read_as_it_was_written(form: dict[str, object]) -> None:
    assert list(edn.maps(as_edn(form))) == [form]
    assert list(edn.maps_of_lines([as_edn(form)])) == [form]


plain_forms = st.recursive(
    st.one_of(
        st.none(), st.booleans(), st.integers(-(10**9), 10**9), st.sampled_from([":ok", ":nil", ":a/b", ":vanilla"])
    ),
    lambda inner: (
        st.lists(inner, max_size=4) | st.dictionaries(st.sampled_from([":k", ":nil", ":v"]), inner, max_size=3)
    ),
    max_leaves=12,
)
LAYOUTS = {
    "a line each": "{0}\n{1}\n{2}\n",
    "a vector": "[{0}\n {1},\n {2}]\n",
    "a vector with brackets of its own": "; remark\n[\n{0}\n{1}\n{2}\n]",
    "a list whose last map takes two lines": "({0}\n {1}\n {2} {:k\n 1})\n",
    "over several lines": "{0} {1}\n{2}\n",
}


def as_plain_edn(form: object) -> str:
    if isinstance(form, str):
        return form
    if isinstance(form, list):
        return f"[{' '.join(map(as_plain_edn, form))}]"
    if isinstance(form, dict):
        return "{" + ", ".join(f"{key} {as_plain_edn(value)}" for key, value in form.items()) + "}"
    return as_edn(form)


@pytest.mark.extended
@pytest.mark.parametrize("layout", LAYOUTS)
@settings(max_examples=50, deadline=None, derandomize=True)
@given(st.tuples(*[st.dictionaries(st.sampled_from([":type", ":f", ":value"]), plain_forms, max_size=3)] * 3))
def test_the_quick_way_reads_the_same_as_the_thorough_one(layout: str, forms: tuple[dict[str, object], ...]) -> None:
    text = LAYOUTS[layout].replace("{0}", "%s").replace("{1}", "%s").replace("{2}", "%s") % tuple(
        map(as_plain_edn, forms)
    )
    assert list(edn.maps_of_lines(text.splitlines(keepends=True))) == list(edn.maps(text))


@pytest.mark.parametrize("node", [2, "n2", -1, 10**9, None])
def test_our_own_lines_of_transactions_may_name_a_node(tmp_path: Path, node: object) -> None:
    common = {"op": "txn", "node": node, "status": "ok"}
    lines = [
        {**common, "client": 0, "value": [["append", "x", 1]], "call": 0, "return": 1},
        {**common, "client": 1, "value": [["r", "x", [1]]], "call": 0, "return": 3},
    ]
    path = tmp_path / "history.jsonl"
    path.write_text("\n".join(map(json.dumps, lines)))
    assert judge_file(path).verdict == VALID
    path.write_text("\n".join(map(json.dumps, lines[1:])))
    example = judge_file(path).counterexample
    assert example is not None
    assert example["operations"][0].get("node") == ("n2" if node == 2 else None)


def entries(*done: tuple[str, object]) -> str:
    """Outcomes, one after another."""
    lines = [{"type": "ok", "process": number, "f": what, "value": value} for number, (what, value) in enumerate(done)]
    return "\n".join(map(json.dumps, lines))


@pytest.mark.parametrize(
    ("done", "said"),
    [
        ((("txn", [["append", "x", 1]]), ("txn", [["r", "x", ["1"]]])), "numbers as numbers"),
        ((("txn", [["w", "x", 1]]), ("txn", [["r", "x", "1"]])), "numbers as numbers"),
        ((("add", "5"), ("read", [5])), "numbers as numbers"),
        ((("enqueue", 5), ("dequeue", "5")), "numbers as numbers"),
        ((("txn", [["append", "x", 1]]), ("txn", [["r", "x", ["2"]]])), INVALID),
        ((("txn", [["w", "x", 1]]), ("txn", [["r", "x", "2"]])), INVALID),
        ((("add", "5"), ("read", [6])), INVALID),
        ((("enqueue", 5), ("dequeue", "6")), INVALID),
        ((("write", 1), ("read", "1")), "numbers as numbers"),
        ((("write", 1), ("read", 1.0)), VALID),
        ((("write", 1), ("read", 1.5)), INVALID),
    ],
)
def test_numbers_that_were_saved_as_texts_convict_nobody(tmp_path: Path, done: object, said: str) -> None:
    path = tmp_path / "history.json"
    path.write_text(entries(*done))  # type: ignore[misc]
    try:
        verdict = judge_file(path)
        answer = verdict.summary if verdict.verdict == UNKNOWN else verdict.verdict
    except HistoryError as error:
        answer = str(error)
    assert said in answer
