"""The declaration for each style of styled_application.py."""

from swarmproof import Endpoint, Field, Pages, Placeholder
from swarmproof.workloads.resources.templates import TEXT, UUID
from tests.workloads.resources.styled_application import CREATE_TYPES, FORM, JSON_API, UPDATE_TYPES

#: Where a read has the field `body`.
PLACES = dict.fromkeys(("location", "patch", "form", "put", "listed", "sparse", "alias"), "body")
PLACES |= dict.fromkeys(("wrapped", "echo", "history"), "data.body")
PLACES |= {"jsonapi": "data.attributes.body", "named": "metadata.body", "single": "0.body", "renamed": "text"}
RACED = ("wrapped", "jsonapi", "location", "patch", "form", "sparse")
NAMES = [f"{style}-{defect}" for style in PLACES for defect in ("healthy", "lossy")]
NAMES += [f"{style}-racy" for style in RACED]
NAMES += ["sparse-drops", "sparse-flaky", "echo-flaky", "paged-healthy", "listed-forgets", "listed-unsteady"]
NAMES += ["unedited-drops", "plain-reuses", "wrapped-noid", "plain-once"]
#: The styles whose healthy, lossy and racy forms run with workers. The others run in one process.
WITH_WORKERS = ("wrapped", "named", "listed", "history", "renamed")
USERS, LAPS = 2, 8
SECRET = "hunter2hunter2"


def way_of(name):
    style, *_, defect = name.split("-")
    is_usual = style in PLACES and defect in ("healthy", "lossy", "racy")
    return "one" if is_usual and style not in WITH_WORKERS else "workers"


def _fields(create="", update=""):
    values = {"title": (), "body": (), "done": (False, True)}
    return [Field(create + name, update=(update or create) + name, values=given) for name, given in values.items()]


def arguments(name):
    """Return those of `MixedLoad.resource`."""
    create, listing = f"POST /{name}", f"GET /{name}"
    accept, version = {"headers": {"Accept": JSON_API}}, {"query": {"version": 2}}
    styles = {
        "wrapped": {"id": "id" if name.endswith("noid") else "data.id", "list": Endpoint(listing, pages=Pages("page"))},
        "unedited": {"fields": [*(f"text{number}" for number in range(USERS * LAPS)), "body"]},
        "echo": {"id": "data.id"},
        "history": {"id": "data.id"},
        "single": {"id": "0.id"},
        "jsonapi": {
            "create": Endpoint(create, media_type=JSON_API, **accept),
            "body": {"data": {"type": "notes", "attributes": {"title": TEXT}}},
            "id": "data.id",
            "read": Endpoint("GET", **accept),
            "update": Endpoint(
                "PATCH", media_type=JSON_API, body={"data": {"type": "notes", "id": Placeholder("id")}}, **accept
            ),
            "delete": Endpoint("DELETE", **accept),
            "list": Endpoint(listing, **accept),
            "fields": _fields("data.attributes."),
        },
        "location": {
            "create": Endpoint(
                create, media_type=CREATE_TYPES["location"], headers={"Idempotency-Key": UUID}, **version
            ),
            "id": "header:Location",
            "read": Endpoint("GET", **version),
            "update": Endpoint("PATCH", media_type=UPDATE_TYPES["location"], **version),
            "delete": Endpoint("DELETE", **version),
            "list": f"{listing}?version=2",
        },
        "named": {
            "body": {"name": TEXT, "metadata": {"title": TEXT}},
            "id": {"id": "sent:name", "uuid": "id"},
            "update": Endpoint(f"PUT /{name}/{{uuid}}", body={}),
            "list": Endpoint(listing, pages=Pages("from", offset=True)),
            "fields": _fields("metadata.", "new_metadata."),
        },
        "alias": {"id": ["id", "uuid"], "delete": f"DELETE /{name}/by-uuid/{{uuid}}"},
        "patch": {"update": Endpoint("PATCH", media_type=UPDATE_TYPES["patch"])},
        "form": {"create": Endpoint(create, media_type=FORM), "update": Endpoint("POST", media_type=FORM)},
        "put": {"create": f"PUT /{name}/{{id}}", "body": {"id": Placeholder("id"), "title": TEXT}, "update": "PUT"},
        "listed": {"id": "list:id", "list": Endpoint(listing, pages=Pages("from", cursor="meta.cursor"))},
    }
    usual = {"path": f"/{name}/{{id}}", "create": create, "body": {"title": TEXT}, "update": "PATCH", "list": listing}
    return usual | {"fields": _fields()} | styles.get(name.partition("-")[0], {})
