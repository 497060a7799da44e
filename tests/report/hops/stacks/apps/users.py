from locust import FastHttpUser, task


class Visitor(FastHttpUser):
    @task
    def order(self):
        self.client.get("/")
