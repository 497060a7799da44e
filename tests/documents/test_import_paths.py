"""The import paths that the manual teaches are real modules, which need no import hook."""

import re
import subprocess
import sys

import pytest

import swarmproof
from swarmproof.compat.import_hook import PUBLIC_PATHS, new_name
from tests.documents.commands import DOCUMENTS
from tests.support.processes import ROOT


def is_file(module: str) -> bool:
    place = ROOT / module.replace(".", "/")
    return place.with_suffix(".py").is_file() or (place / "__init__.py").is_file()


def aliases_in(text: str) -> set[str]:
    """Return the modules in a text that only the hook can import."""
    paths = re.findall(r"(?:`|import |-m )(swarmproof(?:\.\w+)+)", text)
    for module, names in re.findall(r"from (swarmproof[\w.]*) import ([\w, ]+)", text):
        paths += [f"{module}.{name.strip()}" for name in names.split(",")]
    modules = {path.rsplit(".", cut)[0] for path in paths for cut in range(path.count("."))}
    modules -= {f"swarmproof.{name}" for name in swarmproof.__all__}
    modules.discard("swarmproof.run")  # a label of containers
    return {module for module in modules if not is_file(module) and is_file(new_name(module) or module)}


def test_the_manual_teaches_only_real_modules() -> None:
    assert aliases_in("from swarmproof.fleet import commander, extension") == {"swarmproof.fleet.commander"}
    assert {page.name: found for page in DOCUMENTS if (found := aliases_in(page.read_text("utf-8")))} == {}
    assert all(map(is_file, PUBLIC_PATHS))


@pytest.mark.further
@pytest.mark.parametrize("hook", ["with", "without"])
def test_a_public_path_gives_the_module_that_has_the_code(hook: str) -> None:
    program = """
import sys, locust
from swarmproof.compat.import_hook import OldNames
if sys.argv[1] == "without":
    sys.meta_path.remove(OldNames)
else:
    import swarmproof.redaction.known, swarmproof.stores.systems
    assert swarmproof.redaction.known is swarmproof.core.redaction.known
    assert swarmproof.stores.systems is swarmproof.targets.stores.systems
from swarmproof.fleet import extension, locust_with_records
import swarmproof.redaction, swarmproof.stores.store
assert extension is swarmproof.load.extension.always_record
assert locust_with_records is swarmproof.load.extension.locust_with_records
assert swarmproof.redaction is swarmproof.core.redaction
assert swarmproof.stores.store is swarmproof.targets.stores.store
"""
    subprocess.run([sys.executable, "-c", program, hook], check=True)
