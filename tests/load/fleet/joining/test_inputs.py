"""Addresses, keys, archives and scripts that a joining worker may meet."""

import io
import stat
import tempfile
import zipfile
from importlib import resources
from types import SimpleNamespace

import pytest

from swarmproof.core.fleet_key import KEY_VARIABLE, FleetKeyError, fleet_key
from swarmproof.load.fleet.joining import archive
from swarmproof.load.fleet.joining.address import MasterAddress
from swarmproof.load.fleet.joining.scripts import compare_scripts, describe_script
from swarmproof.supervisor.launcher.worker_folder import private_folder, remove_abandoned_folders
from swarmproof.targets.runtime.errors import TargetError
from swarmproof.targets.runtime.guard import Guard

ADDRESSES = {
    "a-b.c": ("a-b.c", 5557),
    "a:1": ("a", 1),
    "::1": ("::1", 5557),
    "[::1]": ("::1", 5557),
    "[::1]:9": ("::1", 9),
}


@pytest.mark.parametrize("text", ADDRESSES)
def test_an_address_is_read_and_written(text):
    assert MasterAddress.parse(text) == MasterAddress.parse(str(MasterAddress.parse(text))) == ADDRESSES[text]


@pytest.mark.parametrize("text", ["", ":1", "a:", "a:0", "a:65536", "tcp://a:1", "[a]:1", "a..b", "a b"])
def test_a_malformed_address_is_refused(text):
    with pytest.raises(TargetError):
        MasterAddress.parse(text)


@pytest.mark.parametrize("key", ["", " " * 40, "k" * 31])
def test_a_short_key_is_refused(monkeypatch, key):
    monkeypatch.setenv(KEY_VARIABLE, key)
    with pytest.raises(FleetKeyError):
        fleet_key()


def packed(member, data=b""):
    with zipfile.ZipFile(file := io.BytesIO(), "w") as writer:
        writer.writestr(member, data)
    return file


@pytest.mark.parametrize(("name", "size"), [("../a", 1), ("a/../../b", 1), ("{}/a", 1), ("a", 11)])
def test_an_archive_cannot_leave_its_folder_or_exceed_the_limit(tmp_path, monkeypatch, name, size):
    monkeypatch.setattr(archive, "MAX_BYTES", 10)
    with pytest.raises(ValueError, match=r"folder|MiB"):
        archive.unpack(packed(name.format(tmp_path), bytes(size)), str(tmp_path / "files"))
    assert not list(tmp_path.iterdir())


def test_a_link_becomes_a_private_ordinary_file(tmp_path):
    member = zipfile.ZipInfo("link")
    member.external_attr = (stat.S_IFLNK | 0o4777) << 16
    archive.unpack(packed(member, b".."), str(tmp_path))
    assert (tmp_path / "link").lstat().st_mode == stat.S_IFREG | 0o700


def test_only_abandoned_folders_are_removed(tmp_path, monkeypatch):
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path))
    with Guard() as guard, private_folder(guard) as used:
        (used / "a").touch()
        with private_folder(guard) as abandoned:
            (abandoned / "a").touch()
        remove_abandoned_folders()
        assert (list(tmp_path.iterdir()), stat.S_IMODE(used.stat().st_mode)) == ([used], 0o700)
    assert not used.exists()


@pytest.mark.parametrize(
    ("change", "is_other_version"),
    [
        ({"locustfiles": [["renamed.py", "1"], ["shape.py", "2"]], "modules": {}}, None),
        ({"locustfiles": [["a.py", "9"], ["shape.py", "2"]]}, True),
        ({"locustfiles": [["a.py", "9"], ["shape.py", "2"]], "modules": {"copy": "1"}}, True),
        ({"locustfiles": [["a.py", "1"]]}, False),
        ({"modules": {"settings": "9"}}, False),
        ({"user_classes": []}, False),
    ],
)
def test_scripts_are_compared_by_content(change, is_other_version):
    master = {"locustfiles": [["a.py", "1"], ["shape.py", "2"]], "modules": {"settings": "3"}}
    master |= {"is_built_in": False, "user_classes": ["Buyer"]}
    mismatch = compare_scripts(master, master | change)
    assert (mismatch and mismatch.is_other_version) is is_other_version


@pytest.mark.parametrize("edit", ["", "USERS = 1"])
def test_a_clones_main_job_is_other_code_only_if_it_was_edited(tmp_path, edit):
    installed = resources.files("swarmproof.locustfiles")
    (tmp_path / "_main.py").write_text((installed / "_main.py").read_text() + edit)
    master, worker = (
        describe_script(SimpleNamespace(parsed_locustfiles=[file], user_classes=[]), tmp_path)
        for file in (str(installed / "mixed.py"), "_main.py")
    )
    assert bool(compare_scripts(master, worker)) == bool(edit)


@pytest.mark.parametrize(("imported", "differs"), [({"mixed": "edited"}, False), ({"mixed": "b"}, True), ({}, True)])
def test_a_worker_of_the_main_job_may_import_the_masters_edited_users(imported, differs):
    master = {"locustfiles": [["mixed.py", "edited"]], "modules": {}, "is_built_in": False, "user_classes": ["A"]}
    worker = master | {"locustfiles": [["_main.py", "a"]], "modules": imported, "is_built_in": True}
    assert bool(compare_scripts(master, worker)) == differs
