"""A function's fingerprints change exactly if its result does."""

import sys
from importlib.util import module_from_spec, spec_from_file_location
from pathlib import Path

import pytest

from swarmproof.workloads.invariants.script_state import ScriptState

SCRIPT = """
import copy, dataclasses, functools, operator, os, queue, types

@dataclasses.dataclass
class Totals:
    sold: int = 0
    title: str = "totals"
    def read(self): return self.sold
    @property
    def twice(self): return 2 * self.sold

class Derived(Totals):
    def read(self): return super().read()

class Reader:
    def __init__(self): self.seen = count
    def __call__(self): return count

def helper(given): return given.sold
@functools.lru_cache(0)
def wrapped(): return count

count = 0
totals, derived, reader, jobs = Totals(), Derived(), Reader(), queue.Queue()
nested, bound, table = types.SimpleNamespace(inner=totals), totals.read, {"read": wrapped}

def task():
    global count
    totals.sold = derived.sold = count = Reader.late = 1
    jobs.put(1)
    os.environ["SOLD_1"] = "1"
"""


@pytest.mark.parametrize(
    "expression",
    [
        *("totals.title", "nested.inner.title", "'a'.count('a')", "totals.twice", "derived.read()", "bound()"),
        *("(totals.title, helper(totals))", "(totals.title, dataclasses.asdict(totals))", "totals == Totals()"),
        *("reader()", "Reader().seen", "wrapped()", "table['read']()", "jobs.qsize()", "nested.inner.sold"),
        *("hasattr(Reader, 'late')", "[count for _ in 'a']", "getattr(totals, 'sold')", "str(totals)"),
        *("(totals.title, str(totals))", "(totals.title, totals == Totals())", "(totals.title, copy.copy(totals))"),
        *("(totals.title, operator.attrgetter('sold')(totals))", "(nested.inner.title, repr(nested))"),
        *("os.getenv(f'SOLD_{1}')", "dict(os.environ)", "os.environ.get('HOME')", "[count for count in 'a']"),
    ],
)
def test_a_change_is_seen_if_it_matters(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, expression: str) -> None:
    path = tmp_path / "script.py"
    path.write_text(f"{SCRIPT}\ndef check(): return {expression}\n")
    script = module_from_spec(spec_from_file_location("script", path))
    monkeypatch.setenv("SOLD_1", "0")
    monkeypatch.setitem(sys.modules, "script", script)
    script.__spec__.loader.exec_module(script)
    result, fingerprints = script.check(), ScriptState(script.check).fingerprints
    script.task()
    assert (ScriptState(script.check).fingerprints == fingerprints) == (script.check() == result)
