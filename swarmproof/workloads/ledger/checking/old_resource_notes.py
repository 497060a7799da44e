"""Converts the notes of a `Resource` in runs up to 0.2.0, so that they keep their verdicts."""

from collections.abc import Iterable, Iterator

from swarmproof.judge.foreign.events import Event
from swarmproof.records.histories import resource_notes as notes


def converted(events: Iterable[Event]) -> Iterator[Event]:
    """Those releases kept a request only in its description, and knew a search by its name."""
    for event in events:
        note = event.value
        yield event._replace(value=note | {"request": " ".join(note.get("why", "").split(" ")[-2:])})
        if note.get("what") == notes.OBJECT and note["path"].endswith(("search", "query", "filter", "count")):
            yield event._replace(value=note | {"what": notes.LISTS})
