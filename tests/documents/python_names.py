"""Imports the Python names of the manual, and asks for their signatures. It prints the failures as JSON.

It runs as a program, because these imports attach the extension to the process.
"""

import inspect
import json
import pkgutil
import pydoc
import re
from functools import cached_property

from scripts.site.entries import OUTLINES, all_entries
from tests.documents.commands import DOCUMENTS
from tests.documents.public_api import public_objects
from tests.support.processes import ROOT

_DOTTED = re.compile(r"(?<![\w./-])swarmproof(?:\.[A-Za-z_]\w*)+(?![\w/-])")
_FROM = re.compile(r"\bfrom (swarmproof[\w.]*) import (\([^)]*\)|\w[\w, ]*)")
#: They look like Python names: a label, a queue, groups of entry points, and a placeholder.
_OTHER_THINGS = {"swarmproof.run", "swarmproof.runs", "swarmproof.plans", "swarmproof.servers.NAME"}


def names_in(text):
    """Return the dotted names in a text, and those that its import statements ask for."""
    names = set(_DOTTED.findall(text))
    for module, imported in _FROM.findall(text):
        names |= {f"{module}.{name.split()[0]}" for name in imported.strip("()").split(",") if name.strip()}
    for module, cells in re.findall(r"^\| `(swarmproof\.[\w.]+)` \| ((?:`\w+`(?:, )?)+) \|$", text, re.MULTILINE):
        names |= {f"{module}.{name}" for name in re.findall(r"\w+", cells)}
    return names - _OTHER_THINGS


def documented_names():
    pages = [*DOCUMENTS, *OUTLINES.glob("*.md"), *ROOT.glob("examples/*/README.md")]
    pages += ROOT.glob("swarmproof/commands/new/templates/*/*.py.template")
    return {name for page in pages for name in names_in(page.read_text(encoding="utf-8"))}


def callables_of(public):
    """Yield a function, or a class and its public methods and properties."""
    if inspect.isfunction(public):
        yield public
    elif inspect.isclass(public):
        if not inspect.ismethoddescriptor(public.__init__) or inspect.isfunction(public.__new__):
            yield public
        for name, member in inspect.getmembers_static(public):
            match member:
                case property(fget=function) | cached_property(func=function):
                    pass
                case classmethod() | staticmethod():
                    function = member.__func__
                case function:
                    pass
            is_ours = inspect.isfunction(function) and function.__module__.startswith("swarmproof.")
            if is_ours and (not name.startswith("_") or name.endswith("__")):
                yield function


def failures():
    public = [*public_objects(), *(entry.value for entry in all_entries())]
    for name in sorted(documented_names()):
        try:
            public.append(value := pkgutil.resolve_name(name))
            public += [getattr(value, export) for export in getattr(value, "__all__", ())]
        except (ImportError, AttributeError) as error:
            yield name, repr(error)
    for value in {id(value): value for value in public if callable(value)}.values():
        for function in callables_of(value):
            try:
                inspect.signature(function)
            except NameError as error:
                yield f"{function.__module__}.{function.__qualname__}", repr(error)
        try:
            pydoc.render_doc(value)
        except NameError as error:
            yield f"help({value.__qualname__})", repr(error)


if __name__ == "__main__":
    print(json.dumps(dict(failures()), indent=0))
