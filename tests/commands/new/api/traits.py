"""An application whose collections combine the traits of correct APIs. Their lossy twins log their damage."""

import random
import string
from collections import Counter, defaultdict
from itertools import product
from typing import NamedTuple

from tests.commands.new.api.application import TEXT, Application, body

PREFIX = "/api/admin"
FORMS = {
    "plain": lambda text, key: text,
    "html": lambda text, key: f"<p>{text}</p>\n",
    "path": lambda text, key: f"/{text}",
    "anchor": lambda text, key: f'<h1 id="{key}-{text}">{text.capitalize()}</h1>',
    "rendered": lambda text, key: {"rendered": f"<p>{text}</p>", "protected": False},
}
#: The members of a live object, and those of a deleted one.
MARKS = {
    "gone": ({}, {}),
    "trash": ({"status": "live"}, {"status": "trash"}),
    "flag": ({"archived": False}, {"archived": True}),
    "number": ({"removed": 0}, {"removed": 1}),
    "time": ({"removed": 0}, {"removed": 1_800_000_000}),
    "both": ({"status": "live", "archived": False}, {"status": "trash", "archived": True}),
}
#: With the count of the verdict in which each must appear.
DEFECTS = {
    "appended": "wrong_contents",
    "extended": "wrong_contents",
    "restored": "came_back",
    "reverted": "lost_edits",
    "discarded": "lost",
    "discarded-early": "lost",
    "cut": "wrong_contents",
}
_STEPS = {"type": "array", "items": {"type": "object", "properties": {"op": TEXT, "path": TEXT, "value": {}}}}


class Traits(NamedTuple):
    form: str = "plain"
    deletion: str = "gone"
    #: The last two are JSON Patches that are described as JSON; "strict-steps" needs the proper type.
    update: str = "patch"
    #: Of updates and deletions.
    status: int = 200
    ids: str = "reply"
    is_enveloped: bool = False
    #: A slug and a history repeat the text that was sent last.
    has_copies: bool = False
    is_idempotent: bool = False
    defect: str = ""


_CHOICES = FORMS, MARKS, ("patch", "put", "steps", "strict-steps"), (200, 202, 204), ("reply", "location", "list")
_NAMES = ["zz" + "".join(letters) for letters in product(string.ascii_lowercase[:12], repeat=2)]


def combinations(seed, count, *, has_twins=False):
    """Return traits by collection. Each value of a trait is used about equally often."""
    generator = random.Random(seed)
    choices = *_CHOICES, *[(False, True)] * 3, DEFECTS
    columns = [generator.sample((list(values) * count)[:count], count) for values in choices]
    lossy = [Traits(*values) for values in zip(*columns, strict=True)]
    return dict(zip(_NAMES, [traits._replace(defect="") for traits in lossy] + lossy * has_twins, strict=False))


class Collections(Application):
    """Only objects of requests with X-Load are damaged, most of them by POST /damage."""

    def __init__(self, collections):
        super().__init__()
        self.collections, self.rows, self.damage = collections, defaultdict(dict), defaultdict(Counter)
        #: Where the users name their objects, no others are damaged.
        self.users_ids = defaultdict(list)
        self.finished, paths = 0, {"/health": {"get": {}}}
        for name, traits in collections.items():
            update = body(text=TEXT, note=TEXT)
            if "steps" in traits.update:
                update["requestBody"]["content"]["application/json"]["schema"] = _STEPS
            method = "put" if traits.update == "put" else "patch"
            paths[f"{PREFIX}/{name}"] = {"get": {}, "post": body(["text"], text=TEXT, note=TEXT)}
            paths[f"{PREFIX}/{name}/{{id}}"] = {"get": {}, method: update, "delete": {}}
        self.description = {"openapi": "3.0.3", "paths": paths}

    def alive(self):
        return [
            f"{PREFIX}/{name}/{key}" for name, rows in self.rows.items() for key, row in rows.items() if row["is_alive"]
        ]

    def answer(self, method, path, sent, headers):
        if path == "/openapi.json":
            return 200, self.description
        if path == "/damage":
            self.finished += 1
            for name, ids in sent["ids"].items():
                self.users_ids[name] += ids
            for name in self.collections if self.finished == sent["users"] else ():
                self.harm(name)
            return 200, {}
        name, _, key = path.removeprefix(f"{PREFIX}/").partition("/")
        if name not in self.collections:
            return 404, {}
        if key:
            return self.item(method, name, int(key) if key.isdecimal() else 0, sent, headers)
        if method == "GET":
            return 200, [self.shown(name, key) for key, row in self.rows[name].items() if row["is_alive"]]
        return self.add(name, sent, headers.get("X-Load"))

    def add(self, name, sent, load):
        traits, key = self.collections[name], len(self.rows[name]) + 1
        row = {"text": "", "note": "", **sent, "sent": [sent["text"]], "version": 1, "is_alive": True, "load": load}
        self.rows[name][key] = row | {"is_alive": sent.get("status") != "trash"}
        reply = self.document(name, key) if traits.ids == "reply" else {}
        return 201, reply, {"Location": f"{PREFIX}/{name}/{key}"} if traits.ids == "location" else {}

    def item(self, method, name, key, sent, headers):
        traits, row = self.collections[name], self.rows[name].get(key)
        if (
            traits.defect == "discarded-early"
            and method == "GET"
            and headers.get("X-Load") == "late"
            and not self.damage[name]
        ):
            row["is_alive"], self.damage[name]["lost"] = False, 1
        if not (row and row["is_alive"]):
            if method == "GET" and row and traits.deletion != "gone":
                return 200, self.document(name, key)
            return (traits.status, b"") if method == "DELETE" and traits.is_idempotent else (404, {})
        if method == "GET":
            return 200, self.document(name, key)
        if method == "DELETE":
            row["is_alive"] = traits.defect == "undeletable"
        elif ("patch" in headers["Content-Type"]) != (traits.update == "strict-steps"):
            return 415, {}
        else:
            changes = {step["path"][1:]: step["value"] for step in sent} if "steps" in traits.update else sent
            row["sent"] += [changes["text"]] if "text" in changes else []
            row |= {} if traits.defect == "frozen" else changes
        row["version"] += 1
        return traits.status, b"" if traits.status == 204 else self.document(name, key)

    def shown(self, name, key):
        traits, row = self.collections[name], self.rows[name][key]
        shown = {field: FORMS[traits.form](row[field], key) for field in ("text", "note")}
        shown |= {
            "id": key,
            "version": row["version"],
            **MARKS[traits.deletion][not row["is_alive"]],
            **row.get("marks", {}),
        }
        if traits.deletion == "time" and not row["is_alive"]:
            shown["removed"] += key // 10
        if traits.defect == "counted":  # no defect: each deletion changes what all objects show of their parent
            shown["folder"] = {"size": sum(other["is_alive"] for other in self.rows[name].values())}
        if traits.has_copies:
            shown |= {"slug": f"{row['sent'][-1]}-{key}", "history": [{"text": row["sent"][-1]}]}
        return shown

    def document(self, name, key):
        return {"data": self.shown(name, key)} if self.collections[name].is_enveloped else self.shown(name, key)

    def harm(self, name):
        defect = self.collections[name].defect
        is_deleted = defect in ("restored", "third-state")
        rows = [self.rows[name][key] for key in self.users_ids.get(name, self.rows[name])]
        rows = [row for row in rows if row["load"] and row["is_alive"] != is_deleted]
        if defect in ("reverted", "appended"):
            rows = [row for row in rows if len(set(row["sent"][-2:])) == 2]
        for row in rows[:2] if defect not in ("", "discarded-early", "counted") else ():
            text, earlier = row["text"], row["sent"][-2:][0]
            changes = {
                "discarded": {"is_alive": False},
                "restored": {"is_alive": True},
                "reverted": {"text": earlier},
                "appended": {"text": f"{earlier} {text}"},
                "extended": {"text": f"{text}0"},
                "cut": {"text": text[:-1]},
                "third-state": {"marks": {"status": "draft"}},
                "draft": {"marks": {"status": "draft"}},
                "half-discarded": {"marks": {"status": "trash"}},
            }
            row.update(changes[defect])
            self.damage[name].update([DEFECTS[defect]] if defect in DEFECTS else [])
