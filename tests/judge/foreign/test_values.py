"""Foreign histories are read by value and type, or refused."""

import gzip
import io
import json
import os
from pathlib import Path
from typing import Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from swarmproof.judge.files import judge_file
from swarmproof.judge.foreign import edn
from swarmproof.judge.verdict import INVALID, UNKNOWN, VALID
from swarmproof.records.histories.operations import HistoryError
from swarmproof.records.storage import json_maps
from tests.judge.foreign.samples import EDN, GOOD_AND_BAD, LOG, as_edn, forms

REFUSED = "refused"
BIG = 2**70


def history(script: str) -> str:
    """EDN of `f value`, `f value > answer` and `f value ! error`, one after another between semicolons."""
    text = ""
    for operation in script.split("; "):
        what, rest = operation.split(" ", 1)
        rest, _, error = rest.partition(" ! ")
        value, _, answer = rest.partition(" > ")
        outcome = f":fail, :error {error}" if error else ":ok"
        text += f"{{:type :invoke, :process 0, :f :{what}, :value {value}}}\n"
        text += f"{{:type {outcome}, :process 0, :f :{what}, :value {answer or value}}}\n"
    return text


def judged(folder: Path, text: str, **options: str) -> str:
    (folder / "history").write_text(text)
    try:
        return judge_file(folder / "history", **options).verdict
    except HistoryError:
        return REFUSED


@pytest.mark.parametrize(
    ("script", "good", "bad", "result"),
    [
        ("write 4; read nil > X", "4.0", '"4"', REFUSED),
        ("write [1 4]; read [X nil] > [X 4]", "1", '"1"', REFUSED),
        ("write true; read nil > X", "true", "1", INVALID),
        (f"write {BIG}; read nil > X", f"{BIG}N", f"{BIG + 1}", INVALID),
        ("write 1.1M; read nil > X", "1.10M", "1.10000000000000000001M", REFUSED),
        ("write {:a 1 :b 2}; read nil > X", "{:b 2.0 :a 1}", "{:b 1 :a 2}", INVALID),
        ("write #{1 :a 3}; read nil > X", "#{3 1 :a}", "#{3 1}", INVALID),
        ("write [1 2]; write [3 4]; read nil > X", "[3 4]", "[1 2]", INVALID),
        pytest.param(
            "".join(f"write [{n} 0]; " for n in range(1100)) + "read nil > X",
            "[1099 0]",
            "[1 0]",
            INVALID,
            id="late read",
        ),
        ("write [0 1]; write [1 2]; read [0 nil] > X", "[0 1]", "[1 2]", REFUSED),
        ("write 1 > X; read nil > X", "1", "2", REFUSED),
        ("write 1; read nil > 1; read nil ! X", ":timeout", '[:key-does-not-exist "x"]', INVALID),
        (
            "write 1; read nil > 1; cas [1 2] ! X",
            '[:not-leader "term mismatch"]',
            '[:precondition-failed "x"]',
            INVALID,
        ),
        ("write 1; read nil > 1; cas [1 2] ! X", ":term-mismatch", "{:type :db/cas-failed}", INVALID),
        ("txn [[:append 1 1] [:append 2 1]] > [[:append 1 1] X]; txn [[:r 1 [1]]]", "[:append 2 1]", "", REFUSED),
        ("txn [[:w 1 1]] > [X]; txn [[:r 1 1]]", "[:w 1 1]", "[:w 1 2]", REFUSED),
        ("txn [X [:append :k 7]]; txn [[:r :k [7]]]", "[:r :k]", "[:r :k 0]", REFUSED),
        ("txn [[:append :k 1]]; txn [[:r :k [X]]]", "1", "true", INVALID),
        ("txn [[:w :k true]]; txn [[:r :k X]]", "true", "1", INVALID),
        ("enqueue [0 1]; enqueue [1 1]; drain [0 nil] > [0 [1]]; drain [1 nil] > [1 X]", "[1]", "[]", INVALID),
        ("enqueue [0 1]; enqueue [1 1]; drain nil > [[0 1] X]", "[1 1]", "", INVALID),
        ("enqueue 1; dequeue nil > 1; dequeue nil ! X", ":empty", '"empty response"', UNKNOWN),
        ("add [0 2]; add [1 3]; read [0 nil] > [0 2]; read [1 nil] > [1 X]", "3", "5", INVALID),
        ("add 1; add {:a 1 :b 2}; read nil > [X {:b 2 :a 1}]", "1", "true", INVALID),
        ("broadcast 1; broadcast 2; read nil > X", "[2 1]", "[2]", INVALID),
    ],
)
def test_a_history_and_its_bad_twin(tmp_path: Path, script: str, good: str, bad: str, result: str) -> None:
    assert [judged(tmp_path, history(script.replace("X", one))) for one in (good, bad)] == [VALID, result]


@pytest.mark.parametrize(
    ("script", "options", "result"),
    [
        ("txn [[:r :k 50] [:w :k 50]]", {"initial": "50"}, UNKNOWN),
        ("txn [[:r :k 50] [:w :k 49]]; txn [[:r :k 49] [:w :k 50]]", {"initial": "50"}, UNKNOWN),
        ("txn [[:r :k 50] [:w :k 50]]", {"initial": "49"}, INVALID),
        ("txn [[:r :k 0.5] [:w :k 1]]", {"initial": "0.5"}, VALID),
        ("add 2; read nil > 2", {"initial": "nil"}, VALID),
        ("add 2; add 3; read nil > 5 :final? true", {"claims": "no lost writes"}, VALID),
        ("add 2; add 3; read nil > 2 :final? true", {"claims": "no lost writes"}, INVALID),
        ("write 1; read 1 > nil", {"initial": "nil"}, INVALID),
        ('put "x" :key 1; put "" :key 1; get nil :key 1 > ""', {}, VALID),
    ],
)
def test_initial_and_final_values(tmp_path: Path, script: str, options: dict[str, str], result: str) -> None:
    assert judged(tmp_path, history(script), **options) == result


def test_ignored_reads_are_reported(tmp_path: Path) -> None:
    (tmp_path / "history").write_text(history("write 1; read nil > 1; read nil"))
    assert any("--initial nil" in phrase for phrase in judge_file(tmp_path / "history").omissions)


def test_a_call_may_have_an_early_time(tmp_path: Path) -> None:
    text = history("write 1 :time 8.0; write 2 :time 9.0; read nil :time 4.0 > X :time 9.5")
    assert [judged(tmp_path, text.replace("X", read)) for read in "21"] == [VALID, INVALID]


@pytest.mark.parametrize("end", ["\r", "\r\n"])
def test_line_ends_do_not_matter(tmp_path: Path, end: str) -> None:
    for twins in GOOD_AND_BAD.values():
        assert [judged(tmp_path, text.replace("\n", end)) for text in twins] == [VALID, INVALID]


def test_a_log_may_have_a_long_setup_and_errors(tmp_path: Path) -> None:
    assert judged(tmp_path, "INFO jepsen.db: setting up\n" * 50_000 + LOG) == VALID
    assert judged(tmp_path, LOG + "0\t:invoke\t:cas\t[2 3]\n0\t:fail\t:cas\t[2 3]\t:cas-failed\n") == INVALID


@pytest.mark.parametrize(
    ("value", "out", "result"), [(4, 4.0, VALID), (4, "4", REFUSED), (BIG, BIG, VALID), (BIG, BIG + 1, INVALID)]
)
def test_json_keeps_values_and_types(tmp_path: Path, value: int, out: Any, result: str) -> None:
    common = {"client": 0, "key": "k", "status": "ok"}
    own = [
        {"id": 1, "op": "put", "value": value, "call": 1, "return": 2, **common},
        {"id": 2, "op": "get", "out": out, "call": 3, "return": 4, **common},
    ]
    jepsen = [{"type": "ok", "f": "write", "value": value}, {"type": "ok", "f": "read", "value": out}]
    assert judged(tmp_path, json.dumps(own)) == judged(tmp_path, json.dumps(jepsen)) == result


@settings(max_examples=40, deadline=None, derandomize=True)
@given(forms, st.integers(10, 40))
def test_a_long_line_may_be_cut_anywhere(form: object, spare: int) -> None:
    entry = as_edn({"value": form})
    text, size = f"[{entry * 30}]", len(entry) + spare
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(edn, "MAX_ENTRY_CHARS", size)
        pieces = [text[at : at + size] for at in range(0, len(text), size)]
        assert list(edn.maps_of_lines(pieces)) == [{"value": form}] * 30


@settings(max_examples=40, deadline=None, derandomize=True)
@given(forms, st.integers(10, 40), st.sampled_from(["]", " ,\n]\n"]))
def test_an_array_is_read_in_pieces(form: object, spare: int, end: str) -> None:
    entry = json.dumps({"value": form}, indent=1, ensure_ascii=False)
    text = "[\n" + " , ".join([entry] * 30)
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(json_maps, "CHUNK_CHARS", spare)
        assert list(json_maps.JsonMaps(io.BytesIO((text + end).encode()))) == [{"value": form}] * 30
        for wrong in ("", ",", "][]"):
            with pytest.raises(ValueError, match=r"incomplete|text follows"):
                list(json_maps.JsonMaps(io.BytesIO((text + wrong).encode())))


OVERSIZED = {
    "unpacks to": lambda: gzip.compress(EDN.encode()) + gzip.compress(b"a" * (1 << 20)) * 100,
    "white space": lambda: b"\n" * (1 << 20),
    "entry is longer": lambda: EDN.encode() + b'{:a "' + b"a" * (9 << 20),
    "line 8 is longer": lambda: LOG.encode() + b"a" * (9 << 20),
    "digits": lambda: history("write " + "9" * 5000).encode(),
    "EDN: nested too deeply": lambda: history("write " + "[" * 900 + "]" * 900).encode(),
    "nested too deeply": lambda: b'{"type": "ok", "f": "write", "value": ' + b"[" * 500 + b"]" * 500 + b"}",
}


@pytest.mark.further(keep=3)
@pytest.mark.parametrize("cause", OVERSIZED)
def test_oversized_input_is_refused_by_name(tmp_path: Path, cause: str) -> None:
    (tmp_path / "large").write_bytes(OVERSIZED[cause]())
    with pytest.raises(HistoryError, match=f"large.*{cause}"):
        judge_file(tmp_path / "large")


def test_a_pipe_is_refused(tmp_path: Path) -> None:
    os.mkfifo(tmp_path / "history")
    with pytest.raises(HistoryError, match="to a file"):
        judge_file(tmp_path / "history")
