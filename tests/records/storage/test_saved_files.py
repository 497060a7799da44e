"""Files as people save them are read as the same text, or refused with what to do."""

import gzip
import json
from pathlib import Path

import pytest

from swarmproof.records.histories.jsonl import read_jsonl
from swarmproof.records.histories.operations import HistoryError
from swarmproof.records.storage.json_maps import JsonMaps
from swarmproof.records.storage.saved_files import opened_as_utf8

PUT = {"id": 1, "client": 0, "op": "put", "key": "k", "value": "é", "call": 1, "return": 2, "status": "ok"}
GET = {"id": 2, "client": 0, "op": "get", "key": "k", "out": "é", "call": 3, "return": 4, "status": "ok"}
LINES = "".join(json.dumps(line, ensure_ascii=False) + "\n" for line in (PUT, GET))

SAVED = {
    "as it is": LINES.encode(),
    "byte order mark": b"\xef\xbb\xbf" + LINES.encode(),
    "utf-16 of a Windows shell": LINES.replace("\n", "\r\n").encode("utf-16"),
    "utf-16, big end first, unmarked": LINES.encode("utf-16-be"),
    "utf-16, little end first, unmarked": LINES.encode("utf-16-le"),
    "utf-32": LINES.encode("utf-32"),
    "gzip": gzip.compress(LINES.encode()),
    "gzip of utf-16": gzip.compress(LINES.encode("utf-16")),
    "array in one line": json.dumps([PUT, GET]).encode(),
    "array over many lines": json.dumps([PUT, GET], indent=2).encode(),
    "array over many lines, a comma too many": json.dumps([PUT, GET], indent=2)[:-2].encode() + b",\n]",
    "array of lines": f"[{json.dumps(PUT)},\n{json.dumps(GET)}]".encode(),
    "array of lines, a comma too many": f"[\n{json.dumps(PUT)},\n{json.dumps(GET)},\n]\n".encode(),
    "commas behind lines": f"{json.dumps(PUT)},\n{json.dumps(GET)},\n".encode(),
    "shouting": LINES.replace('"ok"', '"OK"').encode(),
}


@pytest.mark.parametrize("how", SAVED)
def test_a_history_is_read_however_it_was_saved(tmp_path: Path, how: str) -> None:
    path = tmp_path / "history"
    path.write_bytes(SAVED[how])
    assert [(one.op, one.value, one.out, one.status) for one in read_jsonl(path)] == [
        ("put", "é", None, "ok"),
        ("get", None, "é", "ok"),
    ]


@pytest.mark.parametrize(
    ("data", "why"),
    [
        (gzip.compress(LINES.encode())[:-20], "damaged or truncated"),
        (b"\x28\xb5\x2f\xfd1234", "unpack it first: zstd -d history"),
        (b"PK\x03\x04" + bytes(20), "unpack it first: unzip history"),
        (LINES.encode("utf-16")[:-1], "it is not UTF-16 text: save it as UTF-8"),
        (LINES.encode("cp1252"), "history: .* save it as UTF-8"),
    ],
)
def test_what_cannot_be_read_is_refused_with_the_remedy(tmp_path: Path, data: bytes, why: str) -> None:
    path = tmp_path / "history"
    path.write_bytes(data)
    with pytest.raises(HistoryError, match=why):
        list(read_jsonl(path))


def test_long_texts_are_converted_without_a_gap(tmp_path: Path) -> None:
    """Longer than the converter's chunks, with characters across their ends."""
    text = "{}" + "\n".join("é😀x" * (1 + number % 7) for number in range(30_000))
    for data in (gzip.compress(text.encode()), text.encode("utf-16"), gzip.compress(text.encode("utf-16-be"))):
        path = tmp_path / "text"
        path.write_bytes(data)
        with opened_as_utf8(path) as file:
            assert file.read().decode() == text


def test_an_entry_of_an_array_is_told_by_its_number(tmp_path: Path) -> None:
    path = tmp_path / "history.json"
    path.write_text(json.dumps([PUT, GET | {"op": "got"}]))
    with pytest.raises(HistoryError, match=r"history\.json: entry 2: op must be one of"):
        list(read_jsonl(path))


def test_whole_numbers_keep_all_their_digits(tmp_path: Path) -> None:
    """The fast parser makes fractions of them: two values would become one."""
    path = tmp_path / "history"
    first, second = (1 << 80) + 1, (1 << 80) + 2
    path.write_text(json.dumps(PUT | {"value": first}) + "\n" + json.dumps(GET | {"out": second}) + "\n")
    assert [one.value or one.out for one in read_jsonl(path)] == [str(first), str(second)]
    path.write_text(json.dumps(PUT | {"value": 1e30}))
    assert [one.value for one in read_jsonl(path)] == ["1e+30"]


def test_json_maps_are_given_once_and_in_order(tmp_path: Path) -> None:
    path = tmp_path / "maps"
    path.write_text('{"a": 1}\n\n{"a": 2}')
    with opened_as_utf8(path) as file:
        assert list(JsonMaps(file)) == [{"a": 1}, {"a": 2}]
