"""A user's file gives the same text however it was saved, or an error with its name."""

import gzip

import pytest

from swarmproof.core.text_files import NotTextError, open_text

TEXT = "name\nMuñoz 🙂\n"
UNICODE = ["utf-8", "utf-8-sig", "utf-16", "utf-16-le", "utf-16-be", "utf-32", "utf-32-le", "utf-32-be"]


def read(tmp_path, data, *arguments, **options):
    path = tmp_path / "saved.txt"
    path.write_bytes(data)
    with open_text(path, *arguments, **options) as file:
        return file.read()


@pytest.mark.parametrize("encoding", UNICODE)
def test_each_form_of_unicode_gives_the_same_text(tmp_path, encoding):
    data = TEXT.replace("\n", "\r\n").encode(encoding)
    assert read(tmp_path, data) == read(tmp_path, gzip.compress(data), opener=gzip.open) == TEXT


@pytest.mark.parametrize("encoding", UNICODE[1:])
def test_a_file_that_shows_its_encoding_outranks_the_named_one(tmp_path, encoding):
    assert read(tmp_path, TEXT.encode(encoding), "cp1252") == TEXT


def test_a_code_page_is_read_only_if_it_is_named(tmp_path):
    data = b"x\n" * 100_000 + "Muñoz".encode("cp1252")
    assert read(tmp_path, data, "cp1252").endswith("Muñoz")
    with pytest.raises(NotTextError, match=r"saved\.txt .* save it as UTF-8") as refusal:
        read(tmp_path, data)
    assert "saved.txt" not in refusal.value.strerror


@pytest.mark.parametrize("text", ["", "a", "ab", "é"])
def test_a_file_may_be_shorter_than_a_mark(tmp_path, text):
    assert read(tmp_path, text.encode()) == read(tmp_path, text.encode("utf-16")) == text
