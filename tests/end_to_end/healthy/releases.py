"""Installs an earlier release from the repository's history."""

import subprocess
import sys
from pathlib import Path

from tests.support.processes import ROOT

#: The commit of the previous release, 0.7.0.
PREVIOUS = "a17cc7c03a3f4a83e59a2748627a5ee57ec38d73"


def installed(release: str, target: str, root: Path = ROOT) -> Path:
    """Return a checkout of a commit, installed with its own lock by `make TARGET`. A folder is taken as it is."""
    if (Path(release) / ".venv").is_dir():
        return Path(release).resolve()
    ask = ["git", "rev-parse", "--verify", "--quiet", f"{release}^{{commit}}"]
    if not (commit := subprocess.run(ask, cwd=root, capture_output=True, text=True, check=False).stdout.strip()):
        sys.exit(
            f"{release} is neither a commit of this clone nor an installed checkout; "
            "run `git fetch --unshallow`, or give a checkout with --previous"
        )
    checkout = root / "build/releases" / commit[:12]
    unpacked = checkout / ".unpacked"
    if not unpacked.exists():
        checkout.mkdir(parents=True, exist_ok=True)
        archive = subprocess.check_output(["git", "archive", commit], cwd=root)
        subprocess.run(["tar", "-x"], input=archive, cwd=checkout, check=True)
        unpacked.touch()
    if subprocess.call(["make", "--silent", target, f"PYTHON={sys.executable}"], cwd=checkout):
        sys.exit(f"`make {target}` failed in {checkout}")
    return checkout
