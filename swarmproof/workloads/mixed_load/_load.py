"""The declarations of a mixed load, its users, and its clean-up."""

import itertools
import os
import random
import sys
from collections import defaultdict
from collections.abc import Mapping, Sequence
from functools import partial
from types import FunctionType
from typing import Any, ClassVar, Final

import requests
from locust import HttpUser, events, task
from locust.runners import WorkerRunner

from swarmproof.records.plain_text import printable
from swarmproof.redaction import redact, remember_secret
from swarmproof.workloads.mixed_load._objects import Created, Objects, clean_up
from swarmproof.workloads.resources._api import Api
from swarmproof.workloads.resources._routes import Routes
from swarmproof.workloads.resources.resource import Resource

#: Of one user and one resource. Each of them costs a final read and a deletion.
MAX_OBJECTS: Final = 20
#: Every second turn of a resource deletes an object, so that the others remain for the final read.
TURNS_PER_DELETION: Final = 2


class MixedLoad:
    """The resources of one API. Their objects are deleted when Locust ends, and those that remain are listed.

    `prefix` comes before every path. `login` maps each header of the login to the environment variable with its value.
    `races` is the default for the resources.
    """

    def __init__(self, prefix: str = "", *, login: Mapping[str, str] | None = None, races: bool = True) -> None:
        self._prefix, self._races = prefix, races
        self._headers: dict[str, str] = {}
        for header, variable in (login or {}).items():
            if not (value := os.environ.get(variable)):
                raise SystemExit(f"the login is missing; set the environment variable {variable}")
            remember_secret(value)
            self._headers[header] = value
        self._resources: list[Objects] = []
        self._turns = itertools.count()
        self._existing: dict[str, None] = {}
        self._of_workers: dict[str, list[str]] = {}
        events.init.add_listener(self._on_init)

    def resource(
        self,
        path: str,
        *,
        create: str,
        body: dict[str, Any],
        id: str | Sequence[str] = "id",
        parent: Objects | None = None,
        update: str | None = None,
        fields: Sequence[str] = (),
        delete: bool = True,
        **more: Any,
    ) -> Objects:
        """Declare a `Resource`, which also takes `more`, and have the users send its requests.

        `body` is that of a create. It may hold `TEXT`, `UUID`, any other function without arguments, and `other.ref()`.
        One object of `parent` fills the placeholders of `create`. Raises TypeError or ValueError.
        """
        method, _, create_path = create.partition(" ")
        path, create = self._prefix + path, f"{method} {self._prefix}{create_path}"
        routes = Routes(path, create, id)
        if len(routes.scope) != (len(parent.routes.names) if parent else 0):
            raise ValueError(f"{path}: parent= must be the resource whose path has the placeholders of create=")
        if fields and update is None:
            raise ValueError(f'{path}: fields= needs update="PATCH" or update="PUT"')
        objects = Objects(routes, body, parent, update, fields, delete, self._existing)
        more = {"races": self._races, "login": self._log_in, "scope": objects.scope, "example": objects.example, **more}
        declare = partial(Resource, path, create=create, id=id, update=update, fields=fields, **more)
        # A resource belongs to the module that calls it, and Locust may run a locustfile twice.
        FunctionType((lambda call: call()).__code__, sys._getframe(1).f_globals)(declare)
        self._resources.append(objects)
        return objects

    def _log_in(self, client: Any) -> None:
        client.headers.update(self._headers)

    def _on_init(self, environment: Any, **_: Any) -> None:
        """`quit` comes after the final reads. Workers have ended by then, so the master deletes their objects."""
        hooks = environment.events
        if isinstance(environment.runner, WorkerRunner):
            hooks.report_to_master.add_listener(self._report)
        else:
            hooks.worker_report.add_listener(self._receive)
            hooks.quit.add_listener(lambda **_: self._clean_up(environment.host))

    def _report(self, data: dict[str, Any], **_: Any) -> None:
        data[self._report_key] = list(self._existing)

    def _receive(self, client_id: str, data: dict[str, Any], **_: Any) -> None:
        self._of_workers[client_id] = data.get(self._report_key, [])

    @property
    def _report_key(self) -> str:
        return f"objects of {[one.routes.item for one in self._resources[:1]]}"

    def _clean_up(self, host: str | None) -> None:
        paths = dict.fromkeys(itertools.chain(self._existing, *self._of_workers.values()))
        with requests.Session() as session:
            self._log_in(session)
            remaining = clean_up(Api(session, host or ""), reversed(paths))
        for path, why in remaining.items():  # a run shows what a script prints, but not swarmproof's log
            print(printable(redact(f"warning: {path} may be left behind; remove it yourself: {why}")), flush=True)


class MixedLoadUser(HttpUser):
    """Takes the resources of `api` in turn, so that every kind of request recurs at a known interval."""

    abstract = True
    api: ClassVar[MixedLoad]

    def __init__(self, *arguments: Any, **named: Any) -> None:
        super().__init__(*arguments, **named)  # type: ignore[no-untyped-call]
        self.api._log_in(self.client)
        self._own: dict[Objects, list[Created]] = defaultdict(list)

    @task
    def take_turn(self) -> None:
        """Create an object. Read one of this user's, update it and read it again. Every second time, delete it."""
        lap, place = divmod(next(self.api._turns), len(self.api._resources))
        objects = self.api._resources[place]
        own = self._own[objects]
        if len(own) < MAX_OBJECTS and (new := objects.create(self.client)):
            own.append(new)
        if not own:
            return
        one = random.choice(own)
        if not (is_ours := objects.read(self.client, one)):
            if is_ours is not None:
                own.remove(one)
            return
        if objects.fields:
            objects.update(self.client, one)
            objects.read(self.client, one)  # a later request may replace or delete this value
        if objects.can_delete and (lap + 1) % TURNS_PER_DELETION == 0:
            own.remove(one)
            objects.delete(self.client, one)
