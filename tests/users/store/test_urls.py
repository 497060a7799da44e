"""What a store class of the user's own receives from its URL, and what is refused for it."""

from argparse import Namespace
from typing import Any

import pytest
from locust.env import Environment

from swarmproof.protocols.errors import LocalProtocolError
from swarmproof.targets.stores.store import Node
from swarmproof.targets.stores.tls import Tls
from swarmproof.users.kv.raft import RaftKvUser
from swarmproof.users.store.user import StoreUser
from tests.load.in_process import in_process


class Plain(StoreUser):
    abstract = True

    def connect(self, node: Node) -> Node:
        return node

    def get(self, key: str) -> str:
        return repr((self.connection.tls, dict(self.connection.parameters), self.connection.database))


class Secure(Plain):
    abstract = True
    supports_tls = True
    url_parameters = ("region",)


@pytest.mark.parametrize(
    ("user_class", "url", "expected"),
    [
        (Secure, "mine://127.0.0.1:1/db?tls=true&region=a%20b", (Tls(), {"region": "a b"}, "db")),
        (Plain, "rediss://127.0.0.1:1", (None, {}, "")),
    ],
)
def test_connect_gets_what_the_class_declares(user_class: Any, url: str, expected: Any) -> None:
    with in_process(user_class, url) as (user, _):
        assert user.client.get("k").value == repr(expected)


@pytest.mark.parametrize(
    ("user_class", "url", "tls_ca", "named"),
    [
        (Plain, "mine://h:1?region=a", "", "url_parameters"),
        (Plain, "mine://h:1?tls=true", "", "supports_tls"),
        (Plain, "mine://h:1", "ca.pem", "supports_tls"),
        (RaftKvUser, "kv://h:1?tls=true", "", "'tls'"),
        (RaftKvUser, "kv://h:1", "ca.pem", "--tls-ca"),
        (RaftKvUser, "etcd://h:1?region=a", "", "'region'"),
    ],
)
def test_the_rest_is_refused(user_class: Any, url: str, tls_ca: str, named: str) -> None:
    with pytest.raises(LocalProtocolError, match=named):
        user_class.target(Environment(host=url, parsed_options=Namespace(tls_ca=tls_ca)))
