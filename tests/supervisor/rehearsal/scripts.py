"""A shop that logs each request to `served`, and locustfiles for it."""

import sys
from pathlib import Path

SHOP = """
import contextlib, json, sys, threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

orders, mails, notes = [{"id": 1, "ref": "old"}], [], {}

class Shop(BaseHTTPRequestHandler):
    def answer(self, body):
        if self.path == "/later":
            return 202, {}
        if self.path in ("/private", "/ok/moved"):
            return 302, "/ok/signin" if self.path == "/private" else "/ok/moved/"
        if self.path == "/enter":
            return 302, "/ok/home"
        if self.path == "/session":
            return 200, {"unused": "hunter2Zq81LmPd7"}
        if self.path == "/admin":
            return 403, {"detail": "staff only"}
        if self.path == "/login":
            print("welcome", body["password"], flush=True)
            return 200, {"t": "k8Zq3vXw71LmPd92"}
        if self.path == "/checkout":
            if "quantity" not in body:
                return 422, {"detail": "field quantity is required", "you": self.headers["Authorization"][7:]}
            orders.append({"id": len(orders) + 1, "ref": body["ref"]})
            threading.Timer(0.5, mails.append, [body["ref"]]).start()
            return 201, orders[-1]
        if self.path == "/orders":
            return (200, orders) if self.headers["Authorization"] else (401, {"detail": "who are you?"})
        if self.path == "/notes":
            notes[f"/notes/{len(notes) + 1}"] = note = body | {"id": len(notes) + 1}
            return 201, note
        if note := notes.get(self.path):
            body = dict(body)
            notes[self.path] = None if self.command == "DELETE" else note | body | {"frozen": ""}
            return 200, note | body
        if self.path == "/crash":
            print("pool exhausted", flush=True)
            return 500, "oops"
        return (200, mails) if self.path.startswith(("/ok/", "/mails")) else (404, {"detail": "no such path"})

    def handle(self):
        if self.rfile.peek(1).startswith(bytes([22])):  # a TLS handshake need not contain a line ending
            self.wfile.write(b"HTTP/1.0 400 Bad Request")
            with contextlib.suppress(OSError):
                self.rfile.read()
        else:
            super().handle()

    def do_GET(self):
        with open("served", "a") as log:
            print(self.path.removeprefix("/ok/"), file=log)
        status, reply = self.answer(json.loads(self.rfile.read(int(self.headers["Content-Length"] or 0)) or "{}"))
        data = json.dumps(reply).encode()
        self.send_response(status)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(data)))
        if status == 302:
            self.send_header("Location", reply)
            self.send_header("Set-Cookie", "visit=hunter2")
        self.end_headers()
        self.wfile.write(data)

    do_POST = do_PATCH = do_DELETE = do_GET

    def log_message(self, *_):
        pass

ThreadingHTTPServer(("127.0.0.1", int(sys.argv[1])), Shop).serve_forever()
"""
PLAN = f"""
[[target]]
kind = "command"
name = "shop"
command = ["{sys.executable}", "server.py", "{{port}}"]

[load]
locustfile = "script.py"
users = 50
workers = 2
rate = 100
run_time = "1h"

[[fault]]
kind = "kill"
target = "shop"
at = "0s"

[thresholds]
"p99{{/checkout}}" = "< 1s"
"p99{{/chekout}}" = "< 1s"
"""
HEAD = """
import time, gevent, swarmproof
from locust import *
from locust.exception import StopUser
from swarmproof import Ledger, invariant

def log_in(client):
    reply = client.post("/login", json={"password": "hunter2hunter2"})
    client.headers["Authorization"] = "Bearer " + reply.json()["t"]

def column(name):
    return lambda client: [row[name] for row in client.get("/orders").json()]

def visit(name, then=lambda self: None):
    def function(self):
        self.client.get(f"/ok/{name}")
        then(self)
    function.__name__ = name
    return function

def stop(self):
    raise StopUser
"""
HEALTHY = """
orders = Ledger("orders", read=column("ref"), login=log_in)
mails = Ledger("mails", read=lambda client: client.get("/mails").json(), follows=orders, within="1h")

@invariant
def has_orders(client):
    assert client.get("/orders").json()

@events.init_command_line_parser.add_listener
def add_options(parser):
    parser.add_argument("--colour", default="red")

for event in ("init", "test_start", "test_stop"):
    getattr(events, event).add_listener(lambda event=event, **_: print(event, file=open("served", "a"), flush=True))

class Shape(LoadTestShape):
    def tick(self):
        return 100, 100

class Wizard(SequentialTaskSet):
    tasks = [visit("first"), visit("second"), visit("third")]
    on_start, on_stop = visit("enter"), visit("exit")

class Chain(MarkovTaskSet):
    hub = transitions(["left", "right"])(visit("hub"))
    left = transition("hub")(visit("left"))
    right = transition("hub")(visit("right"))

class Menu(TaskSet):
    tasks = {visit("leave", TaskSet.interrupt): 5, Wizard: 3, Chain: 1}

class Base(HttpUser):
    abstract = True
    wait_time = constant(3600)

class Customer(Base):
    tasks = {Menu: 2, tag("slow")(visit("slow")): 1, visit("think", User.wait): 9}
    on_stop = visit("bye")

    def on_start(self):
        log_in(self.client)

    @task(3)
    def buy(self):
        with orders.write() as ref:
            self.client.post("/checkout", json={"ref": ref, "quantity": 1})
        with self.client.get("/" + self.environment.parsed_options.colour, catch_response=True) as reply:
            reply.success()

class Unused(Base):
    weight = 0
    tasks = [visit("never")]

class Guest(FastHttpUser):
    tasks = [visit("guest_quits", stop), visit("guest_stays")]
"""
MISTAKES = """
orders = Ledger("orders", read=column("id"), login=log_in)
Ledger("anonymous", read=column("ref"), follows=orders)
Ledger("misspelt", read=column("reference"), login=log_in, follows=orders)
Ledger("tokenless", read=column("ref"), login=lambda client: client.post("/session"), follows=orders)
Ledger("encrypted", read=lambda client: client.get(client.base_url.replace("http", "https")), follows=orders)
astray = Ledger("astray", lookup=lambda client, key: client.get(f"/order/{key}").ok)
unsent = Ledger("unsent", read=column("ref"), login=log_in)

def hears(client):
    yield {}["topic"]

Ledger("deaf", listen=hears, follows=orders, within="100ms")

@invariant
def is_empty(client):
    rows = client.get("/orders").json()
    assert not rows

@events.test_stop.add_listener
def tidy(**_):
    1 / 0

class Customer(HttpUser):
    def on_start(self):
        log_in(self.client)

    @task
    def buy(self):
        with orders.write() as ref:
            self.client.post("/checkout", json={"ref": ref, "quantity": 1})
        with astray.write() as ref:
            self.client.post("/checkout", json={"ref": ref, "quantity": 3})
        with unsent.write():
            self.client.post("/checkout", json={"ref": "literal", "quantity": 2})

    @task
    def denied(self):
        self.client.get("/admin")

    @task
    def secure(self):
        self.client.get(self.host.replace("http:", "https:"))

    @task
    def forget(self):
        self.client.post("/checkout", json={"item": 7})

    @task
    def misread(self):
        self.client.get("/orders").json()[0]["total"]

    @task
    def reject(self):
        with self.client.get("/ok/x", catch_response=True) as reply:
            reply.failure("not what I wanted")

    @task
    def blank(self):
        with self.client.get("/ok/y", catch_response=True) as reply:
            reply.failure("")

    @task
    def unreported(self):
        self.client.get("/ok/z", catch_response=True)

    @task
    async def awaits(self):
        pass

    @task
    def other(self):
        error = OSError("no table")
        events.request.fire(request_type="sql", name="SELECT", response_time=1, response_length=0, exception=error)

class Checked(swarmproof.FastHttpUser):
    @task
    def crash(self):
        self.client.post("/crash", json={"a": 1})

    @task
    def uncounted(self):
        self.client.get("/ok/w", catch_response=True)

    @task
    def insist(self):
        with self.client.get("/nowhere", catch_response=True) as reply:
            assert reply.ok

class Codec:
    def encode(self, request_id, payload):
        return payload

    def receive_data(self, data):
        raise ValueError("bad magic")

class Framed(swarmproof.FramedUser):
    codec = Codec

    @task
    def decode(self):
        self.client.request(b"GET /ok/raw HTTP/1.0\\r\\n\\r\\n")

class Pushes(Codec):
    def receive_data(self, data):
        return [swarmproof.Push("line", data)]

class Unmatched(swarmproof.FramedUser):
    codec = Pushes

    @task
    def unmatched(self):
        self.client.request(b"GET /ok/raw?password=hunter2raw HTTP/1.0\\n\\n")

class Undecorated(HttpUser):
    pass

class Socket(swarmproof.SocketIOUser):
    @task
    def shake(self):
        self.client.emit("hello")
"""
REPEATED = """
open("people.csv", "w").write("field,password\\n\\n" + "quantity,hunter2a\\namount,hunter2b\\n" * 3)
people = swarmproof.Feed("people.csv")
orders = Ledger("orders", read=lambda client: column("ref")(client)[:3], login=log_in)

class Customer(HttpUser):
    wait_time = constant(7200)

    def on_start(self):
        self.row = people.next()
        log_in(self.client)

    @task
    def buy(self):
        with orders.write() as ref:
            self.client.post("/checkout", json={"ref": ref, self.row["field"]: 1, "password": self.row["password"]})

class Guest(HttpUser):
    tasks = [visit("guest")]

class Admin(HttpUser):
    fixed_count = 2
    tasks = [visit("admin")]
"""
ENDLESS = """
class Stuck(HttpUser):
    @task
    def waits(self):
        gevent.event.Event().wait()

    @task
    def computes(self):
        while True:
            pass

    @task
    def swallows(self):
        while True:
            try:
                gevent.event.Event().wait()
            except BaseException:
                pass

class Late(HttpUser):
    tasks = [visit("never")]

    def on_start(self):
        while True:
            time.sleep(3600)
"""
GUARDED = """
def guarded(name, needs, state):
    def function(self):
        if needs in state(self):
            self.client.get(f"/ok/{name}")
            state(self)[name] = True
    function.__name__ = name
    return function

shared = {"start": True}

class Editor(TaskSet):
    tasks = [guarded("save", "edit", vars), guarded("edit", "_parent", vars), TaskSet.interrupt]

class Wizard(SequentialTaskSet):
    tasks = [visit("once"), TaskSet.interrupt]

    def execute_next_task(self):
        self.client.get("/ok/open")
        super().execute_next_task()

class Consumer(HttpUser):
    tasks = [guarded("consume", "produce", lambda _: shared), visit("quit", stop)]

class Visitor(HttpUser):
    load = swarmproof.Load(users=1, fresh_session=True)
    tasks = [guarded("look", "produce", lambda _: shared), visit("arrive")]

class Writer(HttpUser):
    wait_time = constant_pacing(1000)
    tasks = [
        guarded("delete", "publish", vars), guarded("publish", "draft", vars), guarded("draft", "client", vars),
        guarded("never", "absent", vars), guarded("produce", "start", lambda _: shared), Editor, Wizard,
    ]

class Spawner(HttpUser):
    @task
    def spawns(self):
        self.job = gevent.spawn_later(0.2, self.client.get, "/ok/spawned")

    def on_stop(self):
        self.job.join()

def private(self):
    self.client.post("/private")

def log_in(self):
    self.client.post("/enter")

class Stock(HttpUser):
    tasks = [private, visit("moved")]
    on_start = log_in

class Fast(FastHttpUser):
    tasks, on_start = Stock.tasks, log_in

class Ours(swarmproof.FastHttpUser):
    tasks, on_start = Stock.tasks, log_in
"""
SLEEPERS = """
import sched, threading
from time import sleep as nap

class Reader(HttpUser):
    @task
    def journey(self):
        for number, sleep in enumerate([time.sleep, gevent.sleep, nap]):
            sleep(600)
            self.client.get(f"/ok/page{number}")

class Poller(HttpUser):
    @task
    def poll(self):
        began = time.monotonic()
        for _ in range(4):
            self.client.get("/ok/status")
            nap(1)
        assert time.monotonic() - began > 3.9

class Looper(HttpUser):
    @task
    def loop(self):
        while True:
            self.client.get("/ok/loop")
            nap(1)

class Library(HttpUser):
    @task
    def library(self):
        scheduler = sched.scheduler(delayfunc=time.sleep)
        scheduler.enter(600, 1, print)
        scheduler.run()

class Team(HttpUser):
    tasks = [visit("meet", lambda _: threading.Barrier(2).wait())]

class Worker(HttpUser):
    accounts = None

    @task
    def register(self):
        self.client.get(self.accounts[0])
"""
BREAKPOINT = """
class Customer(HttpUser):
    @task
    def look(self):
        number = 1234
        breakpoint()
        self.client.get(f"/ok/{number}")
"""
RESOURCE = """
from swarmproof.workloads.mixed_load.load import MixedLoad, MixedLoadUser
from swarmproof.workloads.resources.templates import TEXT

api = MixedLoad()
api.resource("/notes/{id}", create="POST /notes", body={"text": TEXT}, update="PATCH", fields=["text"])

class Writer(MixedLoadUser):
    api = api
"""
OPEN_EDITS = """
orders = Ledger("orders", read=column("ref"), login=log_in)
notes = swarmproof.Resource("/notes/{id}", create="POST /notes", fields=["text", "frozen"])

class Customer(HttpUser):
    @task
    def edit(self):
        with orders.write() as ref:
            self.client.post("/checkout", json={"ref": ref, "quantity": 1})
        with orders.delete(ref):
            self.client.post("/later")
        note = self.client.post("/notes", json={"text": notes.text()}).json()
        self.client.patch(f"/notes/{note['id']}", json={"frozen": notes.text()})
"""
FORM_EDITS = """
notes = swarmproof.Resource("/notes/{id}", create="POST /notes", fields=["text"])

class Customer(HttpUser):
    @task
    def edit(self):
        note = self.client.post("/notes", json={"text": notes.text()}).json()
        self.client.patch(f"/notes/{note['id']}", json=[["text", notes.text()]])
"""
PYTEST = """
def test_first(session):
    session.get("/ok/first")

def test_second(fastsession):
    assert fastsession.get("/ok/second").json() == 5
"""


def write_project(folder: Path, script: str) -> None:
    for name, text in {"server.py": SHOP, "plan.toml": PLAN, "script.py": HEAD + script}.items():
        (folder / name).write_text(text)
