"""Simulated scripts in which all ids count from 1, and so collide with each other and with quantities."""

import random
from collections import Counter
from types import SimpleNamespace

import pytest

from swarmproof.records.histories import resource_notes as notes
from swarmproof.workloads.resources import relations
from swarmproof.workloads.resources.declaration import Declaration
from tests.ground_truth.renaming import Renaming
from tests.ground_truth.values.test_model import Story

PARENTS = {"orgs": None, "tags": None, "folders": "orgs", "notes": "folders"}
TURNS = 300


class Simulation(Story):
    """It is also the event log of `relations`."""

    def __init__(self, seed, is_declared):
        super().__init__()
        self.reuses_ids = seed % 2
        self.rng, self.rename = random.Random(seed), Renaming([*PARENTS, "place", "quantity"], seed)
        parents = {self.rename("place"): self.rename("/folders/{id}")} if is_declared else None
        self.declared = Declaration(
            SimpleNamespace(name="orders"), SimpleNamespace(chosen=None), ("a",), *[None] * 5, False, parents
        )
        self.rows, self.counts = {name: {} for name in PARENTS}, Counter()
        proof = {"fields": ["a"], "operations": ["delete"], "delete_needs_object": True, "ignored_by_create": []}
        self.add("resource", {"note": notes.PROOF, "dropped": {}, "unproved": {}, **proof})
        self.add("resource", {"note": notes.PLAN, "has_links": True})

    def invoke(self, _client, _model, what, _name, value, **_):
        self.add(what, value)

    def complete(self, *_):
        """Every request succeeds."""

    def send(self, watcher, method, path, body=None, reply=None):
        call = SimpleNamespace(method=method, path=path, body=lambda: body, document=lambda _: reply)
        watcher.around(call, lambda: SimpleNamespace(status_code=201 if reply else 204), is_owned=False)

    def create(self, watcher, name):
        if (parent := PARENTS[name]) and not self.rows[parent]:
            self.create(watcher, parent)
        is_reused = self.reuses_ids and name != "notes"
        self.counts[name] = (max(self.rows[name], default=0) if is_reused else self.counts[name]) + 1
        number, place = self.counts[name], parent and self.rng.choice(list(self.rows[parent])[-3:])
        self.rows[name][number] = place
        path, body = self.rename(f"/{name}"), self.rename.members({"place": place, "quantity": self.rng.randint(1, 5)})
        if name == "notes":
            self.write(f"r{number}", {"a": "new"}, id=f"{path}/{number}")
            watcher.created(self.declared, f"{path}/{number}", f"r{number}", [], body)
        else:
            self.send(watcher, "POST", path, body, {"id": number})

    def remove(self, name, number):
        del self.rows[name][number]
        for child in (child for child, parent in PARENTS.items() if parent == name):
            for other in [other for other, place in self.rows[child].items() if place == number]:
                self.remove(child, other)

    def verdict(self, damage):
        watcher = relations.Relations()
        for turn in range(TURNS):
            name = self.rng.choices(list(PARENTS), (2, 2, 4, 12))[0]
            if self.rng.random() > 0.12 or not self.rows[name]:
                self.create(watcher, name)
            else:
                self.remove(name, number := self.rng.choice(list(self.rows[name])))
                self.send(watcher, "DELETE", path := self.rename(f"/{name}/{number}"))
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
        monkeypatch.setattr(
            relations, "recorder", SimpleNamespace(events=(simulation := Simulation(seed, is_declared)))
        )
        verdicts[simulation.verdict(damage)] += 1
    assert verdicts.keys() <= {right, "unknown"}
    assert verdicts[right] >= seeds * 4 // 5
