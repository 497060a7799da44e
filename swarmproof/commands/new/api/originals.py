"""Saves a collection before its first create, and puts back an object that a create has replaced.

Nothing in a description says that a POST replaces, as it does where each account has one draft. So the objects are in a
file before it is sent. One counts as restored only if it reads exactly as before; otherwise that file stays.
"""

import contextlib
import json
import os
import shutil
import tempfile
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, field
from http import HTTPStatus
from pathlib import Path
from typing import Any, Final

from swarmproof.commands.new.api.candidates import Candidate
from swarmproof.commands.new.api.description import Unusable
from swarmproof.commands.new.api.fixed_values import has_more, listed_rows
from swarmproof.commands.new.api.identifiers import row_guesses
from swarmproof.commands.new.api.operations import Declared
from swarmproof.commands.new.api.recipe import Recipe, Refused
from swarmproof.commands.new.api.session import Login, OwnSession
from swarmproof.core.json_members import leaves
from swarmproof.core.portable import system
from swarmproof.records.run_directory import make_originals_folder
from swarmproof.workloads.ledger.request_paths import PLACEHOLDER
from swarmproof.workloads.resources.api import Exchange, Unproved
from swarmproof.workloads.resources.documents import is_empty, members, texts_in, texts_shown, value_at
from swarmproof.workloads.resources.endpoint import Request
from swarmproof.workloads.resources.ids import is_id
from swarmproof.workloads.resources.listing import rows_of
from swarmproof.workloads.resources.routes import Matcher

#: Each costs a request. Of further objects, only the row in the list is saved.
_MAX_READ_OBJECTS: Final = 100
_MAX_PAGES: Final = 50
_GONE: Final = (HTTPStatus.NOT_FOUND, HTTPStatus.GONE)


class Replacing(Unusable):
    def __init__(self) -> None:
        super().__init__("its create replaces an existing object, so a load would overwrite that")


@dataclass(eq=False)
class Saved:
    """One collection before its first create. `rows` is None if it cannot be listed."""

    recipe: Recipe
    rows: list[Any] | None
    #: Whether nothing suggests that it has further rows.
    is_whole: bool
    #: By the path of an object, its read and its row.
    objects: dict[str, Any] = field(default_factory=dict)
    rows_by_path: dict[str, Any] = field(default_factory=dict)
    file: Path | None = None
    #: The body of the latest of the first creates.
    sent: Any = None
    #: The paths of the objects that were gone after it.
    vanished: list[str] = field(default_factory=list)


class Originals:
    """The files are in a private folder within `folder`."""

    def __init__(self, session: OwnSession, folder: Path, login: Login, say: Callable[[str], None]) -> None:
        self.saved: dict[Candidate, Saved] = {}
        self._session, self._folder, self._login, self._say = session, folder, login, say
        self._private: Path | None = None
        self._made_folders: list[Path] = []
        #: By path, the line about each object that a create has replaced.
        self._lines: dict[str, str] = {}
        #: The collections with an object that is not as it was.
        self._damaged: list[Saved] = []

    @property
    def has_losses(self) -> bool:
        return bool(self._damaged)

    def save(self, recipe: Recipe, values: Mapping[str, Any], listing: Exchange) -> None:
        """Call it before a first create. Raises Unusable if that could destroy what cannot be saved."""
        candidate, routes = recipe.candidate, recipe.routes
        if candidate.parent:  # all that is under it is ours
            return
        if routes.chosen:
            read = self._session.read(routes.get(routes.item_path(values)))
            if read.ok and not is_empty(read.document) and not candidate.is_included:
                raise Refused(f"a new id already leads to an object; to overwrite it, add {_include(candidate)}", read)
        if candidate in self.saved:
            self.saved[candidate].recipe = recipe
            return
        saved = Saved(recipe, *self._rows(recipe, listing))
        statuses = {status for create in candidate.creates for status in create.statuses}
        is_doubtful = "200" in statuses and "201" not in statuses and not (routes.chosen or candidate.is_included)
        if is_doubtful and not (listing.ok and listing.document is not None):
            why = "its create answers 200, not 201, so it may replace an object, and no list shows what to save"
            raise Refused(f"{why}; if it only creates, add {_include(candidate)}", listing)
        self._read_objects(saved)
        if saved.rows or (saved.rows is None and listing.ok and not is_empty(listing.document)):
            try:
                saved.file = self._write({"list": saved.rows or listing.document, "objects": saved.objects})
            except OSError as error:
                raise Unusable(
                    f"its objects cannot be saved in {self._folder} ({error.strerror}); give another --directory"
                ) from error
        self._session.existing.update(saved.objects)
        self.saved[candidate] = saved

    def compare(self, recipe: Recipe, create: Exchange, read_list: Callable[[], tuple[Exchange, bool]]) -> None:
        """Call it after a first create, whatever its status. Raises Replacing."""
        if (saved := self.saved.get(recipe.candidate)) is None:
            return
        saved.sent = create.sent
        rows = self._rows(recipe, read_list()[0])[0] if saved.objects else None
        for path, original in saved.objects.items():
            if saved.rows_by_path[path] in (rows or ()):
                continue
            read = self._session.read(recipe.routes.get(path))
            if read.status in _GONE:
                saved.vanished.append(path)
            elif texts_shown(create.sent, members(read.document)) - texts_in(original):
                self._session.set_unlocated(self._session.latest, is_unlocated=False)
                self._session.shared.append(path)
        if self.is_replacing(recipe.candidate) and not saved.vanished:  # else the new object is to be found and deleted
            raise Replacing

    def is_replacing(self, candidate: Candidate) -> bool:
        saved = self.saved.get(candidate)
        return saved is not None and (bool(saved.vanished) or any(_has(saved, path) for path in self._session.shared))

    def restore(self) -> None:
        """Deal with each object that was replaced since the last call."""
        for saved in self.saved.values():
            for path in (*saved.vanished, *self._session.shared):
                if path not in self._lines and _has(saved, path):
                    self._lines[path] = self._restore(saved, path)

    def close(self) -> list[str]:
        """Remove the files that are not needed, and return the lines about replaced objects."""
        self.restore()
        for saved in self.saved.values():
            if saved.file and saved not in self._damaged:
                saved.file.unlink(missing_ok=True)
        if self._private and not any(saved.file for saved in self._damaged):
            shutil.rmtree(self._private, ignore_errors=True)
            with contextlib.suppress(OSError):
                for folder in self._made_folders:
                    folder.rmdir()
        others = (path for path in dict.fromkeys(self._session.shared) if path not in self._lines)
        return [*self._lines.values(), *map(self._only_ours, others)]

    def _only_ours(self, path: str) -> str:
        return f"warning: {self._session.prefix}{path} already had an object, which a create may have overwritten"

    def _rows(self, recipe: Recipe, first: Exchange) -> tuple[list[Any] | None, bool]:
        """Return the rows of all pages, and whether those are all."""
        pages, rows, listing = [first], listed_rows(first), recipe.candidate.listing

        def send(request: Request) -> Exchange:
            if request != first.request:
                pages.append(self._session.read(request))
            return pages[-1]

        if listing is not None and first.ok and rows != []:
            found: list[Any] = []
            with contextlib.suppress(Unproved):
                found.extend(rows_of(send, recipe.routes, {}, _MAX_PAGES))
            rows = max(found, rows or [], key=len) or rows
        last = listed_rows(pages[-1])
        may_go_on = "link" in pages[-1].headers or bool(listing and listing.has_query)
        return rows, last == [] or (last is not None and not (may_go_on or has_more(pages[-1].document, len(last))))

    def _read_objects(self, saved: Saved) -> None:
        """A row may be a summary. The first one that can be read shows which of its members are the id."""
        candidate, routes = saved.recipe.candidate, saved.recipe.routes
        known: list[dict[str, str]] = []
        for row in (saved.rows or [])[:_MAX_READ_OBJECTS] if candidate.assigned else ():
            fields = row if isinstance(row, dict) else {"id": row}
            for names in known or row_guesses(candidate, fields):
                ids = {placeholder: value_at(fields, name) for placeholder, name in names.items()}
                if not all(map(is_id, ids.values())):
                    continue
                read = self._session.read(routes.get(path := routes.item_path(ids)))
                if read.ok and not is_empty(read.document):
                    saved.objects[path], saved.rows_by_path[path], known = read.document, row, [names]
                    break

    def _write(self, document: Any) -> Path:
        """Errors: OSError."""
        if self._private is None:
            self._made_folders = [one for one in (self._folder, *self._folder.parents) if not one.exists()]
            self._folder.mkdir(parents=True, exist_ok=True)
            self._private = make_originals_folder(self._folder)
            self._say(f"existing objects are saved in {self._private} until it is known that no create replaces them")
        handle, name = tempfile.mkstemp(prefix="objects-", suffix=".json", dir=self._private)
        with os.fdopen(handle, "w", encoding="utf-8", errors="backslashreplace") as file:
            file.write(self._login.hide(json.dumps(document, indent=2, ensure_ascii=False)) + "\n")
            file.flush()
            os.fsync(handle)
        return Path(name)

    def _restore(self, saved: Saved, path: str) -> str:
        """Return the line about it."""
        shown = self._session.prefix + path
        if path in saved.vanished:  # somebody else may have deleted it, so it is not created again
            text = f"{shown} was gone after a create; its original is in {saved.file}"
        elif path in saved.objects:
            if not (differing := self._put_back(saved, path, saved.objects[path])):
                return f"restored  {shown}, which a create had replaced"
            text = (
                f"{shown} could not be restored, and differs in {', '.join(differing)}; its original is in {saved.file}"
            )
        elif path in saved.rows_by_path:
            self._put_back(saved, path, saved.rows_by_path[path], is_summary=True)
            text = f"{shown} was not read before, so it may not be as it was; its row of the list is in {saved.file}"
        elif saved.is_whole:
            return f"leftover  {shown} was not in the list before, but every create replaces it, so it is not deleted"
        else:
            text = f"{shown} already had an object, or got one that every create replaces; no list showed its original"
            text += f", and what it did show is in {saved.file}" if saved.file else ""
        self._damaged.append(saved)
        return f"replaced  {text}"

    def _put_back(self, saved: Saved, path: str, original: Any, *, is_summary: bool = False) -> list[str]:
        """Try each write that could restore it. Return the members that still differ."""
        routes, candidate = saved.recipe.routes, saved.recipe.candidate
        read = self._session.read(routes.get(path))
        writes = [*filter(lambda update: _takes_same_id(candidate, update), candidate.updates), None]
        for update in writes if isinstance(original, dict) else ():
            for body in _bodies(original, read.document, saved.sent, update):
                if not _differing(original, read, is_summary=is_summary):
                    return []
                request = update.endpoint.request({}, body, path=path) if update else routes.create.request({}, body)
                self._session.restore(path, request.if_match(read.etag if update else ""))
                read = self._session.read(routes.get(path))
                if update is None and not texts_shown(saved.sent, members(read.document)):
                    break
        return _differing(original, read, is_summary=is_summary)


def _include(candidate: Candidate) -> str:
    return f"--include {system.quote(candidate.described_item)}"


def _has(saved: Saved, path: str) -> bool:
    return Matcher(saved.recipe.routes).item(path) == (path.rstrip("/"), "")


def _takes_same_id(candidate: Candidate, update: Declared) -> bool:
    """With another kind of id than the read's, the same path could name another object."""
    names = (PLACEHOLDER.findall(declared.described_path) for declared in (update, candidate.read))
    return update.endpoint.path == candidate.item and next(names) == next(names) and not update.endpoint.is_json_patch


def _bodies(original: dict[str, Any], current: Any, sent: Any, update: Declared | None) -> Iterator[dict[str, Any]]:
    """Yield what a write may need to restore it: all members, and then only those that the write declares.

    A read may put an envelope around what a write takes. None stands for the create.
    """
    places = ["", *(path for path, value in members(original) if isinstance(value, dict))]
    parts = [(value_at(original, path), value_at(current, path)) if path else (original, current) for path in places]
    old, new = next((pair for pair in parts if pair[0].keys() & (sent or {}).keys()), parts[0])
    if update is not None and not update.endpoint.is_whole and isinstance(new, dict):
        old = {name: old.get(name) for name in old | new if old.get(name) != new.get(name)}
    yield old
    declared = update.schema.get("properties", {}) if update else sent or {}
    if (least := {name: value for name, value in old.items() if name in declared}) and least != old:
        yield least


def _differing(original: Any, read: Exchange, *, is_summary: bool) -> list[str]:
    """A member that is null equals one that is absent."""
    if not read.ok:
        return ["an unknown way"]
    old, new = (dict(leaves(one)) if isinstance(one, dict) else {"all": one} for one in (original, read.document))
    return [name for name in (old if is_summary else old | new) if old.get(name) != new.get(name)]
