"""However a file was saved, it gives the same rows, or a message with the cause, the line and the remedy."""

import csv
import io
import json
import logging
import os
import re
import tracemalloc
from pathlib import Path
from typing import Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from swarmproof import Feed
from swarmproof.core.redaction import redact
from swarmproof.load.script.feed_errors import FeedError, FeedUsedUp
from tests.load.feeds.row_files import rows

ROWS = [{"user": "Jörg", "city": "Köln, Süd"}, {"user": "ann", "city": "Oslo"}]
PLAIN = 'user,city\nJörg,"Köln, Süd"\nann,Oslo\n'


@pytest.mark.parametrize(
    "data",
    [
        PLAIN,
        PLAIN.encode("utf-8-sig"),
        PLAIN.encode("utf-16"),
        b"\xfe\xff" + PLAIN.encode("utf-16-be"),
        PLAIN.encode("utf-16-le"),
        PLAIN.encode("utf-32"),
        PLAIN.replace("\n", "\r\n"),
        PLAIN.replace("\n", "\r"),
        PLAIN.rstrip(),
        "user;city\nJörg;Köln, Süd\nann;Oslo\n",
        "user\tcity\nJörg\tKöln, Süd\nann\tOslo\n",
        "sep=;\nuser;city\nJörg;Köln, Süd\nann;Oslo\n",
        'user, city\nJörg, "Köln, Süd"\nann, Oslo\n',
        "Accounts for the test\n\n" + PLAIN,
        "Accounts;;\n;;\nuser;city;\nJörg;Köln, Süd;\n;;\nann;Oslo;\n;;\n",
        "# exported on Monday\n" + PLAIN,
        PLAIN.replace("ann", "\n,\nann"),
        'Accounts\n\nuser, city\nJörg, "Köln, Süd"\nann, Oslo\n',
        "Accounts for the test\n" + PLAIN,
        "Accounts\n\nuser|city\nJörg|Köln, Süd\nann|Oslo\n",
        'user,,city\nJörg,,"Köln, Süd"\nann,,Oslo\n',
    ],
)
def test_a_table_is_read_as_it_is_meant(tmp_path: Path, data: str | bytes) -> None:
    assert rows(tmp_path, data) == ROWS


@pytest.mark.parametrize(
    ("data", "message"),
    [
        (PLAIN.encode("cp1252"), r'accounts.csv is not UTF-8 text: save it as UTF-8.*encoding="cp1252"'),
        (b"PK\x03\x04\x14\x00\x08\xc3(", "save it as UTF-8.*in a spreadsheet"),
        ("имя\nann\n".encode("utf-16-le"), "zero bytes.*save it as UTF-8"),
        (f"```csv\n{PLAIN}```\n", "begins with Markdown"),
        (b"a,b\n1,\x00\x00\n", "zero bytes"),
        ("", "is empty"),
        ("user,city\n", "has no rows below line 1.*columns="),
        ("user,user\n1,2\n", "line 1: columns 1 and 2 have the same name"),
        ("ann@example.com,pw1\nbob@example.com,pw2\n", "line 1: column 1 has a mail address.*columns="),
        ("user,city\nann,Oslo\nbob,Bonn,3\n", r"line 3 has 3 cells, and there are 2 columns.*in quotes.*a title"),
        ("user,,x\nann,Oslo,1\n", "line 2: column 2 has a value, but no name"),
        (PLAIN + PLAIN, "line 4 repeats the header: delete that line"),
        ('user,city\nann,Oslo\nbob,"Bonn\ncarl,Rom\n', "line 3: a quotation mark is not closed"),
        ("a,b;c\n1,2;3\n", "separated by commas or semicolons: choose one, such as delimiter=','"),
        ("the user id\na;b\nc;d\n", "line 1 may be a title"),
        ("Words\n\nword\napple\n", "line 1, above an empty one, may be a title or the header"),
    ],
)
def test_what_is_ambiguous_or_broken_is_told_with_the_way_out(tmp_path: Path, data: str | bytes, message: str) -> None:
    with pytest.raises(FeedError, match=message):
        rows(tmp_path, data)


def test_what_a_file_does_not_tell_can_be_said(tmp_path: Path) -> None:
    assert rows(tmp_path, PLAIN.encode("cp1252"), encoding="cp1252") == ROWS
    assert rows(tmp_path, "a,b;c\n1,2;3\n", "b.csv", delimiter=";") == [{"a,b": "1,2", "c": "3"}]
    assert rows(tmp_path, "ann,1\nbob,2\n", "c.csv", columns=["user", "n"])[1] == {"user": "bob", "n": "2"}
    assert rows(tmp_path, PLAIN.encode("utf-8-sig"), "mark.csv", encoding="cp1252") == ROWS
    for number, above in enumerate(("sep=;", "# exported")):
        assert rows(tmp_path, f"{above}\nann;1\n", f"{number}.csv", columns=["a", "n"]) == [{"a": "ann", "n": "1"}]
    with pytest.raises(FeedError, match="line 1 is a header: leave `columns` out, or delete that line"):
        rows(tmp_path, "user,n\nbob,2\n", "d.csv", columns=["user", "n"])
    with pytest.raises(FeedError, match="unknown encoding 'latin-99'"):
        rows(tmp_path, PLAIN, "e.csv", encoding="latin-99")


def test_json_lines_keep_their_types(tmp_path: Path) -> None:
    text = '{"user": "Jörg", "age": 31}\r\n\r\n{"user": "ann", "tags": ["a"]}'
    assert rows(tmp_path, text, "a.jsonl") == [{"user": "Jörg", "age": 31}, {"user": "ann", "tags": ["a"]}]
    with pytest.raises(FeedError, match=r"begins an array.*\.json"):
        rows(tmp_path, json.dumps(ROWS, indent=1), "array.jsonl")
    for wrong in ("[1]\n", '{"user":\n"ann"}\n', "user,age\n"):
        with pytest.raises(FeedError, match="line 1: each line must be one JSON object"):
            rows(tmp_path, wrong, f"{len(wrong)}.jsonl")


TEXT = st.text(st.characters(codec="utf-8", exclude_characters="\x00", exclude_categories=("Cs", "Cc")), max_size=8)


@settings(max_examples=60, deadline=None, derandomize=True)
@given(
    st.lists(st.tuples(TEXT.filter(str.strip), TEXT), min_size=1, max_size=8),
    st.sampled_from([",", ";", "\t", "|"]),
    st.sampled_from(["utf-8", "utf-8-sig", "utf-16"]),
    st.sampled_from(["\n", "\r\n"]),
)
def test_whatever_cells_hold_comes_back(cells: Any, delimiter: str, encoding: str, newline: str) -> None:
    import tempfile

    text = io.StringIO(newline="")
    writer = csv.writer(text, delimiter=delimiter, lineterminator=newline, quoting=csv.QUOTE_ALL)
    writer.writerows([("name", "word"), *cells])
    with tempfile.NamedTemporaryFile(suffix=".csv") as file:
        file.write(text.getvalue().encode(encoding))
        file.flush()
        assert [tuple(row.values()) for row in Feed(file.name)] == cells


def test_a_random_order_has_every_row_once(tmp_path: Path) -> None:
    text = "n\n" + "".join(f"{number}\n" for number in range(100))
    numbers = [int(row["n"]) for row in rows(tmp_path, text, shuffle=True)]
    assert sorted(numbers) == list(range(100))
    assert numbers != sorted(numbers)


def test_in_a_circle_it_has_no_end(tmp_path: Path) -> None:
    (tmp_path / "a.csv").write_text("n\n1\n2\n")
    feed = Feed(tmp_path / "a.csv", circle=True)
    assert [feed.next()["n"] for _ in range(5)] == ["1", "2", "1", "2", "1"]
    assert Feed(tmp_path / "a.csv", circle=True).next() == {"n": "2"}, "the same file is the same feed"
    once = Feed(tmp_path / "a.csv")
    assert len(list(once)) == 2
    with pytest.raises(FeedUsedUp, match=r"a\.csv is used up"):
        once.next()


@pytest.mark.extended
def test_many_rows_take_little_memory(tmp_path: Path) -> None:
    count = 100_000
    path = tmp_path / "many.csv"
    path.write_text("user,password\n" + "".join(f"user{number},secret{number}\n" for number in range(count)))
    tracemalloc.start()
    try:
        assert Feed(path).next()["user"] == "user0"
        kept_bytes = tracemalloc.get_traced_memory()[0]
    finally:
        tracemalloc.stop()
    assert kept_bytes < 20 * count


@pytest.mark.parametrize(
    ("data", "values"),
    [
        ("user\nsso|a1\nsso|b2\nsso|c3\n", ["sso|a1", "sso|b2", "sso|c3"]),
        ("user\na;b\nc\n", ["a;b", "c"]),
        ("user\nann\nb|c\n", ["ann", "b|c"]),
        (",user\n0,u1\n1,u2\n", ["u1", "u2"]),
        ('"","user"\n"1","u1"\n', ["u1"]),
        ('user,\n"```print(1)``` why?",\nhello,\n', ["```print(1)``` why?", "hello"]),
        ("user\n```\nuser\n", ["```", "user"]),
        pytest.param(f'user\n"{"x" * 140_000}"\n', ["x" * 140_000], id="long cell"),
    ],
)
def test_no_row_is_taken_for_a_header_or_dropped(tmp_path: Path, data: str, values: list[str]) -> None:
    assert rows(tmp_path, data) == [{"user": value} for value in values]


def test_a_title_that_may_be_a_header_needs_a_delimiter(tmp_path: Path) -> None:
    data = "user\na|b\nc|d\n"
    with pytest.raises(FeedError, match=r"delimiter='\|'.*delimiter=','"):
        rows(tmp_path, data)
    assert rows(tmp_path, data, delimiter="|") == [{"a": "c", "b": "d"}]
    assert rows(tmp_path, data, delimiter=",") == [{"user": "a|b"}, {"user": "c|d"}]


CELL = st.lists(st.sampled_from([*'ab1 ,;|\t"\n', "```", "# ", "c0"]), max_size=4).map("".join)


@pytest.mark.extended
@settings(max_examples=200, deadline=None, derandomize=True)
@given(st.data(), st.integers(1, 3), st.sampled_from(",;\t|"), st.booleans())
def test_a_written_table_is_read_unchanged_or_refused(
    tmp_path_factory: pytest.TempPathFactory, data: st.DataObject, width: int, delimiter: str, has_index: bool
) -> None:
    names = [f"c{place}" for place in range(width)]
    table = data.draw(st.lists(st.tuples(*[CELL] * width).filter(lambda row: "".join(row).strip()), min_size=1))
    text = io.StringIO(newline="")
    indexed = [("", *names), *((number, *row) for number, row in enumerate(table))]
    is_single = width == 1 and not has_index
    csv.writer(text, delimiter="," if is_single else delimiter).writerows(indexed if has_index else [names, *table])
    folder = tmp_path_factory.mktemp("table")
    try:
        found = rows(folder, text.getvalue())
    except FeedError as error:
        if not is_single or "delimiter=" not in str(error):
            raise
        found = rows(folder, text.getvalue(), delimiter=",")
    assert found == [dict(zip(names, row, strict=True)) for row in table]


def test_long_numbers_keep_their_digits(tmp_path: Path) -> None:
    written = [{"card": [number]} for number in (12345678901234567890123, 2**64 + 1, -(2**63) - 1)]
    assert rows(tmp_path, "\n".join(map(json.dumps, written)), "cards.jsonl") == written


@pytest.mark.parametrize(
    ("name", "head", "unit", "count", "tail", "message"),
    [
        ("wide.csv", "", "c,", 20_000, "\n1\n", "keep at most"),
        ("long.csv", "a\n", "x", 1 << 23, "", "longer than 8 MiB"),
        ("deep.jsonl", '{"a":', "[", 300, "]" * 300 + "}", "nested too deeply"),
        ("digits.jsonl", '{"a":', "9", 5000, "}", "digits: write"),
    ],
    ids=lambda value: str(value)[:12],
)
def test_an_oversized_file_is_refused_by_name(
    tmp_path: Path, *, name: str, head: str, unit: str, count: int, tail: str, message: str
) -> None:
    with pytest.raises(FeedError, match=f"{name}.*{message}"):
        rows(tmp_path, head + unit * count + tail, name)


def test_a_pipe_is_refused(tmp_path: Path) -> None:
    os.mkfifo(tmp_path / "rows.csv")
    with pytest.raises(FeedError, match="pipe or a device"):
        Feed(tmp_path / "rows.csv").next()


def test_only_the_secret_columns_of_a_row_are_hidden(tmp_path: Path) -> None:
    (row,) = rows(tmp_path, "user,Password,API key,product_key\nann-4471,maple 4471,cedar-9023,birch-5518\n")
    assert row["Password"] == "maple 4471"
    assert redact("/ann-4471/maple%204471/cedar-9023/birch-5518") == "/ann-4471/***/***/birch-5518"


@pytest.mark.parametrize(
    ("table", "lines"),
    [
        ("a;1 b;2 c;3", []),
        ("a;1 b;2 c;3 d;4", []),
        ("a;0 b;0 c;0 d;0", []),
        ("a;note b; c; d;", []),
        ("a;x b;2 c;y d;2", []),
        (";kg a;1 b;2 c;4", [2]),
        ("a;0,1 b;0,2 c;4 Summe;4,3", [5]),
        (";kg a;1.5 b; c;4 ;5.5", [2, 6]),
    ],
)
def test_a_row_of_units_or_totals_is_kept_with_a_warning(tmp_path: Path, capfd, table: str, lines: list[int]) -> None:
    assert len(rows(tmp_path, "\n".join(["item;weight", *table.split()]))) == len(table.split())
    assert [int(line) for line in re.findall(r"accounts.csv, line (\d+)", capfd.readouterr().out)] == lines


@pytest.mark.parametrize("title", ["", "Accounts\n\n"])
@pytest.mark.parametrize("separator", ",;\t|")
def test_a_short_row_is_kept_and_named(tmp_path: Path, capfd, title: str, separator: str) -> None:
    text = title + "user,password,\n# teachers\nann,maple\nbob,\ndi\n".replace(",", separator)
    found = [tuple(row.values()) for row in rows(tmp_path, text)]
    assert found == [("# teachers", ""), ("ann", "maple"), ("bob", ""), ("di", "")]
    (warning,) = capfd.readouterr().out.splitlines()
    above = title.count("\n")
    assert f"accounts.csv, line {2 + above} (also {5 + above}) has fewer than 2 cells" in warning


def test_many_short_rows_get_one_short_warning(tmp_path: Path, capfd) -> None:
    assert len(rows(tmp_path, "ann\n" * 2000, columns=["user", "password"])) == 2000
    (warning,) = capfd.readouterr().out.splitlines()
    assert "line 1 (also 2, 3, 4, 5 and 1,995 more)" in warning


@pytest.mark.parametrize(
    ("text", "suggests_columns"),
    [
        ("ann,maple\nbob,cedar\n", True),
        ("ann,maple\n", True),
        ("maple,maple\nbob,cedar\n", True),
        ("ann@maple.example,x\nbob,cedar\n", True),
        ("ann,,maple\nbob,cedar,x\n", False),
        ("ann,maple\nbob,cedar,x\n", False),
        ("ann,maple\nann,maple\n", False),
    ],
)
def test_no_output_shows_a_first_row_that_is_read_as_the_header(
    tmp_path: Path, capfd, caplog, text: str, suggests_columns: bool
) -> None:
    refusal = ""
    with caplog.at_level(logging.INFO):
        try:
            rows(tmp_path, text)
        except FeedError as error:
            refusal = str(error)
    output = "".join([refusal, caplog.text, *capfd.readouterr()]).replace(str(tmp_path), "")
    assert "accounts.csv" in output
    assert "maple" not in output
    assert "cedar" not in output
    assert bool(re.search("columns[=`]", output)) is suggests_columns


@pytest.mark.parametrize(("first", "count"), [("user1,maple", 1), ("ann,cedar", 1), ("user,password", 0)])
def test_a_header_that_resembles_the_next_row_gets_a_warning(tmp_path: Path, capfd, first: str, count: int) -> None:
    assert len(rows(tmp_path, f"{first}\nuser2,cedar\n")) == 1
    assert len(re.findall("line 1 .*columns=", capfd.readouterr().out)) == count
