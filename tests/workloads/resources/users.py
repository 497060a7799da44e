"""Three users, each with another client and login, play each case's script. Each then leaves a file `done-NAME`."""

import functools
import json
import os
import random
from pathlib import Path

import gevent
import locust
import requests
from locust import task

import swarmproof
from tests.support.processes import wait_until
from tests.workloads.resources.cases import CASES, ROUNDS, SECRET, rename

ONLY = os.environ.get("CASES", ",".join(CASES)).split(",")


def declare(name, case):
    base = f"/{name}/{{parent}}/items" if "nested" in name else f"/{name}"
    create = f"PUT {base}/{{id}}" if "chosen" in name else f"POST {base}"
    options = {"fields": ["title", "body"], "races": bool(case.races), "name": name} | case.options
    for argument in options.keys() & {"fields", "list", "parent", "removed_by", "harmless"}:
        options[argument] = json.loads(rename(json.dumps(options[argument])))
    if example := options.get("example"):
        options["example"] = functools.wraps(example)(lambda *scope: rename.members(example(*scope)))
    return swarmproof.Resource(rename(f"{base}/{{id}}"), create=rename(create), **options)


RESOURCES = {name: declare(name, CASES[name]) for name in ONLY}


class RenamingClient:
    def __init__(self, client):
        self._client = client

    def __getattr__(self, method):
        def send(path, **options):
            for argument, translate in (("json", rename.members), ("data", rename)):
                if argument in options:
                    options[argument] = translate(options[argument])
            return getattr(self._client, method)(rename(path), **options)

        return send


class Script:
    """One round of one case."""

    def __init__(self, user, name, number):
        self.user, self.client, self.name, self.number = user, RenamingClient(user.client), name, number
        self.text = RESOURCES[name].text

    def create(self, base="", **body):
        base, body = base or f"/{self.name}", {"title": self.text(), "body": "first"} | body
        if "chosen" in self.name:
            self.client.put(path := f"{base}/{self.text()}", json=body)
            return path
        reply = self.client.post(base, json=body).json()
        return f"{base}/{reply.get('id')}"

    def edit(self):
        path = self.create()
        self.client.patch(self.user.host + path, data=json.dumps({"body": self.text()}))
        with self.client.patch(path, json={"title": self.text()}, catch_response=True) as response:
            response.success()
        self.client.get(path)
        if self.number % 2:
            self.client.delete(path)
        return path

    def harm(self, path, kind):
        self.client.get(f"/_damage{path}/{kind}")

    def damage(self):
        self.harm(self.edit(), ("lost_edits", "came_back", "wrong_contents", "came_back")[self.number])
        self.harm(self.create(), "lost")

    def restore_with_default(self):
        """The object returns without its only edit of `body`, which was refused or is lost."""
        self.edit()
        reply = self.client.post(f"/{self.name}", json={"title": self.text()}).json()
        path = f"/{self.name}/{reply['id']}"
        self.client.patch(path, json={"body": self.text()}, headers={"If-Match": '"0"'})
        self.client.delete(path)
        self.harm(path, "came_back")

    def lose_all(self):
        self.harm(self.create(), "lost")

    def delete_all(self):
        self.client.delete(self.create())

    def lose_and_delete(self):
        self.once(lambda path: (self.harm(path, "hidden"), self.client.delete(path)))

    def lose_read_and_delete(self):
        self.once(lambda path: (self.harm(path, "hidden"), self.client.get(path), self.client.delete(path)))

    def read_and_delete(self):
        self.client.get(path := self.create())
        self.client.delete(path)

    def delete_two(self):
        self.delete_all()
        self.delete_all()

    def duplicate(self):
        self.harm(self.create(), "duplicated")

    def retry(self):
        self.create(title=(title := self.text()))
        self.create(title=title)

    def hang(self):
        path = self.create()
        if not self.number:
            gevent.spawn(self.client.delete, path, headers={"X-Hang": "yes"})
            gevent.sleep(0)
            wait_until(lambda: self.client.get(path).status_code == 404, "the deletion", 50)

    def two_parents(self):
        self.create(f"/{self.name}/{'second' if self.number else 'first'}/items")

    def replace(self):
        path = self.create()
        self.client.put(path, json={"title": self.text(), "body": self.text()})
        self.client.put(path, json={"title": self.text()} | ({"body": "same"} if self.number else {}))
        if self.number % 2:
            self.client.delete(path)
            self.client.get(path)

    def put_in_part(self):
        body = "" if "default" in self.name and self.number else self.text()
        self.client.put(path := self.create(body=body), json={"title": self.text()})
        if "read" in self.name:
            self.client.get(path)
        if "both" in self.name:
            self.client.put(self.create(body=self.text()), json={"title": self.text(), "all": 1})
        if "damaged" in self.name and not self.number:
            self.harm(path, "wrong_contents" if "merges" in self.name else "lost_edits")

    def put_twice(self):
        """No read follows the first PUT, unless the name says so. The damage concerns the second one, or `body`."""
        self.client.put(path := self.create(body=self.text(), folder=self.text()), json={"title": self.text()})
        if "read" in self.name:
            self.client.get(path)
        self.client.put(path, json={"folder" if "three" in self.name else "body": self.text()})
        if "damaged" in self.name and not self.number:
            self.harm(path, "wrong_contents" if "three" in self.name else "lost_edits")

    def partly_applied(self):
        self.client.patch(path := self.create(), json={"title": self.text()})
        if not self.number:
            self.client.patch(path, json={"title": self.text(), "fail": True})

    def set_state(self):
        self.client.patch(self.create(), json={"state": "closed", "title": self.text()})

    def pad(self):
        self.client.patch(self.create(), json={"body": " Padded "})

    def rename(self):
        self.client.patch(self.create(), json={"title": self.text()})

    def log_out(self):
        if self.number == ROUNDS - 1:
            path = f"/{self.name}/_logout/now"
            wait_until(lambda: self.client.get(path).status_code == 204, "the end of the proof", 50, poll_s=0.3)
        else:
            self.create()

    def upsert(self):
        self.create(**({"again": True} if self.number else {}))

    def own_names(self):
        self.create(title=f"{self.user.kind} {self.number}")

    def delete_parent(self):
        parent = f"/{self.name}/{self.user.kind}{self.number}"
        self.create(f"{parent}/items")
        if self.number == ROUNDS - 1:
            self.client.delete(parent)

    def delete_referred(self):
        self.create(folder_id=(folder := f"{self.name}{self.user.kind}{self.number}"))
        if not self.number:
            self.client.delete(f"/folders/{folder}")

    def delete_namesake(self):
        self.create(folder_id=self.name)
        self.client.delete(f"/folders/{self.name}/notes/{self.name}")

    def in_folder(self):
        """Returns the ids of a new organization and of a folder in it, and the path of an object in that."""
        org = f"{self.name}{self.user.kind}{self.number}"
        folder = self.client.post(f"/orgs/{org}/folders", json={}).json()["id"]
        return org, folder, self.create(folder_id=folder)

    def cascade(self):
        org, folder, path = self.in_folder()
        way = self.name.partition("-")[2]
        if way == "moved":
            self.client.patch(path, json={"folder_id": (folder := f"new{folder}"), "title": self.text()})
        elif way == "text":
            self.client.post("/folders", json={"name": (folder := self.text())})
            path = self.create(folder=folder)
        if not self.number:
            target = {
                "grandparent": f"/orgs/{org}",
                "collection": f"/folders/{folder}/{self.name}",
                "upper": f"/orgs/{org}/folders",
                "alias": f"/folders/{folder}{path}",
                "purge": f"/folders/{folder}/purge",
                "children": f"/folders/0/children/{folder}",
            }.get(way, f"/folders/{folder}")
            self.remove(path, self.client.post if way == "purge" else self.client.delete, target)

    def remove(self, path, send, target, **options):
        """Send a request that removes the object. If that comes late, only a declaration or a repetition shows it."""
        if self.name.startswith(("late", "declared")):
            send(target, **options)
            self.harm(path, "hidden")
        else:
            send(target, headers={"X-Removes": path}, **options)

    def cascade_once(self):
        (self.cascade if self.user.kind == "header" else self.in_folder)()

    def cascade_of_one_kind(self):
        _, folder, _ = self.in_folder()
        paths = [self.create(folder=folder, kind=kind) for kind in ("folder", "photo", "video")]
        self.client.delete(f"/folders/{folder}")
        self.harm(paths[0], "hidden")

    def cascade_in_tree(self):
        paths = [self.create(id=random.randrange(10**8))]
        for _ in range(3):
            paths.append(self.create(id=random.randrange(10**8), folder=paths[-1].rpartition("/")[2]))
        if not self.number:
            self.client.delete(paths[0])
            for path in paths[1:]:
                self.harm(path, "hidden")

    def lose_with_quantity(self):
        """Its quantity equals the id of a deleted folder. With a declaration, no other object need have it."""
        path = self.create(quantity=0 if self.number and "declared" in self.name else 7000)
        self.client.delete("/folders/7000")
        if not self.number:
            self.harm(path, "lost")

    def move_and_lose(self):
        _, folder, path = self.in_folder()
        self.client.patch(path, json={"folder_id": f"new{folder}"})
        self.client.delete(f"/folders/{folder}")
        if not self.number:
            self.harm(path, "lost")

    def lose_after_refused_cascade(self):
        _, folder, path = self.in_folder()
        if not self.number:
            self.client.delete(f"/folders/{folder}", headers={"X-Refuse": "yes"})
            self.harm(path, "hidden")

    def read_damage_and_cascade(self):
        _, folder, path = self.in_folder()
        if not self.number:
            if "absent" in self.name:
                self.harm(path, "hidden")
            self.client.get(path)
            self.client.delete(f"/folders/{folder}")
            if "intact" in self.name:
                self.harm(path, "hidden")

    def publish_and_lose(self):
        edit = {"title": self.text(), "published": True, "settled": True, "isArchived": False}
        self.client.patch(path := self.create(), json=edit)
        if not self.number:
            self.harm(path, "lost")

    def hide_all(self):
        self.remove(path := self.create(), self.client.patch, path, json={"title": self.text(), "isArchived": True})

    def hide_some(self):
        if not self.number:
            self.hide_all()
            return
        self.client.patch(path := self.create(), json={"title": self.text(), "isArchived": False})
        if self.number == 1 and "lossy" in self.name:
            self.harm(path, "lost")

    def unstar_and_lose(self):
        self.client.delete(f"{(path := self.create())}/star")
        if not self.number:
            self.harm(path, "lost")

    def delete_with_query(self):
        self.once(lambda path: self.client.delete(f"{path}?force=true", headers={"X-Keep": str("undone" in self.name)}))

    def damage_document(self):
        self.client.patch(path := self.create(), json={"body": {"size": 1, "tags": ["new"]}})
        if not self.number:
            self.harm(path, "wrong_contents")

    def outdated_etag(self):
        path = self.create()
        for _ in range(2):
            self.client.patch(path, json={"title": self.text()}, headers={"If-Match": '"1"'})

    def read_cached(self):
        self.client.patch(path := self.create(), json={"title": self.text()})
        self.client.get(path, headers={"X-Cached": "yes"})

    def two_writers(self):
        path, bodies = self.create(), [{one: self.text()} for one in ("title", "body")]
        gevent.joinall([gevent.spawn(self.client.patch, path, json=one, headers={"X-Pair": path}) for one in bodies])

    def once(self, action):
        path = self.create()
        if not self.number:
            action(path)

    def send_form(self):
        self.once(lambda path: self.client.patch(path, data="title=form"))

    def send_json_patch(self):
        self.once(lambda path: self.client.patch(path, json=[{"op": "replace", "path": "/title", "value": "x"}]))

    def other_client(self):
        self.once(lambda path: requests.delete(self.user.host + rename(path), headers=self.user.login, timeout=30))

    def archive(self):
        self.once(lambda path: self.client.post(f"{path}/archive"))

    def comment_and_lose(self):
        self.client.post(f"{(path := self.create())}/comments", json={})
        if not self.number:
            self.harm(path, "lost")

    def comment_once_and_lose(self):
        kind = "lost" if "declared" in self.name else "hidden"
        self.once(lambda path: (self.client.post(f"{path}/comments", json={}), self.harm(path, kind)))

    def search_and_lose(self):
        self.once(lambda path: (self.client.post(f"/{self.name}/search", json={}), self.harm(path, "lost")))

    def delete_in_bulk(self):
        self.once(lambda path: self.client.post(f"/{self.name}/drop", json={"ids": [path.rpartition("/")[2]]}))

    def choose_id(self):
        self.create(id=random.randrange(10**8))

    def read_cached_and_delete(self):
        self.client.patch(path := self.create(), json={"title": self.text()})
        if not self.number:
            self.client.get(path, headers={"X-Cached": "yes"})
            self.client.delete(path)

    def clear(self):
        self.create()
        if self.number == ROUNDS - 1:
            self.client.delete(f"/{self.name}")

    def reject(self):
        def fail(path):
            with self.client.patch(path, json={"title": self.text()}, catch_response=True) as response:
                response.failure("an error in the body")

        self.once(fail)

    def nothing(self):
        pass


def play(user):
    for number in range(ROUNDS):
        for name in RESOURCES:
            getattr(Script(user, name, number), CASES[name].script)()
    Path(f"done-{user.kind}").touch()
    gevent.sleep(600)


class WithHeader(locust.HttpUser):
    kind, fixed_count, login = "header", 1, {"Authorization": f"Bearer {SECRET}"}

    @task
    def play(self):
        self.client.headers.update(self.login)
        play(self)


class WithCookie(locust.FastHttpUser):
    kind, fixed_count, login = "cookie", 1, {"Cookie": f"sid={SECRET}a"}
    network_timeout = 600

    @task
    def play(self):
        self.client.post("/_login", json={"secret": f"{SECRET}a"})
        play(self)


class WithOwnClient(swarmproof.FastHttpUser):
    kind, fixed_count, login = "own", 1, {"Cookie": f"sid={SECRET}b"}
    network_timeout = 600

    @task
    def play(self):
        self.client.post("/_login", json={"secret": f"{SECRET}b"})
        play(self)
