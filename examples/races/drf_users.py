"""Creates and edits the notes of drf_app.py. The `Resource` tries the races afterwards."""

from locust import HttpUser, constant, task

from swarmproof import Resource

notes = Resource("/notes/{id}/", create="POST /notes/", fields=["title", "body"])


class Author(HttpUser):
    wait_time = constant(0.2)

    @task
    def edit(self):
        note = self.client.post("/notes/", json={"title": notes.text()}).json()
        self.client.patch(f"/notes/{note['id']}/", json={"body": notes.text()}, name="/notes/{id}/")
