"""The proof by itself, and the arguments that `Resource` refuses."""

import json
import sys
from contextlib import closing
from pathlib import Path
from types import SimpleNamespace

import pytest
import requests

from swarmproof.targets.runtime.sockets.ports import free_ports
from swarmproof.workloads.ledger.tokens import token
from swarmproof.workloads.resources.api import Api
from swarmproof.workloads.resources.own_objects import Objects
from swarmproof.workloads.resources.proof import prove_resource
from swarmproof.workloads.resources.routes import Routes
from tests.support.processes import Process
from tests.support.truth.locust_runs import post

ALL = ["create", "read", "update", "delete"]


@pytest.fixture(scope="module")
def host():
    with closing(Process([sys.executable, str(Path(__file__).with_name("application.py"))])) as server:
        yield f"http://127.0.0.1:{int(server.read_line())}"


def prove(host, name, *, on_response=()):
    """Return the proof, and its objects after the clean-up."""
    with requests.Session() as session:
        session.trust_env = False
        session.hooks["response"] += on_response
        routes = Routes(f"/{name}/{{id}}", f"POST /{name}")
        objects = Objects(Api(session, host), routes, lambda: {"title": token()}, {}, None)
        proof = prove_resource(objects, ["title", "body"])
        objects.clean_up()
        return proof, objects


@pytest.mark.parametrize("status", [401, 404, 501])
def test_the_id_is_blamed_only_if_the_status_allows_it(host, status):
    def fail_reads(response, **_):
        if response.request.method == "GET":
            response.status_code = status

    proof, _ = prove(host, "plain-unread", on_response=[fail_reads])
    assert (proof.failure_status, "id=" in proof.failure.next_step) == (status, status == 404)


@pytest.mark.parametrize(
    ("name", "facts"),
    [
        ("plain", {"operations": ALL, "update": "PATCH", "absent_status": 404, "reuses_ids": False, "etag": "none"}),
        ("reuse-put", {"fields": ["title", "body"], "update": "PUT", "reuses_ids": True}),
        ("etag", {"etag": "enforced", "fields": ["title", "body"]}),
        ("forbidden", {"absent_status": 403, "operations": ALL}),
        ("moves", {"fields": ["body"], "moving": ["title"]}),
        ("strict", {"delete_needs_object": True}),
        ("idempotent", {"delete_needs_object": False, "operations": ALL}),
        ("resets", {"fields": [], "operations": ["create", "read", "delete"]}),
    ],
)
def test_the_proof_learns_the_behaviour_and_cleans_up(host, name, facts):
    proof, objects = prove(host, name)
    assert (proof.failure, truth(host)["rows"][name], objects.alive) == (None, 0, [])
    assert {key: getattr(proof, key) for key in facts} == facts
    assert objects.api.requests <= 21


def truth(host):
    return json.loads(post(f"{host}/_truth"))


def test_an_object_that_ignores_all_edits_is_replaced_and_remembered(host):
    proof, _ = prove(host, "deaf")
    assert (proof.operations, truth(host)["rows"]["deaf"]) == (ALL, 0)
    assert proof.fields == proof.unreliable == ["title", "body"]


def test_passing_failures_drop_nothing(host):
    proof, _ = prove(host, "hiccups")
    assert (proof.operations, proof.dropped, truth(host)["rows"]["hiccups"]) == (ALL, {}, 0)
    assert truth(host)["errors"]["hiccups"] == 8  # two for each method


@pytest.mark.further
def test_a_lasting_failure_is_retried_twice(host):
    assert prove(host, "busy-always")[1].api.requests == 2 + 3 + 3  # the control, the second create, the clean-up


def test_a_soft_deletion_is_recognized_by_its_marker(host):
    proof, _ = prove(host, "soft")
    reads = [SimpleNamespace(status=200, document=document) for document in ({"deleted": True}, {"id": 1})]
    assert list(map(proof.shows_absence, reads)) == [True, False]


def test_an_id_that_leads_to_the_object_under_one_parent_only_fails_under_another(host):
    assert [prove(host, f"nested-twin/{parent}/items")[0].failure_status for parent in ("first", "second")] == [0, 404]


@pytest.mark.further(keep=2)
@pytest.mark.parametrize(("name", "status"), [("login", 401), ("async", 202), ("noid", 201), ("busy", 429)])
def test_a_failed_proof_has_the_reply(host, name, status):
    proof, _ = prove(host, name)
    assert (proof.ok, proof.failure_status) == (False, status)
    assert f"POST /{name} returned {status}" in proof.failure.sentence


@pytest.mark.parametrize("name", ["noid-left", "async-left"])
def test_an_object_that_cannot_be_found_is_described(host, name):
    _, objects = prove(host, name)
    assert (len(objects.unlocated), truth(host)["rows"][name], objects.cannot_locate) == (1, 1, True)
    assert min(objects.texts) in objects.unlocated[0]


def test_an_unreachable_server_fails_the_proof():
    proof, _ = prove(f"http://127.0.0.1:{free_ports(1)[0]}", "a")
    assert (proof.ok, proof.failure_status, proof.requests) == (False, 0, 1)


DECLARE = """
import json, sys
import swarmproof.workloads.resources.proof
assert "locust" not in sys.modules
from swarmproof import Resource
Resource("/taken/{id}", create="POST /taken", fields=[])
for options in json.loads(sys.argv[1]):
    options = {"path": "/notes/{id}", "create": "POST /notes", "fields": ["title"]} | options
    try:
        print(Resource(**options), flush=True)
    except (TypeError, ValueError) as error:
        print(error, flush=True)
"""


@pytest.mark.extended
def test_invalid_arguments_are_refused_by_name():
    wrong = [
        ({"path": "/notes"}, "the first argument"),
        ({"create": "/notes"}, "create="),
        ({"fields": "title"}, "fields="),
        ({"parent": "/folders/{id}"}, "parent="),
        ({"removed_by": ["/notes/{id}/archive"]}, "removed_by="),
        ({"harmless": "archived"}, "harmless="),
        ({"fields": ["data", "data.note"]}, "fields="),
        ({"path": "/repos/{owner}/{repo}"}, "id="),
        ({"update": "GET"}, "update="),
        ({"update": "PUT /notes"}, "update="),
        ({"update": "PUT /notes/{uuid}"}, "id="),
        ({"delete": "DELETE /notes"}, "delete="),
        ({"read": "GET /other/{id}"}, "read="),
        ({"id": "list:id"}, "list="),
        ({"id": "header:"}, "id="),
        ({"list": "GET /folders/{folder}/notes"}, "'folder'"),
        ({"unsent": {"due": "why"}}, "unsent="),
        ({"unchecked": ["due"]}, "unchecked="),
        ({"unchecked": {"title": "why"}}, "unchecked="),
        ({"ignored": "done"}, "ignored="),
        ({"ignored": ["title"]}, "ignored="),
        ({"example": {}}, "example="),
        ({"scope": {}}, "scope="),
        ({"list": "notes"}, "list="),
        ({"within": "soon"}, "within="),
        ({"races": "no"}, "races="),
        ({"name": "taken"}, "name="),
    ]
    with closing(Process([sys.executable, "-c", DECLARE, json.dumps([one for one, _ in wrong])])) as script:
        for _, argument in wrong:
            line = script.read_line()
            assert line.startswith("Resource(")
            assert argument in line


@pytest.mark.further
def test_no_id_is_deleted_twice_if_the_server_could_give_it_away(host):
    replies = []
    assert prove(host, "reuse", on_response=[lambda reply, **_: replies.append(reply)])[0].delete_needs_object
    (absent,) = [reply.url for reply in replies if (reply.request.method, reply.status_code) == ("DELETE", 404)]
    assert int(absent.rpartition("/")[2]) > 10**9
