import requests
from locust import constant, task

from swarmproof import StoreUser


class Writer(StoreUser):
    wait_time = constant(0.05)
    refusals = (PermissionError,)

    def connect(self, node):
        self.url = f"http://{node.host}:{node.port}/keys/"
        return requests.Session()

    def put(self, key, value):
        self.connection.put(self.url + key, data=value)

    def get(self, key):
        response = self.connection.get(self.url + key)
        if response.status_code == 403:
            raise PermissionError("this account may not read")
        return response.text or None

    @task
    def write(self):
        number = self.client.new_id()
        self.client.put(f"{self.keys.prefix}/{number}", str(number))
