"""One class for each client and each way of not being served."""

import os
import time

import gevent
import locust
from locust import TaskSet, constant, task

import swarmproof


class Numbered:
    host = os.environ.get("PAGES")
    wait_time = constant(0.3)

    def on_start(self):
        self.number = self.client.get(f"/login/{type(self).__name__}").text

    def get(self, page, **options):
        return self.client.get(f"/{page}/{type(self).__name__}/{self.number}", **options)


def order(user):
    user.get("order")
    user.client.get("/public")


def private(user):
    user.get("private")


def slow(user):
    user.get("slow")


def events(user):
    for _ in user.get("events", stream=True).iter_events():
        pass


for client, base in {"Ours": swarmproof.FastHttpUser, "Fast": locust.FastHttpUser, "Stock": locust.HttpUser}.items():
    for function in (order, private, slow, events):
        name = client + function.__name__.title()
        globals()[name] = type(base)(name, (Numbered, base), {"tasks": [function]})
del base


class Nested(Numbered, swarmproof.FastHttpUser):
    @task
    class Inner(TaskSet):
        @task
        def in_greenlet(self):
            gevent.spawn(order, self.user).join()


class Visitor(Numbered, swarmproof.FastHttpUser):
    load = swarmproof.Load(users=2, fresh_session=True)
    tasks = (order,)

    def on_start(self):
        self.number = 1


class Idle(Numbered, locust.FastHttpUser):
    @task
    def nothing(self):
        pass


class Threaded(locust.User):
    """Reports from a thread that its constructor starts, as MqttUser does."""

    wait_time = constant(0.3)

    def __init__(self, environment):
        super().__init__(environment)
        self.outbox = gevent.queue.Queue()
        gevent.spawn(self.report)

    def report(self):
        for began in self.outbox:
            took_ms = (time.monotonic() - began) * 1000
            self.environment.events.request.fire(
                request_type="MQ", name="put", response_time=took_ms, response_length=0
            )

    @task
    def put(self):
        self.outbox.put(time.monotonic())


class Connected(swarmproof.JsonRpcUser):
    abstract = True
    host = os.environ.get("CALLS")

    def on_connect(self):
        self.client.call("login", [type(self).__name__])


class Caller(Connected):
    wait_time = constant(0.3)

    @task
    def call(self):
        self.client.call("order")


class Subscriber(Connected):
    @task
    def listen(self):
        self.client.listen(1)
