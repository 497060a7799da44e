"""No module outside the adapter uses a private name of the installed Locust, or patches it.

The check goes by names and does not infer types.
"""

import argparse
import ast
import re
from collections.abc import Iterator
from pathlib import Path

import locust
import pytest
from locust import event, runners, stats, web

from tests.load.locust_adapter.source_files import MODULES, PACKAGE

SOURCE = "".join(path.read_text("utf-8") for path in Path(locust.__path__[0]).rglob("*.py"))
PRIVATE = {*re.findall(r"(?:self\.|def |\n)(_[a-zA-Z]\w*)", SOURCE)}
PRIVATE |= {name for name in dir(argparse.ArgumentParser()) if re.match("_[a-z]", name)}
#: The methods of the objects that Locust hands us, which could be patched without importing it.
METHODS = {
    name
    for owner in (event.EventHook, runners.MasterRunner, runners.WorkerRunner, stats.RequestStats, web.WebUI)
    for name in dir(owner)
    if callable(getattr(owner, name)) and not name.startswith("__")
}
HANDED_TO_US = re.compile("environment|runner|master|worker|stats|event|hook|web_ui")
#: Attributes of other classes whose names Locust also uses.
NAMESAKES = {"self._response", "client.connection._sock", "sock._sock", "_MultiCallable._start"}


def accesses(tree: ast.AST) -> Iterator[tuple[str, str, bool]]:
    """(object, attribute, whether it is assigned)"""
    for node in ast.walk(tree):
        match node:
            case ast.Attribute():
                yield ast.unparse(node.value), node.attr, not isinstance(node.ctx, ast.Load)
            case ast.Call(ast.Name("getattr" | "hasattr" | "setattr" as function), [owner, name, *_]):
                yield ast.unparse(owner), getattr(name, "value", ""), function == "setattr"


def violations(source: str) -> set[str]:
    tree = ast.parse(source)
    found: set[str] = set()
    imported = {"locust", *re.findall(r'(\w+)(?:: Any)? = import_module\("locust', source)}
    for node in ast.walk(tree):
        match node:
            case ast.ImportFrom(module=str(module)) if module.split(".")[0] == "locust":
                imported |= {alias.asname or alias.name for alias in node.names}
                found |= {alias.name for alias in node.names if alias.name in PRIVATE}
            case ast.ClassDef() if any(_is_locusts(ast.unparse(base), imported) for base in node.bases):
                found |= {f"{owner}.{name}" for owner, name, _ in accesses(node) if name in PRIVATE}
    every = list(accesses(tree))
    own = {name for owner, name, assigned in every if owner == "self" and assigned}
    for owner, name, assigned in every:
        is_patch = assigned and (owner.split(".")[0] in imported or (name in METHODS and HANDED_TO_US.search(owner)))
        if owner not in ("self", "super()") and (is_patch or (name in PRIVATE and name not in own)):
            found.add(f"{owner}.{name}")
    return found - NAMESAKES


def _is_locusts(base: str, imported: set[str]) -> bool:
    return base.split(".", maxsplit=1)[0] in imported or base.endswith(("User", "TaskLoop"))


@pytest.mark.further
def test_only_the_adapter_depends_on_locusts_internals() -> None:
    sources = {path: path.read_text("utf-8") for path in MODULES if "locust_adapter" not in path.parts}
    near_locust = {path: text for path, text in sources.items() if re.search(r"(?i)locust|environment|user\b", text)}
    assert {PACKAGE / "client/user.py", PACKAGE / "users/http/user.py"} <= near_locust.keys()
    assert not {str(path): found for path, text in near_locust.items() if (found := violations(text))}


def patches_by_pattern(source: str) -> bool:
    """Whether a loop over the attributes of an object replaces some of them."""
    return any(
        re.search(r"\b(vars|dir|getmembers)\(|__dict__", ast.unparse(node.iter)) and "setattr(" in ast.unparse(node)
        for node in ast.walk(ast.parse(source))
        if isinstance(node, ast.For)
    )


def test_patches_name_their_methods() -> None:
    """A pattern also matches the methods of a later version, whose arguments may differ."""
    assert patches_by_pattern("for name in dir(Stats):\n if name.endswith('_rows'): setattr(Stats, name, print)")
    sources = {path: path.read_text("utf-8") for path in MODULES}
    assert not [path for path, text in sources.items() if "setattr(" in text and patches_by_pattern(text)]


@pytest.mark.parametrize(
    "source",
    [
        "environment.events.init._handlers.clear()",
        "getattr(parser, '_actions')",
        "runner.quit = print",
        "from locust import runners as r\nr.CPU_WARNING_THRESHOLD = 1",
        "import locust.html\nsetattr(locust.html, name, print)",
        'main = import_module("locust.main")\nmain.setup_logging = print',
        "class Mine(ProtocolUser):\n def f(self): self._state = 1",
    ],
)
def test_a_violation_is_found(source: str) -> None:
    assert violations(source)
