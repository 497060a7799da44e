"""Simulated scripts in which all ids count from 1, and so collide with each other and with quantities."""

import json
import random
from collections import Counter
from functools import partial
from types import SimpleNamespace

import pytest

from swarmproof.judge.checker import Asked
from swarmproof.records.histories import resource_notes as notes
from swarmproof.records.run.faults import FaultPeriod
from swarmproof.workloads.resources.clients import Call
from swarmproof.workloads.resources.declaration import Declaration
from swarmproof.workloads.resources.fields import Field
from swarmproof.workloads.resources.observing import observer, traffic
from swarmproof.workloads.resources.routes import Routes
from tests.support.truth.renaming import Renaming
from tests.workloads.ledger.values.stories import Story

PARENTS = {"orgs": None, "tags": None, "folders": "orgs", "notes": "folders"}
TURNS = 300


class Simulation(Story):
    """It is also the event log, and the login with which objects are read."""

    def __init__(self, monkeypatch, seed, is_declared):
        super().__init__()
        self.reuses_ids = seed % 2
        self.rng, self.rename = random.Random(seed), Renaming([*PARENTS, "place", "quantity"], seed)
        parents = {self.rename("place"): self.rename("/folders/{id}")} if is_declared else None
        ledger = SimpleNamespace(name="orders", host=None, writer_for=lambda *_, **__: None)
        routes = Routes(self.rename("/notes/{id}"), self.rename("POST /notes"))
        self.declared = Declaration(ledger, routes, (Field("a"),), *[None] * 4, False, parents)
        self.rows, self.counts = {name: {} for name in PARENTS}, Counter()
        proof = {"fields": ["a"], "operations": ["delete"], "delete_needs_object": True, "ignored_by_create": []}
        self.add("resource", {"note": notes.PROOF, "dropped": {}, "unproved": {}, **proof})
        self.add("resource", {"note": notes.PLAN, "has_links": True})
        monkeypatch.setattr(observer, "recorder", SimpleNamespace(events=self))
        monkeypatch.setattr(observer.Observer, "_edit", lambda _self, _call, send, *_: send())
        monkeypatch.setattr(traffic, "RESOURCES", {"orders": self.declared})
        self.traffic = traffic.Traffic(self)

    def invoke(self, _client, _model, what, _name, value, **_):
        self.add(what, value)

    def answer(self, request):
        path = request.path
        return SimpleNamespace(status=200 if int(path.rpartition("/")[2]) in self.rows["notes"] else 404, document={})

    def send(self, method, path, body=None, reply=None, effect=lambda: None):
        response = SimpleNamespace(status_code=201 if reply else 204, content=json.dumps(reply))
        self.traffic.send(Call(None, {"json": body}, method, "", "", path, ""), lambda: effect() or response)

    def create(self, name):
        if (parent := PARENTS[name]) and not self.rows[parent]:
            self.create(parent)
        is_reused = self.reuses_ids and name != "notes"
        self.counts[name] = (max(self.rows[name], default=0) if is_reused else self.counts[name]) + 1
        number, place = self.counts[name], parent and self.rng.choice(list(self.rows[parent])[-3:])
        self.rows[name][number] = place
        path, body = self.rename(f"/{name}"), self.rename.members({"place": place, "quantity": self.rng.randint(1, 5)})
        if name == "notes":
            self.write(f"r{number}", {"a": "new"}, id=f"{path}/{number}")
            self.traffic._observers[self.declared]._remember(f"{path}/{number}", "", SimpleNamespace(send=self.answer))
            self.traffic._relations.created(self.declared, f"{path}/{number}", f"r{number}", [], body)
        else:
            self.send("POST", path, body, {"id": number})

    def remove(self, name, number):
        del self.rows[name][number]
        for child in (child for child, parent in PARENTS.items() if parent == name):
            for other in [other for other, place in self.rows[child].items() if place == number]:
                self.remove(child, other)

    def verdict(self, damage):
        for turn in range(TURNS):
            name = self.rng.choices(list(PARENTS), (2, 2, 4, 12))[0]
            if self.rng.random() > 0.12 or not self.rows[name]:
                self.create(name)
            else:
                number = self.rng.choice(list(self.rows[name]))
                self.send("DELETE", path := self.rename(f"/{name}/{number}"), effect=partial(self.remove, name, number))
                if name == "notes":
                    self.delete(path)
            if damage == "wipe" and turn >= TURNS // 2 and self.rows["notes"]:
                damage = ""
                self.rows = {name: {} for name in PARENTS}
        if damage == "one":
            self.remove("notes", self.rng.choice(list(self.rows["notes"])))
        table = {self.rename(f"/notes/{number}"): {"a": "new"} for number in self.rows["notes"]}
        return self.check(table, lookup=True).verdict


@pytest.mark.parametrize(
    "seeds", [pytest.param(3, marks=pytest.mark.further), pytest.param(25, marks=pytest.mark.extended)]
)
@pytest.mark.parametrize("is_declared", [False, True])
@pytest.mark.parametrize(("damage", "right"), [("", "valid"), ("wipe", "invalid"), ("one", "invalid")])
def test_no_verdict_is_wrong_and_few_are_unknown(monkeypatch, damage, right, is_declared, seeds):
    verdicts = Counter()
    for seed in range(seeds):
        verdicts[Simulation(monkeypatch, seed, is_declared).verdict(damage)] += 1
    assert verdicts.keys() <= {right, "unknown"}
    assert verdicts[right] >= seeds * 4 // 5


@pytest.mark.parametrize(
    ("value", "missing", "fault_after", "verdict"),
    [
        (30, range(10), None, "unknown"),
        ("2030-01-01T10:00:00Z", range(10), 3, "unknown"),
        (30, range(10), 9, "invalid"),
        (30, range(5, 10), None, "invalid"),
        ("red", range(10), None, "invalid"),
    ],
)
def test_the_oldest_objects_may_have_expired_unless_a_fault_followed(monkeypatch, value, missing, fault_after, verdict):
    story, table, faults = Simulation(monkeypatch, 0, False), {}, []
    for number in range(20):
        story.write(f"r{number}", {"a": "new"}, id=(path := story.rename(f"/notes/{number}")))
        story.send("PATCH", path, {"dauer": value})
        table |= {} if number in missing else {path: {"a": "new"}}
        if number == fault_after:
            faults.append(FaultPeriod("kill app", story.now, story.now, story.now))
    assert story.check(table, Asked(start_ns=0, fault_windows=[], faults=faults), lookup=True).verdict == verdict
