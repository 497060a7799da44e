"""References to other documents stay within the description's folder or origin."""

import json
import os

import pytest

from swarmproof.commands.new.api.application import Application
from swarmproof.commands.new.api.description import Description, Unusable
from swarmproof.commands.new.api.documents.neighbours import beside_file, beside_url
from swarmproof.commands.new.protocol import NewFilesError

SAVED = ['{"openapi": "3.0.0", "paths": {"/café": {"$ref": "b"}}}', "openapi: 3.0.0\npaths:\n  /café: {$ref: b}\n"]


def read_saved(folder, text: str, encoding: str, part_encoding: str) -> dict:
    (folder / "api").write_text(text, encoding, newline="\r\n")
    (folder / "b").write_text("summary: café", part_encoding)
    described = Application(str(folder / "api"), "http://127.0.0.1:1", None, folder).read_file()
    return described.resolve({"$ref": "#/paths/~1café"})


@pytest.mark.parametrize("text", SAVED, ids=["json", "yaml"])
def test_files_are_read_in_each_form_of_unicode_but_in_no_code_page(tmp_path, text: str) -> None:
    for encoding in ("utf-8-sig", "utf-16", "utf-16-be", "utf-32"):
        assert read_saved(tmp_path, text, encoding, encoding) == {"summary": "café"}
    with pytest.raises(NewFilesError, match=r"api is not .*save it as UTF-8$"):
        read_saved(tmp_path, text, "cp1252", "utf-8")
    with pytest.raises(Unusable, match=r"\bb\b.*save it as UTF-8"):
        read_saved(tmp_path, text, "utf-8", "cp1252")


def test_a_reference_is_relative_to_the_file_that_has_it(tmp_path) -> None:
    (tmp_path / "my parts").mkdir()
    (tmp_path / "my parts/note.yaml").write_text(
        "allOf: [$ref: '#/A', $ref: b.json, $ref: '../api.yaml#/A']\nA: {required: [on]}"
    )
    (tmp_path / "my parts/b.json").write_text('{"required": ["b"]}')
    described = Description({"paths": {}, "A": {"required": ["root"]}}, beside_file(tmp_path / "api.yaml"))
    assert described.schema({"$ref": "./my%20parts/note.yaml"})["required"] == {"on", "b", "root"}


@pytest.mark.parametrize(
    ("link", "said"),
    [
        ("../outer.json", "outside"),
        ("%2e%2e/outer.json", "outside"),
        ("{}/outer.json", "outside"),
        ("file://{}/outer.json", "outside"),
        ("link/outer.json", "outside"),
        ("pipe", "regular file"),
        ("none.json", "No such file"),
        ("a%00", "name of a file"),
        ("http://[", "valid URL"),
    ],
)
def test_only_regular_files_in_the_folder_are_read(tmp_path, link: str, said: str) -> None:
    (tmp_path / "outer.json").write_text("{}")
    (folder := tmp_path / "api").mkdir()
    (folder / "link").symlink_to(tmp_path)
    os.mkfifo(folder / "pipe")
    with pytest.raises(Unusable, match=said):
        Description({"paths": {}}, beside_file(folder / "api.yaml")).resolve({"$ref": link.format(tmp_path)})


def test_a_limited_number_of_urls_of_the_same_origin_is_asked_for(monkeypatch) -> None:
    def download(url):
        asked.append(url)
        return json.dumps({"$ref": f"{len(asked)}.json"})

    asked, origin = [], "http://app.invalid"
    described = Description({"paths": {}}, beside_url(f"{origin}/docs/api.json?key=secret", download))
    for link in (
        "//other.invalid/a",
        f"{origin}:81/a",
        "https://app.invalid/a",
        f"{origin}@other.invalid",
        "file:///a",
    ):
        with pytest.raises(Unusable, match="origin"):
            described.resolve({"$ref": link})
    monkeypatch.setattr("swarmproof.commands.new.api.documents.neighbours._MAX_DOCUMENTS", 7)
    for _ in range(2):
        with pytest.raises(Unusable, match="only 7"):
            described.resolve({"$ref": "../a.json"})
    assert asked == [f"{origin}/a.json", f"{origin}/1.json"]
