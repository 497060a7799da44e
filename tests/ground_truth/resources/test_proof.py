"""The proof by itself, and the arguments that `Resource` refuses."""

import json
import sys
from contextlib import closing
from pathlib import Path

import pytest
import requests

from swarmproof.targets.runtime.sockets.ports import free_ports
from swarmproof.workloads.resources.documents import token
from swarmproof.workloads.resources.proof import prove_resource
from tests.ground_truth.locust_runs import post
from tests.support.processes import Process

ALL = ["create", "read", "update", "delete"]


@pytest.fixture(scope="module")
def host():
    with closing(Process([sys.executable, str(Path(__file__).with_name("application.py"))])) as server:
        yield f"http://127.0.0.1:{int(server.read_line())}"


def prove(host, name, **options):
    options = {"create": f"POST /{name}", "fields": ["title", "body"], "example": lambda: {"title": token()}} | options
    with requests.Session() as session:
        session.trust_env = False
        proof = prove_resource(session, host, f"/{name}/{{id}}", **options)
        return proof, session.get(f"{host}/_truth").json()["rows"].get(name)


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
    proof, rows = prove(host, name)
    assert (proof.failure, rows, proof.left_behind) == ("", 0, [])
    assert {key: getattr(proof, key) for key in facts} == facts
    assert proof.requests <= 21


def truth(host):
    return json.loads(post(f"{host}/_truth"))


def test_passing_failures_drop_nothing(host):
    proof, rows = prove(host, "hiccups")
    assert (proof.operations, proof.dropped, rows) == (ALL, {}, 0)
    assert truth(host)["errors"]["hiccups"] == 8  # two for each method


@pytest.mark.further
def test_a_lasting_failure_is_retried_twice(host):
    assert prove(host, "busy-always")[0].requests == 2 + 3 + 3  # the control, the second create, and the clean-up


def test_a_soft_deletion_is_recognized_by_its_marker(host):
    proof, _ = prove(host, "soft")
    assert [proof.shows_absence(200, one) for one in ({"deleted": True}, {"id": 1})] == [True, False]


def test_an_id_that_another_member_equals_is_reported(host):
    options = {"create": "POST /nested-twin/{parent}/items", "fields": [], "example": dict}
    with requests.Session() as session:
        session.trust_env = False
        proofs = [
            prove_resource(session, host, "/nested-twin/{parent}/items/{id}", scope={"parent": one}, **options)
            for one in ("first", "second")
        ]
    assert [(one.id_twins, one.failure_status) for one in proofs] == [(["number"], 0), ([], 404)]


@pytest.mark.sample(2)
@pytest.mark.parametrize(("name", "status"), [("login", 401), ("async", 202), ("noid", 201), ("busy", 429)])
def test_a_failed_proof_has_the_reply(host, name, status):
    proof, _ = prove(host, name)
    assert (proof.ok, proof.failure_status) == (False, status)
    assert f"POST /{name} returned {status}" in proof.failure


def test_an_unreachable_server_fails_the_proof():
    with requests.Session() as session:
        session.trust_env = False
        (port,) = free_ports(1)
        proof = prove_resource(
            session, f"http://127.0.0.1:{port}", "/a/{id}", create="POST /a", fields=[], example=dict
        )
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


@pytest.mark.further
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
        ({"update": "POST"}, "update="),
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
    deleted = []
    with requests.Session() as session:
        session.trust_env = False
        session.hooks["response"].append(
            lambda one, **_: deleted.append((one.request.method, one.status_code, one.url))
        )
        options = {"create": "POST /reuse", "fields": ["title"], "example": lambda: {"title": token()}}
        assert prove_resource(session, host, "/reuse/{id}", **options).delete_needs_object
    (absent,) = [url for method, status, url in deleted if (method, status) == ("DELETE", 404)]
    assert int(absent.rpartition("/")[2]) > 10**9
