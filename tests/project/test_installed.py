"""What is installed: one importable name, also from an archive without links."""

import subprocess
import sys
import zipfile
from pathlib import Path

import pytest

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
    return place


def modules(folder: Path) -> set[str]:
    return {str(path.relative_to(folder)) for path in folder.rglob("*.py")}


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
def test_a_python_that_does_not_import_swarmproof_is_unchanged(installed: Path, tmp_path: Path) -> None:
    """`addsitedir` runs the start-up files of the wheel, as the start of Python does."""
    program = f"""
import site, sys
before = set(sys.modules), list(sys.meta_path)
site.addsitedir({str(installed)!r})
assert (set(sys.modules), sys.meta_path) == before
"""
    subprocess.run([sys.executable, "-I", "-S", "-c", program], cwd=tmp_path, check=True)
    assert [path.name for path in installed.iterdir() if path.is_file() or path.suffix == ".data"] == []
