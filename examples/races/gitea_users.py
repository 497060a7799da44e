"""Creates and edits labels in Gitea. The `Resource` tries the races afterwards."""

from locust import HttpUser, constant, task

from swarmproof import Resource

PATH = "/repos/tester/r/labels"
labels = Resource(PATH + "/{id}", create=f"POST {PATH}", fields=["name", "description"])


class Author(HttpUser):
    wait_time = constant(0.2)

    def on_start(self):
        self.client.auth = ("tester", "local-test-1")
        self.client.post("/user/repos", json={"name": "r"})

    @task
    def edit(self):
        label = self.client.post(PATH, json={"name": labels.text(), "color": "#00aabb"}).json()
        self.client.patch(f"{PATH}/{label['id']}", json={"description": labels.text()}, name="label")
