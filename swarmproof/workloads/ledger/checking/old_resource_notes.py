"""Converts the notes of a `Resource` in runs up to 0.2.0, so that they keep their verdicts."""

from collections.abc import Iterable, Iterator

from swarmproof.judge.foreign.events import Event
from swarmproof.records.histories import resource_notes as notes


def converted(events: Iterable[Event]) -> Iterator[Event]:
    """Those releases kept a request only in its description, and knew a search by its name."""
    for event in events:
        note = event.value | {"request": " ".join(event.value.get("why", "").split(" ")[-2:])}
        if kind := {"below": notes.ACTION, "hidden": notes.EDIT}.get(note.get("what", "")):
            cause = note["request"] if kind == notes.ACTION else note["why"].partition(" sent ")[2]
            link = notes.Link(kind, cause, notes.EXACT if note.get("removes") or kind == notes.EDIT else "", cause)
            note = {"note": notes.LINKS, "mentions": [notes.Mention(link, note["path"], note["path"])]}
        yield event._replace(value=note)
        if note.get("what") == notes.OBJECT and note["path"].endswith(("search", "query", "filter", "count")):
            yield event._replace(value=note | {"what": notes.LISTS})
