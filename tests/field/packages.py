"""Installs pinned packages, each into a folder of its own. A date pins what PyPI and npm packages depend on."""

import os
import shutil
import subprocess
from pathlib import Path
from typing import NamedTuple

PUBLISHED_BEFORE = "2026-12-28"


class Package(NamedTuple):
    version: str
    #: Shell commands that put the programs into ./bin.
    commands: str

    def install(self, folder: Path) -> None:
        """Do nothing if the same commands have completed in this folder."""
        stamp = folder / "installed-by"
        if stamp.exists() and stamp.read_text() == self.commands:
            return
        print(f"installing {folder.name} {self.version}", flush=True)
        shutil.rmtree(folder, ignore_errors=True)
        folder.mkdir(parents=True)
        env = os.environ | {"PATH": f"{folder}/bin:{os.environ['PATH']}"}
        subprocess.run(["sh", "-ec", self.commands], cwd=folder, env=env, check=True)
        stamp.write_text(self.commands)


def _conda_commands(requirement: str) -> str:
    return f'micromamba create -q -y -p "$PWD/conda" -c conda-forge {requirement}; ln -s conda/bin bin'


def conda(name: str, version: str) -> Package:
    return Package(version, _conda_commands(f"{name}={version}"))


def pypi(name: str, version: str, *, python: str = "") -> Package:
    """`python` is the version for a package that does not install on ours."""
    install = f"uv pip install -q -p bin/python --exclude-newer {PUBLISHED_BEFORE} '{name}=={version}'"
    environment = _conda_commands(f"python={python}") if python else "python3 -m venv --without-pip ."
    return Package(version, f"{environment}; {install}")


def npm(
    name: str, version: str, *, before: str = PUBLISHED_BEFORE, native: tuple[str, ...] = (), node: int = 26
) -> Package:
    """No install script runs. The `native` modules are compiled without optimization, which saves minutes."""
    options = f"--prefix . --ignore-scripts --no-audit --no-fund --loglevel=error --before {before}"
    gyp = "node conda/lib/node_modules/npm/node_modules/node-gyp/bin/node-gyp.js --loglevel=error"
    flags = 'CFLAGS="-O0 -w" CXXFLAGS="-O0 -w" CPATH="$PWD/conda/include" LIBRARY_PATH="$PWD/conda/lib"'
    builds = [
        f'{flags} {gyp} rebuild -j max --nodedir="$PWD/conda" -C node_modules/{module} >/dev/null' for module in native
    ]
    steps = [_conda_commands(f"nodejs={node}"), f"npm install {options} {name}@{version}", *builds]
    return Package(version, "; ".join(steps))
