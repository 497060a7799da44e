"""The proof of each style of API."""

import json
from contextlib import contextmanager

import pytest
import requests

from swarmproof import Field
from swarmproof.workloads.resources.api import Api, Unproved
from swarmproof.workloads.resources.listing import prove_list
from swarmproof.workloads.resources.own_objects import Objects
from swarmproof.workloads.resources.proof import prove_resource
from swarmproof.workloads.resources.routes import Routes
from tests.support.truth.locust_runs import post
from tests.workloads.resources.styled_runs import application
from tests.workloads.resources.styles import PLACES, arguments


@pytest.fixture(scope="module")
def host():
    with application() as url:
        yield url


@contextmanager
def objects_of(host, name):
    """None may remain."""
    given = arguments(name)
    endpoints = {role: given[role] for role in given.keys() & {"create", "id", "read", "update", "delete"}}
    with requests.Session() as session:
        session.trust_env = False
        routes = Routes(given["path"], listing=given["list"], **endpoints)
        yield (objects := Objects(Api(session, host), routes, lambda: given["body"], {}, None))
        objects.clean_up()
    assert json.loads(post(f"{host}/_truth"))["rows"][name] == 0


@pytest.mark.parametrize("style", PLACES)
def test_the_proof_learns_where_a_field_is_read(host, style):
    fields = arguments(style)["fields"]
    with objects_of(host, style) as objects:
        proof = prove_resource(objects, fields)
    assert (proof.failure, proof.dropped, proof.unproved, proof.ignored_by_create) == (None, {}, {}, [])
    assert proof.places[fields[1].name] == PLACES[style]


@pytest.mark.parametrize("style", ["wrapped", "echo", "history", "sparse", "renamed"])
def test_a_dropped_edit_is_noticed_wherever_its_value_comes_back(host, style):
    with objects_of(host, f"{style}-drops") as objects:
        proof = prove_resource(objects, ["title", "body"])
    assert (proof.fields, proof.ignored_by_update, proof.exchanges["body"].status) == (["title"], ["body"], 200)


def test_the_outermost_member_with_the_name_is_the_field(host):
    with objects_of(host, "grouped") as objects:
        assert prove_resource(objects, ["title", "body"]).places == {"title": "title", "body": "more.body"}


def test_a_flag_that_other_updates_reset_is_dropped(host):
    with objects_of(host, "plain-resets") as objects:
        proof = prove_resource(objects, arguments("plain")["fields"])
    assert (proof.fields, list(proof.dropped)) == (["title", "body"], ["done"])


def test_a_field_that_loses_one_edit_stays_checked(host):
    with objects_of(host, "plain-once") as objects:
        proof = prove_resource(objects, ["title", "body"])
    assert (proof.fields, proof.unreliable) == (["title", "body"], ["title"])


def test_a_proof_fails_if_the_read_after_its_delete_gets_no_response(host):
    def cut(response, **_):
        if response.status_code == 404:
            raise ConnectionResetError

    with objects_of(host, "plain") as objects:
        objects.api.session.hooks["response"].append(cut)
        proof = prove_resource(objects, ["title"], is_repeatable=True)
    assert (proof.ok, proof.failure_status) == (False, 0)


def test_a_declared_place_is_used(host):
    with objects_of(host, "history-drops") as objects:
        assert prove_resource(objects, [Field("body", read="data.latest.body")]).places == {"body": "data.latest.body"}


@pytest.mark.further
def test_values_with_a_meaning_are_not_checked_and_not_suspected(host):
    flags = dict.fromkeys(("done", "ignored", "hidden", "locked", "protected", "default"), (True, False))
    values = flags | {"size": (2, 3), "limit": (2, 3), "seat": (2, 3), "price": (2, 3), "stage": ("draft", "sent")}
    fields = ["title", *(Field(name, values=given) for name, given in values.items())]
    with objects_of(host, "plain") as objects:
        proof = prove_resource(objects, fields, vet_values=True)
    assert (proof.fields, proof.ignored_by_update) == (["title", "done", "size"], ["ignored"])
    assert set(proof.accepted) == {*proof.fields, "ignored"}


def test_a_list_is_proved_only_if_its_pages_lead_to_a_new_object(host):
    with objects_of(host, "jsonapi") as linked, objects_of(host, "paged") as unlinked:
        for objects in (linked, unlinked) * 2:
            objects.create()
        prove_list(linked)
        with pytest.raises(Unproved):
            prove_list(unlinked)
