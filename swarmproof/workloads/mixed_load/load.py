"""The declarations of a mixed load, and its users."""

import contextlib
import itertools
import os
import random
from collections import defaultdict
from collections.abc import Callable, Mapping, Sequence
from typing import Any, ClassVar, Final

from locust import HttpUser, events, task
from locust.env import Environment
from locust.exception import RescheduleTask

from swarmproof.core.json_members import leaves
from swarmproof.core.redaction import remember_secret
from swarmproof.load.rehearsal.hooks import Rehearsal
from swarmproof.workloads.ledger.readers.read_client import ReadClient, ReadError
from swarmproof.workloads.mixed_load.clean_up import CleanUp
from swarmproof.workloads.mixed_load.objects import Created, Interruptions, Objects, Reference
from swarmproof.workloads.resources.clients import covered
from swarmproof.workloads.resources.endpoint import Endpoint
from swarmproof.workloads.resources.fields import Field, as_fields
from swarmproof.workloads.resources.resource import EditedResource
from swarmproof.workloads.resources.routes import Ids, Routes, as_endpoint
from swarmproof.workloads.resources.templates import TEXT, UUID, parts_of

#: Of one user and one resource. Each of them costs a final read and a deletion.
MAX_OBJECTS: Final = 20
#: Every second turn of a resource deletes an object, so that the others remain for the final read.
TURNS_PER_DELETION: Final = 2


class MixedLoad:
    """The resources of one API. Their objects are deleted after the final reads, and those that remain are listed.

    `prefix` comes before every path. `login` maps each header of the login to the environment variable with its value.
    `races` is the default for the resources.
    """

    def __init__(self, prefix: str = "", *, login: Mapping[str, str] | None = None, races: bool = True) -> None:
        self._prefix, self._races = prefix, races
        self._login_variables = list((login or {}).values())
        self._headers: dict[str, str] = {}
        for header, variable in (login or {}).items():
            if not (value := os.environ.get(variable)):
                raise SystemExit(f"the login is missing; set the environment variable {variable}")
            remember_secret(value)
            self._headers[header] = value
        self._resources: list[Objects] = []
        self._parents: list[Objects] = []
        self._turns = itertools.count()
        self._clean_up = CleanUp(self._headers)
        self._interruptions = Interruptions()
        events.init.add_listener(self._on_init)
        events.test_start.add_listener(self._on_test_start)

    def resource(
        self,
        path: str,
        *,
        create: str | Endpoint,
        body: dict[str, Any],
        id: Ids = "id",
        parent: Objects | None = None,
        read: str | Endpoint = "GET",
        update: str | Endpoint | None = None,
        fields: Sequence[str | Field] = (),
        proved: Sequence[str] = (),
        delete: bool | str | Endpoint = True,
        **more: Any,
    ) -> Objects:
        """Declare a `Resource`, which also takes `more`, and have the users send its requests.

        `body` is that of a create. It may hold `TEXT`, `UUID`, any other function without arguments, and `other.ref()`.
        One object of `parent` fills the placeholders of `create`. `proved` names the fields that an update is known to
        store, so that an edit without effect is a loss. With `delete=False`, no DELETE is ever sent.
        Raises TypeError or ValueError.
        """
        given = {"read": read, "update": update, "delete": "DELETE" if delete is True else delete}
        endpoints: dict[str, Any] = {"delete": False}
        endpoints |= {role: self._prefixed(as_endpoint(role, value, path)) for role, value in given.items() if value}
        path, create, listing = self._prefix + path, self._prefixed(as_endpoint("create", create)), None
        if isinstance(more.get("list"), str | Endpoint):
            listing = more["list"] = self._prefixed(as_endpoint("list", more["list"]))
        routes = Routes(path, create, id, listing=listing, **endpoints)
        if fields and update is None:
            raise ValueError(f'{path}: fields= needs update="PATCH" or update="PUT"')
        objects = Objects(routes, body, parent, as_fields(fields), self._clean_up.holdings, self._interruptions)
        more = {"races": self._races, "login": self._log_in, "scope": objects.scope, "example": lambda: body, **more}
        parents = {name: value.target.routes.item for name, value in leaves(body) if isinstance(value, Reference)}
        # These never repeat, and an upsert by a constant fails the proof.
        generated = filter(callable, parts_of([body, create.query, create.headers]))
        more = {"upserts": any(part not in (TEXT, UUID) for part in generated), **more, **endpoints}
        more.setdefault("harmless", [other.routes.create.route for other in self._parents])
        more |= {"create": create, "id": id, "fields": fields, "parent": parents}
        objects.name = EditedResource(path, proved, self._login_variables, **more).name
        self._clean_up.add(objects)
        self._resources.append(objects)
        return objects

    def parent(
        self,
        path: str,
        *,
        create: str | Endpoint,
        body: dict[str, Any],
        id: Ids = "id",
        parent: Objects | None = None,
        read: str | Endpoint = "GET",
        list: str | Endpoint | None = None,
    ) -> Objects:
        """Declare a parent that cannot be deleted. Each process creates one, which is not checked and remains."""
        create, read = self._prefixed(as_endpoint("create", create)), self._prefixed(as_endpoint("read", read, path))
        listing = self._prefixed(as_endpoint("list", list)) if list else None
        routes = Routes(self._prefix + path, create, id, read=read, delete=False, listing=listing)
        objects = Objects(routes, body, parent, (), self._clean_up.holdings, self._interruptions, name=path)
        self._parents.append(objects)
        self._clean_up.add_parent(objects)
        return objects

    def _prefixed(self, endpoint: Endpoint) -> Endpoint:
        return endpoint.at(self._prefix + endpoint.path)

    def _log_in(self, client: Any) -> None:
        client.headers.update(self._headers)

    def _on_init(self, environment: Environment, **_: Any) -> None:
        if not self._resources and any(getattr(user, "api", None) is self for user in environment.user_classes):
            raise SystemExit("there is nothing to test; declare or enable a resource in the locustfile")

    def _on_test_start(self, **_: Any) -> None:
        for objects in (*self._resources, *self._parents):
            objects.forget_shared()


class MixedLoadUser(HttpUser):
    """Takes the resources of `api` in turn, so that every kind of request recurs at a known interval."""

    abstract = True
    api: ClassVar[MixedLoad]

    def __init__(self, *arguments: Any, **named: Any) -> None:
        super().__init__(*arguments, **named)  # type: ignore[no-untyped-call]
        self.api._log_in(self.client)
        self.__own: dict[Objects, list[Created]] = defaultdict(list)
        if Rehearsal.journal and MixedLoadUser.take_turn in self.tasks:
            others = [other for other in self.tasks if other is not MixedLoadUser.take_turn]
            self.tasks = [*map(self.__task_for, self.api._resources), *others]

    def on_start(self) -> None:
        """Create the mere parents outside the statistics, where a request is expected to recur after a fault."""
        for objects in self.api._parents:
            with covered(), ReadClient(self.environment, self.host) as client:
                self.api._log_in(client)
                with contextlib.suppress(RescheduleTask, ReadError, OSError):  # each turn tries again, and is counted
                    objects.shared(client)

    @task
    def take_turn(self) -> None:
        """Create an object. Read one of this user's, update it and read it again. Every second time, delete it."""
        lap, place = divmod(next(self.api._turns), len(self.api._resources))
        self.__take_turn(self.api._resources[place], lap)

    def __task_for(self, objects: Objects) -> Callable[[Any], None]:
        """Return the task with which `swarmproof try` sends every kind of request to one resource."""

        def take_turns(_user: Any) -> None:
            for lap in range(TURNS_PER_DELETION):
                self.__take_turn(objects, lap)

        take_turns.__name__ = objects.name
        return take_turns

    def __take_turn(self, objects: Objects, lap: int) -> None:
        own = self.__own[objects]
        if len(own) < MAX_OBJECTS and (new := objects.create(self.client)):
            own.append(new)
        if (one := self.__read_one(objects, own)) is None:
            return
        is_last = objects.routes.can_delete and (lap + 1) % TURNS_PER_DELETION == 0
        if objects.fields:
            changes = objects.update(self.client, one, is_last=is_last)
            # A later request may replace or delete this value.
            if objects.read(self.client, one) and objects.keep_if_outdated(one, changes):
                own.remove(one)
                return
        if is_last:
            own.remove(one)
            objects.delete(self.client, one)

    def __read_one(self, objects: Objects, own: list[Created]) -> Created | None:
        """If the chosen object is gone, take the newest, so that updates and deletions go on after a loss."""
        for created in dict.fromkeys([random.choice(own), own[-1]] if own else []):
            if (is_ours := objects.read(self.client, created)) is not False:
                return created if is_ours else None
            own.remove(created)
        return None
