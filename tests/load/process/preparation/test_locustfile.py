"""Which host each class of a locustfile gets from its plan."""

from types import SimpleNamespace
from typing import Any

import pytest
from locust import HttpUser, User
from locust.env import Environment

from swarmproof.load.options.plan_context import PlanContext
from swarmproof.load.process.preparation.locustfile import apply_plan
from swarmproof.targets.network.linked_hosts import port_of, through_links


def applied(context: PlanContext, *hosts: str | None, host: str | None = None, base: type = HttpUser) -> Any:
    """The environment after its classes, with these hosts, have been given the plan; what was refused is raised."""
    classes = [type(f"Page{number}", (base,), {"host": one}) for number, one in enumerate(hosts)]
    environment = Environment(host=host, user_classes=classes, parsed_options=SimpleNamespace())

    def refuse(sentence: str) -> None:
        raise ValueError(sentence)

    apply_plan(environment, context, refuse)
    return environment


@pytest.mark.parametrize(
    ("addresses", "links", "given", "expected"),
    [
        (["tcp://127.0.0.1:8000"], {}, None, "http://127.0.0.1:8000"),
        (["tcp://127.0.0.1:8000"], {}, "http://localhost:8000/api", "http://localhost:8000/api"),
        (["tcp://127.0.0.1:8000"], {}, "http://localhost:8001", "http://127.0.0.1:8000"),
        (["tcp://127.0.0.1:8000"], {}, "https://shop.example.com:8000", "http://127.0.0.1:8000"),
        (["tcp://127.0.0.1:9999"], {8000: 9999}, "http://localhost:8000/api", "http://localhost:9999/api"),
        ([], {}, "https://shop.example.com", "https://shop.example.com"),
    ],
)
def test_a_class_keeps_its_host_where_the_plan_starts_a_server_for_it(
    addresses: list[str], links: dict[int, int], given: str | None, expected: str
) -> None:
    environment = applied(PlanContext(addresses, True, links), given)
    assert environment.user_classes[0].host == environment.host == environment.parsed_options.host == expected


def test_two_services_have_a_class_each() -> None:
    context = PlanContext(["http://127.0.0.1:8000", "http://127.0.0.1:8001"], True, {})
    environment = applied(context, "http://127.0.0.1:8001", "http://127.0.0.1:8000", None)
    assert [one.host[-1] for one in environment.user_classes] == ["1", "0", "0"]
    assert environment.host is None


def test_a_host_that_was_asked_for_is_for_all() -> None:
    environment = applied(PlanContext([], True, {}), "http://127.0.0.1:1", host="http://127.0.0.1:2")
    assert environment.host == "http://127.0.0.1:2"


def test_locusts_settings_cannot_replace_a_checked_host() -> None:
    context = PlanContext(["http://127.0.0.1:1"], True, {}, is_host_fixed=True)
    assert applied(context, "http://127.0.0.1:2").host == "http://127.0.0.1:1"
    with pytest.raises(ValueError, match="--host"):
        applied(context, None, host="http://127.0.0.1:2")


def test_who_has_no_host_is_named_and_others_need_none() -> None:
    with pytest.raises(ValueError, match=r"^no host for Page0 and Page2"):
        applied(PlanContext([], True, {}), None, "http://a", None)
    with pytest.raises(ValueError, match=r"shop has no \{port\}"):
        applied(PlanContext([], True, {}, portless_targets=["shop"]), None)
    assert applied(PlanContext([], True, {}), None, base=User).host is None


def test_a_host_without_a_scheme_is_refused() -> None:
    with pytest.raises(ValueError, match=r"^the host 127.0.0.1:8000 has no scheme: write http://127.0.0.1:8000$"):
        applied(PlanContext([], True, {}), None, host="127.0.0.1:8000")
    assert applied(PlanContext([], True, {}), "127.0.0.1:8000", base=User).host == "127.0.0.1:8000", "gRPC has none"


@pytest.mark.parametrize(
    ("host", "expected"),
    [
        ("http://127.0.0.1:80/a?b=80", "http://127.0.0.1:7/a?b=80"),
        ("http://me:80@localhost", "http://me:80@localhost:7"),
        ("ws://localhost/a", "ws://localhost:7/a"),
        ("http://10.0.0.1:80", "http://10.0.0.1:80"),
        ("nonsense", "nonsense"),
    ],
)
def test_only_the_port_of_a_server_with_a_link_is_changed(host: str, expected: str) -> None:
    assert through_links(host, {80: 7}) == expected
    assert through_links(host, {}) == host
    assert port_of(expected) == (7 if expected != host else port_of(host))


def test_each_node_of_a_list_goes_through_its_link() -> None:
    assert through_links("kv://127.0.0.1:1,127.0.0.1:80", {80: 7}) == "kv://127.0.0.1:1,127.0.0.1:7"
