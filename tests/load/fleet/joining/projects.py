"""A project's files, and the bundle that remote workers get."""

import io
import zipfile
from pathlib import Path

import pytest

from swarmproof.load.fleet.joining import files
from swarmproof.load.startup.arguments import LocustfileInfo


@pytest.fixture(autouse=True)
def project(tmp_path, monkeypatch):
    (tmp_path / "project").mkdir()
    monkeypatch.chdir(tmp_path / "project")
    monkeypatch.delenv("PYTHONPATH", raising=False)


def write(texts: dict[str, str]) -> None:
    for name, text in texts.items():
        Path(name).parent.mkdir(parents=True, exist_ok=True)
        Path(name).write_text(text)


def bundle(*extra: str, info: LocustfileInfo | None = None, words=()) -> files.Bundle:
    return files.make_bundle([Path("locustfile.py").absolute()], info or LocustfileInfo(), Path(), extra, words)


def names(packed: files.Bundle) -> set[str]:
    return set(zipfile.ZipFile(io.BytesIO(packed.archive)).namelist())
