"""F00D devices: every user is one device that is toggled again and again.

python -m swarmproof.servers.f00d --port 9500
locust -f locustfiles/f00d.py --headless -u 20 -r 20 -t 10s --host tcp://127.0.0.1:9500
"""

from locust import constant, task

from swarmproof import F00DUser
from swarmproof.users.f00d import report as f00d_report  # noqa: F401  (--f00d-metrics-port, --performance-report)


class Device(F00DUser):
    """A new connection for each packet, as the original client; see `--f00d-connections` and `--ack`."""

    wait_time = constant(0)

    @task
    def switch(self) -> None:
        self.toggle()
