"""WebSocket messages one way, as fast as the server takes them, and its own count of them, which must agree.

python -m swarmproof.servers.websocket_performance --port 8084
locust -f locustfiles/websocket_performance.py --headless -u 20 -r 20 -t 10s --host ws://127.0.0.1:8084
"""

from locust import constant, task

from swarmproof.users.websocket.performance import WebSocketPerformanceUser


class WebSocketPerformance(WebSocketPerformanceUser):
    """One WebSocket: messages, and now and then the question whether they have arrived."""

    wait_time = constant(0)

    def on_start(self) -> None:
        self.client.metrics()

    @task(200)
    def message(self) -> None:
        self.send()

    @task(1)
    def metrics(self) -> None:
        self.client.metrics()

    def on_stop(self) -> None:
        self.client.metrics()
