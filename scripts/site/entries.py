"""Expands the outlines in api/ into the pages of the API reference.

An outline is Markdown in which a paragraph such as `::: Ledger() write change` begins an entry:

- The first word is a name below `swarmproof`, the client of a user (`JsonRpcUser.client`), or `module:Class` for a
  class that scripts only receive. `()` adds the signature of the constructor.
- The other words are the public members. `*` means every annotated attribute of the class itself.

Signatures and descriptions come from the source. The text that follows has an example, unless the docstring does.
"""

import inspect
import pkgutil
import re
import sys
import textwrap
from collections.abc import Iterator, Sequence
from functools import cache
from pathlib import Path
from types import ModuleType
from typing import Any, Final

from scripts.site.members import Member, members_of
from scripts.site.pages import FENCE

OUTLINES: Final = Path(__file__).with_name("api")
#: A longer signature gets a line for each parameter, so that it needs no scrolling.
SIGNATURE_COLUMNS: Final = 100


class Entry:
    """One class, function or constant of the reference."""

    def __init__(self, page: str, outline: str) -> None:
        head, _, self._text = outline.partition("\n\n")
        first, *self._names = head.split()
        self.page = page
        self.path = first.removesuffix("()")
        self.title = self.path.rpartition(":")[2].removeprefix("plugins.")
        self._has_constructor = first != self.path
        self.value: Any = pkgutil.resolve_name(f"swarmproof.{self.path.removesuffix('.client')}")
        if self.path.endswith(".client"):
            client = members_of(self.value)["client"]
            self.value = getattr(client.module, client.annotation)

    def members(self) -> list[Member]:
        """Errors: SystemExit for a member that does not exist or is not described."""
        names = [name for word in self._names for name in (self.value.__annotations__ if word == "*" else [word])]
        names = [name for name in names if not name.startswith("_")]
        for name in names:
            if name not in members_of(self.value):
                raise SystemExit(f"scripts/site/api/{self.page} lists {self.title}.{name}, which does not exist")
            if not members_of(self.value)[name].description and f"`{name}`" not in self.value.__doc__:
                raise SystemExit(f"{self.title}.{name} needs a docstring or a `#:` comment")
        return [members_of(self.value)[name] for name in names]

    def markdown(self) -> str:
        return "\n\n".join(self._paragraphs()) + "\n\n"

    def _paragraphs(self) -> Iterator[str]:
        yield f"## {self.title} {{#{self.title}}}"
        if isinstance(self.value, str):
            yield f"`swarmproof.{self.path} = {self.value!r}`"
        else:
            module = sys.modules[self.value.__module__]
            if inspect.isfunction(self.value):
                function = members_of(module)[self.value.__name__]
                yield _signature(f"swarmproof.{self.path}", function.parameters or (), function.annotation)
            elif self._has_constructor:
                yield _signature(f"class swarmproof.{self.path}", self._constructor())
            elif ":" not in self.path and not self.path.endswith(".client"):
                bases = self.value.__bases__ if issubclass(self.value, Exception) else ()
                names = ", ".join(base.__name__ for base in bases)
                yield f"`class swarmproof.{self.path}{f'({names})' if names else ''}`"
            yield self._docstring(inspect.getdoc(self.value) or "", module)
        yield self._text.strip()
        members = self.members()
        if rows := [self._row(member) for member in members if member.parameters is None and self._needs_row(member)]:
            yield "\n".join(["| Attribute | Type and default | Description |", "|---|---|---|", *rows])
        for member in members:
            if member.parameters is not None:
                name = f"{self.title}.{member.name}"
                yield f'### {name} {{#{name} data-toc-label="{member.name}"}}'
                yield _signature(member.name, member.parameters, member.annotation)
                yield self._docstring(member.description, member.module)

    def _constructor(self) -> Sequence[str]:
        if "__init__" in members_of(self.value):
            return members_of(self.value)["__init__"].parameters or ()
        public = {member.name: member for member in self.members()}
        shown: list[str] = []
        for name, parameter in inspect.signature(self.value).parameters.items():
            # The fields after an internal one must be passed by name too.
            if (parameter.kind is parameter.KEYWORD_ONLY or name not in public) and "*" not in shown:
                shown.append("*")
            if name in public:
                shown.append(f"{name}: {_declaration(public[name])}")
        return shown[:-1] if shown[-1] == "*" else shown

    def _needs_row(self, member: Member) -> bool:
        return bool(member.description) or not self._has_constructor

    def _row(self, member: Member) -> str:
        description = self._with_links(" ".join(member.description.split()), member.module) or "See above."
        declaration = _declaration(member)
        return f"| `{member.name}` | {declaration and f'`{declaration}`'} | {description} |"

    def _docstring(self, text: str, module: ModuleType) -> str:
        """Convert a docstring, whose indented blocks are examples or lists of terms in two columns."""
        parts = re.split(r"(?m)((?<=\n\n)(?:^    .*\n*)+)", text)
        parts[::2] = [self._with_links(prose, module) for prose in parts[::2]]
        parts[1::2] = [_block(textwrap.dedent(block).strip()) for block in parts[1::2]]
        return "".join(parts)

    def _with_links(self, text: str, module: ModuleType) -> str:
        def link(code: re.Match[str]) -> str:
            for entry in all_entries():
                # Some classes share a name. The module of the text decides which one it means.
                if entry.title == code[1] != self.title and getattr(module, code[1], entry.value) is entry.value:
                    return f"[{code[0]}]({entry.page}#{entry.title})"
            return code[0]

        return re.sub("`([^`]+)`", link, text.replace("``", "`"))

    def examples(self) -> list[str]:
        return [fence["code"] for fence in FENCE.finditer(self.markdown()) if fence["info"] == "python"]


def _declaration(member: Member) -> str:
    return " = ".join(filter(None, (member.annotation, member.default)))


def _block(text: str) -> str:
    terms = re.findall(r"(?m)^(\S.*?)  +([^#\s].*)", text)
    if len(terms) == len(text.splitlines()):
        return "".join(f"- `{term}`: {meaning}\n" for term, meaning in terms) + "\n"
    return f"```python\n{text}\n```\n\n"


def _signature(name: str, parameters: Sequence[str], returns: str = "") -> str:
    end = f") -> {returns}" if returns else ")"
    text = f"{name}({', '.join(parameters)}{end}"
    if len(text) > SIGNATURE_COLUMNS:
        text = f"{name}(\n" + "".join(f"    {parameter},\n" for parameter in parameters) + end
    return f"```{{.python .signature}}\n{text}\n```"


def _outlines() -> dict[str, list[str]]:
    """Return the introduction and the entries of each page, in the order in which index.md links to the pages."""
    names = ["index.md", *re.findall(r"\]\(([\w-]+\.md)\)", (OUTLINES / "index.md").read_text("utf-8"))]
    return {name: re.split("(?m)^::: ", (OUTLINES / name).read_text("utf-8")) for name in names}


@cache
def all_entries() -> list[Entry]:
    import locust  # noqa: F401  (it must patch the standard library before any export is imported)

    return [Entry(page, outline) for page, parts in _outlines().items() for outline in parts[1:]]


def api_pages() -> dict[str, str]:
    """Return the Markdown of each page, by its place in the site."""
    pages = {page: parts[0] for page, parts in _outlines().items()}
    for entry in all_entries():
        pages[entry.page] += entry.markdown()
    for page in list(pages)[1:]:
        links = ", ".join(f"[`{entry.title}`]({page}#{entry.title})" for entry in all_entries() if entry.page == page)
        pages["index.md"] = pages["index.md"].replace(f"]({page})", f"]({page}): {links}")
    return {f"api/{page}": text for page, text in pages.items()}
