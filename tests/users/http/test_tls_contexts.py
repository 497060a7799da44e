"""Users whose `ssl_context_factory` returns the same context do not inherit each other's verification."""

import ssl

import pytest

from swarmproof.client.connections.trust import Trust
from swarmproof.users.http.transport.tls import contexts_of


@pytest.mark.parametrize("mode", [ssl.CERT_NONE, ssl.CERT_REQUIRED])
def test_a_shared_context_returns_to_its_own_mode(mode):
    shared = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    shared.check_hostname, shared.verify_mode = False, mode
    first, second = (contexts_of(Trust(), lambda: shared) for _ in range(2))
    assert first(True).verify_mode == ssl.CERT_REQUIRED
    assert second(False).verify_mode == mode
    assert first(True).verify_mode == ssl.CERT_REQUIRED
