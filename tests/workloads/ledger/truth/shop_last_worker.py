"""A locustfile whose only worker dies or blocks when its user stops."""

import os
import signal

import gevent
from gevent.monkey import get_original
from locust import HttpUser, constant, events, task

from swarmproof import invariant

placed = []

invariant("only placed orders")(lambda client: set(client.get("/plain/orders").json()) <= set(placed))
invariant("all placed orders")(lambda client: set(client.get("/plain/orders").json()) >= set(placed))
invariant("no orders")(lambda client: len(client.get("/plain/orders").json()) == 0)


@events.init.add_listener
def prepare(environment, **_):
    environment.runner.register_message("done", lambda **_: gevent.spawn(environment.runner.quit))


class Customer(HttpUser):
    wait_time = constant(0.05)

    @task
    def order(self):
        placed.append(str(len(placed)))
        self.client.post("/plain/orders", json={"ref": placed[-1]})
        if len(placed) == 10:
            self.environment.runner.send_message("done")

    def on_stop(self):
        if os.environ["WORKER"] == "dies":
            os.kill(os.getpid(), signal.SIGKILL)
        get_original("time", "sleep")(4.5)
