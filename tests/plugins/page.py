"""The plugin of docs/guides/plugins.md, taken from the page."""

import tomllib
from pathlib import Path

from tests.documents.commands import files_of

PAGE = "docs/guides/plugins.md"


def save(folder: Path, *edits: tuple[str, str]) -> Path:
    """Write the page's files. Each edit replaces a text that occurs once in them."""
    files = files_of(PAGE)
    for old, new in edits:
        assert sum(text.count(old) for text in files.values()) == 1, old
        files = {name: text.replace(old, new) for name, text in files.items()}
    for name, text in files.items():
        (folder / name).write_text(text)
    return folder


def register(folder: Path) -> dict[str, str]:
    """Write the metadata that pip would, which is quicker. Returns the environment in which it is installed."""
    project = tomllib.loads((folder / "pyproject.toml").read_text())["project"]
    info = folder / "notebook_plugin-1.dist-info"
    info.mkdir()
    (info / "METADATA").write_text(f"Metadata-Version: 2.1\nName: {project['name']}\nVersion: 1\n")
    (info / "entry_points.txt").write_text(
        "".join(
            f"[{group}]\n" + "".join(f"{name} = {value}\n" for name, value in points.items())
            for group, points in project["entry-points"].items()
        )
    )
    return {"PYTHONPATH": str(folder)}
