"""Creates objects whose ids swarmproof cannot look up at once. The script finds them, and edits or deletes some."""

import os
from pathlib import Path

import gevent
import requests
from locust import HttpUser, task

from swarmproof import Resource
from tests.support.processes import wait_until

RESOURCES = [
    Resource(f"/{name}/{{id}}", create=f"POST /{name}", id="list:id", fields=["title"], list=f"/{name}", races=False)
    for name in os.environ["NAMES"].split()
]


class Author(HttpUser):
    @task
    def write(self):
        self.client.headers["X-Load"] = "1"
        for notes in RESOURCES:
            for number in range(210 if "many" in notes.name else 8):
                self.client.post(f"/{notes.name}", json={"title": (title := notes.text())})
                if "many" not in notes.name:
                    self.change(notes, title, deletes=number % 4 == 3)
        # Two proofs fail too, and each leaves an object beside the six of the script.
        wait_until(
            lambda: requests.get(f"{self.host}/_truth").json()["rows"][RESOURCES[0].name] >= 8, "two proofs", 200, 0.2
        )
        self.client.post("/_done?users=1")
        Path("done").touch()
        gevent.sleep(3600)

    def change(self, notes, title, deletes):
        client = requests if "unseen" in notes.name else self.client
        rows = client.get(f"{self.host}/{notes.name}", headers={"X-Script": "1"}).json()
        for path in (f"/{notes.name}/{row['id']}" for row in rows if row["title"] == title):
            if deletes:
                self.client.delete(path, name="delete")
            else:
                self.client.patch(path, json={"title": notes.text()}, name="edit")
