"""Reads the documents that a description refers to: files in its folder tree, or URLs of its origin."""

import os
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any, Final
from urllib.parse import unquote, urljoin, urlsplit

from swarmproof.commands.new.api.documents.parsing import MAX_DESCRIPTION_BYTES, containers, parse_part, text_of_file
from swarmproof.commands.new.protocol import NewFilesError

#: Some descriptions have a file for each operation, schema and parameter.
_MAX_DOCUMENTS: Final = 5000
#: For all documents together.
_MAX_READING_S: Final = 120.0
_MAX_LINK_CHARS: Final = 1000


class Neighbours:
    """`base` is the description's URL. `read(url)` gets only URLs of that origin, each once."""

    def __init__(self, base: str, read: Callable[[str], str]) -> None:
        self._base, self._read = base, read
        self._documents: dict[str, Any] = {}
        self._failures: dict[str, str] = {}
        self._size_bytes, self._spent_s = 0, 0.0

    def name(self, link: str) -> str:
        """Return a reference as messages show it."""
        return link.removeprefix(urljoin(self._base, ".")).partition("?")[0]

    def document(self, link: str, root: Any) -> Any:
        """Return the document at a link without a fragment; `root` is the description. Errors: NewFilesError."""
        url = _joined(self._base, link)
        if url == self._base:
            return root
        if url not in self._documents and url not in self._failures:
            began_s = time.monotonic()
            try:
                self._documents[url] = self._load(url)
            except NewFilesError as error:
                self._failures[url] = str(error)
            self._spent_s += time.monotonic() - began_s
        if url in self._failures:
            raise NewFilesError(self._failures[url])
        return self._documents[url]

    def _load(self, url: str) -> Any:
        if urlsplit(url.lower())[:2] != urlsplit(self._base.lower())[:2]:
            raise NewFilesError("it is not at the description's origin")
        if len(self._documents) + len(self._failures) >= _MAX_DOCUMENTS or self._spent_s > _MAX_READING_S:
            raise NewFilesError(f"only {_MAX_DOCUMENTS} documents are read, within {_MAX_READING_S:.0f} s")
        text = self._read(url) if self._size_bytes <= MAX_DESCRIPTION_BYTES else ""
        self._size_bytes += len(text)
        if self._size_bytes > MAX_DESCRIPTION_BYTES:
            raise NewFilesError(f"the documents together are larger than {MAX_DESCRIPTION_BYTES >> 20} MB")
        document = parse_part(text, "it")
        for node in containers(document):  # so that a reference can be followed without knowing where it stands
            if isinstance(node, dict) and isinstance(node.get("$ref"), str):
                node["$ref"] = _joined(url, node["$ref"][:_MAX_LINK_CHARS])
        return document


def beside_url(url: str, download: Callable[[str], str]) -> Neighbours:
    """`download` raises NewFilesError, and follows no redirect to another origin."""
    return Neighbours(url.partition("#")[0].partition("?")[0], download)


def beside_file(description: Path) -> Neighbours:
    folder = description.parent.resolve()

    def read(url: str) -> str:
        try:
            path = Path(os.path.realpath(unquote(urlsplit(url).path), strict=True))
            if not path.is_relative_to(folder):
                raise NewFilesError("it is outside the description's folder")
            if not path.is_file():
                raise NewFilesError("it is not a regular file")
            return text_of_file(path)
        except OSError as error:
            raise NewFilesError(str(error.strerror)) from None
        except ValueError:
            raise NewFilesError("it is not the name of a file") from None

    return Neighbours((folder / description.name).as_uri(), read)


def _joined(base: str, link: str) -> str:
    try:
        return urlsplit(urljoin(base, link)).geturl()
    except ValueError:
        raise NewFilesError("a reference is not a valid URL") from None
