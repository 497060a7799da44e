"""The script of runs with a spike."""

SCRIPT = """
import time
from locust import HttpUser, LoadTestShape, constant_pacing, task
from swarmproof import Load

class Reader(HttpUser):
    wait_time = constant_pacing(0.2)

    @task
    def read(self):
        self.client.get("/")
"""
