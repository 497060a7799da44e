"""A stored file is never replaced without a copy, and a failure changes nothing."""

import errno
import os
import shutil
import tempfile
from functools import partial
from pathlib import Path

import pytest

from swarmproof.records.run_directory import RunDirectory, write_atomically
from swarmproof.records.storage.replacing import Kept, replacing, set_aside, write_output


def files_in(folder):
    return {path.relative_to(folder).as_posix(): path.read_text() for path in folder.rglob("*") if path.is_file()}


def replace(folder, outdated=(), **files):
    with replacing(folder) as new:
        new.outdated.update(outdated)
        for name, text in files.items():
            new.drafts.file(name).write_text(text)
    return new.kept


def refuse(*_):
    raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))


@pytest.mark.parametrize("has_links", [True, False])
def test_each_earlier_version_is_kept_once(tmp_path, monkeypatch, has_links):
    if not has_links:
        monkeypatch.setattr(os, "link", refuse)
    assert replace(tmp_path, a="1", b="1", c="1") is None
    assert replace(tmp_path, ["c", "absent"], a="2", b="1") == Kept(tmp_path / "earlier/1", ("a", "c"))
    assert replace(tmp_path, ["a"], a="2", b="1") is None
    assert replace(tmp_path, a="3") == Kept(tmp_path / "earlier/2", ("a",))
    assert files_in(tmp_path) == {"a": "3", "b": "1", "earlier/1/a": "1", "earlier/1/c": "1", "earlier/2/a": "2"}
    assert sorted(os.listdir(tmp_path)) == ["a", "b", "earlier"]


def test_a_failed_write_changes_nothing(tmp_path):
    def write_half():
        with replacing(tmp_path) as new:
            new.outdated.add("b")
            new.drafts.file("a").write_text("2")
            refuse()

    replace(tmp_path, a="1", b="1")
    with pytest.raises(OSError, match="space"):
        write_half()
    assert files_in(tmp_path) == {"a": "1", "b": "1"}


def test_what_cannot_be_kept_is_not_replaced(tmp_path, monkeypatch):
    replace(tmp_path, a="1", b="1")
    monkeypatch.setattr(os, "link", refuse)
    monkeypatch.setattr(shutil, "copy2", refuse)
    with pytest.raises(OSError, match="space"):
        replace(tmp_path, ["b"], a="2")
    assert files_in(tmp_path) == {"a": "1", "b": "1"}


def test_a_named_file_keeps_its_link_and_mode_and_is_kept_only_in_a_run(tmp_path):
    (file := tmp_path / "file").write_text("1")
    file.chmod(0o600)
    (link := tmp_path / "link").symlink_to(file)
    assert write_output(link, lambda draft: draft.write_text("22")) == (2, None)
    assert (files_in(tmp_path), link.is_symlink()) == ({"file": "22", "link": "22"}, True)
    assert file.stat().st_mode & 0o777 == 0o600
    (tmp_path / "run.json").write_text("{}")
    _, kept = write_output(file, lambda draft: draft.write_text("3"))
    assert files_in(kept.folder) == {"file": "22"}


@pytest.mark.parametrize("obstacle", ["closed folder", "bind mount"])
def test_a_file_that_cannot_be_replaced_is_overwritten_with_a_whole_draft(tmp_path, monkeypatch, obstacle):
    def busy(*_):
        raise OSError(errno.EBUSY, os.strerror(errno.EBUSY))

    (file := tmp_path / "file").write_text("old")
    inode = file.stat().st_ino
    if obstacle == "bind mount":
        monkeypatch.setattr(os, "replace", busy)
    else:  # no mode keeps root out
        monkeypatch.setattr(os, "access", lambda path, _: path != tmp_path.resolve())
    with pytest.raises(OSError, match="space"):
        write_output(file, lambda draft: refuse(draft.write_text("half")))
    assert files_in(tmp_path) == {"file": "old"}
    assert write_output(file, lambda draft: draft.write_text("22")) == (2, None)
    assert (files_in(tmp_path), file.stat().st_ino) == ({"file": "22"}, inode)


def test_a_directory_is_set_aside_whole(tmp_path):
    assert set_aside(tmp_path, ["run"]) is None
    (tmp_path / "run").mkdir()
    (tmp_path / "run/a").write_text("1")
    assert set_aside(tmp_path, ["run", "absent"]) == Kept(tmp_path / "earlier/1", ("run",))
    assert files_in(tmp_path) == {"earlier/1/run/a": "1"}


@pytest.mark.skipif(not os.access("/dev/shm", os.W_OK), reason="needs /dev/shm")
def test_a_run_in_shared_memory_has_ordinary_files():
    with tempfile.TemporaryDirectory(dir="/dev/shm") as folder:
        run = RunDirectory(Path(folder))
        for version in (1, 2):
            run.write_json("run.json", {"version": version})
        assert run.read_json("run.json") == {"version": 2}
        _, kept = write_output(run.file("run.json"), lambda draft: draft.write_text("{}"))
        assert kept.names == ("run.json",)


@pytest.mark.skipif(not os.path.isdir("/dev/fd"), reason="needs /dev/fd")
def test_the_file_behind_a_descriptor_is_not_replaced(tmp_path):
    with (tmp_path / "log").open("a") as file:
        for text in "12":
            write_output(Path(f"/dev/fd/{file.fileno()}"), partial(write_atomically, text=text))
    assert files_in(tmp_path) == {"log": "12"}
