from locust import HttpUser, between, task


class Customer(HttpUser):
    wait_time = between(1, 3)

    @task(6)
    def browse(self):
        self.client.get("/products")

    @task(3)
    def buy(self):
        self.client.get("/products/1")
        self.client.post("/orders", json={"product": 1})

    @task
    def search(self):
        self.client.get("/products?q=tea", name="search")
