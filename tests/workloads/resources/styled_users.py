"""A mixed load on all styles, and a few requests that are written by hand."""

import os
import uuid
from pathlib import Path

import gevent

from swarmproof import Resource
from swarmproof.workloads.mixed_load import TEXT, MixedLoad, MixedLoadUser
from tests.workloads.resources.styles import LAPS, NAMES, RACED, SECRET, USERS, arguments, way_of

api = MixedLoad("/api")
raced = {f"{style}-{defect}" for style in (*RACED, "named", "alias") for defect in ("healthy", "racy")}
names = [name for name in NAMES if way_of(name) == os.environ["WAY"]]
for name in names:
    api.resource(**arguments(name), races=name in raced, unchecked={"due": "it is a date"})
tenants = api.parent("/tenants/{id}", create="POST /tenants", body={"title": TEXT})
api.resource(**arguments("child") | {"body": {"title": TEXT, "tenant": tenants.ref()}}, races=False, ignored=["pinned"])

BY_HAND = [
    Resource(f"/{name}/{{id}}", create=f"POST /{name}", id="data.id", fields=["title"], list=f"/{name}", races=False)
    for name in ("history-written-healthy", "history-written-lossy")
]
wrong = Resource("/wrapped-wrong/{id}", create="POST /wrapped-wrong", fields=["title"])


class Author(MixedLoadUser):
    api = api

    def on_start(self):
        self.client.headers["X-Load"] = "1"
        self.client.post("/wrapped-wrong", json={"title": wrong.text(), "password": SECRET})
        for notes in BY_HAND * 2:
            created = self.client.post(f"/{notes.name}", json={"title": notes.text()}).json()
            for _ in range(2):
                self.client.patch(path := f"/{notes.name}/{created['data']['id']}", json={"title": notes.text()})
                self.client.get(path)
        for _ in range(LAPS * (len(names) + 1)):
            self.take_turn()
        if self.client.post(f"/_done?users={USERS}").json()["done"] == USERS:
            self.client.post("/api/plain-reuses", json={"title": TEXT()}, headers={"X-Last": "1"})
        Path(f"done-{uuid.uuid4()}").touch()
        gevent.sleep(3600)
