"""Echoes through a security server's limits, and forbidden texts that it must refuse.

    python -m swarmproof.servers.websocket_security --port 8088 --burst 1000000000 --max-refusals 1000000000
    locust -f locustfiles/websocket_security.py --headless -u 20 -r 20 -t 10s --host ws://127.0.0.1:8088

Without those two options, the server allows ten messages at once and one a second for all users of one address, and
closes a connection after 100 refusals. What it refuses beyond its limits fails under that name.
"""

from locust import constant, task

from swarmproof.users.websocket.security import WebSocketSecurityUser


class WebSocketSecurity(WebSocketSecurityUser):
    """One WebSocket, `--depth` messages in flight on it."""

    wait_time = constant(0)

    @task(20)
    def send(self) -> None:
        self.echo()

    @task(1)
    def forbidden(self) -> None:
        self.client.forbidden()
