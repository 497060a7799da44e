"""What `swarmproof new api` finds in a description."""

from swarmproof.commands.new.api.candidates import find_candidates
from swarmproof.commands.new.api.description import Description
from tests.commands.new.api.application import TEXT, body, resource

BASES = "/tenants/{tenant}/databases"
PATHS = {
    "/tenants": {"post": body(name=TEXT)},
    "/tenants/{name}": {"get": {}},
    **resource(BASES, BASES + "/{database}"),
    **resource(BASES + "/{database}/sets", BASES + "/{database}/sets/{id}"),
    **resource("/accounts", "/accounts/{id}"),
    **resource("/accounts/{id}/webhooks", "/accounts/{id}/webhooks/{hook}"),
    **resource("/orders", "/orders/{id}", ["account_id"], account_id=TEXT),
    **resource("/zones/{zone}/notes", "/zones/{zone}/notes/{id}"),
    **resource("/jobs", "/jobs/{id}"),
    "/jobs": {"post": {"requestBody": {"content": {"text/csv": {}}}}},
    "/events": {"get": {}, "post": body()},
    "/settings": {"get": {}, "put": body()},
    "/a b": {"post": body()},
}


def found(paths=PATHS, **options):
    return {one.collection: one for one in find_candidates(Description({"paths": paths}), **options)}
