"""What NATS, ZooKeeper and RabbitMQ cannot use of a URL is refused by name, before anything connects."""

import pytest

from swarmproof.protocols.host import BadHost
from swarmproof.targets.stores.housekeeping import Housekeeper


@pytest.mark.parametrize(
    ("url", "named"),
    [
        ("nats://127.0.0.1/a.b", "bucket"),
        ("nats://127.0.0.1?max_reconnects=3", "max_reconnects"),
        ("nats://app:pw@127.0.0.1?token=t", "token"),
        ("nats://127.0.0.1?creds=missing.creds", "creds"),
        ("nats://127.0.0.1?tls_hostname=a", "tls_hostname"),
        ("tls://127.0.0.1?tls_handshake_first=maybe", "tls_handshake_first"),
        ("zookeeper://app@127.0.0.1", "password"),
        ("zookeeper://127.0.0.1/a/../b", "chroot"),
        ("zookeeper://127.0.0.1/zookeeper/quota", "chroot"),
        ("zookeeper://127.0.0.1?sasl=true", "sasl"),
        ("amqp://127.0.0.1?heartbeat=soon", "heartbeat"),
        ("amqp://127.0.0.1?frame_max=12", "frame_max"),
        ("amqp://127.0.0.1?retry_delay=1", "retry_delay"),
        ("amqp://127.0.0.1?auth_mechanism=gssapi", "auth_mechanism"),
        ("amqps://127.0.0.1?auth_mechanism=external", "client certificate"),
        ("amqp://127.0.0.1?server_name_indication=a", "server_name_indication"),
    ],
)
def test_an_unusable_part_is_named(url: str, named: str) -> None:
    with pytest.raises(BadHost, match=f"': .*{named}"):
        Housekeeper.at(url)
