"""Our state on greenlets and exceptions goes through `greenlet_state` and `exception_state`, where mypy checks it."""

import ast
import re

import pytest

from tests.support.processes import ROOT

GREENLET = re.compile(r"(.*[._])?(greenlet|greenlets\[.*\]|getcurrent\(\)|spawn(_later|_raw)?\(.*\))")
EXCEPTION = re.compile(r"(.*[._])?(error|exception(\(\))?|failure|cause|raised)")
#: Parsing every file would take seconds.
CANDIDATE = re.compile(r"getcurrent|greenlets?[.\[]|spawn\w*\(|vars\(|setattr|__dict__|(error|exception): Any")
#: The accessor, and the attributes that gevent defines.
ALLOWED = re.compile(r"""[."](_swarmproof_state|switch|switch_out|_run)\b""")


def loose_attributes(source):
    """Return the lines that reach the attributes of a greenlet or an exception in a way that mypy cannot check."""
    numbers = set()
    definitions = [top.body if isinstance(top, ast.ClassDef) else [top] for top in ast.parse(source).body]
    for definition in (one for body in definitions for one in body):
        greenlets, exceptions, untyped, uses = set(), set(), set(), []
        for node in ast.walk(definition):
            match node:
                case ast.Assign([ast.Name(name), *_], ast.Call(func)) if is_gevents(func):
                    greenlets.add(name)
                case ast.For(ast.Name(name), ast.Call(ast.Name("lineage"))):
                    greenlets.add(name)
                case ast.ExceptHandler(name=name) | ast.arg(name, ast.Name("Exception" | "BaseException")):
                    exceptions.add(name)
                case ast.arg(name, ast.Name("Any")):
                    untyped.add(name)
                case ast.Call(ast.Name("vars" | "setattr") | ast.Attribute(attr="__setattr__"), [owner, *_]):
                    uses.append((owner, True))
                case ast.Attribute(owner, name, context) if name == "__dict__" or isinstance(context, ast.Store):
                    uses.append((owner, name == "__dict__"))
        for owner, is_dynamic in uses:
            text = ast.unparse(owner)
            is_exception = text in exceptions or EXCEPTION.fullmatch(text)
            # gevent has no types, but mypy checks an assignment to an exception of a known class.
            if text in greenlets or GREENLET.fullmatch(text) or (is_exception and (is_dynamic or text in untyped)):
                numbers.add(owner.lineno)
    lines = source.split("\n")
    return [lines[number - 1].strip() for number in sorted(numbers) if not ALLOWED.search(lines[number - 1])]


def is_gevents(function):
    return getattr(function, "id", getattr(function, "attr", "")) in ("getcurrent", "spawn", "spawn_later", "Greenlet")


def test_the_source_has_no_loose_attributes():
    packages = ("client", "load", "records", "web", "workloads")
    folders = (*(f"swarmproof/{name}" for name in packages), "users", "locustfiles")
    sources = {file: file.read_text("utf-8") for folder in folders for file in (ROOT / folder).rglob("*.py")}
    found = {file: loose_attributes(source) for file, source in sources.items() if CANDIDATE.search(source)}
    assert found
    assert {file: lines for file, lines in found.items() if lines} == {}


@pytest.mark.parametrize(
    "source",
    [
        "gevent.getcurrent().mark = 1",
        "other, user.greenlet.mark = 1, 2",
        "setattr(self._greenlet, MARK, 1)",
        "def note(): current = getcurrent(); current.count += 1",
        "def note(): child = gevent.spawn(work); child.mark = 1",
        "vars(failure.error)['mark'] = 1",
        "def note(problem: BaseException): problem.__dict__.update(mark=1)",
        "def note(exception: Any): exception.mark = 1",
    ],
)
def test_a_loose_attribute_is_found(source):
    assert CANDIDATE.search(source)
    assert loose_attributes(source) == [source]
