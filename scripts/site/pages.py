"""Converts the manual from GitHub's Markdown to Zensical's.

The site must work without the repository, so each file that the manual links to becomes a page too.
"""

import posixpath
import re
from collections import Counter
from pathlib import Path
from typing import Any, Final

from pygments.lexers import find_lexer_class_for_filename  # type: ignore[import-untyped, unused-ignore]

from scripts.site import ROOT

DOCS: Final = ROOT / "docs"
INDEX: Final = DOCS / "README.md"
IMAGES: Final = (".png", ".svg")
FENCE: Final = re.compile(r"(?ms)^(?P<indent> *)(?P<ticks>`{3,})(?P<info>[^`\n]*)\n(?P<code>.*?)^ *(?P=ticks)$")
#: It also matches code spans, without a target, so that their contents are not taken for links.
_LINK: Final = re.compile(r"`[^`]*`|\]\((?![a-z]+:)(?P<target>[^)#\s]+)")
_NOT_SEARCHED: Final = "---\nsearch:\n  exclude: true\n---\n\n"


def place_of(path: Path) -> str:
    """Return the name of a file or folder of the repository among the site's sources."""
    name = path.relative_to(DOCS) if path.is_relative_to(DOCS) else "repository" / path.relative_to(ROOT)
    visible = name.as_posix().replace("/.", "/")  # the generator skips hidden files
    return visible if path.suffix in (".md", *IMAGES) else f"{visible}.md"


def navigation() -> list[Any]:
    """Return a section for each heading of docs/README.md, with the pages that it links to."""
    listed = {INDEX}
    sections: list[Any] = []
    for text in f"Start\n{INDEX.read_text('utf-8')}".split("\n## "):
        title, *lines = text.splitlines()
        items: list[Any] = [] if sections else [place_of(INDEX)]
        for line in lines:
            linked = dict.fromkeys(_resolve(INDEX, target) for target in _LINK.findall(line) if target)
            places = [place_of(path) for path in linked if path not in listed and path.suffix not in IMAGES]
            listed.update(linked)
            items += [{line.split("|")[1].strip(): places}] if places and line.startswith("|") else places
        sections.append({title: items})
    if missing := sorted(map(place_of, set(DOCS.rglob("*.md")) - listed)):
        raise SystemExit(f"add a link to docs/README.md for {', '.join(missing)}")
    return sections


def manual() -> dict[str, bytes]:
    """Return the contents of every file that can be reached from docs/README.md, by its place."""
    files: dict[str, bytes] = {}
    pending = [INDEX]
    while pending:
        path = pending.pop()
        if (place := place_of(path)) in files:
            continue
        if path.suffix in IMAGES:
            files[place] = path.read_bytes()
        else:
            page = Page(path)
            files[place] = page.convert(path.read_text("utf-8") if path.suffix == ".md" else _listing(path)).encode()
            pending += page.linked
    # The changelog's long sections match most queries, and would displace the pages about today's behaviour.
    changelog = place_of(ROOT / "CHANGELOG.md")
    return files | {changelog: _NOT_SEARCHED.encode() + files[changelog]}


def _resolve(page: Path, target: str) -> Path:
    path = (page.parent / target).resolve()
    if not path.exists():
        raise SystemExit(f"{page.relative_to(ROOT)} links to {target}, which does not exist")
    return path


def _listing(path: Path) -> str:
    """Return a page that shows a source file, or the files of a folder."""
    if path.is_dir():
        names = sorted(file.name for file in path.glob("[!.]*") if file.is_file())
        body = "".join(f"- [`{name}`]({path.name}/{name})\n" for name in names)
    else:
        lexer = find_lexer_class_for_filename(path.name)
        body = f"`````{lexer.aliases[0] if lexer else 'text'}\n{path.read_text('utf-8').rstrip()}\n`````\n"
    return f"{_NOT_SEARCHED}# `{path.relative_to(ROOT)}`\n\n{body}"


class Page:
    """Converts one page, and collects the files that it links to."""

    def __init__(self, path: Path) -> None:
        self.linked: list[Path] = []
        self._path = path
        self._anchors: Counter[str] = Counter()

    def convert(self, text: str) -> str:
        parts, end = [], 0
        for fence in FENCE.finditer(text):
            language, _, name = fence["info"].partition(" ")
            info = f'{language} title="{name}"' if name else language
            parts += [self._prose(text[end : fence.start()]), fence[0].replace(fence["info"], info, 1)]
            end = fence.end()
        return "".join([*parts, self._prose(text[end:])])

    def _prose(self, text: str) -> str:
        text = _LINK.sub(self._link, text)
        text = re.sub(r"(?m)^#+ (.+)", self._heading, text)
        # Python-Markdown nests lists by four spaces, and would show the backslash of a table's `a \| b`.
        text = re.sub(r"(?m)^( +)(?=- )", r"\1\1", text)
        return re.sub(r"(?m)^\|.*", lambda row: re.sub("`.*?`", lambda code: code[0].replace(r"\|", "|"), row[0]), text)

    def _link(self, link: re.Match[str]) -> str:
        if not link["target"]:
            return link[0]
        self.linked.append(target := _resolve(self._path, link["target"]))
        return "](" + posixpath.relpath(place_of(target), posixpath.dirname(place_of(self._path)) or ".")

    def _heading(self, heading: re.Match[str]) -> str:
        """Give a heading the anchor that it has on GitHub."""
        anchor = re.sub(r"\]\([^)]*\)|[^\w\- ]", "", heading[1].lower()).replace(" ", "-")
        earlier = self._anchors[anchor]
        self._anchors[anchor] += 1
        return f"{heading[0]} {{#{anchor}{f'-{earlier}' if earlier else ''}}}"
