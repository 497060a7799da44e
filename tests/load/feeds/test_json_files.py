"""A JSON array gives the rows that `json.loads` finds in it, or one message with the place."""

import io
import json
import tracemalloc
from pathlib import Path
from typing import Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from swarmproof.load.feeds import json_files
from swarmproof.load.feeds.rows import FileFormat, Rows
from swarmproof.load.script.feed_errors import FeedError
from tests.load.feeds.row_files import rows

ROWS = [{"user": "Jörg 😀", "tags": ["]", {"a": None}], "score": -1.5e-7}, {"user": 'a"\\', "card": 2**70, "ok": True}]
VALUES = st.recursive(
    st.none() | st.booleans() | st.integers() | st.floats(allow_nan=False, allow_infinity=False) | st.text(max_size=9),
    lambda inner: st.lists(inner, max_size=3) | st.dictionaries(st.text(max_size=3), inner, max_size=3),
    max_leaves=5,
)
ARRAYS = st.lists(st.dictionaries(st.text(max_size=3), VALUES, max_size=3), max_size=4)


def read(text: str, chunk_chars: int) -> list[Any]:
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(json_files, "CHUNK_CHARS", chunk_chars)
        return [json.loads(data) for _, data in json_files.json_rows(io.StringIO(text), Path("a.json"))]


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16", "utf-16-le", "utf-16-be", "utf-32"])
@pytest.mark.parametrize("newline", ["\n", "\r\n"], ids=["lf", "crlf"])
def test_arrays_and_lines_give_the_same_rows(tmp_path: Path, encoding: str, newline: str) -> None:
    texts = json.dumps(ROWS), f"\n {json.dumps(ROWS, indent=2, ensure_ascii=False)}\n", "\n".join(map(json.dumps, ROWS))
    for number, text in enumerate(texts):
        assert rows(tmp_path, text.replace("\n", newline).encode(encoding), f"{number}.json") == ROWS


@settings(derandomize=True, max_examples=100, deadline=None)
@given(ARRAYS, st.sampled_from([None, 1, "\t"]), st.booleans(), st.integers(1, 40))
def test_any_array_is_read_wherever_its_chunks_end(array: list, indent: Any, is_ascii: bool, chunk_chars: int) -> None:
    text = json.dumps(array, indent=indent, ensure_ascii=is_ascii)
    assert read(text, chunk_chars) == json.loads(text)


@settings(derandomize=True, max_examples=300, deadline=None)
@given(st.integers(1, 150), st.integers(0, 3), st.text('[]{},:"\\ \n1e-.x', max_size=2), st.integers(1, 40))
def test_a_damaged_array_is_read_only_if_it_is_still_one(at: int, removed: int, added: str, chunk_chars: int) -> None:
    text = json.dumps([ROWS[0], ROWS[1] | {"card": 17}], ensure_ascii=False)
    text = text[:at] + added + text[at + removed :]
    try:
        expected = json.loads(text)
        json.dumps(expected, allow_nan=False)
    except ValueError:
        expected = [None]
    if all(isinstance(row, dict) for row in expected):
        assert read(text, chunk_chars) == expected
    else:
        with pytest.raises(FeedError, match=r"line \d+, column \d+"):
            read(text, chunk_chars)


@pytest.mark.parametrize("is_ascii", [False, True])
def test_an_array_that_is_cut_anywhere_is_incomplete(tmp_path: Path, is_ascii: bool) -> None:
    data, path = json.dumps(ROWS, indent=1, ensure_ascii=is_ascii).encode(), tmp_path / "cut.json"
    for length in range(1, len(data)):
        path.write_bytes(data[:length])
        with pytest.raises(FeedError, match=r"incomplete|is not UTF-8"):
            Rows(path, FileFormat())


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("[ ]", "has no rows"),
        ('["maple"]', "line 1, column 2: item 1 is a string"),
        ('[{"a": 1},\r\n  ["maple"]]', "line 2, column 3: item 2 is an array"),
        ('[{"a": "maple"}\n{"a": 1}]', "line 2, column 1: a comma"),
        ('[{"a": "maple"},\n]', "line 2, column 1: the comma"),
        ('[{"a": 1,\n "b": maple}]', "line 2, column 7: item 1 is not valid"),
        ('[{"maple": NaN}]', "line 1, column 2: item 1 has NaN"),
        ('[{"a": "maple\\ud83d"}]', "item 1 has .* half of a surrogate pair"),
        ('[{"a": 1}]\n[{"a": "maple"}]', "line 2, column 1: text follows"),
        ('{\n "maple": [\n  {"a": 1}\n ]\n}', "line 1: .* wraps"),
        ('```json\n[{"maple": 1}]\n```', "line 1: .*Markdown"),
        ('// maple\n[{"a": 1}]', "line 1: .*comment"),
        ('{"a": 1}\n{"maple": NaN}', "line 2: .*NaN"),
        ('{"maple": [\n  {"a": 1}\n]}', "line 1: .* wraps"),
        ('[{"a":' + "[" * 300 + "]" * 300 + "}]", "item 1: nested too deeply"),
        ('[{"a":' + "[" * 200_000, "item 1: nested too deeply"),
        ('[{"a":' + "9" * 5000 + "}]", "item 1: a number has more"),
        ('[{}, {"a":"' + "maple" * (1 << 21) + '"}]', "column 6: item 2 is longer than 8 MiB"),
    ],
    ids=lambda value: value[:20],
)
def test_a_mistake_is_named_by_its_place(tmp_path: Path, text: str, message: str) -> None:
    with pytest.raises(FeedError, match=message) as raised:
        rows(tmp_path, text, "a.json")
    assert "maple" not in str(raised.value).partition("a.json")[2]


@pytest.mark.parametrize(("name", "count", "warnings"), [("a.json", 1, 1), ("a.json", 2, 0), ("a.jsonl", 1, 0)])
def test_a_wrapper_on_one_line_is_a_row_with_a_warning(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, name: str, count: int, warnings: int
) -> None:
    announced: list[str] = []
    monkeypatch.setattr(json_files, "announce_warning", announced.append)
    assert rows(tmp_path, (json.dumps({"users": ROWS}) + "\n") * count, name) == [{"users": ROWS}] * count
    assert len(announced) == warnings


def test_a_long_array_on_one_line_is_not_held_in_memory(tmp_path: Path) -> None:
    (path := tmp_path / "long.json").write_text(json.dumps([{"text": "x" * 4000}] * 3000))
    tracemalloc.start()
    try:
        assert len(Rows(path, FileFormat())) == 3000
        assert tracemalloc.get_traced_memory()[1] < 1 << 20
    finally:
        tracemalloc.stop()
