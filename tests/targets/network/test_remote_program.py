"""The programs that we send into users' containers and pods run on Python 3.11, with only its standard library."""

import json
import re
import subprocess
import tomllib

import pytest

from swarmproof.supervisor.launcher.pods import session as pod_session
from swarmproof.systems.compose.network import image
from swarmproof.systems.kubernetes.agent import container
from swarmproof.systems.kubernetes.relay import session as relay_session
from swarmproof.targets.network.remote_program import LOADER, PYTHON_FLAGS, sources_of
from tests.support.components import missing
from tests.support.container_python import OLDEST
from tests.support.processes import ROOT

PROGRAMS = {
    "sidecar": image.MODULES,
    "process agent": container.PROCESSES.modules,
    "network agent": container.TRAFFIC.modules,
    "relay": relay_session.MODULES,
    "worker's agent": pod_session.MODULES,
}
#: Fails if a function names a member that this Python's library lacks, or imports a module that it lacks.
FIND_LATER_NAMES = """
import ast, importlib, types
for name, source in SOURCES:
    names = vars(sys.modules[name])
    for node in ast.walk(ast.parse(source)):
        if isinstance(node, ast.Import):
            for alias in node.names:
                importlib.import_module(alias.name)
        elif isinstance(node, ast.Attribute) and isinstance(node.value, ast.Name):
            if isinstance(owner := names.get(node.value.id), types.ModuleType):
                getattr(owner, node.attr)
assert callable(module.main)
"""


def load_in_oldest_python(sources):
    if OLDEST is None:
        missing("python3.11 is not installed (distribution package python3.11)")
    line = json.dumps(sources) + "\n"
    program = f"{LOADER}SOURCES = json.loads(sys.stdin.buffer.readline())\n{FIND_LATER_NAMES}"
    return subprocess.run([OLDEST, *PYTHON_FLAGS, program], input=line * 2, capture_output=True, text=True, check=False)


@pytest.mark.parametrize("program", PROGRAMS)
def test_a_program_loads_on_the_oldest_python(program):
    done = load_in_oldest_python(sources_of(PROGRAMS[program]))
    assert done.returncode == 0, done.stderr


@pytest.mark.parametrize(
    ("source", "error"),
    [
        ("def main[T](): ...", "SyntaxError"),
        ("def main() -> Later: ...\nclass Later: ...", "NameError"),
        ("import os\ndef main(): os.process_cpu_count()", "AttributeError"),
        ("def main():\n    import psutil", "ModuleNotFoundError"),
    ],
)
def test_a_program_that_needs_more_is_noticed(source, error):
    assert load_in_oldest_python([("newer", source)]).stderr.splitlines()[-1].startswith(error)


def test_ruff_keeps_exactly_these_files_at_the_oldest_syntax():
    patterns = tomllib.loads((ROOT / "pyproject.toml").read_text("utf-8"))["tool"]["ruff"]["per-file-target-version"]
    kept = set()
    for pattern in patterns:
        folder, names = re.fullmatch(r"(.+)/\{?([\w,]+)\}?\.py", pattern).groups()
        kept |= {f"{folder.replace('/', '.')}.{name}" for name in names.split(",")}
    assert kept == {module for modules in PROGRAMS.values() for module in modules}
    assert set(patterns.values()) == {"py311"}
