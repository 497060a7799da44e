"""Searches a resource's list, after the final read, for objects whose ids no create returned."""

import contextlib
import itertools
from collections.abc import Iterator
from typing import Any, Final, NamedTuple
from urllib.parse import quote

from swarmproof.records.histories import resource_notes as notes
from swarmproof.records.histories.entry_values import digest_of, token_of, tokens_of
from swarmproof.records.histories.operations import HistoryError
from swarmproof.workloads.ledger.readers.read_client import BrokenReader, ReadError, describe
from swarmproof.workloads.ledger.readers.read_writes import histories_of
from swarmproof.workloads.ledger.tokens import is_token
from swarmproof.workloads.resources.api import Exchange, Unproved
from swarmproof.workloads.resources.auditor import Auditor
from swarmproof.workloads.resources.endpoint import Request
from swarmproof.workloads.resources.listing import row_id, row_member, rows_of
from swarmproof.workloads.resources.routes import Matcher, key_of

#: So many objects of a list are looked at, and so many that no create accounts for are recorded.
_MAX_LISTED: Final = 200_000
_MAX_STRANGERS: Final = 5000
#: The lists of so many parents are read.
_MAX_PARENTS: Final = 100


class _Stranger(NamedTuple):
    #: "" if the list does not say under which parent it is.
    path: str
    #: The unique ones, by field.
    texts: dict[str, str]


def record_list(auditor: Auditor) -> None:
    """Record the unique texts of those objects, and how many of the test's objects the list has shown."""
    strangers, facts = _search(auditor)
    digests = [{field: _digest(text) for field, text in stranger.texts.items()} for stranger in strangers]
    auditor.note(notes.LIST, strangers=digests, **facts)
    _remember_copies(auditor, strangers)


def find_later_copies(auditor: Auditor) -> None:
    """An application that has duplicated creates may have done so in the races too."""
    if auditor.copies:
        _remember_copies(auditor, _search(auditor)[0])


def _remember_copies(auditor: Auditor, strangers: list[_Stranger]) -> None:
    """For the clean-up of a mixed load. Another test's objects have similar texts, so only ours count."""
    if not (strangers and auditor.declared.edits_all):
        return
    sent = set(map(_digest, auditor.own_texts))
    with contextlib.suppress(HistoryError):  # the final read reports it
        writes = histories_of(auditor.phase.run, {auditor.name})[auditor.name].writes
        sent.update(digest_of(token) for values in writes.field_values.values() for token in tokens_of(values))
    for path, texts in strangers:
        auditor.copies.update((path, text) for text in texts.values() if path and _digest(text) in sent)


def _digest(text: str) -> str:
    return digest_of(token_of(text))


def _search(auditor: Auditor) -> tuple[list[_Stranger], dict[str, Any]]:
    """Return those objects, and the other values of the list's note."""
    proof = auditor.proof
    assert proof is not None
    routes, matcher, problem = auditor.declared.routes, Matcher(auditor.declared.routes), ""
    placeholders = {key: matcher.placeholders(quote(key)) for key in auditor.refs}
    ids = {key: found.get(routes.names[-1], "") for key, found in placeholders.items()}
    known = {*ids.values(), *(key.rpartition("/")[2] for key in ids)}
    listed, comparable, strangers = set[str](), set[str](), dict[str, _Stranger]()
    try:
        for scope, row in itertools.islice(_rows(auditor, list(placeholders.values())), _MAX_LISTED):
            if (found := row_id(routes, row)) is None:
                raise BrokenReader(f"list= must give objects that have their {routes.row_ids[0]}")
            listed.add(name := key_of(str(found)))
            values = {field: proof.as_sent(field, row_member(row, place)) for field, place in proof.places.items()}
            if texts := {field: value for field, value in values.items() if is_token(value)}:
                comparable.add(name)
                if name not in known and len(strangers) < _MAX_STRANGERS:
                    place = scope | routes.shown_ids(row) | {routes.names[-1]: found}
                    path = routes.item_path(place) if place.keys() >= set(routes.names) else ""
                    strangers.setdefault(name, _Stranger(path, texts))
    except Exception as error:
        problem = str(error) if isinstance(error, Unproved) else describe(error)
    if auditor.present and known.isdisjoint(listed):  # its rows may have other ids than the paths
        strangers.clear()
    counts = {"present": len(auditor.present), "shown": sum(ids.get(key) in comparable for key in auditor.present)}
    return list(strangers.values()), {"problem": problem, **counts}


def _rows(auditor: Auditor, objects: list[dict[str, str]]) -> Iterator[tuple[dict[str, Any], Any]]:
    """Yield each row after its scope. `objects` has the placeholders of the test's objects; each parent has a list."""
    declared, routes = auditor.declared, auditor.declared.routes
    with auditor.client(auditor.own_login()) as client:
        if declared.listing is not None:
            yield from (({}, row) for row in declared.listing(client))
            return

        def send(request: Request) -> Exchange:
            return Exchange.of(request, client.get(request.url, headers=request.headers))

        assert routes.listing is not None
        scope = auditor.scope()
        yield from ((scope, row) for row in rows_of(send, routes, scope))
        own = tuple(str(scope[name]) for name in routes.listing.names)
        parents = {tuple(str((scope | found)[name]) for name in routes.listing.names) for found in objects} - {own}
        for parent in sorted(parents)[:_MAX_PARENTS]:
            with contextlib.suppress(Unproved, ReadError):  # it may be deleted or another user's; the counts show that
                other = scope | dict(zip(routes.listing.names, parent, strict=True))
                yield from ((other, row) for row in rows_of(send, routes, other))
