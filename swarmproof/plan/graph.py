"""The dependencies between a plan's targets, from their references and `depends_on`."""

import difflib
from collections.abc import Collection, Iterator, Mapping, Sequence
from graphlib import CycleError, TopologicalSorter

from swarmproof.plan.errors import Place, PlacedError
from swarmproof.targets.references import Reference, references_in
from swarmproof.targets.tables import TargetTable

#: For each target's name, the names of the targets that it waits for.
Edges = Mapping[str, Collection[str]]


class Graph:
    """Errors: PlacedError for an unknown target or field, and for a cycle."""

    def __init__(self, tables: Sequence[TargetTable]) -> None:
        self._tables = {table.name or table.kind: table for table in tables}
        edges = {name: dict(self._edges_of(name, number)) for number, name in enumerate(self._tables)}
        self.dependencies: Edges = {name: list(needed) for name, needed in edges.items()}
        try:
            TopologicalSorter(edges).prepare()
        except CycleError as error:
            cycle = error.args[1][::-1]
            raise PlacedError(f"dependency cycle: {' -> '.join(cycle)}", *edges[cycle[0]][cycle[1]]) from None

    def start_order(self) -> Edges:
        """The dependencies. If the plan declares none, commands keep their place in it: they may rely on that."""
        tables = list(self._tables.items())
        if any(self.dependencies[name] or table.depends_on is not None for name, table in tables):
            return self.dependencies
        return {
            name: [earlier for earlier, other in tables[:number] if table.templates() or other.templates()]
            for number, (name, table) in enumerate(tables)
        }

    def references(self, text: str, place: Place) -> list[Reference]:
        """Those in `text`, checked. Errors: PlacedError."""
        found = references_in(text, self._tables)
        for reference in found:
            name, field = reference
            if name not in self._tables:
                reason = f"there is no target {name!r}; {_choices(name, self._tables)}"
            elif field not in (fields := self._tables[name].reference_fields):
                reason = f"{name} has no field {field!r}; {_choices(field, fields)}"
            else:
                continue
            message = f"unknown reference {reference}: {reason} (write {{{reference}}} for the literal text)"
            raise PlacedError(message, place, str(reference))
        return found

    def _edges_of(self, name: str, number: int) -> Iterator[tuple[str, tuple[Place, str]]]:
        """Each target that it needs, with the key and the text that say so."""
        table = self._tables[name]
        for other in table.depends_on or ():
            place = ("target", number, "depends_on")
            if other not in self._tables:
                message = f"depends_on: there is no target {other!r}; {_choices(other, self._tables)}"
                raise PlacedError(message, place, other)
            yield other, (place, other)
        for key, text in table.templates():
            place = ("target", number, key)
            for reference in self.references(text, place):
                if reference.target != name:
                    yield reference.target, (place, str(reference))


def _choices(word: str, known: Collection[str]) -> str:
    guess = "".join(f"did you mean {one!r}? " for one in difflib.get_close_matches(word, known, n=1))
    return f"{guess}available: {', '.join(sorted(known)) or 'none'}"
