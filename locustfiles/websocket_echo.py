"""WebSocket echo: text and binary messages as fast as they come back.

python -m swarmproof.servers.websocket_echo --port 8080
locust -f locustfiles/websocket_echo.py --headless -u 20 -r 20 -t 10s --host ws://127.0.0.1:8080
"""

from locust import constant, task

from swarmproof import WebSocketEchoUser


class WebSocketEcho(WebSocketEchoUser):
    """One WebSocket, `--depth` messages in flight on it."""

    wait_time = constant(0)

    @task
    def send(self) -> None:
        self.echo()
