"""Finds what may be resources, and decides which of them are tried."""

import contextlib
import re
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from fnmatch import fnmatchcase
from functools import cached_property
from itertools import chain, islice
from typing import Final

from swarmproof.commands.new.api import values
from swarmproof.commands.new.api.description import Description, Unusable, members, text
from swarmproof.commands.new.api.operations import Declared, OperationReader, parameters_of
from swarmproof.commands.new.api.paths import Paths, Route, named, named_like, paths_of, shape_of, with_values
from swarmproof.commands.new.api.refusals import noun, why_operation_is_refused, why_path_is_refused, words
from swarmproof.commands.new.api.skips import Skip, SkipKind
from swarmproof.commands.new.protocol import NewFilesError
from swarmproof.workloads.ledger.request_paths import PLACEHOLDER
from swarmproof.workloads.resources.endpoint import Endpoint

#: Each takes about 20 requests, and the locustfile must stay readable.
MAX_TRIED: Final = 100
#: A resource and its ancestors.
_MAX_LEVELS: Final = 8
_WRITES: Final = ("PATCH", "PUT", "POST")


@dataclass(eq=False)
class Candidate:
    """All its paths have placeholders that are identifiers, and equal where they mean the same object."""

    item: str
    method: str
    create: str
    #: The same two paths as the description spells them.
    described_item: str
    described_create: str
    read: Declared
    #: Alternatives, the likeliest first. A skipped resource may lack its operations.
    creates: list[Declared] = field(default_factory=list)
    updates: list[Declared] = field(default_factory=list)
    delete: Declared | None = None
    listing: Declared | None = None
    #: The resource whose object fills the placeholders of `scope`.
    parent: Candidate | None = field(default=None, repr=False)
    skipped: Skip | None = None
    #: What the description's collections are called, as `noun` returns it.
    nouns: Collection[str] = field(default=(), repr=False)
    #: The start of all resources' paths, whose words are no reason for a skip.
    shared_prefix: str = ""
    #: Why `updates` is empty, although the description has one.
    update_skipped: Skip | None = None
    #: The reasons for caution that `--include` has set aside.
    overruled: list[Skip] = field(default_factory=list)
    #: Whether `--include` names it.
    is_included: bool = False
    #: Its objects cannot be removed, but another resource needs one.
    only_parent: bool = False
    #: The methods and described paths of the operations that it accounts for.
    covers: set[tuple[str, str]] = field(default_factory=set, repr=False)

    @property
    def update(self) -> str | None:
        return self.updates[0].endpoint.method if self.updates else None

    @property
    def can_delete(self) -> bool:
        return self.delete is not None

    @property
    def names(self) -> list[str]:
        return PLACEHOLDER.findall(self.item)

    @property
    def assigned(self) -> list[str]:
        """The placeholders that the response to a create fills. With none, the client chooses the last one."""
        return [name for name in self.names if f"{{{name}}}" not in self.create]

    @property
    def scope(self) -> list[str]:
        found = PLACEHOLDER.findall(self.create)
        return found if self.assigned else found[:-1]

    @property
    def collection(self) -> str:
        """The last fixed part of its path, such as `notes`."""
        return next((part for part in reversed(shape_of(self.item).split("/")) if words(part)), "objects")


def find_candidates(
    description: Description,
    skip: Sequence[str] = (),
    include: Sequence[str] = (),
    parameters: Mapping[str, str] | None = None,
    headers: Collection[str] = (),
) -> list[Candidate]:
    """Return them with parents before their children. The arguments are the command's options.

    Errors: NewFilesError, for an option that names nothing in the description.
    """
    paths, given = paths_of(description), parameters or {}
    reader = OperationReader(description, given, headers)
    pairs = list(paths.pairs())
    drafts, prefix = [_Draft(description, paths, reader, given, pair) for pair in pairs], paths.shared_prefix(pairs)
    # Of two paths to the same objects, the first that is proved is used: preferably one that can update them.
    drafts.sort(key=lambda draft: (len(draft.candidate.scope), not draft.updates))
    _check_options(description, drafts, include, given)
    by_shape = {draft.shape: draft for draft in reversed(drafts)}
    nouns = {noun(shape.split("/")[-2]) for shape in paths.routes if shape.endswith("/{}")} - {""}
    for draft in drafts:
        draft.find_parent(by_shape)
        draft.candidate.nouns, draft.candidate.shared_prefix = nouns, prefix
    drafts.sort(key=lambda draft: len(draft.lineage()))
    included = {draft for draft in drafts if draft.matches(include, whole=True)}
    by_noun = {noun(draft.candidate.collection): draft for draft in reversed(drafts)}
    needed = _needed_by(included, by_noun, skip) | _lasting_parents(drafts, by_noun, skip)
    tried = 0
    for draft in drafts:
        draft.candidate.is_included = draft in included
        draft.decide(skip, is_included=draft in included, is_needed=draft in needed, is_late=tried >= MAX_TRIED)
        tried += not draft.candidate.skipped
    return [draft.candidate for draft in drafts]


def other_writes(description: Description, candidates: Sequence[Candidate]) -> list[tuple[str, Skip]]:
    """Return each POST, PUT and PATCH that belongs to no candidate, as a method and a path, with the reason."""
    paths, covered = paths_of(description), {operation for one in candidates for operation in one.covers}
    found = [
        (f"{method} {text(path)}".strip(), Skip(SkipKind.UNSUPPORTED, reason))
        for (path, method), reason in paths.unusable.items()
        if method in ("", *_WRITES)
    ]
    for shape, routes in paths.routes.items():
        for method, route in routes.items():
            if method in _WRITES and (method, route.operation.path) not in covered:
                if "GET" in routes and (method != "POST" or shape.endswith("/{}")):
                    why = Skip(SkipKind.NO_CREATE, "the description has no way to create what it changes")
                else:
                    why = Skip(SkipKind.NO_READ, "no GET of a path that ends with an id reads what it writes")
                found.append((f"{method} {route.operation.path}", why))
    return found


class _Draft:
    """A candidate, with the routes from which it is completed."""

    def __init__(
        self,
        description: Description,
        paths: Paths,
        reader: OperationReader,
        given: Mapping[str, str],
        pair: tuple[dict[str, Route], list[Route]],
    ) -> None:
        self._description, self._reader = description, reader
        self._routes, creates = pair
        self._read, self._create = self._routes["GET"], creates[0]
        if len(creates) > 1 and "201" in dict(members(creates[1].operation.node.get("responses"))):
            self._create = next(filter(self._takes_object, creates), creates[0])
        self.shape, self._item = shape_of(self._read.path), named(self._read.path)
        self._listing = paths.routes.get(self.shape[:-3], {}).get("GET")
        self._listing = self._listing or paths.routes.get(shape_of(self._create.path), {}).get("GET")
        self.updates = [self._routes[method] for method in ("PATCH", "PUT") if method in self._routes]
        if not self.updates and "POST" in self._routes and self.shape + "/{}" not in paths.routes:
            self.updates = [self._routes["POST"]]
        self.parent: _Draft | None = None
        #: The names of `given` that its paths use.
        self.used: set[str] = set()
        #: The placeholders that those fill.
        self._chosen: set[str] = set()
        self._values = self._fixed_placeholders(given)
        item, create = self._path(self._read), self._create.operation
        read = Declared(Endpoint(f"GET {item}"), self._read.operation.path)
        self.candidate = Candidate(
            item, create.method, self._path(self._create), read.described_path, create.path, read
        )
        self.candidate.covers = {route.operation[:2] for route in (self._create, *self.updates)}

    def _takes_object(self, route: Route) -> bool:
        try:
            return bool(self._reader.with_body(route.operation, route.path))
        except Unusable:
            return False

    def _fixed_placeholders(self, given: Mapping[str, str]) -> dict[str, str]:
        """Return the values that the user or an enumeration gives to placeholders, but never to the object's id."""
        found = {}
        outer = set(PLACEHOLDER.findall(named_like(self._create.path, self._item)))
        outer.discard(PLACEHOLDER.findall(self._item)[-1])
        for route in (self._read, self._create) if outer else ():
            names = PLACEHOLDER.findall(named_like(route.path, self._item))
            listed = self._listed_placeholders(route)
            for name, described in zip(names, PLACEHOLDER.findall(route.path), strict=True):
                if name in outer and (keys := {name, described} & given.keys()):
                    self.used |= keys
                    self._chosen.add(name)
                    found[name] = given[min(keys)]
                elif name in outer and described in listed:
                    found.setdefault(name, listed[described])
        return found

    def _listed_placeholders(self, route: Route) -> dict[str, str]:
        found = {}
        with contextlib.suppress(Unusable):
            for parameter in parameters_of(self._description, route.operation, "path"):
                listed = values.listed(self._description.schema(parameter.get("schema", parameter)))
                if listed and re.fullmatch(r"\w[\w.-]{0,63}", str(listed[0]), re.ASCII):
                    found[text(parameter.get("name"))] = str(listed[0])
        return found

    def _path(self, route: Route) -> str:
        return route.server + with_values(named_like(route.path, self._item), self._values)

    def matches(self, patterns: Sequence[str], *, whole: bool = False) -> bool:
        one = self.candidate
        return any(
            _matches(path, patterns, whole=whole) for path in (one.item, one.described_item, one.described_create)
        )

    def parameter_names(self) -> Iterator[str]:
        for route in filter(None, (*self._routes.values(), self._create, self._listing)):
            with contextlib.suppress(Unusable):
                for parameter in parameters_of(self._description, route.operation, "query", "header"):
                    yield text(parameter.get("name"))

    def find_parent(self, by_shape: Mapping[str, _Draft]) -> None:
        if scope := self.candidate.scope:
            before = named_like(self._create.path, self._item).partition(f"{{{scope[-1]}}}")[0]
            parent = by_shape.get(shape_of(before + "{id}"))
            # The parent must lie where the fixed placeholders put its child.
            fixed = sorted(value for name, value in self._values.items() if f"{{{name}}}" in before)
            is_above = parent and len(parent.candidate.names) == len(scope) and self not in parent.lineage()
            if parent and is_above and sorted(parent._values.values()) == fixed:
                self.parent, self.candidate.parent = parent, parent.candidate

    def lineage(self) -> list[_Draft]:
        """Return it and its ancestors."""
        found = [self]
        while parent := found[-1].parent:
            found.append(parent)
        self._description.spend(len(found))
        return found

    def referred_nouns(self) -> set[str]:
        """Return what the required members of its create may refer to."""
        schema, found = self.candidate.creates[0].schema, set()
        for name in schema["required"]:
            with contextlib.suppress(Unusable):
                if values.can_refer(self._description.schema(schema["properties"].get(name)), name):
                    found.add(noun(name))
        return found

    @cached_property
    def _unsupported(self) -> Skip | None:
        """Reads the operations that it cannot do without."""
        one = self.candidate
        try:
            one.read = self._reader.without_body(self._read.operation, one.item)
            one.creates = self._reader.with_body(self._create.operation, one.create)
            if delete := self._routes.get("DELETE"):
                one.delete = self._reader.without_body(delete.operation, self._path(delete))
        except Unusable as error:
            return Skip(SkipKind.UNSUPPORTED, str(error))
        return None

    def obstacle(self, skip: Sequence[str]) -> Skip | None:
        """Return the reason for a skip that `--include` cannot overrule."""
        scope = tuple(self.candidate.scope)
        if self.matches(skip):
            return Skip(SkipKind.EXCLUDED, "--skip excludes it")
        if self._unsupported:
            return self._unsupported
        if scope and not 1 < len(self.lineage()) <= _MAX_LEVELS:
            return Skip(SkipKind.NO_PARENT, "the description has no way to create its parent", parameters=scope)
        if self.parent and (theirs := self.parent.obstacle(skip)):
            return self._parent_skip(theirs)
        return None

    def _parent_skip(self, theirs: Skip) -> Skip:
        assert self.parent is not None
        scope = self.candidate.scope
        is_nested = 0 < len(theirs.parameters) <= len(self.parent.candidate.scope) < len(scope)
        is_enough = is_nested and not any(self.parent._cautions(len(theirs.parameters)))
        needed = scope[: len(theirs.parameters)] if is_enough else scope
        return Skip(SkipKind.PARENT_SKIPPED, f"its parent {self.parent.candidate.item} is skipped", "", tuple(needed))

    def _cautions(self, given: int = 0) -> Iterator[Skip]:
        """`given` is how many further placeholders of the scope are assumed to have a `--parameter`."""
        paths = [named_like(route.path, self._item) for route in (self._read, self._create)]
        shared = self.candidate.shared_prefix.count("/")
        paths = ["/" + path.split("/", shared + 1)[-1] for path in paths]
        listed = {name: value for name, value in self._values.items() if name not in self._chosen}
        paths = [with_values(path, listed) for path in paths]
        # A parent that the user has named is not written to, so what it is called does not matter.
        for name in [*self._chosen, *self.candidate.scope[:given]]:
            paths = [re.sub(rf"/[^/{{}}]+/\{{{name}\}}(?=/[^{{])", "", path) for path in paths]
        routes = filter(None, (self._create, self._routes.get("DELETE"), self._read))
        reasons = chain(
            (why_path_is_refused(shape_of(path)) for path in paths),
            (why_operation_is_refused(route.operation.node) for route in routes),
        )
        if reason := next(filter(None, reasons), ""):
            yield Skip(SkipKind.SIDE_EFFECT, reason)
        if not self._is_removable(given):
            yield Skip(SkipKind.NO_DELETE, "it has no DELETE, so its objects could not be removed")

    @cached_property
    def caution_kinds(self) -> set[SkipKind]:
        return {caution.kind for caution in self._cautions()}

    def _is_removable(self, given: int = 0) -> bool:
        has_parent = len(self.candidate.scope) > given
        return "DELETE" in self._routes or bool(has_parent and self.parent and self.parent._is_removable(given))

    def decide(self, skip: Sequence[str], *, is_included: bool, is_needed: bool, is_late: bool) -> None:
        """Its parent is already decided."""
        one = self.candidate
        if is_late and not is_needed and not is_included:
            one.skipped = Skip(
                SkipKind.TOO_MANY, f"only {MAX_TRIED} resources are tried; choose with --skip or --include"
            )
            return
        if obstacle := self.obstacle(skip):
            if obstacle.parameters and (further := next(self._cautions(len(obstacle.parameters)), None)):
                obstacle = replace(obstacle, reason=f"{obstacle}, and {further}", further_include=one.described_item)
            one.skipped = obstacle
            return
        cautions = list(self._cautions())
        inherited = self._parent_skip(one.parent.skipped) if one.parent and one.parent.skipped else None
        if is_needed:
            one.overruled, one.only_parent = cautions, not is_included and not self._is_removable()
        elif why := next(iter(cautions), inherited):
            names = inherited.parameters if inherited else tuple(one.scope)
            helps = names and not any(self._cautions(len(names)))
            one.skipped = replace(why, include=one.item, parameters=names if helps else ())
            return
        if not one.only_parent:
            self._read_updates(is_included=is_included)
            self._read_listing()

    def _read_updates(self, *, is_included: bool) -> None:
        one, skips = self.candidate, []
        for route in self.updates:
            try:
                found = self._reader.with_body(route.operation, self._path(route), one.creates[0].schema)
            except Unusable as error:
                skips.append(Skip(SkipKind.UNSUPPORTED, str(error)))
                continue
            if reason := why_operation_is_refused(route.operation.node):
                caution = Skip(SkipKind.SIDE_EFFECT, reason, one.item)
                if not is_included:  # another method would most likely do the same
                    skips.insert(0, caution)
                    break
                one.overruled.append(caution)
            one.updates += found
        one.update_skipped = skips[0] if skips and not one.updates else None

    def _read_listing(self) -> None:
        if self._listing and self._listing is not self._read:
            path = self._path(self._listing)
            if set(PLACEHOLDER.findall(path)) <= set(self.candidate.scope):
                try:
                    self.candidate.listing = self._reader.listing(self._listing.operation, path)
                except Unusable:  # it may work without its parameters
                    described = self._listing.operation.path
                    self.candidate.listing = Declared(Endpoint(f"GET {path}"), described, has_query=True)


def _matches(path: str, patterns: Sequence[str], *, whole: bool = False) -> bool:
    """With `whole`, a pattern that is written like an object's path means only that, and not those below it."""
    return any(
        fnmatchcase(path, pattern if whole and re.fullmatch(r"/.*\}[^/]*/?", pattern) else f"*{pattern}*")
        for pattern in patterns
    )


def _lasting_parents(drafts: Sequence[_Draft], by_noun: Mapping[str, _Draft], skip: Sequence[str]) -> set[_Draft]:
    """Return those without a DELETE of which one object is all that another resource lacks."""
    parents: set[_Draft] = set()
    for draft in islice((draft for draft in drafts if not (draft.obstacle(skip) or draft.caution_kinds)), MAX_TRIED):
        lacking = {other for other in _needed_by({draft}, by_noun, skip) if other.caution_kinds}
        if all(other.caution_kinds == {SkipKind.NO_DELETE} for other in lacking):
            parents |= lacking
    return parents


def _needed_by(included: set[_Draft], by_noun: Mapping[str, _Draft], skip: Sequence[str]) -> set[_Draft]:
    """Return those that can be tried, with their parents and what their creates refer to."""
    needed: set[_Draft] = set()
    pending = list(included)
    while pending:
        if (draft := pending.pop()) not in needed and not draft.obstacle(skip):
            needed.add(draft)
            pending += filter(None, [draft.parent, *map(by_noun.get, draft.referred_nouns())])
    return needed


def _check_options(
    description: Description, drafts: Sequence[_Draft], include: Sequence[str], given: Collection[str]
) -> None:
    for pattern in include:
        if not pattern or not any(draft.matches([pattern], whole=True) for draft in drafts):
            if pattern and any(_matches(path, [pattern], whole=True) for path in description.paths):
                raise NewFilesError(f"--include {pattern!r} matches no resource, which needs a create and a GET by id")
            raise NewFilesError(f"--include {pattern!r} matches no path of the description")
    for name in given:
        if not any(name in draft.used for draft in drafts) and not any(name in one.parameter_names() for one in drafts):
            raise NewFilesError(f"--parameter {name!r} is no placeholder of a parent, query parameter or header")
