"""The dependencies between a plan's targets, from their references and `depends_on`."""

from collections.abc import Collection, Iterator, Mapping, Sequence
from graphlib import CycleError, TopologicalSorter

from swarmproof.supervisor.plan.errors import Place, PlacedError
from swarmproof.supervisor.plan.literal_braces import (
    choices,
    doubts,
    is_for_program,
    is_mistaken_in_shell,
    is_script_variable,
)
from swarmproof.targets.references import (
    ADDRESS_FIELDS,
    Reference,
    broken_pattern,
    inner_ports_in,
    line_of_key,
    references_in,
)
from swarmproof.targets.tables import TargetTable

#: For each target's name, the names of the targets that it waits for.
Edges = Mapping[str, Collection[str]]


class DependencyGraph:
    """The dependency graph of target tables. Raises PlacedError for an unknown target or field, and for a cycle."""

    def __init__(self, tables: Sequence[TargetTable]) -> None:
        self._tables = {table.name or table.kind: table for table in tables}
        self._fields = {name: table.reference_fields for name, table in self._tables.items()}
        self._owners = {name: name for name in self._tables}
        for number, (name, table) in enumerate(self._tables.items()):
            for instance, fields in table.instance_fields.items():
                if instance in self._owners:
                    message = f"instance {instance} of {name} collides with target {self._owners[instance]}"
                    raise PlacedError(f"{message}; give one of them another `name`", ("target", number, "instances"))
                self._fields[instance], self._owners[instance] = fields, name
        edges = {name: dict(self._edges_of(name, number)) for number, name in enumerate(self._tables)}
        self.dependencies: Edges = {name: list(needed) for name, needed in edges.items()}
        try:
            TopologicalSorter(edges).prepare()
        except CycleError as error:
            cycle = error.args[1][::-1]
            raise PlacedError(f"dependency cycle: {' -> '.join(cycle)}", *edges[cycle[0]][cycle[1]]) from None

    def start_order(self) -> Edges:
        """The targets that each one waits for. If the plan has no dependencies, commands start in its listed order."""
        tables = list(self._tables.items())
        if any(self.dependencies[name] or table.depends_on is not None for name, table in tables):
            return self.dependencies
        return {
            name: [earlier for earlier, other in tables[:number] if table.templates() or other.templates()]
            for number, (name, table) in enumerate(tables)
        }

    def doubts(self) -> Iterator[PlacedError]:
        """Warnings about braces that are passed on to a program but may be a mistake."""
        for number, table in enumerate(self._tables.values()):
            for key, text in table.templates():
                for braces, warning in doubts(text, self._fields) if is_for_program(table.kind, key, text) else ():
                    yield PlacedError(warning, ("target", number, key), braces)

    def doubts_in_fault(self, text: str, place: Place) -> Iterator[PlacedError]:
        """Warnings about what looks like a reference to a missing target, and is passed on."""
        for one in dict.fromkeys(references_in(text, self._fields)):
            if one.target not in self._fields and not is_script_variable(one.target, text):
                yield PlacedError(f"{one} is passed on as written: {self._why_unknown(*one)}", place, str(one))

    def references(self, text: str, place: Place, file: str = "") -> list[Reference]:
        """The references in a text from the plan, or from `file`. Raises PlacedError at `place` for a wrong one."""

        def error(message: str, excerpt: str, line: int) -> PlacedError:
            return PlacedError(f"{file}, line {line}: {message}" if file else message, place, file or excerpt)

        if start := broken_pattern(text, [name for name, fields in self._fields.items() if "nodes" in fields]):
            example = f"{start[0]}{{host}}:{{port}}}}"
            message = f"incomplete pattern: write it like {example}, and quote it in a command line if it has spaces"
            raise error(message, start[0], text.count("\n", 0, start.start()) + 1)
        found = references_in(text, self._fields)
        if place[0] == "target" and is_for_program([*self._tables.values()][int(place[1])].kind, place[2], text):
            found = [reference for reference in found if self._is_meant(*reference)]
        if place[0] == "fault":
            known = self._fields
            found = [one for one in found if one.target in known or is_mistaken_in_shell(*one, text, known)]
        for reference in found:
            if reason := self._why_unknown(*reference):
                message = f"unknown reference {reference}: {reason} (write {{{reference}}} for the literal text)"
                raise error(message, str(reference), line_of_key(text, ".".join(reference)))
        try:
            for table in self._tables.values():
                table.check_address(text)
            return found + [reference for reference in inner_ports_in(text) if self._publish(*reference, text)]
        except ValueError as problem:
            raise PlacedError(str(problem), place) from problem

    def _publish(self, name: str, port: str, text: str) -> bool:
        """Whether `{name:port}` refers to a container. Errors: ValueError."""
        containers = [one for one, owner in self._owners.items() if self._tables[owner].has_inner_ports]
        written = f"{{{name}:{port}}}"
        if name in containers:
            self._tables[self._owners[name]].publish(name, int(port))
        elif containers and (text == written or f"//{written}" in text or f"@{written}" in text):
            raise ValueError(f"unknown reference {written}: there is no service {name!r}; {choices(name, containers)}")
        return name in containers

    def owner(self, reference: Reference) -> str:
        """The target that a reference belongs to: `app` for `{app1.port}`."""
        return self._owners[reference.target]

    def _is_meant(self, name: str, field: str) -> bool:
        """Whether `{name.field}` in a program's text can only be a reference."""
        if name not in self._fields:
            return False
        return field in (*self._fields[name], *ADDRESS_FIELDS) or self._tables[self._owners[name]].has_inner_ports

    def _why_unknown(self, name: str, field: str) -> str:
        if name not in self._fields:
            return f"there is no target {name!r}; {choices(name, self._fields)}"
        if field in self._fields[name]:
            return ""
        if self._tables[self._owners[name]].has_inner_ports:
            return f"the address of a container is {{{name}:PORT}}, with the port on which it listens"
        if not self._fields[name]:
            ways = "pass it {port}, in its command or in a file that its `files` lists, or set its `port`"
            return f"{name} has no field {field!r}, because it has no port; {ways}"
        instances = [one for one, owner in self._owners.items() if owner == name and field in self._fields[one]]
        if instances:
            forms = f"{{{instances[0]}.{field}}} for one, or {{{name}.urls}} or {{{name}.nodes}} for all"
            return f"{name} has {len(instances)} instances; use {forms}"
        return f"{name} has no field {field!r}; {choices(field, self._fields[name])}"

    def _edges_of(self, name: str, number: int) -> Iterator[tuple[str, tuple[Place, str]]]:
        """Each target that `name` depends on, with the plan key and the text that cause the dependency."""
        table = self._tables[name]
        for other in table.depends_on or ():
            place = ("target", number, "depends_on")
            if other not in self._owners:
                message = f"depends_on: there is no target {other!r}; {choices(other, self._tables)}"
                raise PlacedError(message, place, other)
            yield self._owners[other], (place, other)
        texts = [(key, text, "") for key, text in table.templates()]
        for key, text, file in (*texts, *(("files", text, file) for file, text in table.file_templates())):
            place = ("target", number, key)
            for reference in self.references(text, place, file):
                if self.owner(reference) != name:
                    yield self.owner(reference), (place, file or str(reference))
