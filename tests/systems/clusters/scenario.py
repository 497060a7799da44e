"""The script of runs on a cluster with services, and its exit codes."""

SCENARIO = """
from locust import HttpUser, constant, task

class Client(HttpUser):
    wait_time = constant(0.1)

    @task
    def get(self):
        self.client.get("/")
"""
CODES = {"valid": 0, "invalid": 1, "unknown": 2}
