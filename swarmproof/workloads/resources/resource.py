"""The `Resource` that a locustfile declares."""

import inspect
import re
import sys
from collections.abc import Callable, Iterable, Mapping, Sequence
from datetime import timedelta
from pathlib import Path
from types import FrameType
from typing import Any, Literal

from swarmproof.workloads.ledger.ledger import Ledger, check_function
from swarmproof.workloads.ledger.tokens import token
from swarmproof.workloads.resources.clients import WRITING
from swarmproof.workloads.resources.declaration import Declaration
from swarmproof.workloads.resources.endpoint import Endpoint, is_template
from swarmproof.workloads.resources.fields import Field, as_fields
from swarmproof.workloads.resources.final_steps import ResourceProofs, register
from swarmproof.workloads.resources.logins import mail
from swarmproof.workloads.resources.observing.traffic import watch_clients
from swarmproof.workloads.resources.routes import Ids, Routes


class Resource:
    """Checks the objects that a script creates, edits and deletes through a JSON REST API, and tries races on them.

        notes = Resource("/notes/{id}", create="POST /notes", fields=["title", "body"])

        note = self.client.post("/notes", json={"title": notes.text()}).json()  # in a task
        self.client.patch(f"/notes/{note['id']}", json={"body": notes.text()})

    - `path` is that of one object, and `create` is the request that makes one. Each request can be an `Endpoint`.
    - `fields` are the members to check, as dotted paths in a request or as `Field`s, and `unchecked` maps others to the
      reason that the result gives.
    - `id` is the dotted path of the id in the response to a create, "header:Location", "sent:name" or "list:id"; for
      several placeholders, a list or dict of them. With `create="PUT /notes/{id}"` the client chooses it.
    - `unsent` maps methods that the script does not send to an object, such as "PUT", to the reason.
    - `ignored` names fields whose edits are known to succeed without effect, which the verdict then mentions.
    - `upserts=False` says that no create of the script returns an existing object, so that a repeated id shows a loss.

    swarmproof creates objects of its own, to prove what it relies on and for the races. `example()` returns a body for
    one, `scope(client)` a dict of the create path's placeholders, and `login(client)` logs in; `example` may take the
    scope. They and `update` ("PATCH" or "PUT") are learned by default. The other arguments are:

    - `list`, a path or a function of (client) that yields objects, adds a search for duplicates.
    - `host`, `within` and `refused` are as for `Ledger`.
    - `parent` maps each member that names a parent, whose deletion removes the object, to its path or `Resource`.
    - `removed_by` lists further requests and members of edits that remove objects, such as "POST /notes/{id}/archive"
      or "archived=True", and `harmless` those that do not. By default, swarmproof observes what they do.
    - `read` and `delete` replace GET and DELETE on `path`; with `delete=False`, swarmproof sends no DELETE.
    - `races=False` skips the races.
    - `name` is the name in the result, by default the last word of `path`.

    Declare each resource once, at the top level of a module. Raises TypeError or ValueError for invalid arguments.
    """

    _edits_all = False
    _proved: tuple[str, ...] = ()
    _login_variables: tuple[str, ...] = ()

    def __init__(
        self,
        path: str,
        *,
        create: str | Endpoint,
        fields: Sequence[str | Field],
        id: Ids = "id",
        read: str | Endpoint = "GET",
        update: str | Endpoint | None = None,
        delete: str | Endpoint | Literal[False] = "DELETE",
        unchecked: Mapping[str, str] | None = None,
        unsent: Mapping[str, str] | None = None,
        ignored: Sequence[str] = (),
        example: Callable[..., Any] | None = None,
        scope: Callable[[Any], Any] | None = None,
        list: Callable[[Any], Iterable[Any]] | str | Endpoint | None = None,
        login: Callable[[Any], Any] | None = None,
        host: str | None = None,
        within: str | float | timedelta | None = None,
        refused: int | Iterable[int] = (),
        races: bool = True,
        upserts: bool = True,
        name: str | None = None,
        parent: Mapping[str, str | Resource] | None = None,
        removed_by: Sequence[str] = (),
        harmless: Sequence[str] = (),
    ) -> None:
        self.path, caller = path, _caller()
        try:
            lister, listing = (list, None) if callable(list) else (None, list)
            routes = Routes(path, create, id, read=read, update=update, delete=delete, listing=listing)
            #: The name in checks and tolerances; by default the last word of the path.
            self.name = _default_name(path) if name is None else name
            checked = as_fields(fields)
            reasons = _unchecked(unchecked, checked)
            methods = _unsent(unsent)
            _check_ignored(ignored, [*reasons, *(field.name for field in checked)])
            if not isinstance(races, bool):
                raise TypeError("races= is True or False")
            if not isinstance(upserts, bool):
                raise TypeError("upserts= is True or False")
            if scope is None:
                routes.check_placeholders()
            check_function("list", lister, "client")
            check_function("scope", scope, "client")
            check_function("login", login, "client")
            body = _with_scope(example)
            effects = _parents(parent), _causes("removed_by", removed_by), _causes("harmless", harmless)
            if both := set(removed_by) & set(harmless):
                raise ValueError(f"{min(both)!r} is in both removed_by= and harmless=")
            ledger = _ResourceLedger(
                caller.f_globals, self.name, entry=self._entry, host=host, within=within, refused=refused
            )
        except (TypeError, ValueError) as error:
            text = re.sub(r"^Ledger\(.*?\): ", "", str(error))
            text = text.replace("declare each ledger once, at the top level of a module", "pass another as name=")
            raise type(error)(f"{self!r}: {text.replace('the first argument is a name', 'name= is a text')}") from None
        ledger.harmless = tuple(harmless)
        source = f"{Path(caller.f_code.co_filename).name}:{caller.f_lineno}"
        used = routes.update and routes.update.method
        requests = {f"{method} {path}": why for method, why in methods.items() if method != used}
        details = *effects, reasons, tuple(ignored), source, self._edits_all, upserts, requests
        generated = self._proved, self._login_variables
        register(Declaration(ledger, routes, checked, body, scope, lister, login, races, *details, *generated))
        watch_clients()
        mail()

    def text(self) -> str:
        """Return a unique value for a field: 12 lowercase letters and digits, which applications store unchanged."""
        return token()

    def _entry(self, _client: Any, key: str) -> dict[str, Any] | None:
        return ResourceProofs.auditors[self.name].entry(key)

    def __repr__(self) -> str:
        return f"Resource({self.path!r})"


class EditedResource(Resource):
    """That of a mixed load. An edit that the proof saw dropped counts even if the load ends before it sends one."""

    _edits_all = True

    def __init__(self, path: str, proved: Sequence[str], login_variables: Iterable[str], **arguments: Any) -> None:
        if not isinstance(proved, list | tuple) or not all(isinstance(name, str) for name in proved):
            raise TypeError(f'{path}: proved= is a list of fields, such as ["title"]')
        self._proved, self._login_variables = tuple(proved), tuple(login_variables)
        super().__init__(path, **arguments)


class _ResourceLedger(Ledger):
    def __init__(self, module: dict[str, Any], name: str, **arguments: Any) -> None:
        self._declared_in = module
        super().__init__(name, **arguments)
        self._reads_may_be_stale = True

    def _validate(self) -> None:
        self._module = self._declared_in
        super()._validate()


def _default_name(path: str) -> str:
    words = [one for one in path[: path.rindex("{")].split("/") if one and "{" not in one]
    return words[-1] if words else "objects"


def _caller() -> FrameType:
    """A resource belongs to the module that declares it, also through a `MixedLoad`."""
    frame = sys._getframe()
    while frame.f_back and frame.f_globals.get("__name__", "").startswith("swarmproof.workloads."):
        frame = frame.f_back
    return frame


def _unchecked(given: Any, fields: Sequence[Field]) -> dict[str, str]:
    if given is None:
        return {}
    if not isinstance(given, Mapping) or not all(isinstance(text, str) and text for text in (*given, *given.values())):
        raise TypeError('unchecked= maps fields to reasons, such as {"due": "it is a date"}')
    if both := [field.name for field in fields if field.name in given]:
        raise ValueError(f"{both[0]!r} is in both fields= and unchecked=")
    return dict(given)


def _unsent(given: Any) -> dict[str, str]:
    if given is None:
        return {}
    if not isinstance(given, Mapping) or not all(key in WRITING and isinstance(why, str) for key, why in given.items()):
        raise TypeError('unsent= maps writing methods to reasons, such as {"PUT": "the load sends only PATCH"}')
    return dict(given)


def _check_ignored(given: Any, others: Sequence[str]) -> None:
    if not isinstance(given, list | tuple) or not all(isinstance(name, str) and name for name in given):
        raise TypeError('ignored= is a list of fields, such as ["done"]')
    if both := set(given).intersection(others):
        raise ValueError(f"{min(both)!r} is in ignored=, and also in fields= or unchecked=")


def _parents(given: Any) -> dict[str, str] | None:
    if given is None:
        return None
    pairs = given.items() if isinstance(given, Mapping) else [(None, None)]
    paths: dict[Any, Any] = {
        member: parent.path if isinstance(parent, Resource) else parent for member, parent in pairs
    }
    if not all(isinstance(member, str) and is_template(path) and "{" in path for member, path in paths.items()):
        raise TypeError('parent= maps members to paths or resources, such as {"folder_id": "/folders/{id}"}')
    return {member: path.rstrip("/") for member, path in paths.items()}


def _causes(argument: str, given: Any) -> tuple[str, ...]:
    def is_valid(cause: str) -> bool:
        method, _, path = cause.partition(" ")
        return method in WRITING and is_template(path) if "/" in cause or method in WRITING else bool(cause)

    if not isinstance(given, list | tuple) or not all(isinstance(cause, str) and is_valid(cause) for cause in given):
        example = '["POST /notes/{id}/archive", "archived=True"]'
        raise TypeError(f"{argument}= is a list of writing requests and members, such as {example}")
    return tuple(given)


def _with_scope(example: Any) -> Callable[[dict[str, Any]], Any] | None:
    if example is None:
        return None
    try:
        check_function("example", example)
    except TypeError:
        if not callable(example) or inspect.iscoroutinefunction(example):
            raise
        check_function("example", example, "scope")
        return lambda scope: example(scope)  # noqa: PLW0108  # for its type
    return lambda _: example()
