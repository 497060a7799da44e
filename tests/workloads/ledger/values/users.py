"""The locustfile for `cases`. Each user makes the same rounds on every ledger, and then waits."""

import os
from contextlib import nullcontext
from pathlib import Path
from uuid import uuid4

import gevent
import locust
from locust.contrib.fasthttp import FastHttpSession

import swarmproof
from swarmproof import Ledger
from tests.workloads.ledger.values.cases import CASES, ROUNDS, rename

STATE = rename("state")
CHOSEN = {name: CASES[name] for name in os.environ.get("CASES", ",".join(CASES)).split(",")}


def reader_of(name, case):
    path = rename(f"/{case.behaviour}/{name}")

    def entry(client, key):
        response = client.get(f"{path}/{key}".replace(rename("/caches/"), rename("/plain/")))
        return response.json() if response.ok else None

    return {
        "entries": {"entries": lambda client: [(row["ref"], row[STATE]) for row in client.get(path).json()]},
        "dict": {"entries": lambda client: {row["ref"]: row[STATE] for row in client.get(path).json()}},
        "fields": {"entries": lambda client: [(row["ref"], row) for row in client.get(path).json()]},
        "ids": {"entries": lambda client: [(row["id"], row) for row in client.get(path).json()]},
        "entry": {"entry": entry},
        "read": {"read": lambda client: [row["ref"] for row in client.get(path).json()]},
    }[case.reader]


def listener_of(name):
    return lambda client: client.get(rename(f"/events/{name}"), stream=True).iter_lines(chunk_size=None)


LEDGERS = {name: Ledger(name, **reader_of(name, case)) for name, case in CHOSEN.items()}
for _name in (name for name, case in CHOSEN.items() if case.has_listener):
    Ledger(f"{_name}-events", follows=LEDGERS[_name], within="4s", listen=listener_of(_name))


class Customer(locust.HttpUser):
    @locust.task
    def shop(self):
        own = type("Own", (swarmproof.FastHttpUser,), {"host": self.host})(self.environment)
        fast = FastHttpSession(base_url=self.host, request_event=self.environment.events.request, user=self)
        clients = {"http": self.client, "fast": fast, "own": own.client}
        for number in range(ROUNDS):
            for name, case in CHOSEN.items():
                self.round(clients[case.client], name, case, deletes=number % 2 and name != "empties")
        Path(f"done-{uuid4()}").touch()
        gevent.sleep(300)

    def round(self, client, name, case, deletes):
        ledger, path, has_fields = (
            LEDGERS[name],
            rename(f"/{case.behaviour}/{name}"),
            case.reader in ("fields", "ids", "entry"),
        )
        row = {STATE: "new", rename("file"): uuid4().hex * 50}
        with ledger.write() if case.reader == "read" else ledger.write(value=row if has_fields else "new") as ref:
            id = client.post(path, json={"ref": ref, **row}).json()["id"]
            if case.reader in ("ids", "entry"):
                ref.assign(id)
        key, url, label = id if case.reader == "entry" else ref, f"{path}/{id}", f"{path}/[id]"
        if rename.seed:  # it touches no entry
            client.post(f"{path}/{rename('beacon')}", name="Remove or update")
        if deletes:
            with nullcontext() if case.untracked == "DELETE" else ledger.delete(key):
                client.delete(url, name=label)
        elif case.reader != "read":
            with nullcontext() if case.untracked else ledger.change(key, {STATE: "paid"} if has_fields else "paid"):
                client.patch(url, json={STATE: "paid"}, name=label)
            shown = client.get(url, name=label).json()
            ledger.saw(key, shown if has_fields else shown[STATE])
