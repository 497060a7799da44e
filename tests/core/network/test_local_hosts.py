"""Loopback is told by how a host is written."""

import pytest

from swarmproof.core.network.local_hosts import is_loopback, leads_to_loopback


@pytest.mark.parametrize(
    ("hosts", "listens", "connects"),
    [
        (["localhost", "127.0.0.1", "127.8.0.2", "::1", "[::1]"], True, True),
        (["0.0.0.0", "::"], False, True),
        (["", "shop.test", "127.shop.test", "localhost.shop.test", "192.0.2.1"], False, False),
    ],
)
def test_only_a_connection_takes_the_unspecified_address_for_loopback(hosts, listens, connects):
    assert {(is_loopback(host), leads_to_loopback(host)) for host in hosts} == {(listens, connects)}
