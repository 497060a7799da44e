"""What is installed: one importable name, also from an archive without links; the names of release 0.1.0 beside it."""

import os
import subprocess
import sys
import sysconfig
import zipfile
from pathlib import Path

import pytest

from swarmproof.compat.import_hook import PACKAGES, new_name
from swarmproof.compat.moved_modules import MOVED
from tests.support.components import require
from tests.support.processes import ROOT


@pytest.fixture(scope="module")
def installed(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The wheel of a source archive that lost its links, as on a system without them, unpacked."""
    source = tmp_path_factory.mktemp("source")
    listed = subprocess.run(
        [require("git"), "ls-files", "-co", "--exclude-standard"], cwd=ROOT, capture_output=True, check=True
    )
    for name in listed.stdout.decode().splitlines():
        path = ROOT / name
        if path.is_file() and not path.is_symlink() and not name.startswith(("tests/", "docs/", "benchmarks/")):
            (source / name).parent.mkdir(parents=True, exist_ok=True)
            (source / name).write_bytes(path.read_bytes())
    wheels = tmp_path_factory.mktemp("wheels")
    command = [sys.executable, "-m", "pip", "wheel", "--quiet", "--no-deps", "--no-build-isolation", "-w", str(wheels)]
    done = subprocess.run([*command, str(source)], capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
    place = tmp_path_factory.mktemp("installed")
    (wheel,) = wheels.iterdir()
    zipfile.ZipFile(wheel).extractall(place)
    for headers in place.glob("*.data/headers/*"):  # where pip puts what the wheel calls headers
        headers.rename(place / headers.name)
    return place


def modules(folder: Path) -> set[str]:
    return {str(path.relative_to(folder)) for path in folder.rglob("*.py")}


def run(installed: Path, program: str, directory: Path) -> "subprocess.CompletedProcess[str]":
    """A program of a user, in whose Python the wheel is installed, and this checkout is not."""
    libraries = sysconfig.get_path("purelib")
    start = (
        f"import sys; sys.path[1:1] = [{str(installed)!r}, {libraries!r}]\n"
        f"for line in open({str(installed / 'swarmproof-old-names.pth')!r}): exec(line)\n"
    )
    environment = {name: text for name, text in os.environ.items() if name != "PYTHONPATH"}
    command = [sys.executable, "-S", "-c", start + program]
    return subprocess.run(command, cwd=directory, env=environment, capture_output=True, text=True, check=False)


@pytest.mark.further
def test_the_only_name_at_the_top_is_swarmproof(installed: Path) -> None:
    names = {path.name for path in installed.iterdir()}
    assert {name for name in names if not name.startswith("swarmproof-")} == {"swarmproof"}
    for room in ("users", "servers", "locustfiles"):
        assert modules(installed / "swarmproof" / room) == modules(ROOT / room)
    assert modules(ROOT / "swarmproof") - modules(installed / "swarmproof") == set()
    assert (installed / "swarmproof/locustfiles/main.toml").is_file()
    for pattern in ("*.[ch]", "*.template", "*.toml", "*.html", "*.css", "*.js"):
        files = [path.relative_to(ROOT) for path in (ROOT / "swarmproof").rglob(pattern)]
        assert [file for file in files if not (installed / file).is_file()] == []


@pytest.mark.further
def test_old_names_are_todays_modules(installed: Path, tmp_path: Path) -> None:
    program = """
import servers.connection, swarmproof.servers.connection
assert servers.connection is swarmproof.servers.connection
from records.operations import read_jsonl
from users.framed import FramedUser
from users import options, raft_kv
import users.connection, swarmproof.durations
from swarmproof import FramedUser as today
assert FramedUser is today
ours = {id(module): module for module in sys.modules.values() if module.__name__.startswith("swarmproof")}
files = [module.__file__ for module in ours.values()]
assert len(files) == len(set(files))
print("same")
"""
    done = run(installed, program, tmp_path)
    assert done.stdout == "same\n", done.stderr


@pytest.mark.extended
def test_a_users_own_modules_win(installed: Path, tmp_path: Path) -> None:
    (tmp_path / "users").mkdir()
    (tmp_path / "users" / "web.py").write_text("class Visitor: pass\n")
    (tmp_path / "records.py").write_text("mine = True\n")
    (tmp_path / "protocols").mkdir()
    (tmp_path / "protocols" / "__init__.py").write_text("mine = True\n")
    program = """
import records, protocols
from users.web import Visitor
assert records.mine and protocols.mine
from swarmproof import FramedUser
import swarmproof.protocols.frames
assert records.mine and protocols.mine
try:
    import users.framed
except ModuleNotFoundError as error:
    print(error)
"""
    done = run(installed, program, tmp_path)
    assert done.stdout == "No module named 'users.framed'\n", done.stderr


def test_every_module_of_the_release_has_a_place(tmp_path: Path) -> None:
    """The table is held against the release's own list of files, as git has it; a shallow clone has only the table."""
    listed = subprocess.run(
        [require("git"), "ls-tree", "-r", "--name-only", "aa1d0a8"],
        cwd=ROOT,
        capture_output=True,
        text=True,
        check=False,
    )
    names = {
        path.removesuffix(".py").removesuffix("/__init__").replace("/", ".")
        for path in listed.stdout.splitlines()
        if path.endswith(".py") and path.split("/")[0] in PACKAGES | {"swarmproof"}
    }
    for name in sorted(names | set(MOVED)):
        today = new_name(name) or name
        place = ROOT / today.replace(".", "/")
        assert place.with_suffix(".py").is_file() or (place / "__init__.py").is_file(), f"{name} leads to {today}"
