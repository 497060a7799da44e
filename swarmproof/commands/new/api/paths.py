"""The paths of a description, and which of them belong together as the read and the create of one kind of object."""

import re
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from functools import lru_cache
from itertools import takewhile
from typing import Final, NamedTuple

from swarmproof.commands.new.api.description import METHODS, Description, Unusable, is_prefix, mapping, sequence, text
from swarmproof.commands.new.api.operations import Operation, results
from swarmproof.commands.new.api.refusals import names_credentials, noun, why_path_is_refused
from swarmproof.commands.new.protocol import NewFilesError
from swarmproof.workloads.ledger.request_paths import PLACEHOLDER

_MAX_PATH_CHARS: Final = 300
_MAX_PLACEHOLDERS: Final = 6
_CACHED_PATHS: Final = 256
#: The creates of one type that are compared with an item's path.
_MAX_CREATES_OF_TYPE: Final = 50
#: Only such paths reach a request or the locustfile: no query, no `..`, no `%`, no quotes, no control characters.
_PLAIN_PATH: Final = re.compile(r"(/(?!\.+(/|$))([A-Za-z0-9_.~:@$,=+-]|\{[^{}/]+\})+)+/?|/")
#: A placeholder of a gRPC gateway may stand for several segments: `{name=shelves/*/books/*}`.
_SEGMENTS: Final = re.compile(r"\{[^{}=/]+=((?:\w+/\*/?)+)\}")


class Route(NamedTuple):
    """`path` has one placeholder for each variable segment. `server` stands between the common prefix and it."""

    operation: Operation
    path: str
    server: str


class Paths:
    """Paths that differ only in the names of their placeholders, or in a final slash, have one shape."""

    def __init__(self, description: Description) -> None:
        self._description = description
        #: By shape and method.
        self.routes: dict[str, dict[str, Route]] = {}
        #: The reasons, by the described path and the method; "" if not even the methods are known.
        self.unusable: dict[tuple[str, str], str] = {}
        for path, given in description.paths.items():
            try:
                item = description.resolve(given)
            except Unusable as error:
                self.unusable[path, ""] = str(error)
                continue
            for method in METHODS:
                if method in item:
                    self._add(Operation(method.upper(), path, item))

    def _add(self, operation: Operation) -> None:
        path = self._spelled_out(operation) if len(operation.path) <= _MAX_PATH_CHARS else ""
        server, prefix = self._description.server_path(operation.item, operation.node), self._description.prefix
        if path.count("{") > _MAX_PLACEHOLDERS or not _PLAIN_PATH.fullmatch(path):
            self.unusable[operation.path, operation.method] = "its path is too long or has unusual characters"
        elif not f"{server}/".startswith(f"{prefix}/"):
            self.unusable[operation.path, operation.method] = "it has another server than the resources"
        else:
            route = Route(operation, path, server.removeprefix(prefix))
            self.routes.setdefault(shape_of(path), {}).setdefault(operation.method, route)

    def _spelled_out(self, operation: Operation) -> str:
        path = operation.path
        for parameter in sequence(operation.node.get("parameters")):
            name, schema = text(mapping(parameter).get("name")), mapping(mapping(parameter).get("schema") or parameter)
            if "/" in (pattern := text(schema.get("pattern"))):
                segments = f"{{{name}={pattern.replace('[^/]+', '*')}}}"
                path = path.replace(f"{{{name}}}", segments) if _SEGMENTS.fullmatch(segments) else path
        return _SEGMENTS.sub(lambda found: re.sub(r"(\w+)/\*", lambda it: f"{it[1]}/{{{noun(it[1])}}}", found[1]), path)

    def pairs(self) -> Iterator[tuple[dict[str, Route], list[Route]]]:
        """Yield the routes of an object's path, and its creates: the usual one, and perhaps a PUT."""
        posts = {shape: routes["POST"] for shape, routes in self.routes.items() if "POST" in routes}
        by_type: dict[str, list[Route]] = defaultdict(list)
        for shape, route in posts.items():
            if not shape.endswith("}") and (name := self._result_name(route, "201")):
                by_type[name].append(route)
        for shape, routes in self.routes.items():
            if "GET" not in routes or not shape.endswith("/{}"):
                continue
            base = shape[:-3]
            create = posts.get(base)
            if not create and "DELETE" in routes:
                if "POST" in routes and ("PUT" in routes or "PATCH" in routes) and shape + "/{}" not in self.routes:
                    create = routes["POST"]
                else:
                    similar = (f"{base}s", base.removesuffix("s"), f"{base}/create", f"{base}/add", f"{base}/new")
                    create = next(
                        (posts[one] for one in similar if one in posts and one + "/{}" not in self.routes), None
                    )
                    same_type = by_type.get(self._result_name(routes["GET"], "200"), [])
                    create = create or _likeliest_create(shape, same_type[:_MAX_CREATES_OF_TYPE])
            if creates := list(filter(None, (create, routes.get("PUT")))):
                yield routes, creates

    def shared_prefix(self, pairs: Sequence[tuple[dict[str, Route], list[Route]]]) -> str:
        """Return the segments before all these resources' collections. They say nothing about any one of them.

        A single resource shares a prefix only with the description's other writes.
        """
        paths = [route.path for routes, creates in pairs for route in (routes["GET"], *creates)]
        if len(pairs) == 1:
            paths += [shape for shape, routes in self.routes.items() if routes.keys() - {"GET"}]
        stems = [shape_of(path).rstrip("/{}").split("/")[:-1] for path in paths]
        shared = [same[0] for same in takewhile(lambda same: len(set(same)) == 1, zip(*stems, strict=False))]
        while shared and (shared[-1] == "{}" or names_credentials(shared[-1])):
            shared.pop()
        return "/".join(shared)

    def _result_name(self, route: Route, status: str) -> str:
        schemas = results(self._description, route.operation, status).values()
        return next((text(mapping(one).get("$ref")) for one in schemas), "")


@lru_cache(1)
def paths_of(description: Description) -> Paths:
    return Paths(description)


def _likeliest_create(item: str, creates: Sequence[Route]) -> Route | None:
    """Choose among the operations that return the item's type: `POST /user/repos` for `/repos/{owner}/{repo}`."""
    nouns = {noun(part) for part in item.split("/")} - {""}
    related = [one for one in creates if nouns & set(map(noun, shape_of(one.path).split("/")))]
    return min(
        related, key=lambda one: (bool(why_path_is_refused(one.path)), one.path.count("{"), len(one.path)), default=None
    )


@lru_cache(_CACHED_PATHS)
def shape_of(path: str) -> str:
    return PLACEHOLDER.sub("{}", path).rstrip("/").removesuffix(".json")


def with_values(path: str, values: Mapping[str, str]) -> str:
    """Fill in those placeholders. Errors: NewFilesError."""
    for name, value in values.items():
        if f"{{{name}}}" in path and ("/" in value or not is_prefix(f"/{value}")):
            raise NewFilesError(f"--parameter {name} is part of a path, so it takes only letters, digits and _.~:@-")
        path = path.replace(f"{{{name}}}", value)
    return path


def named(path: str, taken: Sequence[str] = ()) -> str:
    used = list(taken)

    def rename(match: re.Match[str]) -> str:
        name = re.sub(r"^(?![A-Za-z])", "p", re.sub(r"[^A-Za-z0-9_]", "_", match[1]))
        while name in used:
            name += "_"
        used.append(name)
        return f"{{{name}}}"

    return PLACEHOLDER.sub(rename, path)


@lru_cache(_CACHED_PATHS)
def named_like(create: str, item: str) -> str:
    """As far as the two paths agree, their placeholders mean the same, whatever the description calls them."""
    parts, item_parts = named(create, PLACEHOLDER.findall(item)).split("/"), item.split("/")
    for index, (part, item_part) in enumerate(zip(parts, item_parts, strict=False)):
        if PLACEHOLDER.sub("{}", part) != PLACEHOLDER.sub("{}", item_part):
            break
        parts[index] = item_part
    return "/".join(parts)
