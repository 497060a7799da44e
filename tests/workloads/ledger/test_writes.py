"""The outcomes that ledger writes get, with real clients and sockets."""

import json
import os
import re
import subprocess
import sys

import pytest

from tests.workloads.ledger import write_cases
from tests.workloads.ledger.write_cases import ALL, CASES, LOCUST
from tests.workloads.shop_history import Shop


@pytest.fixture(scope="module")
def results(tmp_path_factory):
    command = [sys.executable, "-P", write_cases.__file__, str(tmp_path_factory.mktemp("writes"))]
    environment = os.environ | {"no_proxy": "127.0.0.1"}
    done = subprocess.run(command, env=environment, capture_output=True, text=True, timeout=120, check=False)
    assert done.returncode == 0, done.stderr
    return json.loads(done.stdout)


@pytest.mark.parametrize("name", CASES)
def test_outcome(results, name):
    _, clients, expected, _ = CASES[name]
    found = {kind: " ".join(write["status"] for write in results[f"{name} {kind}"]["writes"]) for kind in clients}
    assert found == dict.fromkeys(clients, expected)


@pytest.mark.parametrize("kind", ["fast", "own"])
def test_hidden_resends_are_counted(results, kind):
    result = results[f"resent {kind}"]
    assert result["writes"][0]["attempts"] == result["received"]["PUT"] == 2


@pytest.mark.parametrize("kind", ALL)
def test_a_subscriber_hears_each_writing_attempt_once(results, kind):
    name = "one name" if kind in LOCUST else ""
    assert results["outside"][kind] == [
        ["/orders?key=7", "one", "ANSWERED", 303, "/page", name],
        ["/closed", "", "NOT_SENT", None, "", name],
        *([["/orders", "two", "ANSWERED", 200, "", name, "REJECTED"]] if kind in LOCUST else []),
        ["insert", "", "ANSWERED", None, "", "insert"],
    ]


def test_frequent_requests_outside_blocks_are_counted_once(results):
    for examined, omitted in results["frequent"].values():
        assert 0 < omitted == 40 - examined


def test_urllib3_retries_are_counted(results):
    write = results["urllib3_retries http"]["writes"][0]
    assert (write["attempts"], write["error"]) == (3, "POST /orders -> 503, no response, 201")


def test_refs_are_unique_and_examples_have_no_query(results):
    writes = [results[f"created {kind}"]["writes"][0] for kind in ALL]
    assert {write["error"] for write in writes} == {"POST /orders -> 201"}
    assert len({write["value"] for write in writes if re.fullmatch("[a-z][a-z0-9]{19}", write["value"])}) == len(ALL)


@pytest.mark.parametrize(("name", "listed"), [("checkout http", 1), ("login http", 0), ("unexpected own", 0)])
def test_a_missing_write_with_a_2xx_is_listed_as_not_checked(results, tmp_path, name, listed):
    request = results[name]["writes"][0]["error"]
    shop = Shop(tmp_path)
    shop.write("a")
    shop.write("b", "info", request=request)
    shop.read("a")
    assert sum(request in line for check in shop.judge().checks for line in check.not_checked) == listed


def test_own_refs_and_ids_are_recorded_as_text(results):
    assert results["overridden http"]["writes"][0]["value"][:2] == ["0", "7"]


def test_misuse_raises_an_error_that_names_the_ledger(results):
    assert {message[:7] for message in results["misuse"]} == {"Ledger("}


def test_no_greenlet_is_kept_after_its_block(results):
    assert results["scopes"] == 0


@pytest.mark.parametrize(
    ("name", "causes"),
    [
        ("checkout", ["partial"]),
        ("stopped", ["stopped"]),
        ("audit", []),
        ("redirect_elsewhere", ["diverted"]),
        ("login", []),
        ("failed_update", ["confirmed"]),
        ("failover", ["confirmed"]),
        ("raises", ["confirmed"]),
        ("refused_step", ["refused last"]),
        ("rejected", ["declined", "confirmed"]),
    ],
)
def test_the_cause_of_an_indeterminate_write_is_recorded(results, name, causes):
    clients = CASES[name][1]
    assert {kind: results[f"{name} {kind}"]["causes"] for kind in clients} == dict.fromkeys(clients, causes)
