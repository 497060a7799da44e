"""Each Python name of the manual and of the API reference can be imported and inspected at run time."""

import json
import subprocess
import sys

from tests.documents import python_names
from tests.support.processes import ROOT


def test_every_name_can_be_imported_and_has_its_signatures_and_help():
    command = [sys.executable, "-m", python_names.__name__]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
    assert json.loads(done.stdout) == {}


def test_names_are_found_in_sentences_imports_and_tables():
    text = """Call `swarmproof.a.b(value)`, but not https://swarmproof.example/ or docs/swarmproof.md.
from swarmproof import (
    C,
    D as E,
)
| `swarmproof.f` | `G`, `h` |
"""
    assert python_names.names_in(text) == {f"swarmproof.{name}" for name in ("a.b", "C", "D", "f", "f.G", "f.h")}
    assert {"swarmproof.plugins.StoreClient", "swarmproof.fleet.extension"} <= python_names.documented_names()
