"""Creates and edits records in Kinto. The `Resource` tries the races afterwards."""

from locust import HttpUser, constant, task

from swarmproof import Resource

PATH = "/buckets/b/collections/c/records"
records = Resource(PATH + "/{id}", create=f"POST {PATH}", id="data.id", fields=["data.title", "data.note"])


class Author(HttpUser):
    wait_time = constant(0.2)

    def on_start(self):
        self.client.auth = ("tester", "local-test-1")
        self.client.put("/buckets/b", json={})
        self.client.put("/buckets/b/collections/c", json={})

    @task
    def edit(self):
        record = self.client.post(PATH, json={"data": {"title": records.text()}}).json()["data"]
        self.client.patch(f"{PATH}/{record['id']}", json={"data": {"note": records.text()}}, name="record")
