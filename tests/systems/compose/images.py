"""Images made from this machine's files, since the private engine cannot pull any.

``python -m tests.systems.compose.images busybox redis python`` makes them outside pytest.
"""

import sys
import tempfile
from collections.abc import Iterable, Mapping
from pathlib import Path

from tests.support.image_files import Root, python_files
from tests.systems.compose.engine import docker, require_engine


def make_image(
    name: str,
    programs: Iterable[str | Path] = (),
    files: Iterable[Path] = (),
    texts: Mapping[str, str] | None = None,
    changes: Iterable[str] = (),
) -> str:
    """Import a `Root` with these Dockerfile instructions, unless the image is up to date."""
    root = Root(require_engine() / "bin/busybox", programs, files, texts)
    changes = ["ENV PATH=/usr/local/bin:/bin", *changes]
    label = f"recipe={root.digest(changes)}"
    if not docker("images", "--quiet", f"--filter=label={label}", name):
        with tempfile.NamedTemporaryFile() as file:
            root.write(file.name)
            docker("import", *(f"--change={change}" for change in (*changes, f"LABEL {label}")), file.name, name)
    return name


def busybox() -> str:
    return make_image("local/busybox", changes=['CMD ["sh"]'])


def redis() -> str:
    command = 'CMD ["redis-server", "--protected-mode", "no"]'
    return make_image("local/redis", ["redis-server", "redis-cli"], changes=["WORKDIR /data", command])


def python(*others: str, name: str = "local/python") -> str:
    programs, files = python_files()
    return make_image(name, [*programs, *others], files, changes=["ENV LANG=C.UTF-8"])


if __name__ == "__main__":
    for wanted in sys.argv[1:]:
        print({"busybox": busybox, "redis": redis, "python": python}[wanted]())
