"""The address on which Locust's master and web UI listen, however Locust is started.

Locust's own default is every interface. But a worker gets the script and its secrets, and the web UI starts load and
injects faults. `fleet.listening` applies this module in Locust's processes. Every command imports it, so it
imports nothing of ours.
"""

from typing import Final

#: Unless the user names an address.
DEFAULT_BIND_HOST: Final = "127.0.0.1"
EVERY_INTERFACE: Final = ("*", "", "0.0.0.0", "::")

MASTER_NOTICE: Final = "the master listens on loopback; for workers on other machines, add --master-bind-host 0.0.0.0"
WEB_NOTICE: Final = "the web UI listens on loopback; for other machines, or in a container, add --web-host 0.0.0.0"


def from_here(bind_host: str) -> str:
    """Return the address by which this machine reaches a server that listens on `bind_host`."""
    return DEFAULT_BIND_HOST if bind_host in EVERY_INTERFACE else bind_host
