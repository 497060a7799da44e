"""Each request says when it was sent. The file `relief` makes the service fast, so that it logs its whole queue."""

import os
import time

from locust import FastHttpUser, task

HEADERS = {"Connection": "close"} if os.environ["RECONNECTS"] else {}


class Caller(FastHttpUser):
    network_timeout = connection_timeout = float(os.environ["TIMEOUT_S"])

    @task
    def call(self):
        body = b"x" * 500 if os.environ["METHOD"] == "POST" else None
        url = f"/?sent={time.time():.4f}"
        self.client.request(os.environ["METHOD"], url, name="call", data=body, headers=dict(HEADERS))
