"""Runs a generated locustfile for a number of turns, beside resources that are written by hand."""

import json
import os
import runpy
import uuid
from pathlib import Path

import gevent

from swarmproof import Resource
from swarmproof.workloads.mixed_load import MixedLoadUser
from swarmproof.workloads.resources.logins import mail
from tests.commands.new.api.traits import PREFIX

SETTINGS = json.loads(os.environ["SETTINGS"])
LAPS = 3
BY_HAND = [
    Resource(
        f"{PREFIX}/{name}/{{id}}",
        create=f"POST {PREFIX}/{name}",
        fields=["text", "note"],
        races=False,
        refused=[202] * (name == "refused"),
    )
    for name in SETTINGS["by_hand"]
]


class Author(MixedLoadUser):
    api = runpy.run_path("locustfile.py")["api"]

    def on_start(self):
        self.play("early")
        while not mail()._tombstones.keys() >= set(SETTINGS["with_trash"]):
            gevent.sleep(0.05)
        self.play("late")
        for objects in self.api._resources:  # so that some object surely ends with an edit of `text`
            created = objects.create(self.client)
            for _ in objects.fields:
                if any(field.name == "text" for field in objects.update(self.client, created)):
                    break
        # Their proofs repeat our headers, and may already run.
        ids = {each.name: [self.write(each, is_deleted=not number) for number in range(3)] for each in BY_HAND}
        self.client.post(f"{PREFIX}/born", json={"text": BY_HAND[0].text(), "status": "trash"})
        self.client.post("/damage", json={"users": SETTINGS["users"], "ids": ids})
        Path(f"done-{uuid.uuid4()}").touch()
        gevent.sleep(3600)

    def play(self, phase):
        self.client.headers["X-Load"] = phase
        for _ in range(LAPS * len(self.api._resources)):
            self.take_turn()

    def write(self, resource, *, is_deleted):
        created = self.client.post(f"{PREFIX}/{resource.name}", json={"text": resource.text()}).json()
        note = "a fixed text" if is_deleted else resource.text()
        self.client.patch(path := resource.path.format(**created), json={"text": resource.text(), "note": note})
        self.client.get(path)
        if is_deleted:
            self.client.delete(path)
        return created["id"]
